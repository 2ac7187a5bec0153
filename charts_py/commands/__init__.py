"""The subcommands of `novacron`.

Each command is a module that defines `HELP`, `EXAMPLE`, `add_arguments(parser)` and `run(arguments)`, which
returns an exit code. A command that can fail a check describes that result in `EXIT_CODES`. `charts_py.cli`
lists the commands and imports them by name. Start with `synth.py` and `diff.py`.

The other modules are helpers. The name of each one starts with that of its command, unless it is shared.
"""

from pathlib import Path
from typing import Any, Final

ROOT_OPTION: Final[dict[str, Any]] = {
    "type": Path,
    "default": Path(),
    "metavar": "DIR",
    "help": "root directory of the fleet repository (default: the current directory)",
}
"""The `add_argument` parameters of `--root`, for every command that reads a fleet repository."""
