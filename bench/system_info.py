"""Describe the conditions of a benchmark run: hardware, load average and software versions."""

from __future__ import annotations

import datetime
import os
import platform
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from tests.harness.toolchain import CHECKOUT

_CPU_GENERATION_FIELDS: Final = {"family": "cpu family", "model": "model"}
"""The fields of `/proc/cpuinfo` that distinguish CPUs with the same name, by the label to print."""


class RunInfo:
    """Records the time and the load average at the start of a measurement."""

    def __init__(self) -> None:
        self._load, self._time = load_average(), time.monotonic()

    def describe(self, *extra_lines: str, command: str = "", cores_for: str = "") -> str:
        """Return when and where the measurement ran, followed by `extra_lines`. `command` repeats the run."""
        today = datetime.datetime.now(tz=datetime.UTC).date().isoformat()
        minutes = f"{(time.monotonic() - self._time) / 60:.0f} min"
        cores = f"{os.cpu_count()} cores{cores_for and f' for {cores_for}'}"
        system = f"{processor()}, {cores}, {platform.system()} {platform.release()}"
        loads = f"load average {self._load:.1f} at the start and {load_average():.1f} at the end"
        when = ", ".join(filter(None, (today, command, minutes)))
        return "\n".join([f"{when}. {system}, {loads}.", *extra_lines])


def versions(**others: str) -> str:
    """Return a sentence that lists the versions of Python and of `others`."""
    return (
        ", ".join(f"{name} {version}" for name, version in {"Python": _PYTHON_VERSION, **others}.items())
        + "."
    )


_PYTHON_VERSION: Final = platform.python_version()


def load_average() -> float:
    return os.getloadavg()[0]


def environment(source: Path = CHECKOUT) -> Mapping[str, str]:
    """Return the environment for NovaCron's processes: the code in `source`, with bytecode caching on."""
    inherited = {key: value for key, value in os.environ.items() if key != "PYTHONDONTWRITEBYTECODE"}
    # `python -m` would otherwise prefer the code in the working directory.
    return {**inherited, "PYTHONPATH": os.fspath(source), "PYTHONSAFEPATH": "1"}


def processor() -> str:
    """Return the name of the CPU, or the architecture if it has none.

    A VM often reports one name for several CPU generations, which hash and encrypt at different speeds. The
    result therefore includes the family and the model.
    """
    try:
        lines = Path("/proc/cpuinfo").read_text().splitlines()
    except OSError:
        return platform.machine()
    facts = {name.strip(): fact.strip() for name, _, fact in (line.partition(":") for line in lines)}
    if "model name" not in facts:
        return platform.machine()
    generation = [f"{fact} {facts[key]}" for fact, key in _CPU_GENERATION_FIELDS.items() if key in facts]
    return facts["model name"] + (f" ({', '.join(generation)})" if generation else "")
