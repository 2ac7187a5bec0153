"""The `--fetch` option of `novacron diff` and `novacron validate`."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from charts_py.synth.streams import print_diagnostic

if TYPE_CHECKING:
    from charts_py.renderers.cache import Cache


def add_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--fetch",
        action="store_true",
        help="download the remote charts and bases that are not in the cache yet",
    )


def cache(*, fetch: bool) -> Cache:
    # Imported here, because most changes render nothing.
    from charts_py.renderers.cache import Cache

    return Cache(fetch=fetch, progress=print_diagnostic)
