"""Generate the same objects with NovaCron, Helm, Kustomize and cdk8s in TypeScript."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from bench.measure import Run, progress
from bench.synth import fleet, watch
from bench.synth.alternatives import (
    ALTERNATIVES,
    HELM_PER_CLUSTER,
    HELM_PER_OBJECT,
    HELM_VALIDATED,
    VALIDATING_ALTERNATIVE,
    all_objects,
    read_tree,
)
from bench.synth.headlines import Headlines, Row
from bench.synth.runner import CURRENT, Results, Runner, peak_mb, results_table, wall_s
from bench.verdict import Section, Verdict

EXAMPLE_REGIONS: Final = 3
"""The number of regions in `fleet/production.yaml`."""
LARGE_REGIONS: Final = 100

_EMPTY, _UNCHANGED = f"{CURRENT}, empty checkout", f"{CURRENT}, nothing changed"
_WITH_APP = f"{CURRENT} with a user's app"
_APP_EMPTY = f"{_WITH_APP}, empty checkout"
_APP_UNCHANGED = f"{_WITH_APP}, nothing changed"
_MAX_MEGABYTES: Final = 1000
_MAX_MEGABYTES_WITH_APP: Final = 1500


def title(regions: int) -> str:
    return f"{regions} regions"


def measure(runner: Runner, directory: Path, regions: int, limit_s: float) -> tuple[Section, Headlines]:
    """Measure all tools on a fleet of one size. Kustomize and cdk8s are stopped after `limit_s`."""
    scaled = None if regions == EXAMPLE_REGIONS else regions
    current = runner.checkout(directory / "current", scaled)
    with_app = runner.checkout(directory / "with-app", scaled)
    fleet.add_app(with_app.root)
    progress(f"{title(regions)}: writing the input of the other tools")
    current.synth()
    objects = read_tree(current.root)
    repeated: dict[str, Callable[[], Run]] = {
        _EMPTY: current.synth_from_empty,
        _UNCHANGED: current.synth,
        _APP_EMPTY: with_app.synth_from_empty,
        _APP_UNCHANGED: with_app.synth,
    }
    once: dict[str, Callable[[], Run]] = {}
    for tool in (VALIDATING_ALTERNATIVE, *ALTERNATIVES):
        if regions > tool.max_regions:
            continue
        tool.write_input(objects, directory / tool.name)
        command = tool.command(directory / tool.name)
        if tool.name in (HELM_PER_OBJECT, HELM_PER_CLUSTER, HELM_VALIDATED):
            repeated[tool.name] = partial(runner.run, command)
        else:
            once[tool.name] = partial(runner.run, command, limit_s)
    progress(f"{title(regions)}: measuring")
    with contextlib.ExitStack() as stack:
        if regions == EXAMPLE_REGIONS:
            edit = stack.enter_context(watch.watched_edit(current.root / fleet.FILE, directory / "watched"))
            repeated, once = {**repeated, watch.NAME: edit, **once}, {}
        results = runner.interleave(repeated, once)
    size = f"{len(all_objects(objects)):,} objects."
    section = Section(
        title=title(regions), verdicts=_verdicts(regions, results), paragraphs=[size, results_table(results)]
    )
    return section, _headlines(regions, results)


def _ratios(case: str, results: Results) -> tuple[float, float]:
    """Return the wall time of a case as a multiple of Helm's with a file per object, and per cluster."""
    time = wall_s(results[case])
    return time / wall_s(results[HELM_PER_OBJECT]), time / wall_s(results[HELM_PER_CLUSTER])


def _against_helm(case: str, results: Results, *, target: float) -> Verdict:
    per_object, per_cluster = _ratios(case, results)
    return Verdict(
        f"`{case}` takes at most {target} times as long as Helm with a file per object",
        per_object <= target,
        f"{per_object:.2f} times, and {per_cluster:.2f} times as long as Helm with a file per cluster",
        caption=f"`{case}`, compared with Helm with a file per object",
    )


def _verdicts(regions: int, results: Results) -> list[Verdict]:
    if regions == EXAMPLE_REGIONS:
        return [_against_helm(watch.NAME, results, target=1.0)]
    if regions != LARGE_REGIONS:
        return []
    return [
        _against_helm(_UNCHANGED, results, target=1.0),
        _against_helm(_EMPTY, results, target=1.0),
        _against_helm(_APP_EMPTY, results, target=1.7),
        _within_memory(CURRENT, [*results[_EMPTY], *results[_UNCHANGED]], _MAX_MEGABYTES),
        _within_memory(_WITH_APP, [*results[_APP_EMPTY], *results[_APP_UNCHANGED]], _MAX_MEGABYTES_WITH_APP),
    ]


def _within_memory(name: str, runs: list[Run], megabytes: int) -> Verdict:
    peak = peak_mb(runs)
    return Verdict(f"`{name}` needs at most {megabytes} MB", peak <= megabytes, f"{peak:.0f} MB")


def _headlines(regions: int, results: Results) -> Headlines:
    if regions not in (EXAMPLE_REGIONS, LARGE_REGIONS):
        return Headlines()

    def seconds(case: str) -> str:
        return f"{wall_s(results[case]):.2f} s"

    def helm_row(label: str, case: str) -> Row:
        lowest, highest = (f"{ratio:.2f}" for ratio in sorted(_ratios(case, results)))
        ratios = lowest if lowest == highest else f"{lowest} to {highest}"
        return label, seconds(case), f"{ratios} times as long as Helm"

    def readme_row(label: str, case: str) -> Row:
        fastest, slowest = sorted((HELM_PER_OBJECT, HELM_PER_CLUSTER), key=lambda name: wall_s(results[name]))
        times = f"{seconds(fastest)} to {seconds(slowest)}"
        return (
            label,
            seconds(case),
            f"{times}, depending on the chart's layout: `helm template`, without validation",
        )

    def memory_row(label: str, *cases: str) -> Row:
        peak = max(peak_mb(results[case]) for case in cases)
        return (
            label,
            f"{peak:.0f} MB",
            f"{peak_mb(results[HELM_PER_OBJECT]):.0f} MB (Helm, a file per object)",
        )

    size = title(regions)
    helm_times = (
        f"{seconds(HELM_PER_OBJECT)} (a file per object), {seconds(HELM_PER_CLUSTER)} (a file per cluster)"
    )
    page = [
        (f"`helm template`, {size}", "", helm_times),
        (f"`helm template` with kubeconform, {size}", "", f"{seconds(HELM_VALIDATED)} (a file per object)"),
        helm_row(f"`novacron synth`, {size}, nothing changed", _UNCHANGED),
        helm_row(f"`novacron synth`, {size} with a user's app, nothing changed", _APP_UNCHANGED),
    ]
    readme = [readme_row(f"Regenerate and validate {size}", _UNCHANGED)]

    if regions == EXAMPLE_REGIONS:
        label = f"`novacron synth --watch`, {size}, from saving a file to the updated manifests"
        page.append(helm_row(label, watch.NAME))
    else:
        page += [
            helm_row(f"`novacron synth`, {size}, empty checkout", _EMPTY),
            helm_row(f"`novacron synth`, {size} with a user's app, empty checkout", _APP_EMPTY),
            memory_row(f"Peak memory, {size}", _EMPTY, _UNCHANGED),
            memory_row(f"Peak memory, {size} with a user's app", _APP_EMPTY, _APP_UNCHANGED),
        ]
        readme.append(readme_row(f"Generate and validate {size} with a cdk8s app", _APP_EMPTY))
    return Headlines(page=page, readme=readme)
