"""Render the results of the operator benchmark as Markdown."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median
from typing import Final

from bench import report_file
from bench.operator.argocd_comparison import DeliveryResult
from bench.table import markdown
from bench.verdict import Verdict, format_verdicts

EDIT_GOAL_SECONDS: Final = 0.1
"""The goal for the p99 time from an edit to its arrival in the region's cluster, with 30 regions."""

MEMORY_GOAL_BYTES: Final = 60 << 20
"""The goal for the operator's memory with 300 regions."""


@dataclass(frozen=True, kw_only=True)
class ScaleResult:
    """The measurements for one number of regions."""

    regions: int
    edits_s: tuple[float, ...]
    """Seconds from each edit of the NovaCronCluster until the object changed on the region's API server."""
    idle_writes: int
    """Writes per minute while nothing changes."""
    memory_bytes: int
    steady_s: float
    """Seconds from a restart of the operator to its last write, when everything was already applied."""


def quantile(values: Sequence[float], share: float) -> float:
    """Return the quantile `share` of `values`, without interpolation. `values` must not be empty."""
    return sorted(values)[min(len(values) - 1, int(share * len(values)))]


def verdicts(results: Sequence[ScaleResult]) -> list[Verdict]:
    by_regions = {result.regions: result for result in results}
    edit = quantile(by_regions[30].edits_s, 0.99) if 30 in by_regions else None
    memory = by_regions[300].memory_bytes if 300 in by_regions else None
    return [
        Verdict(
            "an edit arrives within 0.1 s, p99 with 30 regions",
            None if edit is None else edit <= EDIT_GOAL_SECONDS,
            "none" if edit is None else _milliseconds(edit),
        ),
        Verdict(
            "nothing is written while nothing changes",
            all(result.idle_writes == 0 for result in results),
            ", ".join(f"{result.idle_writes} with {result.regions}" for result in results),
        ),
        Verdict(
            "300 regions in 60 MiB",
            None if memory is None else memory <= MEMORY_GOAL_BYTES,
            "none" if memory is None else _mebibytes(memory),
        ),
    ]


def render(results: Sequence[ScaleResult], comparison: Sequence[DeliveryResult], about: str) -> str:
    """Return the report. `comparison` has the results of the operator and Argo CD, if they were measured."""
    edit = ("edit to applied, p50", "p99")
    columns = ("regions", *edit, "writes a minute, idle", "memory", "cold start until steady")
    rows = [
        (
            *(str(result.regions), *_format_latencies(result.edits_s), str(result.idle_writes)),
            *(_mebibytes(result.memory_bytes), f"{result.steady_s:.1f} s"),
        )
        for result in results
    ]
    argocd_section = "Not measured: the definitions of Argo CD's kinds can't be had here."
    if comparison:
        comparison_rows = [
            (each.tool, *_format_latencies(each.edits_s), _mebibytes(each.memory_bytes))
            for each in comparison
        ]
        argocd_section = f"{markdown(('one region', *edit, 'memory'), comparison_rows)}\n\n{_ARGOCD_NOTES}"
    parts = (_HEADER, about, format_verdicts(verdicts(results)), markdown(columns, rows), _NOTES)
    return report_file.render(*parts, sections={"Beside Argo CD": argocd_section})


def _format_latencies(edits_s: Sequence[float]) -> tuple[str, str]:
    return _milliseconds(median(edits_s)), _milliseconds(quantile(edits_s, 0.99))


def _milliseconds(seconds: float) -> str:
    return f"{seconds * 1000:.0f} ms"


def _mebibytes(size: int) -> str:
    return f"{size / (1 << 20):.0f} MiB"


_HEADER: Final = "# The operator that applies regions\n\nMade by `make bench-operator`."

_NOTES: Final = """\
- The API server on which platforms are edited is real. The clusters of the regions are played by one
  process, which takes what is applied and calls each region ready.
- An edit changes the number of API pods of one region. It has arrived when the region's API server has the
  changed HorizontalPodAutoscaler.
- Memory is all that the process has resident, with the pages that it shares with others.
- All of it shares the machine's cores."""

_ARGOCD_NOTES: Final = """\
- Both deliver the same objects to the API server on which the platform is edited, which is real, and change
  the same number.
- Argo CD gets them from Git, as `novacron synth` would commit them. Its edit is a commit, a push to a
  repository on the same machine, and the word of a webhook. Without a webhook it asks Git every few minutes.
- Its memory is that of the application controller, the repository server and their cache."""
