"""Decide whether a finding means that Argo CD or the API server refuses an object. No I/O."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

from charts_py.contract.finding import Defect, Finding
from charts_py.contract.kinds import is_built_in
from charts_py.contract.manifest import Manifest
from charts_py.validation.checks.registry import RULES_BY_ID
from charts_py.validation.checks.rules.uniqueness import LENIENT_LIST
from charts_py.validation.schemas.check import RULE
from charts_py.validation.schemas.kubernetes_constraints import MAPS_WITH_RESTRICTED_KEYS

REFUSAL_RULES: Final = frozenset(rule.id for rule in RULES_BY_ID.values() if rule.refused)
"""A missing reference is not among them, because a repository rarely holds everything in a cluster."""

_CHECKED_LATER: Final = re.compile(
    r"spec\.(jobTemplate|volumeClaimTemplates\[\d+\])\.(metadata\..*|apiVersion|kind)"
)
"""The API server checks only the types of these fields. A controller fails later, or ignores them."""
_OPTIONAL_FIELD: Final = re.compile(r".*\.(sleep\.seconds|(httpHeaders|sysctls)\[\d+\]\.value)")
"""The schema requires these fields, but the API server does not."""
_CONTAINER_PORT_RULES: Final = (
    *("service-target-port-missing", "probe-port-missing"),
    *("network-policy-port-missing", "mesh-policy-port-missing"),
)
_REMOVED_GROUPS: Final = ("extensions",)
_NEED_CANDIDATES: Final = ("affinity-selects-nothing", "route-listener-missing")


def is_refusal(finding: Finding, *, client_side_apply: bool) -> bool:
    if finding.rule == "custom-resource-undefined":
        # A missing CRD may be installed in another way, but a CRD in Git decides which versions are served.
        return finding.field == "apiVersion"

    is_lenient_list = finding.rule == "list-entry-repeated" and LENIENT_LIST.fullmatch(finding.field)
    if is_lenient_list or _has_droppable_fields(finding):
        return not client_side_apply
    if finding.rule == RULE and is_built_in(finding.object.group):
        if _CHECKED_LATER.fullmatch(finding.field):
            return finding.defect is Defect.WRONG_TYPE
        return not _OPTIONAL_FIELD.fullmatch(f"{finding.field}.{finding.missing}")
    return finding.rule in REFUSAL_RULES


def unserved_kind(finding: Finding, manifest: Manifest, kubernetes: str) -> Finding | None:
    """Reword the finding that an object has no schema. Return None if a CRD outside Git may define it."""
    identity = finding.object
    if not is_built_in(identity.group) and identity.group not in _REMOVED_GROUPS:
        return None
    problem = f"Kubernetes {kubernetes} does not serve {manifest['apiVersion']} {identity.kind}"
    return replace(finding, problem=problem, fix="correct apiVersion and kind")


def is_about_port_number(finding: Finding) -> bool:
    """Return whether a port is given by its number, which works even if no container declares it."""
    return finding.rule in _CONTAINER_PORT_RULES and finding.missing.isdigit()


def has_no_candidates(finding: Finding) -> bool:
    """Return whether a reference often leads outside Git, and Git defines nothing else that it could mean.

    Many containers declare no ports, for example. If one declares other ports, the number is likely wrong.
    """
    return (is_about_port_number(finding) or finding.rule in _NEED_CANDIDATES) and not finding.candidates


def _has_droppable_fields(finding: Finding) -> bool:
    """Return whether the API server would drop the fields, unless it applies the object server-side."""
    parent = finding.field.rpartition(".")[2]
    return finding.defect is Defect.UNKNOWN_FIELDS and parent not in MAPS_WITH_RESTRICTED_KEYS
