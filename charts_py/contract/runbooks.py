"""Locate the runbook of each alert in `docs/runbooks/`.

The warnings of one component share a page, with one section for each alert. A critical alert has a page of
its own, so that a person who is paged reads nothing else. So does a warning that fits no shared page.

The links point to the main branch, so moving a runbook breaks the link that every deployed release sends.
"""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract import names

_PREFIX: Final = "NovaCron"

SHARED_PAGES: Final = {
    "api.md": ("ApiLatency", "ApiErrorBudget", "ApiTokenExpiry"),
    "backups.md": (
        "BackupFailed",
        "BackupUploadFailed",
        "BackupWithoutVolume",
        "BackupCheckFailed",
        "DrillFailed",
        "DrillMissed",
    ),
    "certificates.md": (
        "ConsensusCertificateExpiry",
        "DwcpCertificateExpiry",
        "PublicCertificateExpiry",
        "ExternalSecretFailing",
    ),
    "etcd.md": (
        "ConsensusMemberAway",
        "ConsensusZonesUnbalanced",
        "ConsensusCommitLatency",
        "ConsensusLeaderElections",
        "ConsensusErrorBudget",
        "ConsensusSnapshotLate",
        "ConsensusStoreFilling",
    ),
    "operator.md": ("RegionNotReady", "OperatorDown"),
    "pods.md": ("PodNotStarting", "CrashLoop", "OutOfMemory", "MemoryHigh", "CpuHigh", "VolumeSpace"),
    "transfers.md": ("CopiesFail", "DwcpConnectionsDegraded", "DwcpPacketLoss", "DwcpCompressionFailures"),
    "vms.md": ("VmCopyLate", "VmCopyMissing", "VmCopyDamaged", "VmVerificationLate", "VmDrillLate"),
}
"""The alerts on each shared page, without the prefix of their names."""


def location(alert: str) -> str:
    """Return the runbook's file name, followed by the alert's anchor if the page is shared."""
    concern = alert.removeprefix(_PREFIX)
    for page, concerns in SHARED_PAGES.items():
        if concern in concerns:
            return f"{page}#{alert.lower()}"
    return f"{names.PRODUCT}-" + re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", concern).lower() + ".md"


def url(alert: str) -> str:
    """Return the URL of the runbook for the alert with this name."""
    return f"{names.RUNBOOKS}/{location(alert)}"
