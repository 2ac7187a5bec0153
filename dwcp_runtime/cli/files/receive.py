"""`dwcp receive`: a receiver without Kubernetes."""

from __future__ import annotations

import argparse
import asyncio
import json
import logging
import signal
from collections.abc import Sequence
from contextlib import closing
from datetime import timedelta
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Final

import uvloop

from charts_py.contract.access import ports
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.terminal import line
from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.dwcp import History, Scrub
from dwcp_runtime.cli.shared import console, exit_codes, progress_line, quantities, tls_options
from dwcp_runtime.cli.shared.program import add_aliases, add_options, keep_prefix, user_errors
from dwcp_runtime.cli.shared.target import address
from dwcp_runtime.process import logs
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.tls_context import TlsFolder
from dwcp_runtime.transport.connection.channel import reason
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.target_name import RECEIVER_FOLDER
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.recovery_points import retention
from dwcp_runtime.vms.recovery_points.identity import owner_of

if TYPE_CHECKING:
    from dwcp_runtime.vms.recovery_points.scrub import ScrubPolicy

_YEAR_SECONDS: Final = 365 * 24 * 3600

_PERIODS: Final = {"hourly": "hours", "daily": "days", "weekly": "weeks"}

_UNSAID: Final = f"{retention.DAYS} if the file system supports reflinks, otherwise 0"


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "receive",
        help="run a receiver, which stores incoming files and recovery points",
        description="Store incoming files and recovery points in DIR until interrupted. A file appears "
        "under its name only when it is complete and verified. An incomplete transfer resumes "
        "when its sender retries.",
        example="dwcp receive /srv/images --tls certs --allow eu-west-1.production.dwcp.novacron.io",
        exit_codes=exit_codes.RECEIVE,
    )
    parser.add_argument("folder", type=Path, metavar="DIR", help="directory to store the files in")
    add_options(
        parser,
        {
            "--listen HOST:PORT": (
                "address to listen on; port 0 picks a free port (default: port "
                f"{ports.DWCP_TRANSPORT.number} on all addresses; with --insecure, on 127.0.0.1)"
            ),
            "--readable": (
                "let every allowed sender also read, list and delete all files in DIR, with `dwcp get`, "
                "`ls`, `rm`, `check` and `send --delete`"
            ),
            "--write-devices": (
                "write to a block device if a name resolves to one, for example through a symlink in DIR. "
                "The device holds partial data until the transfer completes"
            ),
            "--super": (
                "let `dwcp send --archive` create device files and setuid or setgid files. This "
                "effectively gives every allowed sender root access to this host"
            ),
            "--json": "print a JSON line for each finished transfer",
        },
    )
    tls_options.add(parser)
    parser.add_argument(
        "--allow",
        action="append",
        default=[],
        metavar="NAME",
        help="allow senders whose certificate has this name. Repeatable",
    )
    parser.add_argument(
        "--together",
        action="append",
        default=[],
        metavar="NAME,NAME",
        help="allowed hosts between which VMs migrate. A VM keeps one recovery point history, whichever of "
        "these hosts sends it. Repeatable",
    )
    for period, words in _PERIODS.items():
        parser.add_argument(
            f"--keep-{period}",
            type=int,
            metavar="N",
            help=f"retain each VM's first recovery point from each of the last N {words}, regardless of "
            f"the sender's --keep (default: {_UNSAID if period == 'daily' else 0})",
        )
    parser.add_argument(
        "--scrub-rate",
        type=int,
        default=Scrub().mib_per_second,
        metavar="MIB",
        help="read budget for verifying stored recovery points, in MiB per second (default: %(default)s)",
    )
    parser.add_argument(
        "--scrub-every",
        default=f"{Scrub().interval_days}d",
        metavar="DURATION",
        help="interval at which stored recovery points are verified (default: %(default)s)",
    )
    add_aliases(parser, {"--together": "--host-group"})
    keep_prefix(parser, "--s", "--super")
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.vms.recovery_points.scrub import Scrubber

    with user_errors(ValueError):
        where = address(arguments.listen or ("127.0.0.1" if arguments.insecure else "[::]"))
        certificates = tls_options.folder(arguments, where.host)
        if certificates and not arguments.allow:
            raise ValueError(
                "no sender is allowed; pass the name in each sender's certificate with --allow NAME"
            )
        together = _together(arguments.together, arguments.allow)
        kept = _history(arguments)
        scrub = _scrub_policy(arguments)
    try:
        # Fails now where nothing can be stored, and not when the first sender has begun.
        (arguments.folder / RECEIVER_FOLDER).mkdir(parents=True, exist_ok=True)
    except OSError as problem:
        raise UserError(
            f"cannot write to {arguments.folder}: {reason(problem)}; choose a directory that you can write "
            "to or create"
        ) from problem
    # Else a warning would be its bare name, without the file that it is about.
    logs.configure(as_json=False, level=logging.WARNING)
    retention.tell(arguments.folder, kept)
    with closing(Scrubber(arguments.folder, scrub)) as scrubber:
        scrubber.start()
        return uvloop.run(_receive(arguments, where, certificates, together))


def _together(words: Sequence[str], allowed: Sequence[str]) -> list[list[str]]:
    groups, allowed = [each.lower().split(",") for each in words], [each.lower() for each in allowed]
    names = list(chain(*groups))
    for name in names:
        if name not in allowed:
            raise ValueError(
                f"--together lists {name!r}, which is not an allowed sender; add it with --allow"
            )
        if names.count(name) > 1:
            raise ValueError(
                f"--together lists {name!r} twice; put all hosts between which VMs migrate in one list"
            )
    return groups


def _history(arguments: argparse.Namespace) -> History:
    wanted = {period: getattr(arguments, f"keep_{period}") for period in _PERIODS}
    for period, count in wanted.items():
        if count is not None and count < 0:
            raise ValueError(f"invalid value {count} for --keep-{period}: expected 0 or more")
    return History(
        keep_hourly=wanted["hourly"] or 0, keep_daily=wanted["daily"], keep_weekly=wanted["weekly"] or 0
    )


def _scrub_policy(arguments: argparse.Namespace) -> ScrubPolicy:
    from dwcp_runtime.vms.recovery_points.scrub import ScrubPolicy

    if arguments.scrub_rate < 1:
        raise ValueError(f"invalid value {arguments.scrub_rate} for --scrub-rate: expected 1 or more")
    seconds = quantities.seconds(arguments.scrub_every, least=1, most=_YEAR_SECONDS, option="--scrub-every")
    return ScrubPolicy(bytes_per_second=arguments.scrub_rate << 20, interval=timedelta(seconds=seconds))


async def _receive(
    arguments: argparse.Namespace,
    where: Address,
    certificates: TlsFolder | None,
    together: Sequence[Sequence[str]],
) -> int:
    from dwcp_runtime.transport.connection.listen import Arrival, listen
    from dwcp_runtime.transport.get.server import GetServer
    from dwcp_runtime.transport.query.server import AskServer
    from dwcp_runtime.transport.receive.receiver import Receiver
    from dwcp_runtime.vms.recovery_points.arrival import PointKeeper

    # Of several names of one certificate the first counts, so they have an order.
    folder, allowed = arguments.folder, sorted(map(str.lower, arguments.allow))

    def tell_end(progress: Progress) -> None:
        to = f"to {progress.peer}: " if progress.direction == "out" else ""
        console.out(
            json.dumps(progress.as_json()) if arguments.json else to + progress_line.summary(progress)
        )

    def complain(peer: str, problem: DwcpError, times: int) -> None:
        again = f" ({times} times)" if times > 1 else ""
        console.err(line(f"dwcp: {peer}: {problem.told}{again}"))

    receiver = Receiver(
        folder, on_ended=tell_end, write_devices=arguments.write_devices, super_user=arguments.super
    )
    gets = GetServer(folder, on_ended=tell_end)
    if arguments.readable:
        receiver.on_get = gets.serve
        receiver.on_ask = AskServer(folder, send_many=gets.send_many).serve

    async def arrived(arrival: Arrival) -> None:
        peer = arrival.name or arrival.channel.peer
        owner = owner_of(arrival.name, allowed, together) if arrival.name else None
        await receiver.serve(arrival.channel, peer, welcomed=arrival.welcome, keeper=PointKeeper(owner))

    try:
        listener = await listen(
            where.host if where.host != "::" else "",
            where.port,
            arrived,
            contexts=certificates.contexts if certificates else None,
            allowed=lambda: allowed,
            refuse=receiver.refuse,
            report=complain,
        )
    except DwcpError as problem:
        raise UserError(problem.message) from problem
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, stop.set)
    tell = console.err if arguments.json else console.out
    tell(f"listening on {Address(host=where.host, port=listener.port)}")
    await stop.wait()
    receiver.drain()
    await receiver.interrupt()
    await gets.interrupt()
    await listener.close()
    receiver.close()
    return exit_codes.STOPPED
