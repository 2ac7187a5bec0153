"""Velero's Schedules against locations, namespaces, labels and the containers of their hooks."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.labels import APP, NO_BACKUP
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.tree.checks import selectors
from charts_py.tree.checks.accessors import mapping, mappings, string_map, text, texts, walk
from charts_py.tree.checks.cluster_view import ClusterView
from charts_py.tree.checks.rule import Problem, rule

BACKUPS: Final = {"Schedule.velero.io": "spec.template", "Backup.velero.io": "spec"}
"""Where each kind says what a backup holds."""


def _backups(view: ClusterView) -> Iterator[tuple[ObjectId, str, Any]]:
    """Each with the field that says what it holds."""
    return (found for kind, field in BACKUPS.items() for found in view.fields(kind, field))


@rule("backup-namespace-missing")
def backup_namespace_missing(view: ClusterView) -> Iterator[Problem]:
    """Every namespace that a backup or its hooks include or exclude exists."""
    sides = "includedNamespaces|excludedNamespaces[]"
    for kind, field in BACKUPS.items():
        for owner, place, name in view.texts(kind, f"{field}.{sides} {field}.hooks.resources[].{sides}"):
            if "*" not in name:
                yield from view.unresolved(owner, place, "Namespace", "", name)


@rule("backup-selects-nothing")
def backup_selects_nothing(view: ClusterView) -> Iterator[Problem]:
    """Every label selector of a backup matches objects or pods in the included namespaces."""
    for identity, base, spec in _backups(view):
        namespaces = _namespaces(spec)
        for field, found in walk(spec, "labelSelector orLabelSelectors[]", base):
            selector = mapping(found)
            if selectors.is_empty(selector) or view.selects(selector, namespaces):
                continue
            if not any(_carries(selector, namespaces, item) for item in view.objects):
                message = (
                    f"no object in {', '.join(namespaces or ['any namespace'])} matches "
                    f"{selectors.spell(selector)}, so the backup would be empty. Correct the selector."
                )
                yield identity, field, message


@rule("backup-copies-members")
def backup_copies_members(view: ClusterView) -> Iterator[Problem]:
    """No backup includes the PVCs of consensus members, because snapshots taken at different times cannot be
    restored as one etcd cluster."""
    for identity, base, spec in _backups(view):
        for owner, claim in _member_claims(view):
            if _holds(spec, claim, owner.namespace):
                message = (
                    f"the backup includes the PVCs of {owner}. Their snapshots are taken at different "
                    "times and cannot be restored as one etcd cluster. Exclude them with the selector "
                    f"{_WITHOUT_MEMBERS}."
                )
                yield identity, f"{base}.labelSelector", message


_WITHOUT_MEMBERS: Final = f"{APP} notin ({names.CONSENSUS})"


def _member_claims(view: ClusterView) -> Iterator[tuple[ObjectId, dict[str, str]]]:
    """Labels of the members' claims: those of the template, and those that its StatefulSet adds."""
    for identity, manifest in view.of("StatefulSet.apps"):
        if identity.name == names.CONSENSUS:
            selected = string_map(manifest, "spec", "selector", "matchLabels")
            for claim in mappings(manifest, "spec", "volumeClaimTemplates"):
                yield identity, {**string_map(claim, "metadata", "labels"), **selected}


def _holds(spec: Mapping[str, Any], labels: Mapping[str, str], namespace: str) -> bool:
    inside, outside = (set(texts(spec, f"{side}Namespaces")) for side in ("included", "excluded"))
    wanted, unwanted = (set(texts(spec, f"{side}Resources")) for side in ("included", "excluded"))
    either = mappings(spec, "orLabelSelectors")
    return (
        (not inside or bool(inside & {namespace, "*"}))
        and namespace not in outside
        and (not wanted or bool(wanted & {*_CLAIMS, "*"}))
        and not unwanted & _CLAIMS
        and labels.get(NO_BACKUP) != "true"
        and selectors.matches(mapping(spec, "labelSelector"), labels)
        and (not either or any(selectors.matches(found, labels) for found in either))
    )


_CLAIMS: Final = frozenset({"persistentvolumeclaims", "persistentvolumeclaim", "pvc"})
"""What Velero takes for their kind."""


@rule("backup-hook-selects-nothing")
def backup_hook_selects_nothing(view: ClusterView) -> Iterator[Problem]:
    """Every backup hook selects pods that exist."""
    for identity, field, hook, namespaces in _hooks(view):
        selector = mapping(hook, "labelSelector")
        if not view.selects(selector, namespaces):
            message = (
                f"no pod matches {selectors.spell(selector)}, so the hook never runs. Correct the selector."
            )
            yield identity, f"{field}.labelSelector", message


@rule("backup-hook-container-missing")
def backup_hook_container_missing(view: ClusterView) -> Iterator[Problem]:
    """Every container that a backup hook names exists in the selected pods."""
    for identity, base, hook, namespaces in _hooks(view):
        pods = view.own_pods(mapping(hook, "labelSelector"), namespaces)
        for field, name in walk(hook, "pre|post[].exec.container", base):
            for pod in pods if text(name) else ():
                if message := pod.lacks_container(name):
                    yield identity, field, message


@rule("backup-minutes-collide")
def backup_minutes_collide(view: ClusterView) -> Iterator[Problem]:
    """No two Schedules start in the same minute, because Velero would snapshot the same volumes twice."""
    seen: list[tuple[ObjectId, frozenset[tuple[int, int]]]] = []
    for identity, manifest in view.of("Schedule.velero.io"):
        starts = start_times(text(manifest, "spec", "schedule"))
        for other, taken in seen:
            shared = sorted(starts & taken)
            if shared:
                hour, minute = shared[0]
                message = (
                    f"this Schedule and {other} both start at {hour:02}:{minute:02}. Give each Schedule "
                    "its own minute."
                )
                yield identity, "spec.schedule", message
        seen.append((identity, starts))


def start_times(schedule: str) -> frozenset[tuple[int, int]]:
    """(hour, minute) pairs at which a five-field cron schedule may start; empty for anything else."""
    fields = schedule.split()
    if len(fields) != 5:
        return frozenset()
    minutes, hours = _field(fields[0], 60), _field(fields[1], 24)
    return frozenset((hour, minute) for hour in hours for minute in minutes)


def _field(field: str, size: int) -> set[int]:
    values: set[int] = set()
    for part in field.split(","):
        span, _, step = part.partition("/")
        low, _, high = span.partition("-")
        if span == "*":
            first, last = 0, size - 1
        elif low.isdecimal() and (high.isdecimal() or not high):
            first = int(low)
            last = int(high) if high else (size - 1 if step else first)
        else:
            return set()
        if step and (not step.isdecimal() or int(step) == 0):
            return set()
        values.update(range(first, min(last, size - 1) + 1, int(step or 1)))
    return values


def _hooks(view: ClusterView) -> Iterator[tuple[ObjectId, str, Mapping[str, Any], list[str] | None]]:
    """Each hook with its owner and field, and the namespaces in which it runs."""
    for identity, base, spec in _backups(view):
        for field, hook in walk(spec, "hooks.resources[]", base):
            yield identity, field, mapping(hook), _namespaces(hook) or _namespaces(spec)


def _namespaces(place: object) -> list[str] | None:
    included = texts(place, "includedNamespaces")
    return included if included and "*" not in included else None


def _carries(
    selector: selectors.Selector, namespaces: list[str] | None, item: tuple[ObjectId, Manifest]
) -> bool:
    identity, manifest = item
    if namespaces is not None and identity.namespace not in namespaces:
        return False
    return selectors.matches(selector, string_map(manifest, "metadata", "labels"))
