"""Describe the result of `novacron override`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from charts_py.commands.override_choice import Choice
from charts_py.commands.override_hub import (
    Layer,
    OtherRegions,
)
from charts_py.hub.layer_history import Commit
from charts_py.hub.rollbacks import override_command


@dataclass(frozen=True, kw_only=True)
class SkippedRelease:
    release: Commit
    reason: str


@dataclass(frozen=True, kw_only=True)
class RegionResult:
    """The outcome for one region. The field names are the keys of the `--json` output."""

    region: str
    before: str | None
    after: str | None
    release: Commit | None
    """The commit that introduced the manifests of `after`."""
    rolled_back_from: Commit | None
    reason: str | None
    skipped: list[SkippedRelease]


def region_result(choice: Choice) -> RegionResult:
    git = choice.target.git
    return RegionResult(
        region=choice.target.region,
        before=choice.target.override,
        after=choice.commit,
        release=git.last_change(choice.commit) if choice.commit else None,
        rolled_back_from=git.last_change(choice.rolled_back_from) if choice.rolled_back_from else None,
        reason=choice.reason,
        skipped=[
            SkippedRelease(release=git.last_change(each.commit), reason=each.reason)
            for each in choice.skipped
        ],
    )


def region_lines(results: Sequence[RegionResult], held: Mapping[str, Sequence[str]]) -> list[str]:
    lines = []
    for result in results:
        if result.after:
            lines.append(f"  {result.region} is overridden with commit {result.after[:8]}")
            lines.append(f"    release:    {result.release}")
        elif result.before:
            lines.append(f"  {result.region} rejoins the rollout, and keeps its commit until its turn")
        else:
            lines.append(f"  {result.region} has no override")
        if result.reason:
            lines.append(f"    reason:     {result.reason}")
        if result.rolled_back_from:
            lines.append(f"    instead of: {result.rolled_back_from}")
        lines += [f"    skipped:    {each.release}, because {each.reason}" for each in result.skipped]
    for region, holders in held.items():
        lines.append(
            f"  {region} is held at its commit until you remove the override of {', '.join(holders)}"
        )
    return lines


def rollback_command(layer: Layer, others: OtherRegions) -> str | None:
    return layer.command([each.region for each in others.exposed]) if others.exposed else None


def other_region_lines(layer: Layer, others: OtherRegions, commit: str | None) -> list[str]:
    """`commit` is the override. A region whose Argo CD was not read may be out of reach for --previous."""
    lines = [f"  {exposure}" for exposure in others.exposed]
    if others.exposed:
        lines.append(f"    to roll back there too, run: {rollback_command(layer, others)}")
    if others.unchecked:
        command = override_command(layer.environment.name, layer.name, ["REGION"], None, commit)
        lines += [
            f"  {', '.join(others.unchecked)} may also run a release that this override avoids",
            f"    check with `novacron status`, and for each region that does, run: {command}",
        ]
    return lines


def next_steps(results: Sequence[RegionResult], *, dry_run: bool) -> list[str]:
    if all(result.before == result.after for result in results):
        return ["nothing to change"]
    if dry_run:
        return ["nothing was written"]
    return [
        "now run `novacron synth` and `novacron diff`, merge the change, and check `novacron status`",
        "for a region that is behind, also run `novacron diff COMMIT` before you merge, with its commit "
        "from the RUNS column of `novacron status`",
    ]
