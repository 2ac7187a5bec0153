"""Whose an object in a region's cluster is, and whether a region may be brought about there.

A name says nothing: two hubs may have NovaCronClusters of one name, and a Secret may lead to the wrong
cluster. So objects carry the UID of the one that wanted them. The namespace `novacron`, which every region
has and which is never deleted, carries it first: whose that is, his is the cluster.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import ObjectId
from dwcp_runtime.operator.decisions.delivery.changes import NEVER_PRUNED_KINDS, OWNERSHIP_LABELS

Metadata = Mapping[str, Any]

REGION_NAMESPACE: Final = ObjectId(group="", kind="Namespace", namespace="", name=names.NAMESPACE)

_RESERVED_NAMESPACES: Final = frozenset({names.NAMESPACE, names.SYSTEM_NAMESPACE, names.DRILL_NAMESPACE})


@dataclass(frozen=True, kw_only=True)
class Owner:
    """A region of one NovaCronCluster."""

    hub: str
    """The UID of `kube-system` where the NovaCronCluster is."""
    platform: str
    uid: str
    """Of the NovaCronCluster."""
    region: str
    created_at: str = ""
    """When the NovaCronCluster was made."""

    @property
    def ownership_labels(self) -> dict[str, str]:
        """The labels of all that belongs to it."""
        return dict(zip(OWNERSHIP_LABELS, (self.platform, self.uid, self.hub, self.region), strict=True))

    @property
    def handover_token(self) -> str:
        """By which people hand something over to it."""
        return f"{self.uid}/{self.region}"


class Ownership(Enum):
    OURS = "ours"
    ORPHANED = "left"
    """Of a NovaCronCluster that had our name on our hub. It is gone, since there is one of a name."""
    LEGACY = "released"
    """It has our name, as the first releases marked objects, and nothing that says which of that name."""
    UNOWNED = "nobody's"
    """Without a mark."""
    FOREIGN = "others'"


def ownership_of(metadata: Metadata, owner: Owner) -> Ownership:
    owner_labels = ownership_labels_of(metadata)
    if not owner_labels:
        return Ownership.UNOWNED
    if labels.OWNER not in owner_labels:
        return (
            Ownership.LEGACY if owner_labels == {labels.DELIVERED_BY: owner.platform} else Ownership.FOREIGN
        )
    if owner_labels == owner.ownership_labels:
        return Ownership.OURS
    return (
        Ownership.ORPHANED
        if {**owner_labels, labels.OWNER: owner.uid} == owner.ownership_labels
        else Ownership.FOREIGN
    )


def ownership_labels_of(metadata: Metadata) -> dict[str, str]:
    object_labels = metadata.get("labels") or {}
    return {key: object_labels[key] for key in OWNERSHIP_LABELS if key in object_labels}


@dataclass(frozen=True, kw_only=True)
class OwnershipReport:
    """What follows from all that is there of a region, before anything is sent."""

    to_adopt: tuple[ObjectId, ...] = ()
    """What gets our marks, in this order."""
    handed_over: frozenset[ObjectId] = frozenset()
    """What of it people have handed over."""
    foreign: tuple[ObjectId, ...] = ()
    """What is somebody else's. With any, nothing is sent."""
    shared: frozenset[ObjectId] = frozenset()
    """Namespaces of others that the region uses as they are."""


def check_ownership(
    existing: Mapping[ObjectId, Metadata],
    owner: Owner,
    *,
    delivered: bool,
    region_data: Collection[ObjectId] = (),
) -> OwnershipReport:
    """found: every object that is there and belongs to a region, whoever's it is. delivered: whether the
    status of the NovaCronCluster says that it has delivered the region before. stored: those of `found` that
    a region's own programs have made. They have no mark, and are whose the namespace is."""
    namespace = existing.get(REGION_NAMESPACE, {})
    owns_namespace = ownership_of(namespace, owner) in (Ownership.OURS, Ownership.ORPHANED)
    adopt_legacy = owns_namespace or (delivered and _could_have_created(existing, owner))
    owns_namespace = owns_namespace or (adopt_legacy and ownership_of(namespace, owner) is Ownership.LEGACY)
    namespace_handed_over = is_handed_over(namespace, owner)
    to_adopt, foreign, shared, handed_over = [], [], set(), set()
    for identity, metadata in existing.items():
        ownership = ownership_of(metadata, owner)
        was_handed_over = is_handed_over(metadata, owner) or (
            namespace_handed_over and ownership_labels_of(metadata) == ownership_labels_of(namespace)
        )
        if identity.kind == "NovaCronRegion" and identity.name != owner.region and not was_handed_over:
            foreign.append(identity)
        elif ownership is Ownership.OURS or (
            ownership is Ownership.UNOWNED and identity in region_data and owns_namespace
        ):
            continue
        elif (
            ownership is Ownership.ORPHANED
            or was_handed_over
            or (ownership is Ownership.LEGACY and adopt_legacy)
        ):
            to_adopt.append(identity)
            if was_handed_over:
                handed_over.add(identity)
        elif ownership is Ownership.UNOWNED and identity.kind in NEVER_PRUNED_KINDS:
            if identity.kind == "Namespace" and identity.name not in _RESERVED_NAMESPACES:
                shared.add(identity)
            else:
                (to_adopt if _is_generated(metadata) else foreign).append(identity)
        else:
            foreign.append(identity)
    # Whoever marks the namespace has the cluster, so it comes first. But what is handed over with it is known
    # by its old marks until the end.
    to_adopt.sort(key=lambda each: (each == REGION_NAMESPACE) == namespace_handed_over)
    return OwnershipReport(
        to_adopt=tuple(to_adopt),
        handed_over=frozenset(handed_over),
        foreign=tuple(sorted(foreign)),
        shared=frozenset(shared),
    )


def _could_have_created(existing: Mapping[ObjectId, Metadata], owner: Owner) -> bool:
    """Whether the one region that is there can be ours: no other is there, and it is younger than we."""
    regions = [identity for identity in existing if identity.kind == "NovaCronRegion"]
    return all(
        identity.name == owner.region and existing[identity].get("creationTimestamp", "") >= owner.created_at
        for identity in regions
    )


def is_handed_over(metadata: Metadata, owner: Owner) -> bool:
    """Whether people have handed the object over to us. The namespace stands for all that has its marks."""
    return bool((metadata.get("annotations") or {}).get(labels.HAND_OVER) == owner.handover_token)


def _is_generated(metadata: Metadata) -> bool:
    """Whether it was made by `novacron operator`, which prepares a cluster for everybody."""
    object_labels = metadata.get("labels") or {}
    return bool(object_labels.get(labels.MANAGED_BY_KEY) == labels.MANAGED_BY)


def conflict_message(foreign: Sequence[ObjectId], existing: Mapping[ObjectId, Metadata], owner: Owner) -> str:
    """Whose the region is, and what to do, for people."""
    first, *rest = foreign
    target = (
        REGION_NAMESPACE
        if ownership_of(existing.get(REGION_NAMESPACE, {}), owner) is not Ownership.OURS
        and REGION_NAMESPACE in existing
        else first
    )
    resource = f"{target.kind}.{target.group}" if target.group else target.kind
    kubectl_target = f"{resource.lower()} {target.name}" + (
        f" -n {target.namespace}" if target.namespace else ""
    )
    count = f" and {len(rest)} more" if rest else ""
    return (
        f"{first}{count} already {'exist' if rest else 'exists'}, and {_describe_owner(existing[first])}. Nothing was "
        f"applied. To transfer ownership, run `kubectl annotate {kubectl_target} {labels.HAND_OVER}={owner.handover_token}`"
    )


def _describe_owner(metadata: Metadata) -> str:
    owner_labels = ownership_labels_of(metadata)
    if labels.OWNER in owner_labels:
        return (
            f"the owner is NovaCronCluster {owner_labels.get(labels.DELIVERED_BY)} with the UID "
            f"{owner_labels[labels.OWNER]}"
        )
    if owner_labels:
        return f"the owner is a NovaCronCluster named {owner_labels[labels.DELIVERED_BY]} whose UID is not recorded"
    return "the owner is not a NovaCronCluster"


def describe_occupant(existing: Mapping[ObjectId, Metadata], owner: Owner) -> str | None:
    """The other region whose cluster this is, in words; None if no NovaCronCluster has it."""
    namespace = existing.get(REGION_NAMESPACE, {})
    if ownership_of(namespace, owner) is Ownership.FOREIGN and labels.DELIVERED_REGION in (
        owner_labels := ownership_labels_of(namespace)
    ):
        hub = (
            ""
            if owner_labels.get(labels.HUB) == owner.hub
            else f" on the hub with the UID {owner_labels.get(labels.HUB)}"
        )
        return f"region {owner_labels[labels.DELIVERED_REGION]} of NovaCronCluster {owner_labels.get(labels.DELIVERED_BY)}{hub}"
    regions = sorted(
        each.name for each in existing if each.kind == "NovaCronRegion" and each.name != owner.region
    )
    return f"region {' and region '.join(regions)}" if regions else None
