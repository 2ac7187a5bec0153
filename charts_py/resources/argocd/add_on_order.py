"""Give the add-ons on a hub the waves and the soak of their environment's rollouts.

An add-on has no commit, so `region-order` holds it until the same chart is up to date in earlier regions.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import chain

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd import order
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd.add_ons import WAVES_PER_REGION
from charts_py.resources.argocd.order_policy import shard_label
from charts_py.resources.argocd.rollout import region_waves


def grouped_positions(environments: Sequence[Environment]) -> dict[str, int]:
    """Return the wave of each region to which `argocd.waveSizes` applies, by `Region.path`."""
    positions: dict[str, int] = {}
    for environment in environments:
        if environment.argocd.wave_sizes:
            waves = region_waves(environment.argocd, [region.name for region in environment.regions], {})
            positions |= {region.path: waves[region.name] for region in environment.regions}
    return positions


def annotate(environments: Sequence[Environment], files: Iterable[Sequence[Manifest]]) -> None:
    """Add the label and the annotations of the order policy to the add-ons' Applications, in place."""
    by_environment = group_by(chain.from_iterable(files), lambda each: _label(each, labels.ENVIRONMENT))
    for environment in environments:
        if environment.argocd.region_by_region:
            _annotate_environment(environment.argocd, by_environment.get(environment.name, []))


def _annotate_environment(argocd: ArgoCd, applications: Sequence[Manifest]) -> None:
    """List only the earlier waves, so that a new last region changes no other region's file.

    The order follows the sync waves, which a shared cluster can delay. Any other order would deadlock.
    """
    by_position = group_by(applications, lambda each: argo.sync_wave(each) // WAVES_PER_REGION)
    earlier_waves: list[list[str]] = []
    for position in sorted(by_position):
        regions = set()
        annotations = order.to_annotations(earlier_waves, argocd.soak_seconds)
        for application in by_position[position]:
            application["metadata"]["annotations"] |= annotations
            chart = text(application, "spec", "source", "chart")
            application["metadata"]["labels"] |= shard_label(_label(application, labels.ENVIRONMENT), chart)
            regions.add(_label(application, labels.REGION))

        if awaited := regions.difference(argocd.lost_regions):
            earlier_waves.append(sorted(awaited))


def _label(manifest: Manifest, key: str) -> str:
    return text(manifest, "metadata", "labels", key)
