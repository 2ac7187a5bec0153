"""Turn the `add_dependency` calls of the user's app into Argo CD sync waves. No I/O.

A dependent object moves to a later wave, and what it requires stays where it is. In the other direction, a
migration Job would run before the ConfigMaps and ServiceAccounts that it needs but does not declare.

The autoscalers and PVCs of a dependent object move with it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from enum import IntEnum
from typing import Final, NamedTuple

from charts_py.causes.attribution import PlacedObject
from charts_py.contract import labels
from charts_py.contract.accessors import mapping, text, walk
from charts_py.contract.argocd import objects as argo
from charts_py.contract.finding import Finding
from charts_py.contract.kinds import is_sops_encrypted
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.argocd.layers import application_layer
from charts_py.resources.patch import patched
from charts_py.resources.region_layers import LAYERS
from charts_py.synth.dependency_graph import DependencyCycleError, Vertex, sorted_vertices
from charts_py.synth.placement import InvalidObjectError
from charts_py.validation.checks.pods import pod_template
from charts_py.validation.checks.rule import violation

Dependencies = Sequence[tuple[str, str]]
"""The construct paths of each dependent construct and of the construct that it requires."""

_HOISTED_KINDS: Final = frozenset(["Namespace", "CustomResourceDefinition"])
"""Argo CD applies these before the first object that needs them, whatever their waves."""

_EARLY_KINDS: Final = _HOISTED_KINDS | {
    *("NetworkPolicy", "ResourceQuota", "LimitRange", "PodDisruptionBudget", "ServiceAccount", "Secret"),
    *("ConfigMap", "StorageClass", "PersistentVolume", "PersistentVolumeClaim", "Service"),
    *("ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"),
}
"""Within a wave, Argo CD applies these before workloads and custom resources."""


class _Phase(IntEnum):
    PRE_SYNC = -1
    SYNC = 0
    POST_SYNC = 1


_PHASES: Final = {"PreSync": _Phase.PRE_SYNC, "Sync": _Phase.SYNC, "PostSync": _Phase.POST_SYNC}


class Ordering(NamedTuple):
    objects: list[PlacedObject]
    problems: list[Finding]
    """The dependencies that Argo CD will not respect."""
    application_dependencies: frozenset[tuple[str, str]]
    """Pairs of a dependent and a required Application, as `application_layer` names them."""


def with_sync_waves(region: Region, objects: Sequence[PlacedObject], dependencies: Dependencies) -> Ordering:
    """Return the objects with the waves that their dependencies need. Raises InvalidObjectError."""
    result = list(objects)
    if not dependencies:
        return Ordering(result, [], frozenset())
    by_application: dict[str, list[int]] = {}
    for position, placed in enumerate(objects):
        application = application_layer(region, placed.directory)
        # NovaCron's layers can sync a policy of the user's chart, which does not make the chart part of them.
        if placed.path.partition("/")[0] in LAYERS or application not in LAYERS:
            by_application.setdefault(application, []).append(position)
    within, pairs, problems = _by_application(objects, by_application, dependencies)
    for application, declared in within.items():
        positions = by_application[application]
        members = [objects[position] for position in positions]
        waves = _waves(members, declared, problems)
        _move_followers([member.manifest for member in members], waves)
        for position, member, wave in zip(positions, members, waves, strict=True):
            if wave and _fixed_wave(member.manifest) is None:
                annotation = {"metadata": {"annotations": {labels.SYNC_WAVE: str(wave)}}}
                result[position] = member._replace(manifest=patched(member.manifest, annotation))
    return Ordering(result, problems, frozenset(pairs))


def _by_application(
    objects: Sequence[PlacedObject], by_application: Mapping[str, Sequence[int]], dependencies: Dependencies
) -> tuple[dict[str, list[tuple[str, str]]], set[tuple[str, str]], list[Finding]]:
    """Return the dependencies within each Application, the pairs of dependent Applications, and problems."""
    first_objects: dict[str, dict[str, Manifest]] = {}
    for application, positions in by_application.items():
        for position in positions:
            segments = objects[position].path.split("/")
            for depth in range(len(segments) + 1):
                by_name = first_objects.setdefault("/".join(segments[:depth]), {})
                by_name.setdefault(application, objects[position].manifest)
    within: dict[str, list[tuple[str, str]]] = {}
    pairs, problems = set(), []
    for dependent, required in dependencies:
        for application, manifest in first_objects.get(dependent, {}).items():
            for other in first_objects.get(required, {}):
                if other == application:
                    within.setdefault(application, []).append((dependent, required))
                    continue
                pairs.add((application, other))
                # The objects in `argocd/` order the Applications of two charts.
                if application in LAYERS or other in LAYERS:
                    message = (
                        f"{dependent} depends on {required}, but Argo CD syncs the Applications "
                        f"{application} and {other} independently. Remove the dependency, and make the "
                        "workload retry until the other one is available."
                    )
                    problems.append(violation(ObjectId.of(manifest), "", message))
    return within, pairs, problems


def _waves(members: Sequence[PlacedObject], dependencies: Dependencies, problems: list[Finding]) -> list[int]:
    """Return the wave of each object of one Application, and append the conflicts to `problems`."""
    waves = [0] * len(members)
    earliest: dict[Vertex, dict[_Phase, int]] = {}  # the first wave of each phase that follows the vertex
    try:
        for vertex, predecessors in sorted_vertices([member.path for member in members], dependencies):
            limits = earliest[vertex] = {}
            for predecessor in predecessors:
                for phase, wave in earliest[predecessor].items():
                    limits[phase] = max(wave, limits.get(phase, wave))
            if vertex.position is not None:
                waves[vertex.position] = _schedule(members[vertex.position].manifest, limits, problems)
    except DependencyCycleError as error:
        raise InvalidObjectError(error.paths[0], str(error)) from error
    return waves


def _schedule(manifest: Manifest, limits: dict[_Phase, int], problems: list[Finding]) -> int:
    """Return the wave of an object, and raise `limits` for the objects that depend on it."""
    phase, fixed, kind = _phase(manifest), _fixed_wave(manifest), manifest["kind"]
    if phase is None:
        return 0
    wave = max(0, limits.get(phase, 0)) if fixed is None else fixed
    conflict = "" if kind in _EARLY_KINDS else _conflict(phase, wave, limits)
    if conflict:
        problems.append(violation(ObjectId.of(manifest), "metadata.annotations", conflict))
    if kind not in _HOISTED_KINDS:
        next_wave = wave if kind in _EARLY_KINDS else wave + 1
        limits[phase] = max(next_wave, limits.get(phase, next_wave))
    return wave


def _conflict(phase: _Phase, wave: int, limits: Mapping[_Phase, int]) -> str:
    if phase is _Phase.PRE_SYNC and any(other > phase for other in limits):
        return "this PreSync hook runs before the objects that it depends on. Make those PreSync hooks too."
    # The PostSync hooks of a required Helm chart do not matter, because its other objects come first.
    if phase is _Phase.SYNC and phase not in limits and _Phase.POST_SYNC in limits:
        return "this object is synced before the PostSync hook that it depends on. Use an earlier phase."
    if wave < limits.get(phase, wave):
        return (
            f"its dependencies need sync wave {limits[phase]} or later, but it has wave {wave}. Raise or "
            "remove the annotation that sets its wave."
        )
    return ""


def _phase(manifest: Manifest) -> _Phase | None:
    """Return the first phase in which Argo CD applies an object, or None if a sync does not apply it."""
    return min((_PHASES[name] for name in argo.sync_phases(manifest) if name in _PHASES), default=None)


def _fixed_wave(manifest: Manifest) -> int | None:
    """Return the wave that an object already has, or None if NovaCron may choose it."""
    annotations = mapping(manifest, "metadata", "annotations")
    value = annotations.get(labels.SYNC_WAVE, annotations.get("helm.sh/hook-weight"))
    if value is None:
        return 0 if is_sops_encrypted(manifest) else None
    try:
        return int(value)
    except TypeError, ValueError:
        return 0


def _move_followers(manifests: Sequence[Manifest], waves: list[int]) -> None:
    """Move autoscalers and PVCs to the wave of their workload.

    Argo CD waits for a wave to become healthy. An autoscaler is degraded without its target, and a PVC can
    stay pending until a pod mounts it.
    """
    last_wave = max(waves)
    workloads: dict[tuple[str, str, str], int] = {}
    claims: dict[tuple[str, str], int] = {}
    identities = [ObjectId.of(manifest) for manifest in manifests]
    for identity, manifest, wave in zip(identities, manifests, waves, strict=True):
        workloads[identity.kind, identity.namespace, identity.name] = wave
        if _phase(manifest) is _Phase.PRE_SYNC:
            continue
        # Neither of these creates a pod before the last wave is applied.
        is_late = identity.kind == "CronJob" or _phase(manifest) is not _Phase.SYNC
        for name in _claim_names(identity, manifest):
            mounted = last_wave if is_late else wave
            claims[identity.namespace, name] = min(mounted, claims.get((identity.namespace, name), mounted))
    for position, (identity, manifest) in enumerate(zip(identities, manifests, strict=True)):
        target = mapping(manifest, "spec", "scaleTargetRef") or mapping(manifest, "spec", "targetRef")
        if identity.kind == "PersistentVolumeClaim":
            waves[position] = claims.get((identity.namespace, identity.name), waves[position])
        elif target:
            key = (text(target, "kind") or "Deployment", identity.namespace, text(target, "name"))
            waves[position] = max(waves[position], workloads.get(key, 0))


def _claim_names(identity: ObjectId, manifest: Manifest) -> Iterator[str]:
    pod = pod_template(identity, manifest)
    for _, name in walk(pod.spec if pod else {}, "volumes[].persistentVolumeClaim.claimName"):
        if isinstance(name, str):
            yield name
