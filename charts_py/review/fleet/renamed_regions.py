"""Find renamed regions that a rollout would sync under their old and their new name at the same time.

A rollout syncs each region in its own sync wave. Argo CD prunes the Applications of old names in the same
sync, but reverses the order of their waves. If it prunes an Application after the wave of its successor, each
of the two reverts the other's changes, and the successor's wave may never complete.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from charts_py.contract.program.wording import join_truncated
from charts_py.resources.argocd.deployed import Deployed
from charts_py.resources.argocd.projects import Destination


class _Step(NamedTuple):
    wave: int
    destination: Destination


_Rollouts = dict[tuple[str, str], dict[str, _Step]]
"""The step of each region, by the environment and the layer of the rollout."""


def overlap_warning(before: Deployed, after: Deployed) -> str:
    """Return a warning if the old and the new Application of a region would overlap, or else ""."""
    new_rollouts = _rollouts(after)
    regions = set()
    for (environment, layer), old_steps in _rollouts(before).items():
        new_steps = new_rollouts.get((environment, layer), {})
        regions |= {f"{environment}/{name}" for name in _pruned_too_late(old_steps, new_steps)}
    if not regions:
        return ""
    return (
        f"Argo CD would sync {join_truncated(sorted(regions), 3)} under both the old and the new name, which "
        "can stall the rollout. Rename one region in each commit, and do not remove or reorder regions in it"
    )


def _rollouts(deployed: Deployed) -> _Rollouts:
    rollouts: _Rollouts = {}
    for directory, application in deployed.applications.items():
        if application.rollout_wave is not None:
            _, environment, region, layer = directory.split("/", 3)
            steps = rollouts.setdefault((environment, layer), {})
            steps[region] = _Step(application.rollout_wave, application.destination)
    return rollouts


def _pruned_too_late(old: Mapping[str, _Step], new: Mapping[str, _Step]) -> Iterator[str]:
    """Yield the old name of each region whose Application is pruned after its successor has synced."""
    pruned = {name: step for name, step in old.items() if name not in new}
    waves = sorted({step.wave for step in pruned.values()})
    prune_waves = dict(zip(waves, reversed(waves), strict=True))
    successor_waves = {step.destination: step.wave for name, step in new.items() if name not in old}
    for name, step in pruned.items():
        successor_wave = successor_waves.get(step.destination)
        if successor_wave is not None and successor_wave < prune_waves[step.wave]:
            yield name
