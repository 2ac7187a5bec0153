"""`dwcp-runtime api token`: create an API token, and the Secret entry with its hash that activates it."""

from __future__ import annotations

import argparse
import json
import os
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

from charts_py.contract import names, path_checks
from charts_py.contract.processes.commands import RUNTIME
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.shared import console

_COMMAND: Final = f"{RUNTIME} api token"
_ROLES: Final = ("reader", "admin")
_MAX_DAYS: Final = 3650


def add(subcommands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = subcommands.add_parser(
        "token",
        help="create an API token and the Secret entry that activates it",
        description="Create an API token and the Secret entry that activates it. The token is shown once "
        "and is not stored: the entry contains only its hash.",
        example=f"{_COMMAND} ann --days 90\n{_COMMAND} ci --role admin --into lab/tokens",
        exit_codes=exit_codes.API_TOKEN,
        allow_abbrev=False,
    )
    parser.add_argument("name", metavar="NAME", help="name of the token's owner, for example ci")
    parser.add_argument(
        "--role",
        choices=_ROLES,
        default=_ROLES[0],
        help="the token's role: reader has read-only access, and admin can also make changes "
        "(default: reader)",
    )
    parser.add_argument(
        "--days",
        metavar="N",
        type=_parse_days,
        help="let the token expire at the end of the day N days from today, in UTC (default: never)",
    )
    parser.add_argument(
        "--into",
        metavar="DIR",
        help="write the entry to this directory, for a server that runs with --tokens",
    )
    parser.add_argument(
        "--header-file",
        metavar="FILE",
        type=Path,
        help="save the token in this new file for `curl -H @FILE`, instead of showing it",
    )
    parser.add_argument("--json", action="store_true", help="print the result as a JSON object")
    parser.set_defaults(run=_run, speaker=f"{_COMMAND}: ")


def _parse_days(text: str) -> int:
    if not text.isascii() or not text.isdigit() or not 1 <= int(text[:6]) <= _MAX_DAYS:
        raise argparse.ArgumentTypeError(f"invalid value {text!r}: expected a number from 1 to {_MAX_DAYS}")
    return int(text)


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.api.auth.tokens import Role, issue_token

    until = None
    if arguments.days is not None:
        until = datetime.now(UTC).date() + timedelta(days=arguments.days)
    issued = issue_token(arguments.name, Role(arguments.role), until)
    if arguments.header_file is not None:
        _write_header(arguments.header_file, issued.token)
    if arguments.into is not None:
        try:
            _write_entry(Path(arguments.into), arguments.name, issued.line)
        except UserError:
            if arguments.header_file is not None:
                arguments.header_file.unlink()
            raise
    if arguments.json:
        report = {"name": arguments.name, "token": issued.token, "line": issued.line}
        console.out(json.dumps({**report, "until": None if until is None else until.isoformat()}))
        return exit_codes.TOKEN_CREATED
    expiry = (
        "it never expires (use --days N to set an expiry date)"
        if until is None
        else f"it is valid through {until}"
    )
    if arguments.header_file is not None:
        console.out(f"The token is in {arguments.header_file}; {expiry}.")
    else:
        console.out(f"This token is shown only once; {expiry}:\n  {issued.token}")
    if arguments.into is None:
        console.out(
            f"Add this entry under stringData in the Secret {names.API_TOKENS}:\n  {arguments.name}: "
            f"{issued.line}"
        )
    return exit_codes.TOKEN_CREATED


def check_directory(directory: Path) -> None:
    """Raise UserError for a file. It is an easy mistake to pass one token's file instead of the directory."""
    if path_checks.is_file(directory):
        raise UserError(f"{directory} is a file; expected a directory with one file per token")


def _write_header(path: Path, token: str) -> None:
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
            file.write(f"Authorization: Bearer {token}\n")
    except OSError as error:
        raise UserError(f"{path}: {(error.strerror or str(error)).lower()}; choose another file") from None


def _write_entry(directory: Path, name: str, line: str) -> None:
    check_directory(directory)
    try:
        directory.mkdir(parents=True, exist_ok=True)
        with (directory / name).open("x") as file:
            file.write(f"{line}\n")
    except FileExistsError:
        raise UserError(
            f"{directory / name} already exists; delete it to revoke that token, or choose another name"
        ) from None
    except OSError as error:
        raise UserError(f"{directory}: {(error.strerror or str(error)).lower()}") from None
