"""`dwcp receive`: run a receiver outside Kubernetes, which stores incoming files and recovery points."""

from __future__ import annotations

import argparse
import asyncio
import json
import logging
import signal
from collections.abc import Mapping, Sequence
from contextlib import closing
from datetime import timedelta
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.contract.access import ports
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema import quantity
from charts_py.contract.settings.dwcp import DEFAULT_KEEP_DAILY, MAX_MIN_AGE_HOURS, History, Scrub
from dwcp_runtime.cli.shared import console, exit_codes, progress_line, quantities, tls_options
from dwcp_runtime.cli.shared.program import add_options, user_errors
from dwcp_runtime.cli.shared.target import parse_receiver
from dwcp_runtime.process import logs
from dwcp_runtime.process.event_loop import EventLoop
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.tls_context import TlsDirectory
from dwcp_runtime.transport.connection.channel import describe_os_error
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.target_name import RECEIVER_DIR
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.recovery_points import retention
from dwcp_runtime.vms.recovery_points.identity import owner_of

if TYPE_CHECKING:
    from dwcp_runtime.vms.integrity.scrub import ScrubPolicy

_YEAR_SECONDS: Final = 365 * 24 * 3600

_MIN_QUOTA_BYTES: Final = 1 << 20
"""A smaller size most likely lacks its unit."""

_PERIODS: Final = {"hourly": "hours", "daily": "days", "weekly": "weeks"}

_KEEP_DAILY_DEFAULT_HELP: Final = (
    f"{DEFAULT_KEEP_DAILY}, which count towards --keep on a file system without reflinks"
)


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
                "let every allowed sender also read, list and delete the files in DIR, with `dwcp get`, "
                "`ls`, `rm`, `check` and `send --delete`. This never includes recovery points"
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
        "--host-group",
        action="append",
        default=[],
        metavar="NAME,NAME",
        help="allowed hosts between which VMs migrate. A VM keeps one recovery point history, whichever of "
        "these hosts sends it. Repeatable",
    )
    parser.add_argument(
        "--quota",
        action="append",
        default=[],
        metavar="NAME=SIZE",
        help="limit the disk space of the recovery points of an allowed host, together with the other hosts "
        "of its group, for example kvm-1.example=500Gi. Repeatable",
    )
    for period, unit in _PERIODS.items():
        parser.add_argument(
            f"--keep-{period}",
            type=int,
            metavar="N",
            help=f"retain each VM's first recovery point from each of the last N {unit}, regardless of "
            f"the sender's --keep (default: {_KEEP_DAILY_DEFAULT_HELP if period == 'daily' else 0})",
        )
    parser.add_argument(
        "--min-age-hours",
        type=int,
        metavar="N",
        help="retain every recovery point for at least N hours, regardless of the sender's --keep. Without "
        "reflinks, each one is a full copy of the disks that changed (default: 0)",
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
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.vms.integrity.scrub import Scrubber
    from dwcp_runtime.vms.recovery_points.seal import deletion_log

    with user_errors(ValueError):
        listen_address = parse_receiver(arguments.listen or ("127.0.0.1" if arguments.insecure else "[::]"))
        certificates = tls_options.load_certificates(arguments, listen_address.host)
        if certificates and not arguments.allow:
            raise ValueError(
                "no sender is allowed; pass the name in each sender's certificate with --allow NAME"
            )
        host_groups = _parse_host_groups(arguments.host_group, arguments.allow)
        quotas = _parse_quotas(arguments.quota, arguments.allow, host_groups)
        retention_policy = _retention_policy(arguments)
        scrub = _scrub_policy(arguments)
    try:
        # Fail now if the directory is not writable, rather than after the first sender has begun.
        (arguments.folder / RECEIVER_DIR).mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise UserError(
            f"cannot write to {arguments.folder}: {describe_os_error(error)}; choose a directory that you "
            "can write to or create"
        ) from error
    # Without this, a warning would show only its event name, and not the file that it concerns.
    logs.configure(as_json=False, level=logging.WARNING)
    deletion_log.setLevel(logging.INFO)
    retention.set_policy(arguments.folder, retention_policy)
    with closing(Scrubber(arguments.folder, scrub)) as scrubber:
        scrubber.start()
        with asyncio.Runner(loop_factory=EventLoop) as runner:
            return runner.run(_receive(arguments, listen_address, certificates, host_groups, quotas))


def _parse_host_groups(values: Sequence[str], allowed: Sequence[str]) -> list[list[str]]:
    groups, allowed = [each.lower().split(",") for each in values], [each.lower() for each in allowed]
    names = list(chain(*groups))
    for name in names:
        if name not in allowed:
            raise ValueError(
                f"--host-group lists {name!r}, which is not an allowed sender; add it with --allow"
            )
        if names.count(name) > 1:
            raise ValueError(
                f"--host-group lists {name!r} twice; put all hosts between which VMs migrate in one list"
            )
    return groups


def _parse_quotas(
    values: Sequence[str], allowed: Sequence[str], host_groups: Sequence[Sequence[str]]
) -> dict[str, int]:
    """Return the quota in bytes of each host whose group has one."""
    quotas: dict[str, int] = {}
    for value in values:
        name, _, size = value.partition("=")
        try:
            size_bytes = quantity.parse(size).units
        except ValueError:
            size_bytes = 0
        if size_bytes < _MIN_QUOTA_BYTES:
            raise ValueError(
                f"invalid value {value!r} for --quota: expected a host name and a size of at least 1Mi, for "
                "example kvm-1.example=500Gi"
            )
        if name.lower() not in map(str.lower, allowed):
            raise ValueError(f"--quota names {name!r}, which is not an allowed sender; add it with --allow")
        if name.lower() in quotas:
            raise ValueError(f"--quota limits the group of {name!r} twice; a host group has one quota")
        quotas |= dict.fromkeys(owner_of(name.lower(), (), host_groups).names, size_bytes)
    return quotas


def _retention_policy(arguments: argparse.Namespace) -> History:
    counts = {period: getattr(arguments, f"keep_{period}") for period in _PERIODS}
    for period, count in counts.items():
        if count is not None and count < 0:
            raise ValueError(f"invalid value {count} for --keep-{period}: expected 0 or more")
    hours = arguments.min_age_hours
    if hours is not None and not 0 <= hours <= MAX_MIN_AGE_HOURS:
        raise ValueError(f"invalid value {hours} for --min-age-hours: expected 0 to {MAX_MIN_AGE_HOURS}")
    return History(
        keep_hourly=counts["hourly"] or 0,
        keep_daily=counts["daily"],
        keep_weekly=counts["weekly"] or 0,
        min_age_hours=hours,
    )


def _scrub_policy(arguments: argparse.Namespace) -> ScrubPolicy:
    from dwcp_runtime.vms.integrity.scrub import ScrubPolicy

    if arguments.scrub_rate < 1:
        raise ValueError(f"invalid value {arguments.scrub_rate} for --scrub-rate: expected 1 or more")
    seconds = quantities.parse_duration(
        arguments.scrub_every, minimum=1, maximum=_YEAR_SECONDS, option="--scrub-every"
    )
    return ScrubPolicy(bytes_per_second=arguments.scrub_rate << 20, interval=timedelta(seconds=seconds))


async def _receive(
    arguments: argparse.Namespace,
    listen_address: Address,
    certificates: TlsDirectory | None,
    host_groups: Sequence[Sequence[str]],
    quotas: Mapping[str, int],
) -> int:
    from dwcp_runtime.transport.connection.listen import AcceptedConnection, listen
    from dwcp_runtime.transport.get.server import GetServer
    from dwcp_runtime.transport.query.server import QueryServer
    from dwcp_runtime.transport.receive.receiver import Receiver
    from dwcp_runtime.vms.receive.arrival import RecoveryPointHandler

    # Sort the names, because the first match counts if a certificate has several allowed names.
    directory, allowed = arguments.folder, sorted(map(str.lower, arguments.allow))

    def report_finished(progress: Progress) -> None:
        prefix = f"to {progress.peer}: " if progress.direction == "out" else ""
        console.out(
            json.dumps(progress.as_json()) if arguments.json else prefix + progress_line.summary(progress)
        )

    def report_error(peer: str, error: DwcpError, times: int) -> None:
        repeats = f" ({times} times)" if times > 1 else ""
        console.err(escape_line(f"dwcp: {peer}: {error.display_message}{repeats}"))

    def report_stall(is_stalled: bool) -> None:
        state = "does not respond; check its disk or its file server" if is_stalled else "responds again"
        console.err(escape_line(f"dwcp: the volume of {directory} {state}"))

    receiver = Receiver(
        directory,
        on_ended=report_finished,
        on_stall=report_stall,
        write_devices=arguments.write_devices,
        super_user=arguments.super,
    )
    get_server = GetServer(directory, on_ended=report_finished)
    if arguments.readable:
        receiver.on_get = get_server.serve
        receiver.on_ask = QueryServer(directory, send_many=get_server.send_many).serve

    async def on_connection(arrival: AcceptedConnection) -> None:
        peer = arrival.name or arrival.channel.peer
        owner = owner_of(arrival.name, allowed, host_groups) if arrival.name else None
        await receiver.serve(
            arrival.channel,
            peer,
            on_established=arrival.mark_established,
            point_handler=RecoveryPointHandler(owner, quota_bytes=quotas.get(arrival.name or "")),
        )

    try:
        listener = await listen(
            listen_address.host if listen_address.host != "::" else "",
            listen_address.port,
            on_connection,
            contexts=certificates.contexts if certificates else None,
            allowed=lambda: allowed,
            refuse=receiver.refuse,
            report=report_error,
        )
    except DwcpError as error:
        raise UserError(error.message) from error
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, stop.set)
    announce = console.err if arguments.json else console.out
    announce(f"listening on {Address(host=listen_address.host, port=listener.port)}")
    await stop.wait()
    receiver.drain()
    await receiver.interrupt()
    await get_server.interrupt()
    await listener.close()
    receiver.close()
    return exit_codes.STOPPED
