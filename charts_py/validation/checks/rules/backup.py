"""Rules for Velero Schedules and Backups: namespaces, label selectors, hooks and start times."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Set
from fnmatch import fnmatchcase
from itertools import product
from typing import Any, Final

from charts_py.contract import names, selectors
from charts_py.contract.accessors import mapping, mappings, string_map, text, texts, walk
from charts_py.contract.backup_coverage.namespace_patterns import listed_namespaces, to_name
from charts_py.contract.cron import parse_cron
from charts_py.contract.finding import Finding
from charts_py.contract.labels import ADD_ON_NAMESPACES, APP, NO_BACKUP
from charts_py.contract.manifest import ObjectId
from charts_py.resources.backup.team_namespaces import delegated_namespaces
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

BACKUPS: Final = {"Schedule.velero.io": "spec.template", "Backup.velero.io": "spec"}
"""The path of the backup spec in each kind."""


def backup_specs(view: ClusterView) -> Iterator[tuple[ObjectId, str, Any]]:
    return (backup for kind, field in BACKUPS.items() for backup in view.fields(kind, field))


@rule("backup-namespace-missing", RuleSeverity.REFERENCE)
def backup_namespace_missing(view: ClusterView) -> Iterator[Finding]:
    """Every namespace that a backup or its hooks include or exclude exists."""
    lists = "includedNamespaces|excludedNamespaces[]"
    # Synth adds these namespaces to the Schedules, so a missing one is reported at the object that uses it.
    used: set[str] = set()
    for identity, manifest in view.objects:
        used.update([identity.namespace, *delegated_namespaces(identity, manifest)])
    for _, schedule in view.of_kinds("Schedule.velero.io"):
        used.update(text(schedule, "metadata", "annotations", ADD_ON_NAMESPACES).split(","))

    for owner, base, spec in backup_specs(view):
        derived = used if owner.name in names.BACKUP_SCHEDULES else ()
        for field, entry in walk(spec, f"{lists} hooks.resources[].{lists}", base):
            if isinstance(entry, str) and "*" not in entry and (name := to_name(entry)) not in derived:
                yield from view.check_reference(owner, field, "Namespace", "", name)


@rule("backup-selects-nothing", RuleSeverity.REFERENCE)
def backup_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every label selector of a backup matches objects or pods in the included namespaces."""
    for identity, base, spec in backup_specs(view):
        namespaces = _included_namespaces(spec)
        for field, value in walk(spec, "labelSelector orLabelSelectors[]", base):
            selector = mapping(value)
            if selectors.is_empty(selector) or view.selects(selector, namespaces):
                continue
            objects = (obj for item, obj in view.objects if not namespaces or item.namespace in namespaces)
            if not any(selectors.matches(selector, string_map(obj, "metadata", "labels")) for obj in objects):
                problem = (
                    f"no object in {', '.join(namespaces or ['any namespace'])} matches "
                    f"{selectors.render(selector)}, so the backup would be empty"
                )
                yield violation(
                    identity, field, problem, "correct the selector", missing=selectors.render(selector)
                )


@rule("backup-copies-members", RuleSeverity.ERROR)
def backup_copies_members(view: ClusterView) -> Iterator[Finding]:
    """No backup includes the PVCs of consensus members.

    Snapshots taken at different times cannot be restored as one etcd cluster.
    """
    for identity, base, spec in backup_specs(view):
        for owner, pvc_labels in _member_pvcs(view):
            if _includes(spec, "Namespaces", {owner.namespace}) and includes_pvc(spec, pvc_labels):
                problem = (
                    f"the backup includes the PVCs of {owner}. Their snapshots are taken at different times "
                    "and cannot be restored as one etcd cluster"
                )
                fix = f"exclude them with the selector {APP} notin ({names.CONSENSUS})"
                yield violation(identity, f"{base}.labelSelector", problem, fix)


def _member_pvcs(view: ClusterView) -> Iterator[tuple[ObjectId, dict[str, str]]]:
    """Yield the labels of the consensus PVCs: those of the template, and those that the StatefulSet adds."""
    for identity, manifest in view.of_kinds("StatefulSet.apps"):
        if identity.name == names.CONSENSUS:
            selector_labels = string_map(manifest, "spec", "selector", "matchLabels")
            for template in mappings(manifest, "spec", "volumeClaimTemplates"):
                yield identity, {**string_map(template, "metadata", "labels"), **selector_labels}


def includes_namespace(spec: Mapping[str, Any], namespace: str) -> bool:
    patterns = {each for each in texts(spec, "includedNamespaces") if fnmatchcase(namespace, each)}
    return _includes(spec, "Namespaces", {namespace, *patterns})


def includes_pvc(spec: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Return whether a backup selects a PVC with these labels in the namespaces that it includes."""
    or_selectors = mappings(spec, "orLabelSelectors")
    return (
        _includes(spec, "Resources", _PVC_RESOURCE_NAMES)
        and labels.get(NO_BACKUP) != "true"
        and selectors.matches(mapping(spec, "labelSelector"), labels)
        and (not or_selectors or any(selectors.matches(selector, labels) for selector in or_selectors))
    )


def _includes(spec: Mapping[str, Any], suffix: str, aliases: Set[str]) -> bool:
    """Return whether a backup's lists `includedSUFFIX` and `excludedSUFFIX` select something."""
    included, excluded = texts(spec, f"included{suffix}") or ["*"], texts(spec, f"excluded{suffix}")
    return ("*" in included or not aliases.isdisjoint(included)) and aliases.isdisjoint(excluded)


_PVC_RESOURCE_NAMES: Final = frozenset({"persistentvolumeclaims", "persistentvolumeclaim", "pvc"})
"""The names that Velero accepts for the PVC resource."""


@rule("backup-hook-selects-nothing", RuleSeverity.REFERENCE)
def backup_hook_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every backup hook selects pods that exist."""
    for identity, field, hook, namespaces in _hooks(view):
        selector = mapping(hook, "labelSelector")
        if not view.selects(selector, namespaces):
            problem = f"no pod matches {selectors.render(selector)}, so the hook never runs"
            yield violation(
                identity,
                f"{field}.labelSelector",
                problem,
                "correct the selector",
                missing=selectors.render(selector),
            )


@rule("backup-hook-container-missing", RuleSeverity.REFERENCE)
def backup_hook_container_missing(view: ClusterView) -> Iterator[Finding]:
    """Every container that a backup hook names exists in the selected pods."""
    for identity, base, hook, namespaces in _hooks(view):
        pods = view.matching_pods(mapping(hook, "labelSelector"), namespaces)
        for field, name in walk(hook, "pre|post[].exec.container", base):
            for pod in pods if text(name) else ():
                yield from pod.check_container(identity, field, name)


@rule("backup-minutes-collide", RuleSeverity.STYLE)
def backup_minutes_collide(view: ClusterView) -> Iterator[Finding]:
    """No two Schedules start in the same minute, because Velero would snapshot the same volumes twice."""
    earlier: list[tuple[ObjectId, frozenset[tuple[int, int]]]] = []
    for identity, manifest in view.of_kinds("Schedule.velero.io"):
        starts = start_times(text(manifest, "spec", "schedule"))
        for other, other_starts in earlier:
            if shared := starts & other_starts:
                hour, minute = min(shared)
                problem = f"this Schedule and {other} both start at {hour:02}:{minute:02}"
                yield violation(identity, "spec.schedule", problem, "give each Schedule its own minute")
        earlier.append((identity, starts))


def start_times(schedule: str) -> frozenset[tuple[int, int]]:
    """Return the (hour, minute) start times in UTC. An interval or a local time has no fixed ones."""
    try:
        cron = parse_cron(re.sub(r"^(CRON_)?TZ=(Etc/)?UTC\s+", "", schedule))
    except ValueError:
        return frozenset()
    return frozenset(product(cron.hours, cron.minutes))


def _hooks(view: ClusterView) -> Iterator[tuple[ObjectId, str, Mapping[str, Any], list[str] | None]]:
    """Yield each hook's owner, field and spec, and the namespaces in which the hook runs."""
    for identity, base, spec in backup_specs(view):
        for field, hook in walk(spec, "hooks.resources[]", base):
            yield identity, field, mapping(hook), _included_namespaces(hook) or _included_namespaces(spec)


def _included_namespaces(spec: object) -> list[str] | None:
    included = listed_namespaces(spec)
    return included if included and "*" not in included else None
