"""Record client operations as a history, and check it for linearizability with Porcupine."""

from __future__ import annotations

import itertools
import json
import subprocess
import time
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Literal

from tests.acp.store import Op
from tests.harness.toolchain import BINARIES

Outcome = Literal["ok", "unknown", "failed"]
CHECKER = BINARIES / "porcupine"


@dataclass(frozen=True, kw_only=True)
class Operation:
    """One client operation. Times are in nanoseconds on the monotonic clock.

    Attributes:
        value: The value that was written or read. None if a get found no key.
        expect: The revision that a cas requires. 0 requires that the key does not exist.
        revision: The revision of the write, or of the value that a get returned.
        swapped: Whether a cas or a delete changed anything.
        outcome: `failed` never took effect. `unknown` may take effect at any later time, or never.
    """

    client: int
    op: Op
    key: str
    call: int
    outcome: Outcome
    value: str | None = None
    expect: int = 0
    revision: int = 0
    swapped: bool = False
    answered: int = 0


@dataclass(kw_only=True)
class History:
    """Operations in order of completion."""

    operations: list[Operation] = field(default_factory=list)

    def add(self, operation: Operation) -> None:
        self.operations.append(operation)

    def acknowledged(self) -> list[int]:
        """Return the sorted response times of the successful operations."""
        return sorted(operation.answered for operation in self.operations if operation.outcome == "ok")

    def longest_gap(self, start: int, end: int) -> float:
        """Return the longest time without a successful operation between `start` and `end`, in seconds."""
        inside = [at for at in self.acknowledged() if start <= at <= end]
        edges = [start, *inside, end]
        return max(after - before for before, after in itertools.pairwise(edges)) / 1e9

    def write(self, path: Path) -> None:
        with path.open("w") as file:
            for operation in self.operations:
                line = asdict(operation)
                line["return"] = line.pop("answered")
                file.write(json.dumps(line) + "\n")


def find_violation(path: Path, limit_s: int = 60) -> str:
    """Return why the history in this file is not linearizable, or an empty string if it is."""
    result = subprocess.run(
        [CHECKER, "-limit", f"{limit_s}s", path], capture_output=True, text=True, check=False
    )
    return (result.stdout + result.stderr).strip() if result.returncode else ""


def now() -> int:
    return time.monotonic_ns()
