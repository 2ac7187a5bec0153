"""The data model of a review.

An `ObjectReview` is one object before and after a change, and is the input of the rules. A `Verdict` is the
result for that object: an `Effect` and the `Finding` of each risk. A `Report` collects the verdicts.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from enum import StrEnum
from functools import cached_property
from typing import Any, Final, NamedTuple, Protocol

from charts_py.contract.accessors import value_at, walk_mappings
from charts_py.contract.finding import Cause, Finding, Severity
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.inputs.positions import KeyPath
from charts_py.review.change import Change, Operation
from charts_py.review.helm_values import with_helm_values
from charts_py.review.images import image_changes
from charts_py.review.region_objects import RegionObjects
from charts_py.review.timing import Timing
from charts_py.review.unified_diff import CONTEXT_LINES, Line, object_diff


class ManifestLookup(Protocol):
    """The generated manifests after the change, including those that do not change."""

    def clusters(self) -> Sequence[str]:
        """Return every region, as `<environment>/<region>`."""

    def kinds(self, cluster: str) -> Iterable[str]:
        """Return the kinds of the objects in a region."""

    def of_kind(self, cluster: str, kind: str) -> Sequence[Manifest]:
        """Return the objects of a kind in a region."""

    def in_directory(self, directory: str) -> Iterable[Manifest]:
        """Return the objects in and below a directory of the repository."""

    def copies(self, path: str) -> Iterable[str]:
        """Return the files in other regions of the environment that have the same name and content."""


class Effect(StrEnum):
    """What happens to an object in the cluster, from the most to the least disruptive."""

    REFUSED = "refused by the API server"
    PRUNED = "pruned"
    LEFT = "left in the cluster"
    RECREATED = "recreated"
    RESTARTED = "rolling restart"
    PATCHED = "patched in place"
    CREATED = "created"
    TAKEN_OVER = "taken over, unchanged"
    NOT_APPLIED = "not applied"
    UNCHANGED = "unchanged"


CONTROLLER_RESTART: Final = "its controller then restarts the pods"
"""The detail of a patch to a custom resource that its controller copies into a pod template."""


@dataclass(frozen=True)
class Removal:
    """What happens to a removed object."""

    effect: Effect
    detail: str = ""
    confirmation: str = ""
    """How to confirm the deletion, if Argo CD waits for that."""


ORPHANED: Final = Removal(Effect.LEFT, "Argo CD no longer syncs it")
"""The object's Application or region is removed or renamed, or moves to another cluster."""


CRD: Final = "CustomResourceDefinition.apiextensions.k8s.io"
POSTGRESQL: Final = "Cluster.postgresql.cnpg.io"
REDIS: Final = "RedisCluster.redis.redis.opstreelabs.in"
REGION: Final = "NovaCronRegion.novacron.io"
APPLICATION: Final = "Application.argoproj.io"
APPLICATIONS: Final = (APPLICATION, "ApplicationSet.argoproj.io")
EXTERNAL_SECRET: Final = "ExternalSecret.external-secrets.io"
SECRET_STORES: Final = ("ClusterSecretStore.external-secrets.io", "SecretStore.external-secrets.io")
NETWORK_POLICY: Final = "NetworkPolicy.networking.k8s.io"
POLICY_BINDING: Final = "ValidatingAdmissionPolicyBinding.admissionregistration.k8s.io"
PROJECT: Final = "AppProject.argoproj.io"
ROLES: Final = ("ClusterRole.rbac.authorization.k8s.io", "Role.rbac.authorization.k8s.io")
BINDINGS: Final = ("RoleBinding.rbac.authorization.k8s.io", "ClusterRoleBinding.rbac.authorization.k8s.io")
_KINDS_WITH_VOLUMES: Final = ("PersistentVolumeClaim", "StatefulSet.apps", POSTGRESQL, REDIS)

AFTER_OVERRIDE: Final = "after the override is removed, "
"""Starts the problem of a risk whose change is only in Git so far."""

_NOT_CONFIGURATION: Final = ("ConfigMap", CRD, "Secret")
"""Kinds in which a field named `image` or `hostPath` does not configure a pod."""


def configuration(manifest: Manifest | None) -> dict[str, dict[str, Any]]:
    """Return every mapping in an object that can configure a pod, by path.

    Custom resources and Helm values embed pod settings at their own paths, but under the same field names.
    """
    if manifest is None or qualified_kind(ObjectId.of(manifest)) in _NOT_CONFIGURATION:
        return {}
    if value_at(manifest, "spec", "management") == "GitOps":
        return {}  # NovaCron's custom resources only repeat the settings of the generated workloads
    if qualified_kind(ObjectId.of(manifest)) in APPLICATIONS:
        manifest = with_helm_values(manifest)
    return dict(walk_mappings({key: value for key, value in manifest.items() if key != "metadata"}))


class SyncNote(NamedTuple):
    """How the settings of an object's Application hold its change back."""

    clause: str
    skips: bool = False
    """Whether no sync applies the change."""


@dataclass(frozen=True, kw_only=True)
class ObjectReview:
    """An object before and after the change. It can contain secrets, unlike a `Verdict`.

    `old` or `new` is None if it is added or removed.
    """

    cluster: str
    """`<environment>/<region>`, or `argocd`."""
    object: ObjectId
    old: Manifest | None
    new: Manifest | None
    changes: tuple[Change, ...] = ()
    application: str = ""
    """Equal for the objects that one Argo CD Application syncs; "" if the Application is unknown."""
    region_objects: RegionObjects = field(default_factory=RegionObjects, compare=False)
    """The objects that the same region has after the change."""
    applied_manually: bool = False
    """Whether an administrator applies it, usually with `novacron connect`."""
    is_optional: bool = False
    """Whether it is in `argocd/install/optional/`, which `novacron connect` does not apply."""
    client_side_apply: bool = False
    """Whether its Application is known not to use server-side apply."""
    built_in: bool = False
    """Whether one of NovaCron's own components generates it."""
    exists_in_other_region: Callable[[], bool] = field(default=lambda: False, compare=False)
    """Returns whether another region of the environment already has an identical object."""
    awaited_directories: tuple[str, ...] = ()
    """The layer's directories in the environment that must run the change first."""
    argocd_cluster: str = ""
    """The name of the cluster in Argo CD; "" for Argo CD itself."""
    shares_cluster: bool = False
    """Whether several environments use that cluster. `region_objects` then has the objects of all of them."""
    other_cluster: str = ""
    """The cluster that the region moves to or from, if it moves."""
    previous_region: str = ""
    """The region that had the object in this cluster before it moved to another cluster."""
    layers: tuple[str, str] | None = None
    """The old and the new layer, if the object moves to another Application and the old one may prune it."""
    new_application: str = ""
    """The layer or chart whose Application takes over the object, if the old one cannot prune it."""
    taken_over_from: str = ""
    """The hand-written Application that rendered `old`, if the change adds the object to a fleet."""
    removal: Removal | None = None
    """Set if the object is removed."""
    sync_note: SyncNote | None = None
    rotated_fields: frozenset[KeyPath] = frozenset()
    """The fields that get a new random value."""
    known_risks: tuple[Finding, ...] = ()
    """The risks that follow from other files of the repository, which the rules cannot see."""

    @property
    def content_key(self) -> Hashable:
        """Everything that a cached effect or risk may depend on.

        It is equal for reviews that differ only in their region, for as long as both exist. A risk can name
        the region or its cluster only if the region moves.
        """
        move = (self.cluster, self.argocd_cluster, self.other_cluster, self.previous_region)
        return (
            id(self.old),
            id(self.new),
            bool(self.application),
            self.applied_manually,
            self.is_optional,
            self.client_side_apply,
            self.built_in,
            self.layers,
            self.new_application,
            self.taken_over_from,
            self.removal,
            self.sync_note,
            move if self.moves else None,
        )

    @property
    def cluster_key(self) -> tuple[str, str]:
        """A value that is equal for the objects that rules see together."""
        region = "" if self.shares_cluster else self.cluster
        return region, self.argocd_cluster

    def changed(self, *paths: str) -> Iterator[Change]:
        """Yield the changes at or below the dotted paths, including those that a parent's change causes."""
        yield from (change for change in self.changes if change.is_under(*paths))
        for path in paths:
            if not any(path.startswith(f"{change.path}.") for change in self.changes):
                continue
            old, new = self.old_and_new(path)
            if old != new:
                op: Operation = "add" if old is None else "remove" if new is None else "replace"
                yield Change(path=path, old=old, new=new, op=op, steps=tuple(path.split(".")))

    def is_a(self, *kinds: str) -> bool:
        """Return whether the object has one of these kinds, each in the format of `qualified_kind`."""
        return self._kind in kinds

    def adds(self, kind: str, name: str) -> bool:
        """Return whether the change adds this object."""
        return self.old is None and self.is_a(kind) and self.object.name == name

    @cached_property
    def _kind(self) -> str:
        return qualified_kind(self.object)

    def old_and_new(self, path: str | tuple[str, ...]) -> tuple[Any, Any]:
        """Return the old and the new value at a dotted path, or at a tuple of keys."""
        keys = path.split(".") if isinstance(path, str) else path
        return value_at(self.old, *keys), value_at(self.new, *keys)

    def turns_off(self, path: str) -> bool:
        """Return whether the value at a dotted path was set, and is now absent, empty or false."""
        old, new = self.old_and_new(path)
        return bool(old) and not new

    @property
    def updated(self) -> bool:
        """Whether the object exists before and after the change."""
        return self.old is not None and self.new is not None

    @property
    def no_longer_synced(self) -> bool:
        return self.removal is ORPHANED

    @property
    def moves(self) -> bool:
        """Whether the region moves to another cluster, or takes over the cluster of another region."""
        return bool(self.other_cluster or self.previous_region)

    @property
    def has_volumes(self) -> bool:
        """Whether the object has volumes, which stay in their cluster when the region moves."""
        return self.is_a(*_KINDS_WITH_VOLUMES)

    @cached_property
    def configurations(self) -> tuple[dict[str, dict[str, Any]], dict[str, dict[str, Any]]]:
        """The `configuration` of the old and of the new object."""
        return configuration(self.old), configuration(self.new)

    @property
    def changed_configurations(self) -> tuple[dict[str, dict[str, Any]], dict[str, dict[str, Any]]]:
        """The `configurations`, or empty ones if they are equal, for rules that look only for differences."""
        return ({}, {}) if self.changes_only_metadata else self.configurations

    @cached_property
    def changes_only_metadata(self) -> bool:
        """Whether both versions are known to be equal outside `metadata`, because they share their values."""
        old, new = self.old, self.new
        if old is None or new is None or old.keys() != new.keys():
            return False
        return all(old[key] is new[key] for key in old if key != "metadata")


@dataclass(frozen=True, kw_only=True)
class Verdict:
    """The effect and risks of a change to one object, for all clusters in which they are the same."""

    clusters: tuple[str, ...]
    """The regions, as `<environment>/<region>`, or `argocd`."""
    object: ObjectId
    effect: Effect
    detail: str
    """Details of the effect, such as how many pods restart at a time."""
    controller_restarts: bool = False
    """Whether the object's controller restarts its pods after the patch."""
    changes: tuple[Change, ...]
    risks: tuple[Finding, ...] = ()
    causes: tuple[Cause | str, ...] = ()
    """Every source line that contributed. A text names a whole file, or a cause outside the fleet."""
    argocd_clusters: tuple[str, ...] = ()
    """The names of these clusters in Argo CD, in the same order; "" for Argo CD itself."""
    files: tuple[str, ...] = ()
    """The object's file for each of these clusters."""
    owners: Mapping[str, str] = field(default_factory=dict)
    """What messages call the object's Application, by cluster."""
    moves: bool = False
    """Whether the region moves to another cluster, so that its name alone does not identify the cluster."""
    built_in: bool = False
    no_longer_synced: bool = False
    """Whether the object is left behind together with its whole region or layer."""
    kept_by_override: bool = False
    """Whether the change is only in Git, and reaches the regions after an override is removed."""
    rotated_fields: frozenset[KeyPath] = frozenset()
    """The fields in which nothing but a random value changes."""
    old: Manifest | None = None
    new: Manifest | None = None
    context_lines: int = CONTEXT_LINES

    @property
    def locations(self) -> tuple[str, ...]:
        """The clusters, for display."""
        if not self.moves:
            return self.clusters
        pairs = zip(self.clusters, self.argocd_clusters, strict=True)
        return tuple(f"{region} (cluster {cluster})" for region, cluster in pairs)

    @property
    def severity(self) -> Severity:
        """The severity of its worst risk."""
        return max((risk.severity for risk in self.risks), default=Severity.IGNORE)

    def with_risks(self, risks: Iterable[Finding]) -> Verdict:
        """Return the verdict with further risks, the most severe first."""
        merged = tuple(sorted((*self.risks, *risks), key=lambda risk: risk.severity, reverse=True))
        return self if merged == self.risks else replace(self, risks=merged)

    @cached_property
    def image_changes(self) -> list[tuple[Image | None, Image | None]]:
        """The old and the new image of each container or chart whose image differs."""
        if self.changes and all(change.steps[:1] == ("metadata",) for change in self.changes):
            return []
        return list(image_changes(configuration(self.old), configuration(self.new)))

    @cached_property
    def diff(self) -> tuple[Line, ...]:
        return object_diff(self.old, self.new, self.context_lines)


@dataclass(frozen=True, kw_only=True)
class OtherFile:
    """A file that differs although no verdict covers it."""

    path: str
    diff: tuple[Line, ...] = ()
    """Set only for files that change what Argo CD does."""


@dataclass(frozen=True, kw_only=True, order=True)
class NotEvaluated:
    """A change that can affect what Argo CD deploys, and whose effects NovaCron could not determine."""

    file: str
    application: str = ""
    """Empty if no Application is known."""
    reason: str
    """Why the effects are unknown, as a clause without a final period."""
    remedy: str
    """What to do about it, as a clause without a final period."""
    needs_fetch: bool = False
    """Whether the cache lacks a remote source."""


class FileState(StrEnum):
    """How a report accounts for a changed file."""

    EVALUATED = "evaluated"
    NOT_DEPLOYED = "not deployed"
    EXCLUDED = "excluded"
    NOT_EVALUATED = "not evaluated"


@dataclass(frozen=True, kw_only=True)
class ChangedFile:
    """A changed file of an Argo CD repository, with its one state."""

    path: str
    state: FileState
    reason: str
    """A clause without a final period."""
    is_manifest: bool = False
    """Whether it has objects, or is a kustomization or a part of a chart."""
    is_template: bool = False
    has_same_output: bool = False
    """Whether it is a template whose output was compared, and does not change."""
    is_excluded_by_settings: bool = False

    @property
    def is_unsynced_manifest(self) -> bool:
        return self.is_manifest and self.state is FileState.NOT_DEPLOYED


class ChartUpdate(NamedTuple):
    """Another version of a chart that a `Chart.yaml` or a kustomization names, so no object shows it."""

    old: Image
    new: Image
    location: str


class SuggestedWaiver(NamedTuple):
    """A file that accepts the remaining risks of a change. Its path starts at the root of the repository."""

    path: str
    lines: list[str]


@dataclass(frozen=True, kw_only=True)
class Report:
    """Everything that differs between two versions of the generated manifests."""

    verdicts: Sequence[Verdict] = ()
    chart_updates: Sequence[ChartUpdate] = ()
    other_files: Sequence[OtherFile] = ()
    not_evaluated: Sequence[NotEvaluated] = ()
    risks: Sequence[Finding] = ()
    """The risks of the whole change, which belong to no single object."""
    timings: Sequence[Timing] = ()
    """When the environments of a fleet get the change."""
    base: str = "BASE"
    """The commit that the working tree was compared with."""
    directories: Sequence[str] = ("generated", "argocd")
    """The directories that were compared."""
    notes: Sequence[str] = ()
    """The report's assumptions and the files that it skips, each as a sentence."""
    files: Sequence[ChangedFile] = ()
    """Every changed file, unless the repository is a fleet."""
    suggested_waivers: Sequence[SuggestedWaiver] = ()
    suggested_settings: str = ""
    """Lines for the settings file, with which more of the change could be evaluated."""
    location_noun: str = "Region"
    """What the clusters of the verdicts are called."""

    def extended(self, *parts: Report) -> Report:
        """Return the report with the entries of other reports. It still describes the same comparison."""
        merged: dict[str, Any] = {}
        for name in (each.name for each in fields(self) if each.default == ()):
            merged[name] = [entry for report in (self, *parts) for entry in getattr(report, name)]
        settings = "".join(report.suggested_settings for report in (self, *parts))
        return replace(self, **merged, suggested_settings=settings)

    def fails(self, min_severity: Severity) -> bool:
        """Return whether `--fail-on` with this severity rejects the change."""
        if self.not_evaluated or any(verdict.effect is Effect.REFUSED for verdict in self.verdicts):
            return True
        if any(risk.severity >= min_severity for risk in self.risks):
            return True
        return any(verdict.severity >= min_severity for verdict in self.verdicts)
