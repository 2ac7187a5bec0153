"""Determine who owns the objects in a region's cluster, and whether the region may be deployed there.

Names are not proof of ownership: two hubs may have NovaCronClusters with the same name, and a Secret may
point to the wrong cluster. Objects are therefore labeled with the UID of the NovaCronCluster that requested
them. The namespace `novacron`, which every region has and which is never deleted, is labeled first. Its owner
owns the cluster.

The operator labels the objects of a release before c649cb13 only if no other owner could have created them.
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
    """The identity of one region of one NovaCronCluster."""

    hub: str
    """The UID of the namespace `kube-system` in the cluster that contains the NovaCronCluster."""
    platform: str
    uid: str
    """The UID of the NovaCronCluster."""
    region: str
    created_at: str = ""
    """The creation time of the NovaCronCluster."""

    @property
    def ownership_labels(self) -> dict[str, str]:
        """Return the labels that every object of this owner carries."""
        return dict(zip(OWNERSHIP_LABELS, (self.platform, self.uid, self.hub, self.region), strict=True))

    @property
    def handover_token(self) -> str:
        """Return the annotation value with which a user transfers an object to this owner."""
        return f"{self.uid}/{self.region}"


class Ownership(Enum):
    """The relation of an existing object to an `Owner`."""

    OURS = "ours"
    ORPHANED = "left"
    """Owned by a NovaCronCluster with our name on our hub. Names are unique there, so it has been deleted."""
    LEGACY = "released"
    """Labeled with our name but no UID, as the first releases did."""
    UNOWNED = "nobody's"
    """Has no ownership labels."""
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
    """The result of checking a region's existing objects before anything is applied."""

    to_adopt: tuple[ObjectId, ...] = ()
    """The objects that get our ownership labels, in this order."""
    handed_over: frozenset[ObjectId] = frozenset()
    """The subset of `to_adopt` that a user transferred to us."""
    foreign: tuple[ObjectId, ...] = ()
    """Objects that belong to another owner. If there are any, nothing is applied."""
    shared: frozenset[ObjectId] = frozenset()
    """Namespaces that we do not own and that the region uses unchanged."""


def check_ownership(
    existing: Mapping[ObjectId, Metadata],
    owner: Owner,
    *,
    delivered: bool,
    region_data: Collection[ObjectId] = (),
) -> OwnershipReport:
    """Sort a region's existing objects into those to adopt, those to share and those that block deployment.

    Args:
        existing: Every object in the cluster that is part of a region, regardless of its owner.
        delivered: Whether the status of the NovaCronCluster shows that it has deployed the region before.
        region_data: The objects in `existing` that the region's workloads created. They have no ownership
            labels and belong to the owner of the namespace.
    """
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
    # Labeling the namespace claims the cluster, so it normally comes first. In a handover it comes last,
    # because its old labels identify the objects that are transferred with it.
    to_adopt.sort(key=lambda each: (each == REGION_NAMESPACE) == namespace_handed_over)
    return OwnershipReport(
        to_adopt=tuple(to_adopt),
        handed_over=frozenset(handed_over),
        foreign=tuple(sorted(foreign)),
        shared=frozenset(shared),
    )


def _could_have_created(existing: Mapping[ObjectId, Metadata], owner: Owner) -> bool:
    """Return whether all NovaCronRegions have our region's name and none predates our NovaCronCluster."""
    regions = [identity for identity in existing if identity.kind == "NovaCronRegion"]
    return all(
        identity.name == owner.region and existing[identity].get("creationTimestamp", "") >= owner.created_at
        for identity in regions
    )


def is_handed_over(metadata: Metadata, owner: Owner) -> bool:
    """Return whether a user has annotated the object to transfer it to us.

    An annotation on the namespace covers all objects that have the same ownership labels.
    """
    return bool((metadata.get("annotations") or {}).get(labels.HAND_OVER) == owner.handover_token)


def _is_generated(metadata: Metadata) -> bool:
    """Return whether the object comes from `novacron operator`, which prepares a cluster for any owner."""
    object_labels = metadata.get("labels") or {}
    return bool(object_labels.get(labels.MANAGED_BY_KEY) == labels.MANAGED_BY)


def conflict_message(foreign: Sequence[ObjectId], existing: Mapping[ObjectId, Metadata], owner: Owner) -> str:
    """Return a message that names the current owner and the command that transfers ownership."""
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
        f"{first}{count} already {'exist' if rest else 'exists'}, and {_describe_owner(existing[first])}. "
        f"Nothing was applied. To transfer ownership, run `kubectl annotate {kubectl_target} "
        f"{labels.HAND_OVER}={owner.handover_token}`"
    )


def _describe_owner(metadata: Metadata) -> str:
    owner_labels = ownership_labels_of(metadata)
    if labels.OWNER in owner_labels:
        return (
            f"the owner is NovaCronCluster {owner_labels.get(labels.DELIVERED_BY)} with the UID "
            f"{owner_labels[labels.OWNER]}"
        )
    if owner_labels:
        return (
            f"the owner is a NovaCronCluster named {owner_labels[labels.DELIVERED_BY]} whose UID is not "
            "recorded"
        )
    return "the owner is not a NovaCronCluster"


def describe_occupant(existing: Mapping[ObjectId, Metadata], owner: Owner) -> str | None:
    """Describe the other region that occupies this cluster, or return None if there is none."""
    namespace = existing.get(REGION_NAMESPACE, {})
    if ownership_of(namespace, owner) is Ownership.FOREIGN and labels.DELIVERED_REGION in (
        owner_labels := ownership_labels_of(namespace)
    ):
        hub = (
            ""
            if owner_labels.get(labels.HUB) == owner.hub
            else f" on the hub with the UID {owner_labels.get(labels.HUB)}"
        )
        return (
            f"region {owner_labels[labels.DELIVERED_REGION]} of NovaCronCluster "
            f"{owner_labels.get(labels.DELIVERED_BY)}{hub}"
        )
    regions = sorted(
        each.name for each in existing if each.kind == "NovaCronRegion" and each.name != owner.region
    )
    return f"region {' and region '.join(regions)}" if regions else None
