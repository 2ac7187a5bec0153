"""The names of NovaCron's Python distributions. Their files overlap, so an environment must have only one."""

from __future__ import annotations

from typing import Final

FULL: Final = "novacron"
CLI: Final = "novacron-cli"
RUNTIME: Final = "novacron-runtime"

INSTALL_SYNTH_EXTRA: Final = (
    f"install {CLI} with its extra `synth`: run `pip install -r requirements.txt` in a fleet repository, or "
    "`pip install './charts_py[synth]'` in a clone of NovaCron"
)

REINSTALL: Final = "python3 -m venv --clear .venv && . .venv/bin/activate && pip install -r requirements.txt"
"""In an existing environment, pip would keep another commit of the same version, or another distribution."""

WRITE_LOCK: Final = "python -m charts_py.starter.lock > constraints.txt"
