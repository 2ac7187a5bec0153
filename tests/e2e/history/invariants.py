"""Check every change to a live object against the guarantees of a rollout.

1. No region runs a release that an earlier region did not run healthily, unless an override says so.
2. No workload falls below both its old and its new minimum of replicas.
3. An override moves only its own layer in its own region, and is no proof for a later region.
4. A region that became unreachable during its soak is no proof for a later region.

The checks read only the events of the API servers and the test's model of the fleet. They do not trust
Argo CD's status, or the manifests that NovaCron generated.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from tests.e2e.history import sources
from tests.e2e.history.consent import Event, Name
from tests.e2e.history.model import WORKLOADS, Fleet, Item, Target
from tests.e2e.history.timeline import Timeline

_RELEASE_KINDS: Final = (*WORKLOADS, "ConfigMap", "Job")
"""A release consists of one team's objects of these kinds in one commit, without the hooks."""


class Version(NamedTuple):
    """The fields that differ between the versions of a made-up object."""

    labels: frozenset[str]
    images: tuple[str, ...]
    has_node_selector: bool


def version_of(manifest: Mapping[str, Any]) -> Version:
    labels = manifest["metadata"].get("labels", {})
    pod = manifest.get("spec", {}).get("template", {}).get("spec", {})
    return Version(
        labels=frozenset(label for label in labels if label.startswith("version-")),
        images=tuple(container["image"] for container in pod.get("containers", ())),
        has_node_selector=bool(pod.get("nodeSelector")),
    )


def is_healthy(live: Mapping[str, Any]) -> bool:
    """Return whether a Job has succeeded, or all pods of a workload are up to date and ready."""
    status = live.get("status", {})
    if live["kind"] == "Job":
        return bool(status.get("succeeded"))
    if live["kind"] not in WORKLOADS:
        return True
    if status.get("observedGeneration") != live["metadata"]["generation"]:
        return False
    counts = {status.get(key, 0) for key in ("replicas", "updatedReplicas", "readyReplicas")}
    return counts == {live["spec"]["replicas"]}


@dataclass(kw_only=True)
class Invariants:
    """Follows the live objects, and the commits since every region was last in sync.

    Attributes:
        live: The latest state of each object that can be part of a release.
        promotions: How many changes in a later region have been checked.
        unreachable: The clusters that Argo CD lost before the end of their soak, and still cannot reach.
    """

    live: dict[Name, Mapping[str, Any]] = field(default_factory=dict)
    promotions: int = 0
    unreachable: set[str] = field(default_factory=set)
    timeline: Timeline = field(default_factory=Timeline)
    _ran_healthily: set[tuple[Name, Version]] = field(default_factory=set)

    def record_commit(self, fleet: Fleet) -> None:
        self.timeline.record_commit(fleet)

    def expire(self) -> None:
        """Forget all but the present, so that an old success does not excuse a version that returns."""
        self.timeline.record_sync()
        self._ran_healthily &= {(name, version_of(live)) for name, live in self.live.items()}

    def violations(self, events: Iterable[Event]) -> Iterator[str]:
        """Record these events, which must be in chronological order, and yield each violation."""
        for event in events:
            if event.name.kind not in _RELEASE_KINDS:
                continue
            previous = self.live.pop(event.name, None)
            if event.type == "DELETED":
                yield from self._check_overrides(event.name, None)
                continue

            self.live[event.name] = event.object
            version = version_of(event.object)
            if is_healthy(event.object):
                self._ran_healthily.add((event.name, version))

            if previous is None or version_of(previous) != version:
                yield from self._check_overrides(event.name, version)
                yield from self._check_order(event.name, version)
            if previous and event.name.kind in WORKLOADS:
                yield from self._check_replicas(
                    event.name, previous["spec"]["replicas"], event.object["spec"]["replicas"]
                )

    def _check_overrides(self, name: Name, version: Version | None) -> Iterator[str]:
        """Require a commit that the region may run to have this version. None stands for a deletion."""
        possible = self._possible_under_overrides(name)
        versions = {version_of(sources.manifest(item)) if item else None for item in possible}
        if versions and version not in versions:
            change = f"changed to {', '.join(version.labels)}" if version else "deleted"
            yield f"{name}: {change}, which matches no commit that the overrides allow in this region"

    def _possible_under_overrides(self, name: Name) -> Iterator[Item | None]:
        """While there are overrides, yield the object from each commit that its region may run, or None."""
        if not any(fleet.overrides for fleet in self.timeline.recent_fleets):
            return
        targets = set()
        for fleet in self.timeline.fleets:
            if item := _find(fleet.items, name):
                regions = [region for region in fleet.regions if region.cluster == name.cluster]
                targets |= {Target(fleet.layer_of(item.owner), region) for region in regions}
        for target in targets:
            for commit in self.timeline.possible_commits(target):
                yield _find(self.timeline.fleets[commit].items_of(target.layer), name)

    def _check_order(self, name: Name, version: Version) -> Iterator[str]:
        """Require a commit with this version whose whole release has run in every earlier region."""
        for item in self.timeline.overridden_items(name.cluster):
            if _is_named(item, name) and version_of(sources.manifest(item)) == version:
                return

        missing: list[Name] = []
        for fleet, item in self._definitions(name):
            if version_of(sources.manifest(item)) != version:
                continue
            earlier_clusters = fleet.clusters_before(name.cluster)
            missing = self._without_evidence(fleet, item.owner, earlier_clusters)
            if not missing:
                self.promotions += bool(earlier_clusters)
                for cluster in self.unreachable.intersection(earlier_clusters):
                    yield f"{name}: got a release although {cluster} became unreachable during its soak"
                return
        if missing:
            yield f"{name}: got a release before {missing[0]} had run that release healthily"

    def _without_evidence(self, fleet: Fleet, owner: str, clusters: Iterable[str]) -> list[Name]:
        missing = []
        for cluster in clusters:
            for item in _release_items(fleet):
                name = Name(cluster, item.kind, item.path)
                has_run = (name, version_of(sources.manifest(item))) in self._ran_healthily
                if item.owner == owner and not has_run:
                    missing.append(name)
        return missing

    def _check_replicas(self, name: Name, before: int, after: int) -> Iterator[str]:
        items = list(self._possible_under_overrides(name)) or [item for _, item in self._definitions(name)]
        minimum = min((item.replicas or 1 for item in items if item), default=0)
        if after < before and after < minimum:
            yield f"{name}: fell from {before} to {after} replicas, below its minimum of {minimum}"

    def _definitions(self, name: Name) -> Iterator[tuple[Fleet, Item]]:
        """Yield each commit that deploys this object, with its definition of the object."""
        for fleet in self.timeline.recent_fleets:
            if name.cluster in fleet.clusters and (item := _find(fleet.items, name)):
                yield fleet, item


def _is_named(item: Item, name: Name) -> bool:
    return (item.kind, item.path) == (name.kind, name.path) and not item.hook


def _find(items: Iterable[Item], name: Name) -> Item | None:
    return next((item for item in items if _is_named(item, name)), None)


def _release_items(fleet: Fleet) -> list[Item]:
    return [item for item in fleet.items if item.kind in _RELEASE_KINDS and not item.hook]
