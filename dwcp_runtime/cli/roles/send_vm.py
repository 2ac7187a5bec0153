"""`dwcp-runtime operator send-vm`: sends the disks of a machine of KubeVirt as one recovery point."""

from __future__ import annotations

import argparse
import os
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.contract.processes import commands
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.exit_code import ExitCode
from dwcp_runtime.cli.roles import role_process
from dwcp_runtime.cli.shared import console, exit_codes, tls_options
from dwcp_runtime.cli.shared.program import run_async, user_errors
from dwcp_runtime.cli.shared.target import address
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability

if TYPE_CHECKING:
    from dwcp_runtime.vms.recovery_points.snapshot_job import SnapshotCopy

KEEP: Final = 24
"""How many of the last copies stay, as with `dwcp protect`."""

STREAMS: Final = (1, 16)

PATIENCE_SECONDS: Final = 1800.0
"""A new try begins with new snapshots."""

_EXIT_CODES: Final = (
    ExitCode(exit_codes.OK, "the region has stored the recovery point"),
    exit_codes.BAD_INPUT,
    exit_codes.UNREACHABLE,
    ExitCode(
        exit_codes.REFUSED,
        "the region rejected the recovery point, or stored it as diverged after a failover",
    ),
    *exit_codes.SEND[4:7],
    exit_codes.FAULT,
    exit_codes.INTERRUPTED,
)


def add(verbs: argparse._SubParsersAction[CommandParser]) -> None:
    parser = role_process.add_command(
        verbs,
        "send-vm",
        f"send the KubeVirt disks listed in ${commands.VM_COPY_VARIABLE} to a region as one recovery point",
        _run,
        example=f"{commands.RUNTIME} operator send-vm --to dwcp.eu-west-1.example:8888",
        exit_codes=_EXIT_CODES,
    )
    parser.add_argument("--to", required=True, metavar="HOST:PORT", help="the region's DWCP endpoint")
    parser.add_argument(
        "--peer", metavar="NAME", help="name to expect in the region's certificate (default: HOST)"
    )
    tls_options.add(parser)


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.vms.recovery_points import snapshot_job

    with user_errors(ValueError):
        where = address(arguments.to)
        if (text := os.environ.get(commands.VM_COPY_VARIABLE)) is None:
            raise ValueError(
                f"{commands.VM_COPY_VARIABLE} is not set; this command is meant for pods that the operator "
                "creates"
            )
        copy = snapshot_job.read(text)
        request = SendRequest(
            name=copy.vm,
            peer=str(where),
            streams=STREAMS,
            patience=PATIENCE_SECONDS,
            needs=Capability.POINTS,
        )
        dial = tls_options.dialling(arguments, where)
    return run_async(send(copy, request, dial))


async def send(copy: SnapshotCopy, request: SendRequest, dial: Dial) -> int:
    from dwcp_runtime.cli.vms.protect_run import exit_code, late
    from dwcp_runtime.vms.protect.kubevirt import SnapshotMachine
    from dwcp_runtime.vms.protect.protector import HINDRANCES, Protection, Protector, Reports, told

    with tempfile.TemporaryDirectory() as folder:
        protector = Protector(
            SnapshotMachine(copy=copy),
            Protection(vm=copy.vm, host=copy.host, every_seconds=copy.every_seconds, keep=KEEP),
            request,
            dial=dial,
            memory=Path(copy.served.memory if copy.served else f"{folder}/blocks"),
            reports=Reports(begun=_silent, copied=_silent, held_up=_silent, mismatch=_warn),
        )
        try:
            copied = await protector.copy()
        except HINDRANCES as problem:
            return console.fail(told(problem), exit_code(problem))
    if copied.late is not None:
        return console.fail(late(copied.late), exit_codes.REFUSED)
    return exit_codes.OK


def _warn(problem: object) -> None:
    console.err(f"warning: {problem}")


def _silent(*_: object) -> None:
    """The exit code and the last words are all that the operator reads."""
