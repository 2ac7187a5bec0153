"""The `--fetch` option of `novacron diff` and `novacron validate`."""

from __future__ import annotations

import argparse

from charts_py.synth.streams import print_diagnostic
lazy from charts_py.renderers.cache import Cache


def add_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--fetch",
        action="store_true",
        help="download the remote charts and bases that are not in the cache yet",
    )


def cache(*, fetch: bool) -> Cache:
    return Cache(fetch=fetch, progress=print_diagnostic)
