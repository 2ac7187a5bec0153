"""What figures depend on beside the tools: machine, load, versions."""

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
"""What tells processors of one name apart, and how Linux calls it."""


class RunInfo:
    """When a measurement began, and how busy the machine was."""

    def __init__(self) -> None:
        self._load, self._time = load_average(), time.monotonic()

    def describe(self, *extra_lines: str, command: str = "", cores_for: str = "") -> str:
        """For the page: when and where it was measured, then lines with `more`. `by`: a command."""
        today = datetime.datetime.now(tz=datetime.UTC).date().isoformat()
        minutes = f"{(time.monotonic() - self._time) / 60:.0f} minutes"
        cores = f"{os.cpu_count()} cores{cores_for and f' for {cores_for}'}"
        system = f"{processor()}, {cores}, {platform.system()} {platform.release()}"
        loads = f"load average {self._load:.1f} at the start and {load_average():.1f} at the end"
        when = ", ".join(filter(None, (today, command, minutes)))
        return "\n".join([f"{when}. {system}, {loads}.", *extra_lines])


def versions(**others: str) -> str:
    """A sentence with those of Python and of what was used beside it."""
    return (
        ", ".join(f"{name} {version}" for name, version in {"Python": _PYTHON_VERSION, **others}.items())
        + "."
    )


_PYTHON_VERSION: Final = platform.python_version()


def load_average() -> float:
    return os.getloadavg()[0]


def environment() -> Mapping[str, str]:
    """For our own runs: this checkout's code, and bytecode kept, as Python does unless told otherwise."""
    inherited = {key: value for key, value in os.environ.items() if key != "PYTHONDONTWRITEBYTECODE"}
    return {**inherited, "PYTHONPATH": os.fspath(CHECKOUT)}


def processor() -> str:
    """The name of the CPU, or the architecture where it has none. What a virtual machine tells is often the
    name of several generations, which hash and encrypt at different speeds: hence family and model."""
    try:
        lines = Path("/proc/cpuinfo").read_text().splitlines()
    except OSError:
        return platform.machine()
    facts = {name.strip(): fact.strip() for name, _, fact in (line.partition(":") for line in lines)}
    if "model name" not in facts:
        return platform.machine()
    generation = [f"{fact} {facts[key]}" for fact, key in _CPU_GENERATION_FIELDS.items() if key in facts]
    return facts["model name"] + (f" ({', '.join(generation)})" if generation else "")
