"""The subcommands of `novacron`, one module each: arguments in, exit code out."""

from pathlib import Path
from typing import Any, Final

ROOT_OPTION: Final[dict[str, Any]] = {
    "type": Path,
    "default": Path(),
    "metavar": "DIR",
    "help": "root directory of the fleet repository (default: the current directory)",
}
"""The option that each command has which reads one."""
