"""Adapt Velero's volume policy to the final objects of a region, after patches and the user's app. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from charts_py.causes.attribution import PlacedObject
from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.resources.backup.volume_policy import config_map, policy_data
from charts_py.resources.patch import patched


def with_final_volume_policy(region: Region, objects: Sequence[PlacedObject]) -> list[PlacedObject]:
    """Return the objects with an updated policy, unless the user has replaced its rules."""
    result = list(objects)
    for position, placed in enumerate(objects):
        is_policy = placed.manifest["metadata"].get("name") == names.VOLUME_POLICY
        if is_policy and placed.manifest.get("data") == config_map(region)["data"]:
            data = policy_data(region, [each.manifest for each in objects])
            result[position] = placed.converted(partial(patched, change={"data": data}))
    return result
