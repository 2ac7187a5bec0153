"""`dwcp send`: send files, directories, a block device or a stream to one receiver."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Coroutine
from dataclasses import replace
from functools import partial
from pathlib import Path, PurePath
from typing import TYPE_CHECKING, Any, Final

from charts_py.contract import path_checks
from charts_py.contract.program.command_line import CommandParser
from dwcp_runtime.cli.files.send_report import report_many
from dwcp_runtime.cli.files.send_stream import REPLACEMENT_REFUSAL, STDIN, check_not_a_pipe, stream_request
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
from dwcp_runtime.cli.shared.target import map_remote_names, parse_target
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import NONE, Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import NO_STORE_FLAGS, StoreFlags

if TYPE_CHECKING:
    from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender

_MAX_LABEL_LENGTH: Final = 50
"""Maximum number of characters in the name of a transfer of several files."""


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "send",
        help="send files, directories or a block device to a receiver",
        description="Send files, directories or a block device to a receiver. Run the same command again "
        "to resume an interrupted transfer; data that the receiver already has is not sent "
        "again.\n\n"
        "A single PATH is stored as NAME. If there are several paths, or NAME ends in a slash, they are "
        "stored in the directory NAME. As in rsync, PATH/ sends only the contents of a directory.\n\n"
        "If PATH is -, dwcp sends the output of --command, or standard input. A pipe on standard input "
        "replaces an existing file only with --size.\n\n"
        "If the source is modified during the transfer, other than by appending, dwcp exits with code 6. "
        "It cannot detect writes that bypass a block device, such as those of another host to "
        "shared storage, so send a snapshot of such a device.",
        example="dwcp send disk.img backup.example.com/vm42/disk.img --tls certs\n"
        "dwcp send --archive notes photos backup.example.com/home/ --tls certs\n"
        "dwcp send - backup.example.com/db.sql --command 'pg_dump db' --tls certs",
        exit_codes=exit_codes.SEND,
    )
    parser.add_argument("paths", nargs="+", metavar="PATH", help="files, directories or block device to send")
    parser.add_argument(
        "target", metavar="HOST[:PORT]/NAME", help="the receiver, and the name to store the data under"
    )
    tls_options.add(parser)
    add_options(
        parser,
        {
            "--command COMMAND": (
                "with - as PATH: send the output of this shell command, which runs with -e and -o pipefail. "
                "Nothing is stored if it fails"
            ),
            "-a --archive": (
                "preserve symlinks, permissions, modification times, groups and owners, and device files "
                "if the receiver allows them, as rsync does. Without this option, symlinks are followed "
                "if they point into a PATH, and the umask applies to new files"
            ),
            "-c --checksum": (
                "with --archive: compare the contents of small files even if their size and modification "
                "time match. Large files, and all files without --archive, are always compared"
            ),
            "--peer NAME": "name to expect in the receiver's certificate (default: HOST)",
            "--in-place": (
                "overwrite existing large files directly, for receivers without space for a second copy. "
                "An interrupted file is a mix of old and new data until you complete the transfer"
            ),
            "--preallocate": "allocate the whole file on the receiver instead of creating a sparse file",
            "--force-mounted": (
                "send a block device even if it is mounted read-write. A write during the transfer still "
                "aborts it"
            ),
            "--json": "print the result as a JSON object",
        },
    )
    parser.add_argument(
        "--size",
        type=int,
        metavar="BYTES",
        help="with - as PATH: store nothing unless the input has exactly this size",
    )
    transfer_options.add_change_options(
        parser, "files that exist only on the receiver", ". The receiver must run with --readable"
    )
    transfer_options.add_patterns(parser)
    parser.add_argument(
        "--baseline",
        type=Path,
        metavar="OLD",
        help="an older version of the file that the receiver also has; only the differences are sent",
    )
    transfer_options.add(parser)
    watched_transfer.add_quiet(parser)
    single_run.add(parser)
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    with user_errors(ValueError):
        path = Path(arguments.paths[0])
        receiver, name = parse_target(arguments.target, default_name=path.name)
        request = _request(arguments, path, name, peer=str(receiver))
        dial = tls_options.create_dialer(arguments, receiver)
        send = _choose_transfer(arguments, request, dial)
    with single_run.exclusive_run(arguments, [*arguments.paths, arguments.target]):
        return run_async(send())


def _request(arguments: argparse.Namespace, path: Path, name: str, *, peer: str) -> SendRequest:
    flags = NO_STORE_FLAGS
    if arguments.in_place:
        flags |= StoreFlags.IN_PLACE
    if arguments.preallocate:
        flags |= StoreFlags.PREALLOCATE
    return SendRequest(
        path=path,
        name=name,
        peer=peer,
        streams=transfer_options.streams(arguments),
        level=transfer_options.level(arguments),
        current_rate_limit=transfer_options.rate_by_time(arguments).current_rate,
        baseline=arguments.baseline,
        retry_timeout=transfer_options.retry_timeout(arguments),
        force_mounted=arguments.force_mounted,
        store_flags=flags,
        needs=Capability.PUT if flags else NONE,
    )


def _choose_transfer(
    arguments: argparse.Namespace, request: SendRequest, dial: Dial
) -> Callable[[], Coroutine[Any, Any, int]]:
    """Return the function that sends a stream, several files or one file. Raises ValueError."""
    if STDIN in arguments.paths:
        return partial(_send_one, arguments, stream_request(arguments, request), dial)
    if arguments.command is not None or arguments.size is not None:
        raise ValueError("--command and --size require - as PATH")
    if len(arguments.paths) == 1:
        check_not_a_pipe(arguments.paths[0])
    has_many_files = len(arguments.paths) > 1 or path_checks.is_dir(Path(arguments.paths[0]))
    if has_many_files or transfer_options.has_multi_file_option(arguments):
        return partial(_send_many, arguments, _many_sender_factory(arguments, request, dial))
    return partial(_send_one, arguments, request, dial)


async def _send_one(arguments: argparse.Namespace, request: SendRequest, dial: Dial) -> int:
    sender = Sender(request, dial=dial)
    outcome = await _run_with_progress(sender, quiet=arguments.quiet)
    if sender.error is not None and sender.error.code is ErrorCode.PRECONDITION:
        outcome = replace(outcome, error=REPLACEMENT_REFUSAL)
    is_done = outcome.state is State.DONE
    if not (arguments.quiet and is_done):
        console.err(progress_line.summary(outcome))
    if arguments.json:
        console.print_json(outcome.as_json())
    return exit_codes.OK if is_done else _failure_code(sender.error)


async def _send_many(arguments: argparse.Namespace, create_sender: Callable[[], MultiFileSender]) -> int:
    sender = create_sender()
    outcome = await _run_with_progress(sender, quiet=arguments.quiet)
    list_changes = (arguments.verbose or arguments.dry_run) and not arguments.json
    details = report_many(sender, list_changes=list_changes, is_dry=arguments.dry_run, quiet=arguments.quiet)
    if arguments.json:
        console.print_json(outcome.as_json() | details)
    if outcome.state is not State.DONE:
        return _failure_code(sender.error)
    return exit_codes.PARTIAL if sender.skipped else exit_codes.OK


async def _run_with_progress(sender: Sender | MultiFileSender, *, quiet: bool) -> Progress:
    await watched_transfer.watch(
        sender.run(),
        bar=lambda width: progress_line.bar(sender.progress(), width=width),
        line=lambda: progress_line.line(sender.progress()),
        quiet=quiet,
    )
    return sender.progress()


def _failure_code(error: DwcpError | None) -> int:
    return exit_codes.INTERRUPTED if error is None else exit_codes.for_error(error)


def _many_sender_factory(
    arguments: argparse.Namespace, request: SendRequest, dial: Dial
) -> Callable[[], MultiFileSender]:
    from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender

    if request.baseline is not None:
        raise ValueError(
            "--baseline applies only to a single file; for directories, dwcp finds the receiver's existing "
            "files automatically"
        )
    name = arguments.target.partition("/")[2]
    sources = map_remote_names(arguments.paths, name)
    label = PurePath(name).name or Path(arguments.paths[0]).resolve().name
    max_deletes = transfer_options.max_deletes(arguments)
    filters = transfer_options.filters(arguments)
    # The label is only for display, and for part of a name on the receiver.
    label = label[:_MAX_LABEL_LENGTH] if label.isprintable() and label else "files"

    return lambda: MultiFileSender(
        replace(request, name=label),
        sources,
        archive=arguments.archive,
        checksum=arguments.checksum,
        filters=filters,
        dry_run=arguments.dry_run,
        list_changes=arguments.dry_run or arguments.verbose or arguments.json,
        max_deletes=max_deletes,
        dial=dial,
    )
