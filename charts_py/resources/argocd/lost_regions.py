"""Keep the regions in `argocd.lostRegions` from holding up the other regions and from attracting traffic."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.cluster_region import MAX_REGIONS
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd.add_ons import WAVES_PER_REGION

_AFTER_ALL_ADD_ONS: Final = MAX_REGIONS * WAVES_PER_REGION
_MATCHES_NOTHING: Final = f"{names.API_GROUP}/never-set=true"


def withdraw_dns_records(environments: Sequence[Environment], files: Iterable[Sequence[Manifest]]) -> None:
    """Hide every object from external-dns in a replacement cluster, so that it deletes the region's records.

    A restore in the same cluster keeps the teams' records, because their workloads may be unaffected.
    """
    replaced = set()
    for environment in environments:
        for region in environment.regions:
            if region.backup.recovering and region.name in environment.argocd.lost_regions:
                replaced.add((environment.name, region.name))
    if not replaced:
        return

    for manifest in chain.from_iterable(files):
        own_labels = mapping(manifest, "metadata", "labels")
        owner = own_labels.get(labels.ENVIRONMENT), own_labels.get(labels.REGION)
        if owner in replaced and text(manifest, "spec", "source", "chart") == "external-dns":
            helm = manifest["spec"]["source"]["helm"]
            helm["valuesObject"] = {**mapping(helm, "valuesObject"), "annotationFilter": _MATCHES_NOTHING}


def stop_waiting(environments: Sequence[Environment], files: Iterable[Sequence[Manifest]]) -> None:
    """Change the Applications of lost regions in place. `rollout.region_waves` orders those of a rollout."""
    lost = {environment.name: environment.argocd.lost_regions for environment in environments}
    for manifest in chain.from_iterable(files):
        own_labels = mapping(manifest, "metadata", "labels")
        lost_here = lost.get(own_labels.get(labels.ENVIRONMENT, ""), ())
        if manifest["kind"] != "Application" or own_labels.get(labels.REGION) not in lost_here:
            continue

        annotations = manifest["metadata"]["annotations"]
        annotations[labels.IGNORE_HEALTH] = "true"
        if labels.AWAITED in annotations:
            annotations[labels.AWAITED] = "false"
        if own_labels[labels.PART] == names.ADD_ONS:
            # The add-ons keep their order among themselves, which a replacement cluster needs.
            annotations[labels.SYNC_WAVE] = str(_AFTER_ALL_ADD_ONS + int(annotations[labels.SYNC_WAVE]))
