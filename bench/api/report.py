"""Render the results of the API benchmark as Markdown."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from bench import report_file
from bench.load import LoadResult
from bench.table import markdown
from bench.verdict import Verdict, format_verdicts

MIN_THROUGHPUT_SHARE: Final = 0.5
"""The goal for the API, relative to the request rate of the bare handler."""


class Comparison(NamedTuple):
    """The median results of the API (`ours`) and the bare handler at one number of clients."""

    clients: int
    ours: LoadResult
    bare: LoadResult

    @property
    def share(self) -> float:
        return self.ours.rate / self.bare.rate


def verdict(results: Sequence[Comparison]) -> Verdict:
    return Verdict(
        f"at least {MIN_THROUGHPUT_SHARE:.0%} of the bare handler's requests a second, and none fails",
        all(
            result.share >= MIN_THROUGHPUT_SHARE and not result.ours.failed + result.bare.failed
            for result in results
        ),
        ", ".join(f"{result.share:.0%} with {result.clients} clients" for result in results),
    )


def render(results: Sequence[Comparison], about: str) -> str:
    columns = ("clients", "API, requests/s", "bare handler, requests/s", "share")
    rows = [
        (
            *(
                str(result.clients),
                f"{result.ours.rate:.0f}",
                f"{result.bare.rate:.0f}",
                f"{result.share:.0%}",
            ),
            *(*result.ours.latencies, *result.bare.latencies),
        )
        for result in results
    ]
    table = markdown((*columns, "API p50", "p99", "bare p50", "p99"), rows)
    return report_file.render(_HEADER, about, format_verdicts([verdict(results)]), table, _NOTES)


_HEADER: Final = "# The regional API beside a bare handler of its framework\n\nMade by `make bench-api`."

_NOTES: Final = """\
- Both serve `GET /v1/region` with the same bytes, each by one process, by aiohttp and uvloop. The bare
  handler knows no token, counts nothing and never looks at a region; the API does all of it, with a real
  agent.
- They take turns, and the figures are medians of the runs. Each client has one connection and one request
  under way.
- Servers and clients share the machine's cores."""
