"""`dwcp get`: one file from a receiver's folder, over connections that this side opens."""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.shared import (
    console,
    exit_codes,
    progress_line,
    single_run,
    tls_options,
    transfer_options,
    watched_transfer,
)
from dwcp_runtime.cli.shared.program import add_aliases, add_options, run_async, user_errors
from dwcp_runtime.cli.shared.quantities import size
from dwcp_runtime.cli.shared.target import source
from dwcp_runtime.transport.connection.channel import reason
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.get.request import GetRequest
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.target_name import RECEIVER_FOLDER
from dwcp_runtime.transport.wire.errors import ErrorCode

if TYPE_CHECKING:
    from dwcp_runtime.transport.get.downloader import Getter


_OUTPUT: Final = "-"
"""The PATH that means standard output. A file of that name is `./-`."""

_POURED_BYTES: Final = 1 << 20


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "get",
        help="download files and directories from a receiver",
        description="Download files and directories from a receiver that runs `dwcp receive --readable`. "
        "This side opens all connections, so it works behind NAT or a firewall. Run the same "
        "command again to resume an interrupted transfer. If PATH holds an older version, only "
        "the changes are transferred. A new file gets its remote permissions, minus the umask. "
        "If PATH is -, the file is stored in TMPDIR and written to standard output once it is "
        "complete and verified.",
        example="dwcp get backup.example.com/vm42/disk.img /srv/images/disk.img --tls certs",
        exit_codes=exit_codes.GET,
    )
    parser.add_argument(
        "source", metavar="HOST[:PORT]/NAME", help="the receiver, and the remote name to download"
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="additional names on the same receiver")
    parser.add_argument("path", metavar="PATH", help="destination: a file, or an existing directory")
    tls_options.add(parser)
    add_options(
        parser,
        {
            "-a --archive": (
                "preserve symlinks, permissions, modification times, groups and owners, like `dwcp send "
                "--archive`"
            ),
            "-c --checksum": (
                "with --archive: compare the contents of small files even if their size and modification "
                "time match"
            ),
            "--peer NAME": "name to expect in the peer's certificate (default: HOST)",
            "--json": "print the result as a JSON object",
        },
    )
    transfer_options.add_changes(parser, "local files that the receiver does not have", "")
    transfer_options.add_patterns(parser)
    transfer_options.add(parser)
    watched_transfer.add_quiet(parser)
    single_run.add(parser)
    add_aliases(parser, {**transfer_options.ALIASES, "--once": "--no-overlap"})
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    if arguments.path != _OUTPUT:
        return _run_to(arguments, arguments.path)
    if arguments.json:
        raise UserError("--json cannot be combined with - as PATH, because both write to standard output")
    with tempfile.TemporaryDirectory(prefix="dwcp-") as folder:
        whole = Path(folder, "whole")
        code = _run_to(arguments, str(whole))
        if code == exit_codes.OK and not _pour(whole):
            return console.fail(
                "dwcp: could not write the whole file to standard output", exit_codes.NO_SPACE
            )
    return code


def _pour(file: Path) -> bool:
    """Write a file to standard output; whether all of it was taken."""
    try:
        with file.open("rb") as found:
            shutil.copyfileobj(found, sys.stdout.buffer, _POURED_BYTES)
        sys.stdout.flush()
    except OSError:
        return False
    return True


def _run_to(arguments: argparse.Namespace, path: str) -> int:
    with single_run.only_run(arguments, [arguments.source, *arguments.names, arguments.path]):
        with user_errors(ValueError):
            where, name = source(arguments.source.rstrip("/"))
            is_many = transfer_options.is_many(arguments) or arguments.names or arguments.source.endswith("/")
            transfer_options.most_deletes(arguments)
            request = GetRequest(
                name=name,
                path=Path(path) if is_many else _place(path, name),
                peer=str(where),
                streams=transfer_options.streams(arguments),
                level=transfer_options.level(arguments),
                rate_limit=transfer_options.rate_by_time(arguments).now(),
                patience=transfer_options.patience(arguments),
            )
            dial = tls_options.dialling(arguments, where)
        no_file = None
        if not is_many:
            _check_folder(request.path.parent)
            try:
                return run_async(_get(arguments, request, dial))
            except _NoFileError as error:
                # It may be a folder.
                no_file = str(error)
        from dwcp_runtime.cli.files import get_many

        return run_async(get_many.run(arguments, path, request, dial, no_file=no_file))


class _NoFileError(Exception):
    """There is no such file, as the other side says it."""


def _place(text: str, name: str) -> Path:
    """Where to store the file called `name`, without links. ValueError for what can't be replaced."""
    path = Path(text)
    if text.endswith("/") or path.is_dir():
        path /= name.rpartition("/")[2]
    circle = ValueError(f"cannot resolve {path}: too many levels of symbolic links")
    try:
        found = path.resolve()
    except (OSError, RuntimeError) as problem:
        raise circle from problem
    if found.is_symlink():
        # Since Python 3.13 a circle comes back as it is.
        raise circle
    if not found.parent.is_dir():
        raise ValueError(
            f"cannot store {path}: {found.parent} is not a directory; create it or choose another PATH"
        )
    if found.exists() and not found.is_file():
        raise ValueError(f"cannot store {path}: it exists and is not a regular file")
    return found


def _check_folder(folder: Path) -> None:
    """Fail now where nothing can be stored, and not when the file begins to come."""
    try:
        (folder / RECEIVER_FOLDER).mkdir(exist_ok=True)
    except OSError as problem:
        raise UserError(
            f"cannot write to {folder}: {reason(problem)}; choose a PATH in a writable directory"
        ) from problem


async def _get(arguments: argparse.Namespace, request: GetRequest, dial: Dial) -> int:
    from dwcp_runtime.transport.get.downloader import Getter

    getter = Getter(request, dial=dial)
    await watched_transfer.watch(
        getter.run(),
        bar=lambda width: _comparing(getter) or progress_line.bar(getter.progress(), width=width),
        line=lambda: _comparing(getter) or progress_line.line(getter.progress()),
        quiet=arguments.quiet,
    )
    outcome, error = getter.progress(), getter.error
    if error is not None and error.code is ErrorCode.BAD_NAME and error.from_peer:
        raise _NoFileError(error.told)
    if not (arguments.quiet and outcome.state is State.DONE):
        # The path of what goes to standard output says nothing to people.
        called = request.name if arguments.path == _OUTPUT else outcome.name
        console.err(progress_line.summary(replace(outcome, name=called)))
    if arguments.json:
        console.outcome(outcome.as_json())
    if outcome.state is State.DONE:
        return exit_codes.OK
    return exit_codes.INTERRUPTED if error is None else exit_codes.of_get(error)


def _comparing(getter: Getter) -> str:
    """What to say while the older version is read; nothing before and afterwards."""
    return f"reading the existing file, {size(getter.compared)} so far" if getter.comparing else ""
