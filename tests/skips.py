"""Report skipped tests and steps to `python -m tests.suites`, which cannot see them in an exit code."""

import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path

VARIABLE = "NOVACRON_SKIP_LOG"
"""Names a file to which each run of pytest or of an end-to-end suite appends one line."""


def current_log() -> Path | None:
    path = os.environ.get(VARIABLE)
    return Path(path) if path else None


def claim_log() -> Path | None:
    """Return the log, and hide it from child processes: a run that a test starts may skip on purpose."""
    log = current_log()
    os.environ.pop(VARIABLE, None)
    return log


def append(log: Path | None, skipped: Mapping[str, str], passed: Iterable[str] = ()) -> None:
    """Record one run. `skipped` maps each name to the reason."""
    if log:
        with log.open("a") as file:
            print(json.dumps({"skipped": skipped, "passed": list(passed)}), file=file)


def read(log: Path) -> dict[str, str]:
    """Return the skipped tests, except those that passed in another run, such as after an installation."""
    skipped, passed = {}, set()
    for line in log.read_text().splitlines():
        run = json.loads(line)
        skipped.update(run["skipped"])
        passed.update(run["passed"])
    return {name: reason for name, reason in skipped.items() if name not in passed}
