"""Describe a made-up fleet, and a pull request that changes it."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import accumulate
from typing import Final

NAMESPACE, CRD, CUSTOM_KIND = "Namespace", "CustomResourceDefinition", "Widget"
CLAIM: Final = "PersistentVolumeClaim"
NAMESPACED_KINDS: Final = (
    *("ConfigMap", "CronJob", "Deployment", "Job", "Role", "Service", "ServiceAccount", "StatefulSet"),
    *(CLAIM, CUSTOM_KIND),
)
WORKLOADS: Final = ("Deployment", "StatefulSet")
CLUSTER_KINDS: Final = ("ClusterRole", "ClusterRoleBinding", "PriorityClass", NAMESPACE, CRD)

NAMES: Final = ("amber", "birch", "cedar", "delta")
"""There are few names, so that a removed object often returns and a kind often loses its last object."""
CRD_NAME: Final = "widgets.history.example.com"
SHARED_NAMESPACE: Final = "default"
"""A namespace that the fleet uses but does not own."""

SEPARATE: Final = "separate Applications"
"""The feature that gives each chart its own Application."""


@dataclass(frozen=True, kw_only=True, order=True)
class Item:
    """One object of the user, which every region gets.

    Attributes:
        owner: `manifests/NAME` for custom manifests, `charts/NAME` for a chart of the cdk8s app, or
            `helm/NAME` for a Helm chart that the app renders.
        hook: A phase in Argo CD's spelling, such as `PreSync`, or in Helm's, such as `pre-delete`.
        broken: Whether no node can run the pods. A workload then stays Progressing, and a hook fails.
        awaited: Whether the other objects of its cdk8s chart depend on it.
        deletes_claims: Whether a StatefulSet has `whenDeleted: Delete`.
        replicas: A workload's replica count, or its minimum if it is `autoscaled`. 0 omits the field.
        changes_immutable_field: Whether a Job has another image, or a workload another selector.
    """

    kind: str
    namespace: str = ""
    name: str
    owner: str
    version: int = 0
    sync_options: str = ""
    hook: str = ""
    broken: bool = False
    awaited: bool = False
    deletes_claims: bool = False
    replicas: int = 0
    autoscaled: bool = False
    changes_immutable_field: bool = False

    @property
    def key(self) -> tuple[str, str, str]:
        return self.kind, self.namespace, self.name

    @property
    def has_fixed_replicas(self) -> bool:
        return bool(self.replicas) and not self.autoscaled

    @property
    def path(self) -> str:
        return f"{self.namespace}/{self.name}".removeprefix("/")


@dataclass(frozen=True)
class Region:
    name: str
    cluster: str


EAST, WEST, NORTH = Region("east", "east"), Region("west", "west"), Region("north", "north")


@dataclass(frozen=True)
class Target:
    """One layer in one region. With separate Applications, a team is the layer `app/NAME`."""

    layer: str
    region: Region

    def __str__(self) -> str:
        return f"{self.layer} in {self.region.name}"


@dataclass(frozen=True)
class Override:
    """A layer runs this commit in a region. The commits of the main branch are numbered from 0."""

    layer: str
    region: Region
    commit: int

    @property
    def target(self) -> Target:
        return Target(self.layer, self.region)


@dataclass(frozen=True, kw_only=True)
class Fleet:
    """The user's objects, the features that the fleet file enables, and the regions in rollout order."""

    items: tuple[Item, ...] = ()
    features: frozenset[str] = frozenset()
    regions: tuple[Region, ...] = (EAST,)
    lost: tuple[Region, ...] = ()
    """The regions that have been taken out of the rollout."""
    wave_sizes: tuple[int, ...] = ()
    soak: str = ""
    overrides: tuple[Override, ...] = ()
    app: str = ""
    """The code of a cdk8s app, for a fleet that has no items in charts."""

    @property
    def clusters(self) -> tuple[str, ...]:
        return tuple(region.cluster for region in self.regions)

    @property
    def is_healthy(self) -> bool:
        return not any(item.broken for item in self.items)

    def clusters_before(self, cluster: str) -> tuple[str, ...]:
        """Return the clusters that must run a release before this cluster gets it."""
        order = tuple(region.cluster for region in self.regions if region not in self.lost)
        if cluster not in order:
            return order
        wave_starts = accumulate(self.wave_sizes or [1] * len(order), initial=0)
        return order[: max(start for start in wave_starts if start <= order.index(cluster))]

    def layer_of(self, owner: str) -> str:
        source, _, name = owner.partition("/")
        if SEPARATE in self.features:
            return f"app/{name}"
        return "core" if source == "manifests" else "app"

    def items_of(self, layer: str) -> list[Item]:
        return [item for item in self.items if self.layer_of(item.owner) == layer]

    def override_of(self, target: Target) -> Override | None:
        return next((override for override in self.overrides if override.target == target), None)

    def holds(self, target: Target) -> bool:
        """Return whether a target gets no commits, because an earlier region is under an override."""
        overridden = {
            override.region.cluster for override in self.overrides if override.layer == target.layer
        }
        cluster = target.region.cluster
        return cluster not in overridden and not overridden.isdisjoint(self.clusters_before(cluster))

    def with_override(self, layer: str, region: Region, commit: int) -> Fleet:
        others = self.without_override(layer, region).overrides
        return replace(self, overrides=(*others, Override(layer, region, commit)))

    def without_override(self, layer: str, region: Region) -> Fleet:
        removed = Target(layer, region)
        return replace(self, overrides=tuple(each for each in self.overrides if each.target != removed))

    def moved_since(self, earlier: Fleet) -> list[Item]:
        """Return the objects that had another owner in the earlier fleet."""
        owners = {item.key: item.owner for item in earlier.items}
        return [item for item in self.items if owners.get(item.key, item.owner) != item.owner]

    def with_items(self, *items: Item) -> Fleet:
        """Return the fleet with these objects. Each replaces the object that has the same identity."""
        return replace(self, items=tuple(sorted((*self.without(*items).items, *items))))

    def without(self, *items: Item) -> Fleet:
        keys = {item.key for item in items}
        return replace(self, items=tuple(item for item in self.items if item.key not in keys))


class Fault(StrEnum):
    """A failure of the first region's cluster, or of Argo CD, while a commit is being rolled out."""

    DENIAL = "admission denial"
    WEBHOOK_DOWN = "admission webhook down"
    QUOTA = "exceeded quota"
    EXPIRED_CREDENTIALS = "expired credentials"
    UNREACHABLE = "unreachable cluster"
    CONTROLLER_RESTART = "controller restart"
    CACHE_LOSS = "cache loss"


class Pace(StrEnum):
    """What happens between a merge and the next one."""

    SYNCED = "synced"
    """Every region syncs the commit, and an administrator confirms the deletions."""
    UNSEEN = "unseen"
    """The next merge follows at once, usually before Argo CD has noticed this one."""
    UNCONFIRMED = "unconfirmed"
    """Argo CD syncs as far as it can without a confirmation."""
    HELD = "held"
    """An administrator confirms the deletions, but something is unhealthy."""


@dataclass(frozen=True, kw_only=True)
class PullRequest:
    """A change to the main branch.

    Attributes:
        fleet: The fleet after the merge.
        operations: The name and the subject of each operation in the change.
        drafts: The fleet after each earlier commit of the branch.
        is_outdated: Whether the branch starts before the previous pull request, and then merges `main`.
        reverts: How many of the latest pull requests the branch undoes with `git revert`.
        forgets_removed: Whether the manifests are generated with `novacron synth --forget-removed`.
        outage: A fault of the cluster. It starts before the merge, and ends after Argo CD has met it.
        crash: A fault of Argo CD, which follows as soon as Argo CD has noticed the merge.
    """

    fleet: Fleet
    operations: tuple[tuple[str, str], ...] = ()
    drafts: tuple[Fleet, ...] = ()
    is_outdated: bool = False
    reverts: int = 0
    forgets_removed: bool = False
    pace: Pace = Pace.SYNCED
    outage: Fault | None = None
    crash: Fault | None = None

    def __str__(self) -> str:
        return "; ".join(f"{name} {subject}" for name, subject in self.operations) or "Change the fleet"
