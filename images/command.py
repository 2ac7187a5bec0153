"""Runs the external commands that an image build needs."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from charts_py.contract.program.user_error import UserError


def check_output(*command: str | Path, cwd: Path | None = None, **variables: str) -> str:
    """Run a command and return its standard output.

    Raises:
        UserError: The command failed. The message includes its output.
    """
    result = subprocess.run(
        command,
        cwd=cwd,
        env={**os.environ, "PYTHONDONTWRITEBYTECODE": "1", **variables},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    if result.returncode != 0:
        message = result.stderr.strip() or result.stdout.strip()
        raise UserError(f"{' '.join(map(str, command[:5]))} failed:\n{message}")
    return result.stdout
