"""The warnings in `novacron synth --json`, from which the CI commands annotate a pull request."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

JSON_KEY: Final = "warning_details"


@dataclass(frozen=True)
class WarningEntry:
    text: str
    description: str
    """The text without line numbers, so that it stays the same when other lines of the file move."""
    file: str = ""
    line: int = 0

    def annotated_line(self) -> tuple[str, int]:
        """Return a line in a file of the fleet in the current directory."""
        if os.path.isfile(self.file):  # noqa: PTH113 - never raises an error
            return os.path.relpath(self.file), self.line or 1
        # A pull request shows an annotation only on a file, even if it is about the whole fleet.
        return str(min(Path("fleet").glob("[!_]*.yaml"), default=Path("fleet"))), 1


def read_entries(output: Mapping[str, Any]) -> list[WarningEntry]:
    """Raise KeyError or TypeError if this version of NovaCron did not write `output`."""
    return [WarningEntry(**entry) for entry in output[JSON_KEY]] if output.get("warnings") else []
