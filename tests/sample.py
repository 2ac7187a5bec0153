"""Select the long tests that CI runs: a seeded random sample that fits in a time budget."""

import argparse
import os
import random
import sys
from collections.abc import Mapping, Sequence

SEED = "SEED"
"""The environment variable that reproduces a sample."""


def draw(seconds: Mapping[str, float], budget_seconds: float, seed: int) -> list[str]:
    """Return a random subset of names whose estimated durations total at most `budget_seconds`.

    The result is in the order of `seconds`. The same seed and names give the same sample on any computer,
    regardless of how long the tests really take.
    """
    names = sorted(seconds)
    random.Random(seed).shuffle(names)
    selected: set[str] = set()
    for name in names:
        if sum(seconds[each] for each in selected) + seconds[name] <= budget_seconds:
            selected.add(name)
    return [name for name in seconds if name in selected]


def seed() -> int:
    """Return `$SEED`. If it is unset, set it to a new seed, which child processes inherit."""
    return int(os.environ.setdefault(SEED, str(random.randrange(1_000_000))))


def describe(budget_seconds: float) -> str:
    """Return a message that says how to reproduce the sample."""
    return f"a random sample of about {budget_seconds:.0f} s; reproduce it with {SEED}={seed()}"


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.sample",
        description="Print a random subset of the suites that fits in the time budget. $SEED selects it.",
        epilog="example: SEED=7 python -m tests.sample 600 regions=300 argo=500 operator=250",
    )
    parser.add_argument("within", type=float, metavar="SECONDS", help="total time budget")
    parser.add_argument("parts", nargs="+", metavar="NAME=SECONDS", help="a suite and its duration")
    options = parser.parse_args(arguments)
    seconds = {name: float(each) for name, _, each in (part.partition("=") for part in options.parts)}
    print(*draw(seconds, options.within, seed()), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
