"""`dwcp-runtime consensus`: run the agent of one etcd member, and register the commands below it.

Administrators and backups use those commands. Each is named after its function in `_SUBCOMMANDS`.
"""

from __future__ import annotations

import argparse
import os
from typing import Final

from charts_py.contract import names
from charts_py.contract.processes.commands import RUNTIME
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.roles import (
    consensus_client,
    consensus_options,
    consensus_recover,
    consensus_snapshots,
    role_process,
)
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.roles.runtime_exit_codes import NoPortError

_COMMAND: Final = f"{RUNTIME} consensus"


_SUBCOMMANDS: Final = (
    (
        consensus_client.snapshot,
        consensus_client.add_arguments,
        "save a verified etcd snapshot on the member's own volume",
        f"{_COMMAND} snapshot --agent http://127.0.9.1:9090",
    ),
    (
        consensus_snapshots.save,
        consensus_snapshots.add_save_arguments,
        "download one verified etcd snapshot from any available member (used by backups)",
        f"{_COMMAND} save --insecure --peers 'lab-{{i}}=127.0.9.{{i+1}}' --to backup",
    ),
    (
        consensus_snapshots.rehearse,
        consensus_snapshots.add_rehearse_arguments,
        "test that an etcd cluster can be restored from a saved snapshot (used by restore tests)",
        f"{_COMMAND} rehearse --from backup",
    ),
    (
        consensus_client.status,
        consensus_client.add_arguments,
        "show the status of a member and its etcd cluster",
        f"{_COMMAND} status --agent http://127.0.9.1:9090",
    ),
    (
        consensus_recover.recover,
        consensus_recover.add_arguments,
        "plan and execute the recovery of an etcd cluster that has lost its quorum",
        f"{_COMMAND} recover --save plan.json\n{_COMMAND} recover --execute plan.json",
    ),
)


def add(roles: argparse._SubParsersAction[CommandParser]) -> None:
    parser = role_process.add_command(
        roles,
        "consensus",
        "run one member of the region's etcd cluster: supervise etcd, and keep an odd number of healthy "
        "voters",
        _run,
        example="# For three local members, run this in three shells, with lab-0, lab-1 and lab-2 and a "
        f"--data for each.\n{_COMMAND} --insecure --name lab-0 --data lab/0 --founding-grant lab/grant "
        "\\\n  --peers 'lab-{i}=127.0.0.{i+1}'",
        exit_codes=exit_codes.CONSENSUS,
    )
    consensus_options.add_arguments(parser)
    subcommands = parser.add_subparsers(
        dest="verb", metavar="COMMAND", title="commands (omit to run the member)"
    )
    for run, add_arguments, description, example in _SUBCOMMANDS:
        subcommand = role_process.add_command(
            subcommands,
            run.__name__,
            description,
            run,
            example=example,
            exit_codes=exit_codes.CONSENSUS_COMMANDS,
        )
        subcommand.add_argument("--json", action="store_true", help="print the result as a JSON object")
        add_arguments(subcommand)


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.consensus.agent import Agent
    from dwcp_runtime.consensus.api.routes import PortError
    from dwcp_runtime.consensus.member import private_files
    from dwcp_runtime.operator import stale_status

    options = consensus_options.read_options(arguments)
    private_files.set_private_umask()

    async def serve() -> int:
        try:
            async with stale_status.monitor_operator(options.api_server, os.environ):
                graceful = await Agent(options).run()
        except PortError as error:
            raise NoPortError(str(error)) from error
        except OSError as error:
            if error.filename is None:
                raise
            reason = (error.strerror or str(error)).lower()
            raise UserError(
                f"cannot use {error.filename}: {reason}; fix the problem and restart the agent"
            ) from error
        return exit_codes.OK if graceful else exit_codes.FORCED_STOP

    return role_process.run(serve, log=arguments.log, logger="consensus", trace_service=names.CONSENSUS)
