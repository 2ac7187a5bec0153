"""`dwcp join`: enroll this host in a region, so that it can replicate its VMs there.

This module defines the options and reads the enrollment bundle. `join_run.py` does the rest.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.processes import host_enrollment
from charts_py.contract.processes.commands import TLS_MOUNT
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.exit_code import ExitCode
from charts_py.contract.program.user_error import UserError
from charts_py.contract.text_encoding import decode
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.shared.program import run_async, user_errors
from dwcp_runtime.cli.shared.target import parse_receiver

MAX_BUNDLE_BYTES: Final = 1 << 20

_EXIT_CODES: Final = (
    ExitCode(0, "the certificate is installed, and the region accepts it"),
    ExitCode(exit_codes.BAD_INPUT, "the input or the directory is unusable; nothing was changed"),
    ExitCode(
        exit_codes.UNREACHABLE, "the certificate is installed, but the region is unreachable; try again"
    ),
    ExitCode(
        exit_codes.REFUSED, "the certificate is installed, but one side rejected the other's certificate"
    ),
    exit_codes.PROTOCOL,
    exit_codes.INTERNAL_ERROR,
    exit_codes.INTERRUPTED,
)


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "join",
        help="enroll this host, so that it can replicate its VMs to a region",
        description="Enroll this host in a region. Read the enrollment bundle from `novacron host` on "
        "standard input, install the host's certificate, and check that the region accepts it. "
        "From then on, `dwcp protect` renews the certificate.",
        example="novacron host kvm-1.example --context us-east-1 | ssh root@kvm-1.example dwcp join",
        exit_codes=_EXIT_CODES,
    )
    parser.add_argument(
        "--tls",
        type=Path,
        metavar="DIR",
        default=Path(TLS_MOUNT),
        help="directory to install the certificate in; use a separate one for each region (default: "
        "%(default)s)",
    )
    parser.add_argument(
        "--replace",
        action="store_true",
        help="overwrite a certificate that belongs to another host or region",
    )
    parser.add_argument("--json", action="store_true", help="print the result as a JSON line")
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.cli.vms import join_run
    from dwcp_runtime.process.tls_files import TlsFiles

    if sys.stdin.isatty():
        raise UserError(
            "join reads an enrollment bundle from standard input. In the repository with the region's "
            "fleet file, run: novacron host NAME | ssh root@NAME dwcp join"
        )
    bundle = host_enrollment.parse_bundle(decode(sys.stdin.buffer.read(MAX_BUNDLE_BYTES), "replace"))
    with user_errors(ValueError):
        receiver = parse_receiver(bundle.receiver)
    directory = arguments.tls.absolute()
    files = TlsFiles(*(bundle.files[name].encode() for name in names.TLS_FILES))
    join_run.install_certificate(files, directory, replace=arguments.replace)
    return run_async(join_run.verify_enrollment(bundle, receiver, directory, as_json=arguments.json))
