"""`dwcp drill`: run a test failover, which briefly boots a VM from a recovery point and reports the time.

This module defines the options, `drill_exit_codes.py` the exit codes, and `drill_run.py` executes the
command. `recover.py` and `move.py` reuse some of the options.
"""

from __future__ import annotations

import argparse
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from charts_py.contract import path_checks
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.text_encoding import UndecodableError, decode
from dwcp_runtime.cli.shared import quantities
from dwcp_runtime.cli.shared.program import add_options, user_errors
from dwcp_runtime.cli.vms import drill_exit_codes
from dwcp_runtime.process.options import is_loopback
from dwcp_runtime.vms.recover import point_in_time

MAX_TIMEOUT_SECONDS: Final = 24 * 3600.0


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "drill",
        help="test failover: boot a VM from its latest recovery point, and report how long that took",
        description="Run a test failover. Boot the VM from its latest recovery point under QEMU, without a "
        "network, and stop it as soon as its console shows a login prompt or its guest agent "
        "responds. The disks are verified first. The recovery point is not modified, and the VM's writes "
        "are discarded.",
        example="dwcp drill web-1 --api http://localhost:8080 --token-file token\n"
        "dwcp drill web-1 --from /srv/copies --json",
        exit_codes=drill_exit_codes.ALL,
    )
    parser.add_argument("vm", metavar="NAME", help="name of the VM, as passed to `dwcp protect`")
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument(
        "--api",
        metavar="URL",
        help="API of the region that stores the recovery point. The disks are downloaded to --scratch",
    )
    source.add_argument(
        "--from",
        dest="folder",
        type=Path,
        metavar="DIR",
        help="read the recovery point from a receiver's directory on this host",
    )
    parser.add_argument(
        "--token-file", type=Path, metavar="FILE", help="file that contains an API token with the admin role"
    )
    add_options(
        parser,
        {
            "--expect TEXT": "console text that shows that the VM has booted (default: %(default)s)",
            "--within DURATION": "boot timeout, for example 90s or 10m (default: %(default)s)",
            "--json": "print the result as a JSON line",
        },
    )
    add_point_in_time(parser)
    parser.set_defaults(expect="login:", within="5m")
    parser.add_argument(
        "--scratch",
        type=Path,
        metavar="DIR",
        default=Path(tempfile.gettempdir()),
        help="directory for downloaded disks and for the VM's writes (default: %(default)s)",
    )
    parser.set_defaults(run=_run, speaker="dwcp: ")


def add_api_options(parser: argparse.ArgumentParser, region_description: str) -> None:
    """Add --api and --token-file as required options, for commands that always need the API."""
    parser.add_argument("--api", required=True, metavar="URL", help=f"API of the {region_description}")
    parser.add_argument(
        "--token-file",
        type=Path,
        required=True,
        metavar="FILE",
        help="file that contains an API token with the admin role",
    )


def add_point_in_time(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        point_in_time.OPTION,
        metavar="TIME",
        help="use the newest good recovery point at or before this time instead of the latest one. TIME "
        "needs a time zone, for example 2026-12-22T06:25Z or '2026-12-22 07:25+01:00'. The name of a "
        "recovery point selects exactly that one",
    )


def parse_point_in_time(arguments: argparse.Namespace) -> point_in_time.PointInTime | None:
    """Return the value of --point-in-time, if any. Raise ValueError if it is invalid."""
    text = arguments.point_in_time
    return None if text is None else point_in_time.parse(text, datetime.now(UTC))


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.cli.vms import drill_run

    with user_errors(ValueError):
        options = drill_run.DrillOptions(
            vm=arguments.vm,
            directory=None if arguments.folder is None else resolve_directory(arguments.folder, "--from"),
            api=_optional_api_url(arguments),
            token="" if arguments.api is None else read_token(arguments.token_file),
            expected_text=check_expected_text(arguments.expect),
            boot_timeout=parse_timeout(arguments),
            scratch=resolve_directory(arguments.scratch, "--scratch"),
            as_json=arguments.json,
            point_in_time=parse_point_in_time(arguments),
        )
    return drill_run.run(options)


def parse_timeout(arguments: argparse.Namespace) -> float:
    """Return the value of --within in seconds. Raise ValueError if it is invalid."""
    return quantities.parse_duration(arguments.within, maximum=MAX_TIMEOUT_SECONDS, option="--within")


def _optional_api_url(arguments: argparse.Namespace) -> str | None:
    if arguments.api is not None:
        return check_api_url(arguments.api)
    if arguments.token_file is not None:
        raise ValueError("--token-file can be used only with --api")
    return None


def check_api_url(url: str) -> str:
    """Return `url` if it is safe to send a token to it.

    Raises:
        ValueError: The URL is malformed, or uses plain HTTP with a host that is not a loopback address.
    """
    parts = urlsplit(url)
    if not parts.hostname or parts.scheme not in ("http", "https") or parts.query or parts.fragment:
        raise ValueError(f"invalid value {url!r} for --api: expected a URL, for example https://api.example")
    if parts.scheme == "http" and not is_loopback(parts.hostname):
        raise ValueError(
            f"--api {url} would send the token unencrypted over the network; use https://, or http:// to "
            "localhost with `kubectl port-forward`"
        )
    return url


def read_token(path: Path | None) -> str:
    if path is None:
        raise ValueError("--api requires --token-file with a token that has the admin role")
    try:
        token = decode(path.read_bytes()).strip().strip("\"'")
    except OSError as error:
        raise ValueError(f"--token-file {path}: {error.strerror}") from None
    except UndecodableError as error:
        raise ValueError(f"--token-file {path}: {error}") from None
    if not token or not token.isascii() or not token.isprintable() or " " in token:
        raise ValueError(
            f"--token-file {path} does not contain a token; expected a single word, as printed by "
            "`dwcp-runtime api token`"
        )
    return token


def check_expected_text(text: str) -> str:
    if not text:
        raise ValueError("--expect is empty; pass text that the console prints when the VM has booted")
    return text


def resolve_directory(path: Path, option: str) -> Path:
    if not path_checks.is_dir(path):
        raise ValueError(f"{option} {path} is not a directory")
    return path.resolve()
