"""Which of the tests that take long CI runs: as many as fit into a fixed time, drawn by a seed."""

import argparse
import os
import random
import sys
from collections.abc import Mapping, Sequence

SEED = "SEED"
"""The variable that draws the same sample again."""


def draw(seconds: Mapping[str, float], budget_seconds: float, seed: int) -> list[str]:
    """Names that together take at most `within`, by what each takes, in the order of `seconds`. The same seed
    and names give the same sample, on any machine and however long it really takes."""
    names = sorted(seconds)
    random.Random(seed).shuffle(names)
    selected: set[str] = set()
    for name in names:
        if sum(seconds[each] for each in selected) + seconds[name] <= budget_seconds:
            selected.add(name)
    return [name for name in seconds if name in selected]


def seed() -> int:
    """The one that `SEED` names, else a new one, which processes started from here share."""
    return int(os.environ.setdefault(SEED, str(random.randrange(1_000_000))))


def describe(budget_seconds: float) -> str:
    """What a reader needs to have the same sample."""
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
