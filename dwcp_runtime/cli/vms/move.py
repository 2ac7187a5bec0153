"""`dwcp move`: run a planned migration, which moves a VM to another host without losing any writes.

This module defines the options, `move_exit_codes.py` the exit codes, and `move_run.py` executes the command.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path
from typing import Final

from charts_py.contract.program.command_line import CommandParser
from dwcp_runtime.cli.shared import tls_options
from dwcp_runtime.cli.shared.program import add_options, user_errors
from dwcp_runtime.cli.shared.target import parse_receiver
from dwcp_runtime.cli.vms import drill, move_exit_codes, protect
from dwcp_runtime.vms.recovery_points.store_layout import encode_vm_name

_LIBVIRT_IMAGES_DIR: Final = "/var/lib/libvirt/images"
"""A directory that libvirt and the security policies around it allow a VM to read."""


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "move",
        help="planned migration: move a VM to another host without data loss",
        description="Migrate a libvirt VM from this host without data loss: replicate it while it runs, "
        "shut it down, replicate the last changes, and start it on the target host from the "
        "region's recovery point. If the migration fails, the VM keeps running on this host. "
        "If it is interrupted, run the command again. Requires root.",
        example="dwcp move web-1 dwcp.eu-west-1.example --api http://localhost:8080 --token-file token \\\n"
        "  --to root@kvm-2.example --back dwcp.us-east-1.example",
        exit_codes=move_exit_codes.ALL,
    )
    parser.add_argument("vm", metavar="NAME", help="name of the libvirt domain")
    parser.add_argument(
        "receiver", metavar="HOST[:PORT]", help="receiver that stores the VM's recovery points"
    )
    drill.add_api_options(parser, "receiver's region")
    add_options(
        parser,
        {
            "--to HOST": (
                "target host, as an SSH destination. Without this option, the VM stays off and the command "
                "that starts it is printed"
            ),
            "--back HOST[:PORT]": "reprotect: after the migration, replicate the VM from the target host to "
            "this receiver",
            "--api-there URL": (
                "URL at which the target host reaches the API (default: the --api URL, tunneled through "
                "this host if it is a local port)"
            ),
            "--within DURATION": "shutdown timeout, for example 90s or 10m (default: %(default)s)",
            "--force-off": "power off the VM when the shutdown timeout expires; data that it has not "
            "flushed is lost",
            "--network NAME": "libvirt network on the target host to use instead of the VM's own",
            "--cpu MODEL": "CPU model for the VM on the target host",
            "--folder DIR": (
                f"directory for the VM's disks on the target host (default: {_LIBVIRT_IMAGES_DIR}/NAME)"
            ),
            "--dry-run": "report what the target host lacks, and change nothing. Requires an existing "
            "recovery point",
            "--json": "print the result as a JSON line",
        },
    )
    parser.set_defaults(within="5m")
    protect.add_allow_plaintext(parser)
    parser.add_argument("--state", type=Path, metavar="DIR", help="state directory that `dwcp protect` uses")
    tls_options.add(parser)
    parser.add_argument(
        "--peer", metavar="NAME", help="name to expect in the receiver's certificate (default: HOST)"
    )
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.cli.vms import move_run

    with user_errors(ValueError):
        for receiver in filter(None, (arguments.receiver, arguments.back)):
            if "/" in receiver or not parse_receiver(receiver):
                raise ValueError(f"{receiver!r} is not a valid receiver; expected HOST or HOST:PORT")
        api = drill.check_api_url(arguments.api)
        options = move_run.MoveOptions(
            vm=arguments.vm,
            receiver=arguments.receiver,
            protect_command=_protect_command(arguments),
            api=api,
            token=drill.read_token(arguments.token_file),
            target_api=drill.check_api_url(arguments.api_there) if arguments.api_there else None,
            target_host=_target_host(arguments),
            reprotect_receiver=arguments.back,
            shutdown_timeout=drill.parse_timeout(arguments),
            force_off=arguments.force_off,
            target_dir=_target_directory(arguments),
            overrides={key: value for key in ("network", "cpu") if (value := getattr(arguments, key))},
            state_dir=arguments.state or protect.ROOT_STATE_DIR,
            allow_plaintext=arguments.allow_plaintext,
            dry_run=arguments.dry_run,
            as_json=arguments.json,
        )
    return move_run.run(options)


def _protect_command(arguments: argparse.Namespace) -> tuple[str, ...]:
    """Return the `dwcp protect` command that creates one recovery point."""
    command = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", "protect", arguments.vm, arguments.receiver]
    command += ["--once", "--json", "--tls", str(arguments.tls)]
    command += [
        f"--{each}"
        for each in ("insecure", "force-insecure", "allow-plaintext")
        if getattr(arguments, each.replace("-", "_"))
    ]
    for option in ("peer", "state"):
        if value := getattr(arguments, option):
            command += [f"--{option}", str(value)]
    return tuple(command)


def _target_host(arguments: argparse.Namespace) -> str | None:
    host: str | None = arguments.to
    if host is None:
        for option in ("back", "api_there", "network", "cpu", "folder"):
            if getattr(arguments, option):
                raise ValueError(f"--{option.replace('_', '-')} applies to the target host and requires --to")
    elif not host or host.startswith("-") or not host.isprintable() or " " in host:
        raise ValueError(
            f"invalid value {host!r} for --to: expected an SSH destination, for example root@kvm-2.example"
        )
    return host


def _target_directory(arguments: argparse.Namespace) -> str:
    directory = arguments.folder or f"{_LIBVIRT_IMAGES_DIR}/{encode_vm_name(arguments.vm)}"
    if not directory.startswith("/") or not directory.isprintable():
        raise ValueError(f"invalid value {directory!r} for --folder: expected an absolute path")
    return str(directory).rstrip("/")
