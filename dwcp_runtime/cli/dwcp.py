"""Entry point of `dwcp`, the command line tool for file transfers, VM replication and failover."""

from __future__ import annotations

import gc
import sys
from collections.abc import Sequence
from importlib import import_module
from typing import Final, NoReturn

from charts_py.contract.program.command_line import CommandParser
from dwcp_runtime.cli.shared import console, program

MODULES: Final = {
    "send": "files.send",
    "get": "files.get",
    "ls": "files.remote_directory",
    "rm": "files.remote_directory",
    "check": "files.check",
    "receive": "files.receive",
    "join": "vms.join",
    "protect": "vms.protect",
    "drill": "vms.drill",
    "failover": "vms.recover",
    "move": "vms.move",
}
"""The module that defines each command, relative to this package.

Only the requested command's module is imported, because importing all takes longer than most commands run.
"""

_REMOVED: Final = {"recover": "failover", "enroll": "join", "test-failover": "drill", "migrate": "move"}


def main(arguments: Sequence[str] | None = None) -> int:
    return program.run(build_parser(sys.argv[1:] if arguments is None else arguments), arguments)


def build_parser(argv: Sequence[str]) -> CommandParser:
    parser = CommandParser(
        prog="dwcp",
        description="Transfer files and replicate VMs between hosts with DWCP (Distributed WAN "
        "Communication Protocol), and fail over VMs from their recovery points.",
        example="dwcp receive /srv/images --insecure\ndwcp send disk.img 127.0.0.1/disk.img --insecure",
    )
    parser.removed_commands = _REMOVED
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    requested = MODULES.get(argv[0]) if argv else None
    for module in [requested] if requested else dict.fromkeys(MODULES.values()):
        import_module(f"dwcp_runtime.cli.{module}").add(commands)
    return parser


def enter() -> NoReturn:
    # Modules live until the process exits, so searching them for garbage only takes time.
    gc.disable()
    parser = build_parser(sys.argv[1:])
    gc.freeze()
    gc.enable()
    console.exit_now(program.run(parser, None))


if __name__ == "__main__":
    enter()
