"""Put the volumes of a region's final objects in its Schedules, or label them as excluded. No I/O.

Each PVC and template that its pods list in the annotation `backup.velero.io/backup-volumes-excludes` gets the
exclusion label.
"""

from __future__ import annotations

import copy
from collections.abc import Collection, Sequence
from functools import partial
from typing import Any

from charts_py.causes.attribution import PlacedObject
from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.backup_coverage.declared import (
    Exclusion,
    declared_claims,
    excluded_ephemeral_volumes,
    volume_owners,
)
from charts_py.contract.grouping import group_by
from charts_py.contract.labels import NO_BACKUP
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.backup import exclusions, team_namespaces
from charts_py.resources.mesh.mesh import extend_injection_policy


def with_team_backups(region: Region, objects: Sequence[PlacedObject]) -> list[PlacedObject]:
    manifests = [each.manifest for each in objects]
    if not any(map(team_namespaces.is_generated_schedule, manifests)):
        return list(objects)

    namespaces = team_namespaces.with_volumes(region, manifests)
    owners = [manifest for _, manifest in volume_owners(manifests)]
    patterns = exclusions.excluded_patterns(owners)
    unwanted = [each for each in declared_claims(owners) if each.exclusion is Exclusion.BY_PODS]
    by_owner = group_by((each for each in unwanted if each.manifest is not None), lambda each: each.owner)

    result = []
    for placed in objects:
        identity = ObjectId.of(placed.manifest)
        if team_namespaces.is_generated_schedule(placed.manifest):
            placed = placed.converted(partial(team_namespaces.including, namespaces))
        elif exclusions.is_policy(placed.manifest):
            placed = placed.converted(partial(exclusions.refusing, patterns))
        elif identity.name == names.SIDECAR_POLICY:
            placed = placed.converted(partial(extend_injection_policy, namespaces))
        if identity in by_owner or excluded_ephemeral_volumes(identity, placed.manifest):
            claim_names = [each.name for each in by_owner.get(identity, ())]
            placed = placed.converted(partial(_with_exclusion_labels, identity, claim_names))
        result.append(placed)
    return result


def _with_exclusion_labels(identity: ObjectId, claim_names: Collection[str], manifest: Manifest) -> Manifest:
    """Velero's annotation only prevents a file system backup, whereas the label also prevents a snapshot."""
    labeled = copy.deepcopy(manifest)
    candidates = mappings(labeled, "spec", "volumeClaimTemplates") or [labeled]
    claims: list[Any] = [each for each in candidates if text(each, "metadata", "name") in claim_names]
    for volume in excluded_ephemeral_volumes(identity, labeled):
        claims.append(mapping(volume, "ephemeral", "volumeClaimTemplate"))
    for claim in claims:
        labels = {NO_BACKUP: "true", **mapping(claim, "metadata", "labels")}
        claim["metadata"] = {**mapping(claim, "metadata"), "labels": labels}
    return labeled
