"""The version of NovaCron, and the commit that this copy was built from.

The build hooks in `tools/` run this file by its path, so it imports only the standard library.
"""

from __future__ import annotations

import os
from typing import Final

VERSION: Final = "4.0.0"
"""The version of both wheels, the tag of the container images, and `version` in a new fleet file."""

COMMIT_FILE: Final = "charts_py/contract/commit.txt"
"""Holds the result of `commit_record` in wheels, source distributions and images. A checkout has none. The
Dockerfile writes only the ID, because only the image builder needs the time."""


def commit_record() -> str | None:
    """Return the commit's ID and its Unix time, separated by a space, or None if they are unknown."""
    # Imported here, because every program imports this module at startup.
    import subprocess
    from pathlib import Path

    root = Path(__file__).resolve().parents[2]
    if (root / COMMIT_FILE).is_file():
        return (root / COMMIT_FILE).read_text().strip()
    # A copy of the package inside another project must not report that project's commit.
    if not ((root / ".git").exists() and (root / "dwcp_runtime" / "pyproject.toml").is_file()):
        return None
    # In a Git hook, GIT_DIR and similar variables point to the caller's repository.
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith("GIT_") or name.startswith("GIT_CONFIG")
    }
    command = ("git", "log", "-1", "--no-show-signature", "--format=%H %ct")
    try:
        result = subprocess.run(
            command, cwd=root, env=environment, capture_output=True, text=True, timeout=10, check=True
        )
    except (OSError, subprocess.SubprocessError):
        return None
    return result.stdout.strip()
