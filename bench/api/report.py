"""The page with the figures."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from bench import report_file
from bench.load import Load
from bench.table import markdown
from bench.verdict import Verdict, listed

GOAL: Final = 0.5
"""The share of the bare handler's requests a second that the API is to reach."""


class Cell(NamedTuple):
    """Medians of both with so many clients."""

    clients: int
    ours: Load
    bare: Load

    @property
    def share(self) -> float:
        return self.ours.rate / self.bare.rate


def verdict(cells: Sequence[Cell]) -> Verdict:
    return Verdict(
        f"at least {GOAL:.0%} of the bare handler's requests a second, and none fails",
        all(cell.share >= GOAL and not cell.ours.failed + cell.bare.failed for cell in cells),
        ", ".join(f"{cell.share:.0%} with {cell.clients} clients" for cell in cells),
    )


def page(cells: Sequence[Cell], about: str) -> str:
    head = ("clients", "API, requests/s", "bare handler, requests/s", "share")
    rows = [
        (
            *(str(cell.clients), f"{cell.ours.rate:.0f}", f"{cell.bare.rate:.0f}", f"{cell.share:.0%}"),
            *(*cell.ours.latencies, *cell.bare.latencies),
        )
        for cell in cells
    ]
    table = markdown((*head, "API p50", "p99", "bare p50", "p99"), rows)
    return report_file.text(_HEAD, about, listed([verdict(cells)]), table, _NOTES)


_HEAD: Final = "# The regional API beside a bare handler of its framework\n\nMade by `make bench-api`."

_NOTES: Final = """\
- Both serve `GET /v1/region` with the same bytes, each by one process, by aiohttp and uvloop. The bare
  handler knows no token, counts nothing and never looks at a region; the API does all of it, with a real
  agent.
- They take turns, and the figures are medians of the runs. Each client has one connection and one request
  under way.
- Servers and clients share the machine's cores."""
