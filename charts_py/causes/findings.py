"""Trace a validation finding back to the line of the fleet file that the user must change to fix it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Final

from charts_py.contract import names
from charts_py.contract.finding import Cause, Finding, cause_at
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import ALL_ENVIRONMENTS, ARGOCD
from charts_py.contract.settings.additions import PATCHES
from charts_py.contract.settings.checks import CHECKS
from charts_py.contract.settings.waiver import Waiver
from charts_py.fleet.merge import setting_path
from charts_py.fleet.problem import format_path
from charts_py.inputs.credential_patterns import has_credential
from charts_py.inputs.positions import KeyPath
from charts_py.resources.additions import pod_setting
from charts_py.validation.checks.rules.argocd import ARGOCD_CREDENTIAL

if TYPE_CHECKING:
    from charts_py.fleet.check import FleetSource

_SETTINGS: Final = (
    (f"* */{names.API_HPA}", "spec.minReplicas", "api.minReplicas"),
    (f"* */{names.API_HPA}", "spec.maxReplicas", "api.maxReplicas"),
    (f"* */{names.API_VPA}", "*", "api.recommender"),
    (f"*.argoproj.io */{names.API}", "*", "api.strategy"),
    (f"* *{names.API_SIZE_POLICY}", "*", "api.strategy"),
    (f"Service */{names.API}-*", "*", "api.strategy"),
    (f"* *{names.NODE_AUTOSCALER}", "*", "nodes"),
    ("NodePool.* *", "*", "nodes.groups"),
    (f"* *{names.SPARE_ROOM}", "*", "nodes.sparePods"),
    (f"* */{names.POSTGRESQL}*", "*", "postgresql"),
    (f"* */{names.REDIS}*", "*", "redis"),
    ("DNSEndpoint.* *", "*", "dns"),
    ("*.external-secrets.io *", "*", "secrets"),
    (f"ConfigMap */{names.PRODUCT}-dashboard-*", "*", "dashboards"),
    (f"* */{names.TRACES}*", "*", "traces"),
    ("*.istio.io *", "*", "serviceMesh"),
    (f"* */{names.DRILL}", "*", "drill"),
    (f"* */{names.VMS}*", "*", "vms"),
    (f"* {names.PRODUCT}-access-*", "*", "access"),
    (f"* */{names.PRODUCT}-access-*", "*", "access"),
    ("Schedule.velero.io *", "spec.schedule", "backup.schedules"),
    ("Schedule.velero.io *", "spec.template.ttl", "backup.schedules"),
    ("Schedule.velero.io *", "spec.template.includedNamespaces*", "backup.namespaces"),
    ("*.velero.io *", "*", "backup"),
    (f"ConfigMap */{names.VOLUME_POLICY}", "*", "backup"),
    (f"* */{names.CONSENSUS_BACKUP}", "*", "backup"),
    (f"* */{names.BACKUP_COVERAGE}", "*", "backup"),
    ("*.monitoring.coreos.com *", "*", "monitoring"),
    ("*.cert-manager.io *", "*", "security"),
    ("NetworkPolicy.* *", "*", "network"),
    ("StorageClass.* *", "*", "provider"),
    ("VolumeSnapshotClass.* *", "*", "provider"),
    (f"PodDisruptionBudget.* */{names.CONSENSUS}", "*", "dwcp.acp.nodes"),
    (f"StatefulSet.* */{names.CONSENSUS}", "spec.volumeClaimTemplates*", "consensus.volume"),
    (f"StatefulSet.* */{names.CONSENSUS}", "*.resources*", "consensus.resources"),
    (f"* */{names.CONSENSUS}*", "*", "consensus"),
    (f"Deployment.* */{names.API}", "*.resources*", "api.resources"),
    (f"* */{names.API}*", "*", "api"),
    (f"ConfigMap */{names.DWCP_CONFIG}", "*", "dwcp"),
    (f"DaemonSet.* */{names.DWCP}", "*.resources*", "agent.resources"),
    (f"* */{names.DWCP}*", "*", "agent"),
    (f"StatefulSet.* */{names.DWCP_STORE}", "spec.volumeClaimTemplates*", "store.volume"),
    (f"StatefulSet.* */{names.DWCP_STORE}", "*.resources*", "store.resources"),
    (f"* */{names.DWCP_STORE}*", "*", "store"),
)
"""Rows of object pattern (as findings print objects), field pattern and fleet setting. The first match
wins.
"""

_REGION: Final = f"NovaCronRegion.{names.API_GROUP} "
_SPEC: Final = re.compile(r"spec((?:\.\w+)+)")


def with_causes(findings: Iterable[Finding], fleet: Sequence[FleetSource]) -> list[Finding]:
    """Return the findings with a `cause` for each one that can be traced and has none yet."""
    return [replace(finding, cause=finding.cause or _find_cause(finding, fleet)) for finding in findings]


def setting_for_field(identity: ObjectId, field: str) -> KeyPath:
    """Return the path of the region setting that controls `field` of an object.

    The path is empty if no single setting does.
    """
    if field == PATCHES:
        return (PATCHES, f"{identity.kind}/{identity.name}")
    if field == CHECKS:
        return (CHECKS, "rules", identity.name)
    object_text = str(identity)
    if object_text.startswith(_REGION) and (match := _SPEC.match(field)):
        # The object repeats the fleet's settings, under the same keys.
        return tuple(match[1].split(".")[1:])
    for object_pattern, field_pattern, setting in _SETTINGS:
        if fnmatchcase(object_text, object_pattern) and fnmatchcase(field, field_pattern):
            return tuple(setting.split("."))
    return ()


def setting_cause(file: FleetSource, region: Region, setting: KeyPath) -> Cause:
    path = setting_path(file.root, region.position, setting)
    return cause_at(file.source.file, file.root.mark_of(path), format_path(path))


def _find_cause(finding: Finding, fleet: Sequence[FleetSource]) -> Cause | None:
    environment, _, region = finding.cluster.partition("/")
    if finding.rule == ARGOCD_CREDENTIAL:
        return _credential_cause(finding, fleet)
    for file in fleet:
        if environment == ARGOCD and not region and file.environment.argocd.mode != "none":
            return _cause_at(file, ("argocd",))
        if environment == ALL_ENVIRONMENTS and file.shared:
            return _waiver_cause(replace(file, root=file.shared), file.environment.shared_waivers, finding)
        if environment == file.environment.name:
            if region:
                (settings,) = (each for each in file.environment.regions if each.name == region)
                origin = file.origins.get(region, {}).get(finding.object)
                if origin is not None and finding.field != PATCHES:
                    return Cause(file=origin[0], line=origin[1], column=1, path=finding.field)
                setting = pod_setting(settings, finding.object.name, finding.field)
                return setting_cause(
                    file, settings, setting or setting_for_field(finding.object, finding.field)
                )
            return _waiver_cause(file, file.environment.own_waivers, finding)
    return None


def _credential_cause(finding: Finding, fleet: Sequence[FleetSource]) -> Cause | None:
    """Locate the `repoURL` or `addOns` setting that put a credential into one of Argo CD's objects."""
    for file in fleet:
        if "valuesObject" not in finding.field and has_credential(file.environment.argocd.repo_url or ""):
            return _cause_at(file, ("argocd", "repoURL"))
    regions = [(file, region) for file in fleet for region in file.environment.regions]
    # Try the longest name first, so that region `eu` does not match the Applications of region `eu-west`.
    for file, region in sorted(regions, key=lambda each: -len(each[1].path)):
        if finding.object.name.startswith(names.region_application(region.environment, region.name, "")):
            return setting_cause(file, region, ("addOns",))
    return None


def _waiver_cause(file: FleetSource, waivers: Sequence[Waiver], finding: Finding) -> Cause:
    """Locate the waiver that a finding refers to.

    Findings about a whole environment always concern a waiver.
    """
    for position, waiver in enumerate(waivers):
        if waiver.object in (str(finding.object), finding.object.name) and waiver.rule in finding.rejected:
            return _cause_at(file, ("waivers", position))
    return _cause_at(file, ("waivers",))


def _cause_at(file: FleetSource, path: KeyPath) -> Cause:
    entry = file.root.find(path)
    return cause_at(file.source.file, file.root.mark if entry is None else entry.mark, format_path(path))
