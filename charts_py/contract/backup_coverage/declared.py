"""Find the volumes that manifests declare, and those that their pods exclude from backups. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, Final

from charts_py.contract.accessors import entries, identify, mapping, mappings, string_map, text
from charts_py.contract.grouping import group_by
from charts_py.contract.labels import NO_BACKUP
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.workload_kinds import FINISHING, WORKLOAD_KINDS

EXCLUDES_ANNOTATION: Final = "backup.velero.io/backup-volumes-excludes"
_OWNER_KINDS: Final = frozenset(kind.partition(".")[0] for kind in ("PersistentVolumeClaim", *WORKLOAD_KINDS))


@dataclass(frozen=True, kw_only=True)
class Mount:
    """A volume of a pod template."""

    owner: ObjectId
    template: Mapping[str, Any]
    volume: str

    def is_listed_in(self, annotation: str) -> bool:
        return self.volume in text(self.template, "metadata", "annotations", annotation).split(",")

    @property
    def is_of_job(self) -> bool:
        return qualified_kind(self.owner) in FINISHING


class Exclusion(Enum):
    NONE = auto()
    BY_LABEL = auto()
    BY_PODS = auto()
    DISPUTED = auto()
    """One pod excludes the volume, and another one that keeps running does not."""


@dataclass(frozen=True, kw_only=True)
class DeclaredClaim:
    """A PVC, a StatefulSet's template for PVCs, or a PVC that the manifests only mount."""

    owner: ObjectId
    field: str
    """The path of the claim's metadata in `owner`."""
    name: str
    manifest: Mapping[str, Any] | None
    """None if something else creates the PVC. `owner` is then a workload that mounts it."""
    labels: Mapping[str, str]
    mounts: Sequence[Mount]

    @property
    def exclusion(self) -> Exclusion:
        if NO_BACKUP in self.labels:
            return Exclusion.BY_LABEL if self.labels[NO_BACKUP] == "true" else Exclusion.NONE
        others = [each for each in self.mounts if not each.is_listed_in(EXCLUDES_ANNOTATION)]
        if len(others) == len(self.mounts):
            return Exclusion.NONE
        # Velero reads no volume through a finished pod, so a Job has no reason to carry the annotation.
        return Exclusion.BY_PODS if all(each.is_of_job for each in others) else Exclusion.DISPUTED

    @property
    def is_excluded(self) -> bool:
        return self.exclusion in (Exclusion.BY_LABEL, Exclusion.BY_PODS)


def volume_owners(manifests: Iterable[Manifest]) -> list[tuple[ObjectId, Manifest]]:
    """Return the objects that can declare or mount a volume. Testing the kind first skips most others."""
    candidates = (each for each in manifests if text(each, "kind") in _OWNER_KINDS)
    return [(identity, each) for each in candidates if (identity := identify(each))]


def declared_claims(manifests: Iterable[Manifest]) -> list[DeclaredClaim]:
    """Return the claims of these objects, except the ephemeral ones, whose data ends with their pod."""
    objects = volume_owners(manifests)
    uses = group_by((use for each in objects for use in _claim_uses(*each)), lambda use: use[0])
    mounts = {key: [mount for _, mount in group] for key, group in uses.items()}

    claims = []
    for owner, manifest in objects:
        if qualified_kind(owner) == "PersistentVolumeClaim":
            claim = DeclaredClaim(
                owner=owner,
                field="metadata",
                name=owner.name,
                manifest=manifest,
                labels=string_map(manifest, "metadata", "labels"),
                mounts=mounts.pop((owner.namespace, owner.name), []),
            )
            claims.append(claim)
        elif qualified_kind(owner) == "StatefulSet.apps":
            claims += _claim_templates(owner, manifest)

    for (_, name), users in mounts.items():
        owner = users[0].owner
        claims.append(DeclaredClaim(owner=owner, field="", name=name, manifest=None, labels={}, mounts=users))
    return claims


def excluded_ephemeral_volumes(owner: ObjectId, manifest: Manifest) -> list[Mapping[str, Any]]:
    """Return the ephemeral volumes that the object's pods exclude, unless a label of the claim disagrees."""
    template = pod_template(owner, manifest)
    excluded = text(template, "metadata", "annotations", EXCLUDES_ANNOTATION).split(",")
    volumes = []
    for volume in mappings(template, "spec", "volumes"):
        claim = mapping(volume, "ephemeral", "volumeClaimTemplate")
        label = string_map(claim, "metadata", "labels").get(NO_BACKUP, "true")
        if claim and text(volume, "name") in excluded and label == "true":
            volumes.append(volume)
    return volumes


def pod_template(owner: ObjectId, manifest: Manifest) -> Mapping[str, Any]:
    """Return an empty mapping if the object creates no pods."""
    kind = WORKLOAD_KINDS.get(qualified_kind(owner))
    return {} if kind is None else mapping(manifest, *kind.template)


def _claim_uses(owner: ObjectId, manifest: Manifest) -> Iterator[tuple[tuple[str, str], Mount]]:
    """Yield each mount of a PVC, after the PVC's namespace and name."""
    template = pod_template(owner, manifest)
    for volume in mappings(template, "spec", "volumes"):
        if claim := text(volume, "persistentVolumeClaim", "claimName"):
            yield (owner.namespace, claim), Mount(owner=owner, template=template, volume=text(volume, "name"))


def _claim_templates(owner: ObjectId, manifest: Manifest) -> Iterator[DeclaredClaim]:
    selector_labels = string_map(manifest, "spec", "selector", "matchLabels")
    for field, template in entries(manifest, "spec.volumeClaimTemplates[]"):
        name = text(template, "metadata", "name")
        yield DeclaredClaim(
            owner=owner,
            field=f"{field}.metadata",
            name=name,
            manifest=template,
            labels=string_map(template, "metadata", "labels") | selector_labels,
            mounts=[Mount(owner=owner, template=pod_template(owner, manifest), volume=name)],
        )
