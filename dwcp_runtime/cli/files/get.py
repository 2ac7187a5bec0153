"""`dwcp get`: download from a receiver, over connections that this side opens.

This module defines the options and downloads a single file. `get_many.py` handles all other cases.
"""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.contract import path_checks
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import format_size
from dwcp_runtime.cli.shared import (
    console,
    exit_codes,
    progress_line,
    single_run,
    tls_options,
    transfer_options,
    watched_transfer,
)
from dwcp_runtime.cli.shared.program import add_options, run_async, user_errors
from dwcp_runtime.cli.shared.target import parse_source
from dwcp_runtime.transport.connection.channel import describe_os_error
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.get.request import GetRequest
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.target_name import RECEIVER_DIR
from dwcp_runtime.transport.wire.errors import ErrorCode

if TYPE_CHECKING:
    from dwcp_runtime.transport.get.downloader import Downloader


_STDOUT: Final = "-"
"""The PATH that means standard output. Use `./-` for a file with that name."""

_COPY_BUFFER_BYTES: Final = 1 << 20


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
    transfer_options.add_change_options(parser, "local files that the receiver does not have", "")
    transfer_options.add_patterns(parser)
    transfer_options.add(parser)
    watched_transfer.add_quiet(parser)
    single_run.add(parser)
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    if arguments.path != _STDOUT:
        return _download_to(arguments, arguments.path)
    if arguments.json:
        raise UserError("--json cannot be combined with - as PATH, because both write to standard output")
    with tempfile.TemporaryDirectory(prefix="dwcp-") as directory:
        download = Path(directory, "whole")
        code = _download_to(arguments, str(download))
        if code == exit_codes.OK and not _copy_to_stdout(download):
            return console.fail(
                "dwcp: could not write the whole file to standard output", exit_codes.NO_SPACE
            )
    return code


def _copy_to_stdout(file: Path) -> bool:
    """Copy a file to standard output, and return whether all of it was written."""
    try:
        with file.open("rb") as stream:
            shutil.copyfileobj(stream, sys.stdout.buffer, _COPY_BUFFER_BYTES)
        sys.stdout.flush()
    except OSError:
        return False
    return True


def _download_to(arguments: argparse.Namespace, path: str) -> int:
    with single_run.exclusive_run(arguments, [arguments.source, *arguments.names, arguments.path]):
        with user_errors(ValueError):
            receiver, name = parse_source(arguments.source.rstrip("/"))
            is_many = (
                transfer_options.has_multi_file_option(arguments)
                or arguments.names
                or arguments.source.endswith("/")
                or path_checks.is_dir(Path(path, name.rpartition("/")[2]))
            )
            transfer_options.max_deletes(arguments)
            request = GetRequest(
                name=name,
                path=Path(path) if is_many else _resolve_destination(path, name),
                peer=str(receiver),
                streams=transfer_options.streams(arguments),
                level=transfer_options.level(arguments),
                rate_limit=transfer_options.rate_by_time(arguments).current_rate(),
                retry_timeout=transfer_options.retry_timeout(arguments),
            )
            dial = tls_options.create_dialer(arguments, receiver)
        if not is_many:
            _check_writable(request.path.parent)
            # If the receiver has no such file, the name may refer to a directory.
            with suppress(_RemoteFileNotFoundError):
                return run_async(_get(arguments, request, dial))
        from dwcp_runtime.cli.files import get_many

        return run_async(get_many.run(arguments, path, request, dial))


class _RemoteFileNotFoundError(Exception):
    """The receiver reported that it has no file with this name."""


def _resolve_destination(text: str, name: str) -> Path:
    """Return the local path for the remote file `name`, with symlinks resolved.

    Raises:
        ValueError: The path cannot be resolved, has no parent directory, or is not a regular file.
    """
    path = Path(text)
    if text.endswith("/") or path_checks.is_dir(path):
        path /= name.rpartition("/")[2]
    loop_error = ValueError(f"cannot resolve {path}: too many levels of symbolic links")
    try:
        resolved = path.resolve()
    except OSError as error:
        raise loop_error from error
    if path_checks.is_symlink(resolved):
        # `resolve` returns a symlink loop unchanged instead of raising.
        raise loop_error
    if not path_checks.is_dir(resolved.parent):
        raise ValueError(
            f"cannot store {path}: {resolved.parent} is not a directory; create it or choose another PATH"
        )
    if path_checks.exists(resolved) and not path_checks.is_file(resolved):
        raise ValueError(f"cannot store {path}: it exists and is not a regular file")
    return resolved


def _check_writable(directory: Path) -> None:
    """Fail now if the directory is not writable, rather than after the transfer has begun."""
    try:
        (directory / RECEIVER_DIR).mkdir(exist_ok=True)
    except OSError as error:
        raise UserError(
            f"cannot write to {directory}: {describe_os_error(error)}; choose a PATH in a writable directory"
        ) from error


async def _get(arguments: argparse.Namespace, request: GetRequest, dial: Dial) -> int:
    from dwcp_runtime.transport.get.downloader import Downloader

    getter = Downloader(request, dial=dial)
    await watched_transfer.watch(
        getter.run(),
        bar=lambda width: _comparison_status(getter) or progress_line.bar(getter.progress(), width=width),
        line=lambda: _comparison_status(getter) or progress_line.line(getter.progress()),
        quiet=arguments.quiet,
    )
    outcome, error = getter.progress(), getter.error
    if error is not None and error.code is ErrorCode.BAD_NAME and error.from_peer:
        raise _RemoteFileNotFoundError
    if not (arguments.quiet and outcome.state is State.DONE):
        # When writing to standard output, the temporary file's path means nothing to the user.
        display_name = request.name if arguments.path == _STDOUT else outcome.name
        console.err(progress_line.summary(replace(outcome, name=display_name)))
    if arguments.json:
        console.print_json(outcome.as_json())
    if outcome.state is State.DONE:
        return exit_codes.OK
    return exit_codes.INTERRUPTED if error is None else exit_codes.for_get_error(error)


def _comparison_status(getter: Downloader) -> str:
    """Return the progress text while the existing local file is being read, otherwise an empty string."""
    return f"reading the existing file, {format_size(getter.compared)} so far" if getter.comparing else ""
