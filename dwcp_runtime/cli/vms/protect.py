"""`dwcp protect`: continuously replicate running VMs to a receiver, as recovery points.

This module defines the options and the systemd unit. `protect_run.py` executes the command for one VM, and
`protect_all.py` executes it with `--all`.
"""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import Final

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.exit_code import ExitCode
from dwcp_runtime.cli.shared import (
    console,
    exit_codes,
    quantities,
    systemd_unit,
    tls_options,
    transfer_options,
)
from dwcp_runtime.cli.shared.program import add_options, user_errors
from dwcp_runtime.cli.shared.target import parse_receiver
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.vms.recovery_points.limits import DEFAULT_KEEP

ROOT_STATE_DIR: Final = Path("/var/lib/dwcp-protect")

DEFAULT_INTERVAL: Final = "60s"
MIN_INTERVAL_SECONDS: Final = 1.0
MAX_INTERVAL_SECONDS: Final = 30 * 24 * 3600.0

_EXIT_CODES: Final = (
    ExitCode(0, "the receiver has a new recovery point. Without --once: stopped by Ctrl-C or SIGTERM"),
    ExitCode(
        exit_codes.BAD_INPUT, "an argument is invalid, or the VM's configuration does not allow replication"
    ),
    ExitCode(
        exit_codes.UNREACHABLE,
        "the VM is off and gets no new recovery point, the VM is migrating, the host has too little scratch "
        "space, or the receiver is unreachable; try again",
    ),
    exit_codes.REFUSED,
    exit_codes.NO_SPACE,
    exit_codes.VERIFICATION_FAILED,
    exit_codes.PROTOCOL,
    ExitCode(
        exit_codes.PARTIAL,
        "with --once: the VM has failed over, so the receiver stored the recovery point as diverged",
    ),
    exit_codes.INTERNAL_ERROR,
    exit_codes.INTERRUPTED,
)


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "protect",
        help="continuously replicate running VMs to a receiver",
        description="Continuously replicate a running VM to a receiver. Each sync creates a recovery "
        "point, which holds all of the VM's disks at one point in time. After the initial "
        "sync, only changed blocks are sent. A libvirt VM that shuts down gets a final recovery point. "
        "While the VM is off or the receiver is unreachable, the command logs the reason and retries. "
        "With --all, it replicates every libvirt or Proxmox VE VM on this host, including VMs that "
        "start later.",
        example="dwcp protect --all dwcp.eu-west-1.example --except 'test-*' --except db:vdb\ndwcp protect "
        "web-1 dwcp.eu-west-1.example --every 5m\ndwcp protect 101 dwcp.eu-west-1.example\ndwcp "
        "protect web-1 dwcp.eu-west-1.example --qmp /run/web-1.qmp --once",
        exit_codes=_EXIT_CODES,
    )
    vm = parser.add_argument(
        "vm",
        metavar="NAME",
        help="the VM's libvirt domain name or Proxmox VE ID. Omit it with --all",
    )
    receiver = parser.add_argument(
        "receiver", metavar="HOST[:PORT]", help="receiver that stores the recovery points"
    )
    # With --all there is only one positional argument. `_vm_and_receiver` interprets it.
    vm.required = receiver.required = False
    parser.add_argument(
        "--all",
        action="store_true",
        help="replicate every running libvirt or Proxmox VE VM on this host, including VMs that start later",
    )
    parser.add_argument(
        "--except",
        dest="without",
        action="append",
        default=[],
        metavar="NAME[:DISK]",
        help="with --all: exclude a VM or one of its disks. Accepts shell patterns such as 'test-*'. "
        "Repeatable",
    )
    parser.add_argument(
        "--except-disk",
        dest="without_disks",
        action="append",
        default=[],
        metavar="DISK",
        help="exclude a disk, for example vdb. Repeatable",
    )
    add_options(
        parser,
        {
            "--qmp PATH": "QMP socket of a QEMU process that libvirt does not manage",
            "--every DURATION": "replication interval, for example 30s, 5m or 2h; determines the RPO "
            f"(default: {DEFAULT_INTERVAL}). With --once, pass the interval at which you run the command, so "
            "that the receiver reports a missed run as overdue. If you omit it, the VM keeps its current RPO",
            "--keep N": (
                "number of recent recovery points to retain. The receiver also keeps its own history, by "
                "default one per day for a week. Without reflinks, these seven count towards N "
                f"(default: the VM's current value, or {DEFAULT_KEEP} for a new VM)"
            ),
            "--once": (
                "create one recovery point and exit, for example from cron. With --all, create one per VM "
                "and exit with the most severe status"
            ),
            "--compare-all": (
                "with --once: read all blocks instead of relying on changed block tracking, and send those "
                "that differ. Also creates a new recovery point of a shut-off VM that has not changed"
            ),
            "--state DIR": (
                f"directory for the replication state (default: {ROOT_STATE_DIR} for root, otherwise "
                "~/.local/state/dwcp-protect). Except under libvirt, it also holds the scratch data of a sync"
            ),
            "--without-tpm": (
                "do not replicate the TPM state. With that state, anyone who can read a recovery point can "
                "unlock TPM-bound disks. Without it, Windows asks for a recovery key after a failover"
            ),
        },
    )
    add_allow_plaintext(parser)
    tls_options.add(parser)
    parser.add_argument(
        "--peer", metavar="NAME", help="name to expect in the receiver's certificate (default: HOST)"
    )
    transfer_options.add(parser)
    add_options(
        parser,
        {
            "--unit": "print a systemd unit that runs this command, and exit",
            "--json": "print a JSON line for each recovery point",
        },
    )
    parser.set_defaults(run=_run, speaker="dwcp: ")


def add_allow_plaintext(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--allow-plaintext",
        action="store_true",
        help="also replicate disks that the host encrypts, for example with LUKS. Their recovery points are "
        "not encrypted. Without this option, a VM that has such a disk is refused",
    )


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.cli.vms import protect_all, protect_run
    from dwcp_runtime.vms.recovery_points.record import PointsError
    from dwcp_runtime.vms.recovery_points.store_layout import encode_vm_name

    with user_errors(ValueError, PointsError):
        vm, receiver = _vm_and_receiver(arguments)
        if not arguments.all:
            encode_vm_name(vm)
        if arguments.unit and arguments.once:
            raise ValueError(
                "--unit cannot be combined with --once, because systemd would restart the command every "
                "5 seconds. Omit --once, and set the interval with --every"
            )
        if arguments.compare_all and not arguments.once:
            raise ValueError("--compare-all requires --once, because it would read all disks in every sync")
        excludes = _exclude_patterns(arguments)
        if "/" in receiver:
            raise ValueError(
                f"{receiver!r} is not a valid receiver; expected HOST or HOST:PORT, without a path"
            )
        receiver_address = parse_receiver(receiver)
        interval = quantities.parse_duration(
            DEFAULT_INTERVAL if arguments.every is None else arguments.every,
            minimum=MIN_INTERVAL_SECONDS,
            maximum=MAX_INTERVAL_SECONDS,
            option="--every",
        )
        if arguments.keep is not None and (not arguments.keep.isdecimal() or int(arguments.keep) < 1):
            raise ValueError(f"invalid value {arguments.keep!r} for --keep: expected a number of at least 1")
        request = SendRequest(
            name=vm,
            peer=str(receiver_address),
            streams=transfer_options.streams(arguments),
            level=transfer_options.level(arguments),
            current_rate_limit=transfer_options.rate_by_time(arguments).current_rate,
            retry_timeout=transfer_options.retry_timeout(arguments),
            needs=Capability.POINTS,
        )
        options = protect_run.ProtectOptions(
            request=request,
            dial=tls_options.create_dialer(arguments, receiver_address),
            tls=tls_options.certificate_dir(arguments),
            qmp=arguments.qmp and Path(arguments.qmp),
            interval=None if arguments.once else interval,
            once_interval=interval if arguments.once and arguments.every is not None else None,
            keep=None if arguments.keep is None else int(arguments.keep),
            state_dir=Path(arguments.state or _default_state_dir()),
            as_json=arguments.json,
            compare_all=arguments.compare_all,
            without_tpm=arguments.without_tpm,
            allow_plaintext=arguments.allow_plaintext,
            excludes=excludes,
        )
        if arguments.unit:
            console.out(_service_unit("all VMs" if arguments.all else f"VM {vm}", str(receiver_address)))
            return exit_codes.OK
    return protect_all.run(options) if arguments.all else protect_run.run(options)


def _vm_and_receiver(arguments: argparse.Namespace) -> tuple[str, str]:
    """Return the VM name, which is empty with --all, and the receiver.

    Raises:
        ValueError: The number of positional arguments is wrong.
    """
    positionals = [each for each in (arguments.vm, arguments.receiver) if each is not None]
    if len(positionals) != (1 if arguments.all else 2):
        given = f"`{' '.join(positionals)}`" if positionals else "no arguments"
        raise ValueError(
            f"expected `dwcp protect NAME HOST[:PORT]` or `dwcp protect --all HOST[:PORT]`, but got {given}"
        )
    return ("", positionals[0]) if arguments.all else (positionals[0], positionals[1])


def _exclude_patterns(arguments: argparse.Namespace) -> list[str]:
    """Return the patterns for `ProtectOptions.excludes`. Raise ValueError if the options conflict."""
    vms, disks = arguments.without, arguments.without_disks
    if vms and not arguments.all:
        raise ValueError("--except requires --all; to exclude a disk of a single VM, use --except-disk")
    if arguments.qmp and (disks or arguments.all):
        raise ValueError(
            "--qmp replicates one VM with all of its disks; --all and --except-disk require libvirt or "
            "Proxmox VE"
        )
    return [*vms, *(f"*:{each}" for each in disks)] if arguments.all else disks


def _default_state_dir() -> Path:
    if os.geteuid() == 0:
        return ROOT_STATE_DIR
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state") / ROOT_STATE_DIR.name


def _service_unit(subject: str, receiver: str) -> str:
    """Return a systemd service that runs this command. Raise ValueError if no unit can express it."""
    return f"""\
[Unit]
Description={systemd_unit.setting(f"Replication of {subject} to {receiver}")}
Wants=network-online.target
After=network-online.target libvirtd.service virtqemud.service pve-cluster.service
# Stop before the guests when the host shuts down, so that they are not recorded as stopped.
After=libvirt-guests.service

[Service]
{systemd_unit.current_command(unit_has_value=False)}
Restart=always
RestartSec=5
# Exit code 2 means an invalid argument, which a restart cannot fix.
RestartPreventExitStatus=2
# Let the helper processes thaw a frozen guest even if the main process is killed.
KillMode=mixed
CPUWeight=20
IOWeight=20

[Install]
WantedBy=multi-user.target
"""
