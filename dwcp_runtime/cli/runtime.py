"""Entry point of `dwcp-runtime ROLE`, which the container images run. Each role is a long-running process."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import NoReturn

from charts_py.contract.processes.commands import RUNTIME
from charts_py.contract.program.command_line import CommandParser
from dwcp_runtime.cli.roles import api, consensus, node_agent, operator
from dwcp_runtime.cli.shared import program
from dwcp_runtime.cli.shared.console import exit_now


def run(argv: Sequence[str]) -> int:
    return program.run(build_parser(), argv)


def main() -> NoReturn:
    exit_now(run(sys.argv[1:]))


def build_parser() -> CommandParser:
    parser = CommandParser(
        prog=RUNTIME,
        description="Run the processes in NovaCron's container images. Each image runs one role.",
        example=f"{RUNTIME} network --config dwcp.yaml",
        allow_abbrev=False,
    )
    roles = parser.add_subparsers(dest="role", metavar="ROLE", required=True)
    api.add(roles)
    consensus.add(roles)
    node_agent.add(roles)
    operator.add(roles)
    return parser


if __name__ == "__main__":
    main()
