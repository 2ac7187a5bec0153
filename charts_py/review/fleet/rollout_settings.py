"""Report edits of a fleet file that free waiting releases."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, sequence, text, texts
from charts_py.contract.argocd import freezes
from charts_py.contract.finding import Finding
from charts_py.contract.risks import RiskRule
from charts_py.contract.schema.patterns import DURATION
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.delivery import ArgoCd, LayerSettings
from charts_py.resources.argocd.applications import rolls_out
from charts_py.resources.argocd.rollout import region_waves

_RUNBOOK: Final = f"{names.RUNBOOKS}/bad-release.md"
_FIX: Final = f"to roll back or fix one team's release, use novacron override instead; see {_RUNBOOK}"


def weakened_rollout_risks(
    environment: str, old: Mapping[str, Any], new: Mapping[str, Any], *, is_awaited: bool = False
) -> Iterator[Finding]:
    """Compare two versions of a fleet file, which need not be valid.

    `is_awaited` says whether another environment comes after this one.
    """
    if text(old, "argocd", "mode") != "hub" or not new:
        return
    for edit in _removed_gates(old, new):
        consequence = (
            f"{edit}, which affects every team in {environment}: this commit and any release that is waiting "
            "roll out without that gate, even a bad one"
        )
        yield Finding(RiskRule.GATE_REMOVED, consequence, _FIX)

    if layers := _layers_that_lose_approval(_settings(old), _settings(new)):
        consequence = (
            f"{environment} no longer needs an approval for {', '.join(layers)}: this commit and any release "
            "that is waiting roll out without one"
        )
        yield Finding(RiskRule.GATE_REMOVED, consequence, _FIX)

    if text(new, "argocd", "mode") != "hub":
        return
    for edit in _weakening_edits(old, new, is_awaited=is_awaited):
        consequence = (
            f"{edit}, which affects every team in {environment}: any release that is waiting can reach more "
            "regions, even a bad one"
        )
        yield Finding(RiskRule.ROLLOUT_WEAKENED, consequence, _FIX)


def _removed_gates(old_file: Mapping[str, Any], new_file: Mapping[str, Any]) -> Iterator[str]:
    if lifted := _lifted_freeze(old_file, new_file):
        yield f"argocd.freezes ends {' and '.join(lifted.names)} early"

    old, new = _settings(old_file), _settings(new_file)
    if old.after not in (None, new.after):
        yield f"argocd.after no longer names {old.after}"
    if old.approval and not new.approval:
        yield "argocd.approval is turned off"


def _layers_that_lose_approval(old: ArgoCd, new: ArgoCd) -> list[str]:
    """Return the layers with a setting of their own. `_removed_gates` covers the others."""
    layers = sorted({*old.layers, *new.layers})
    return [layer for layer in layers if old.needs_approval(layer) and not new.needs_approval(layer)]


def _weakening_edits(
    old_file: Mapping[str, Any], new_file: Mapping[str, Any], *, is_awaited: bool
) -> Iterator[str]:
    old, new = _settings(old_file), _settings(new_file)
    old_order, new_order = _common_regions(old_file, new_file), _common_regions(new_file, old_file)
    # The soak and the lost regions of even one region decide when the next environment starts.
    if not (rolls_out(old, old_order) or is_awaited):
        return
    if rolls_out(old, old_order) and not new.region_by_region:
        yield "argocd.regionByRegion is turned off"
        return

    if new.soak_seconds < old.soak_seconds:
        yield f"argocd.soak drops from {old.soak} to {new.soak or 'no soak'}"
    if lost := set(new.lost_regions).intersection(old_order).difference(old.lost_regions):
        yield f"argocd.lostRegions gains {', '.join(sorted(lost))}"
    if not rolls_out(old, old_order):
        return
    if _waits(replace(new, wave_sizes=old.wave_sizes), new_order) - _waits(new, new_order):
        yield "argocd.waveSizes puts regions into one wave that used to wait for each other"
    if _waits(new, old_order) - _waits(new, new_order):
        yield "the order of the regions changes"


def _lifted_freeze(old_file: Mapping[str, Any], new_file: Mapping[str, Any]) -> freezes.Frozen | None:
    now = datetime.now(UTC)
    old, new = (freezes.frozen_at(freezes.of_fleet_file(file), now) for file in (old_file, new_file))
    return None if new else old


def _settings(file: Mapping[str, Any]) -> ArgoCd:
    argocd = mapping(file, "argocd")
    soak = text(argocd, "soak")
    approvals = {
        layer: mapping(argocd, "layers", layer).get("approval") for layer in mapping(argocd, "layers")
    }
    return ArgoCd(
        after=text(argocd, "after") or None,
        approval=argocd.get("approval") is True,
        layers={
            str(layer): LayerSettings(approval=value)
            for layer, value in approvals.items()
            if isinstance(value, bool)
        },
        region_by_region=argocd.get("regionByRegion") is not False,
        wave_sizes=tuple(
            size for size in sequence(argocd, "waveSizes") if isinstance(size, int) and size > 0
        ),
        soak=soak if matches(DURATION, soak) else None,
        lost_regions=tuple(texts(argocd, "lostRegions")),
    )


def _common_regions(file: Mapping[str, Any], other: Mapping[str, Any]) -> list[str]:
    """Return the regions that both files have, in the order of `file`."""
    in_other = {text(region, "name") for region in mappings(other, "regions")}
    in_file = [text(region, "name") for region in mappings(file, "regions")]
    return [name for name in in_file if name in in_other]


def _waits(argocd: ArgoCd, regions: Sequence[str]) -> set[tuple[str, str]]:
    """Return each pair of a region and an earlier region that it waits for."""
    waves = region_waves(argocd, regions, {})
    return {(later, earlier) for later in regions for earlier in regions if waves[earlier] < waves[later]}
