"""Make Argo CD wait while the operator updates the etcd members. No I/O.

Argo CD considers an `OnDelete` StatefulSet healthy whichever template its pods run. A checksum of the final
template therefore goes into the NovaCronRegion's spec. Each new template then raises the region's generation,
and the region is not healthy until the operator reports that generation as ready.

The checksum is an entry of `spec.monitoring.labels`, which the operator does not read. A new field would
block an upgrade, because Argo CD's server-side diff validates the object against the installed, older CRD.

Charts that cdk8s synthesizes without `novacron synth` skip this module. Their region can still report `Ready`
for a moment after a sync, and a patch that sets `rollingUpdate` must also set `type: RollingUpdate`.

Its value is the first 32 hex digits of the SHA-256 of the patched template, as JSON with sorted keys.

If a patch sets `updateStrategy.rollingUpdate` or the type `RollingUpdate`, Kubernetes performs a rolling
update, which ignores the quorum. All members must be reachable before such a region changes.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from charts_py.causes.attribution import PlacedObject
from charts_py.contract import labels
from charts_py.contract.accessors import value_at
from charts_py.resources.consensus.update_strategy import is_updated_by_operator
from charts_py.resources.patch import patched
from charts_py.synth.config_checksums import json_digest


def with_customized_rolling_update(objects: Sequence[PlacedObject]) -> list[PlacedObject]:
    """Leave the etcd pods to Kubernetes if a patch or the user's app sets `rollingUpdate`.

    The patch does not have to name the type, but the API server rejects `rollingUpdate` with `OnDelete`.
    """
    result = list(objects)
    for position, placed in enumerate(objects):
        if not is_updated_by_operator(placed.manifest):
            continue
        options = value_at(placed.manifest, "spec", "updateStrategy", "rollingUpdate")
        if options is not None:
            change = {"spec": {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": options}}}
            result[position] = placed.converted(partial(patched, change=change))
    return result


def with_consensus_checksum(objects: Sequence[PlacedObject]) -> list[PlacedObject]:
    """Return a region's objects with the checksum of the etcd pod template in the NovaCronRegion."""
    members = next((each.manifest for each in objects if is_updated_by_operator(each.manifest)), None)
    if members is None:
        return list(objects)

    checksum = json_digest(value_at(members, "spec", "template"))
    change = {"spec": {"monitoring": {"labels": {labels.CONSENSUS_CHECKSUM: checksum}}}}
    result = list(objects)
    for position, placed in enumerate(objects):
        if placed.manifest["kind"] == "NovaCronRegion" and placed.original is not None:
            result[position] = placed.converted(partial(patched, change=change))
    return result
