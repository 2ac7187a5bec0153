"""Accept the risks of a change, as its author does."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any


def paste_waiver(root: Path, report: Mapping[str, Any]) -> Path:
    """Save the one waiver of a JSON report in the Git repository at `root`, and return its file."""
    (waiver,) = report["suggested_waivers"]
    (name,) = waiver["files"]
    file = root / str(name)
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"{waiver['yaml']}\n")
    return file
