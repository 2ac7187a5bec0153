"""`dwcp failover`: fail over by starting all VMs from a region's recovery points on this host.

This module defines the options and the systemd units for `--drill`. `recover_run.py` executes the command.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
from pathlib import Path
from typing import Final

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.exit_code import ExitCode
from dwcp_runtime.cli.shared import console, exit_codes, systemd_unit
from dwcp_runtime.cli.shared.program import add_options, user_errors
from dwcp_runtime.cli.vms import drill, drill_exit_codes

_LIBVIRT_IMAGES_DIR: Final = "/var/lib/libvirt/images"
"""A directory that libvirt and the security policies around it allow a VM to read."""

_SERVICE: Final = """\
[Unit]
Description=Test failover of all VMs that are replicated to a region
Wants=network-online.target
After=network-online.target

[Service]
Type=oneshot
{runs}
CPUWeight=20
IOWeight=20
"""
_TIMER: Final = """\
[Unit]
Description=Monthly test failover of all VMs that are replicated to a region

[Timer]
OnCalendar=monthly
RandomizedDelaySec=6h
# Catch up on a run that was due while this host was off.
Persistent=true

[Install]
WantedBy=timers.target
"""
_UNITS: Final = {"service": _SERVICE, "timer": _TIMER}

_EXIT_CODES: Final = (
    ExitCode(
        0,
        "all VMs are running from the requested recovery points, or booted in the test failover, except "
        "those that were shut off. With --dry-run: all checks passed",
    ),
    exit_codes.BAD_INPUT,
    ExitCode(
        exit_codes.UNREACHABLE, "the API is unreachable, or the region has no recovery points; try again"
    ),
    drill_exit_codes.REFUSED,
    ExitCode(
        exit_codes.PARTIAL,
        "some VMs did not start or boot, fell back to an older recovery point, or have a network interface "
        "that had to be disconnected, or a prerequisite is missing; the output has the details",
    ),
    exit_codes.INTERNAL_ERROR,
    ExitCode(exit_codes.INTERRUPTED, "interrupted by Ctrl-C or SIGTERM; run the command again to resume"),
)


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "failover",
        help="start all VMs from a region's recovery points",
        description="Fail over all VMs that are replicated to a region. The VMs start on this host under "
        "libvirt, in the boot order from the region's fleet file, and each group must boot "
        "before the next one starts. The source VMs must be off. If you run the command again, "
        "it resumes and never starts a VM twice. If a recovery point is damaged, the command falls back to "
        "the next older good one, starts the VM and exits with 8.",
        example="dwcp failover --api http://localhost:8080 --token-file token --dry-run\n"
        "dwcp failover --api http://localhost:8080 --token-file token --only 'db-*'\n"
        "dwcp failover --api http://localhost:8080 --token-file token --point-in-time 2026-12-22T06:00Z",
        exit_codes=_EXIT_CODES,
    )
    drill.add_api_options(parser, "region that stores the recovery points")
    parser.add_argument(
        "--only",
        action="append",
        default=[],
        metavar="PATTERN",
        help="fail over only the VMs that match this pattern, for example 'db-*'. Repeatable",
    )
    drill.add_point_in_time(parser)
    add_options(
        parser,
        {
            "--dry-run": "report what this host lacks, and start nothing",
            "--drill": (
                "test failover: boot all VMs under QEMU on an isolated network, stop them, and report the "
                "result to the region"
            ),
            "--source-is-off": "confirm that the source VMs are off, and skip the prompt",
            "--again": "also start VMs that an earlier failover started on another host. Make sure that they "
            "are off on that host first. With --point-in-time, also replace VMs that this host restored from "
            "another recovery point",
            "--boot-stopped": "also start VMs that were shut off at their recovery point. By default, they "
            "are only defined, or only verified in a test failover",
            "--allow-uncommitted": "start the VMs even if the region cannot record the failover, for example "
            "because its volume is read-only. Run the command again later to commit the failover",
            "--strict": "if a VM fails, do not start later groups",
            "--at-a-time N": "number of VMs whose disks are downloaded in parallel (default: %(default)s)",
            "--network NAME": "libvirt network to use for all VMs instead of their own",
            "--expect TEXT": "console text that shows that a VM has booted (default: %(default)s)",
            "--within DURATION": "boot timeout for each VM, for example 90s or 10m (default: %(default)s)",
            "--json": "print the result as a JSON line",
        },
    )
    parser.set_defaults(expect="login:", within="5m", at_a_time="4")
    parser.add_argument(
        "--folder",
        type=Path,
        metavar="DIR",
        help=f"directory for the VMs' disks (default: {_LIBVIRT_IMAGES_DIR})",
    )
    parser.add_argument(
        "--scratch",
        type=Path,
        metavar="DIR",
        default=Path(tempfile.gettempdir()),
        help="directory for the disks of a test failover (default: %(default)s)",
    )
    parser.add_argument(
        "--unit",
        choices=_UNITS,
        help="with --drill: print a systemd service that runs the test failover, or its monthly timer, and "
        "exit",
    )
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.cli.vms import recover_run
    from dwcp_runtime.vms.recover.failover import FailoverOptions

    with user_errors(ValueError):
        options = recover_run.RecoverOptions(
            api=drill.check_api_url(arguments.api),
            token=drill.read_token(arguments.token_file),
            only=tuple(arguments.only),
            settings=FailoverOptions(
                images_dir=_images_dir(arguments.folder),
                overrides={} if arguments.network is None else {"network": arguments.network},
                expected_output=drill.check_expected_text(arguments.expect),
                boot_timeout=drill.parse_timeout(arguments),
                again=arguments.again,
                point_in_time=drill.parse_point_in_time(arguments),
                boot_stopped=arguments.boot_stopped,
                allow_uncommitted=arguments.allow_uncommitted,
            ),
            parallelism=_parse_parallelism(arguments.at_a_time),
            strict=arguments.strict,
            dry_run=arguments.dry_run,
            scratch=drill.resolve_directory(arguments.scratch, "--scratch") if arguments.drill else None,
            as_json=arguments.json,
            needs_confirmation=not (arguments.dry_run or arguments.drill or arguments.source_is_off),
        )
        if arguments.dry_run and arguments.drill:
            raise ValueError("--dry-run cannot be combined with --drill")
        if arguments.unit and not arguments.drill:
            raise ValueError("--unit requires --drill: a real failover must not run from a timer")
        if arguments.unit and arguments.point_in_time:
            raise ValueError(
                "--unit cannot be combined with --point-in-time: a scheduled test must use the latest "
                "recovery points"
            )
        if options.needs_confirmation and not (sys.stdin.isatty() and sys.stderr.isatty()):
            raise ValueError(
                "nothing was started. Two running instances of a VM would have the same addresses, and "
                "their data would diverge. Shut down the source VMs, then confirm that with "
                "--source-is-off"
            )
        if arguments.unit:
            runs = systemd_unit.current_command(unit_has_value=True)
            console.out(_UNITS[arguments.unit].format(runs=runs))
            return exit_codes.OK
    return recover_run.run(options)


def _images_dir(directory: Path | None) -> Path:
    return Path(_LIBVIRT_IMAGES_DIR) if directory is None else drill.resolve_directory(directory, "--folder")


def _parse_parallelism(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= 100:
        raise ValueError(f"invalid value {text!r} for --at-a-time: expected a number from 1 to 100")
    return int(text)
