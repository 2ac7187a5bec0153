"""The earlier release that benchmarks run beside this checkout."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from bench.measure import run_command
from tests.harness.toolchain import CHECKOUT

RELEASE: Final = "3.7.0"
_COMMIT: Final = "6623c6fd4"


def export_release(parent: Path) -> Path:
    """Copy the release's source tree from the Git history into `parent`, and return its directory."""
    source, archive = parent / "release", parent / "release.tar"
    source.mkdir()
    run_command("git", "-C", CHECKOUT, "archive", "-o", archive, _COMMIT)
    run_command("tar", "-xf", archive, "-C", source)
    return source
