"""Read the location from the text of a warning, which is all that `novacron synth --json` prints of it."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.repository import APP

_POSITION: Final = re.compile(r"(\.(?:ya?ml|json|py))(?::\d+){1,2}")
_LOCATION: Final = re.compile(r"(?P<file>[^:\n]+)(?::(?P<line>\d+))?")


@dataclass(frozen=True)
class Location:
    file: str
    """Relative to the fleet repository."""
    line: int = 1


def without_positions(warning: str) -> str:
    """Remove lines and columns, so that a warning stays the same when other lines of its file move."""
    return _POSITION.sub(r"\1", warning)


def locate(warning: str, directory: str) -> Location:
    """Find a warning's file from the current directory, whose path in the Git repository is `directory`."""
    if warning.startswith("cdk8s.Helm "):
        return Location(APP)

    if match := _LOCATION.match(warning):
        # The path of a Helm values file starts at the Git root.
        for file in (match["file"], os.path.relpath(match["file"], directory)):
            if os.path.isfile(file):  # noqa: PTH113 - never raises an error
                return Location(os.path.relpath(file), int(match["line"] or 1))

    # A pull request shows an annotation only on a file, even if it is about the whole fleet.
    return Location(str(min(Path("fleet").glob("*.yaml"), default=Path("fleet"))))
