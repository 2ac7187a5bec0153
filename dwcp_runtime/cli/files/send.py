"""`dwcp send`: send files, directories, a block device or a stream to one receiver."""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path, PurePath
from typing import TYPE_CHECKING, Any, Final

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.terminal import escape_line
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
from dwcp_runtime.cli.shared.quantities import format_duration, format_size
from dwcp_runtime.cli.shared.target import map_remote_names, parse_target
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.send.pipe_source import PIPE_BLOCK, PipeSource
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import NONE, Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import NO_STORE_FLAGS, StoreFlags

if TYPE_CHECKING:
    from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender

_STDIN: Final = "-"
"""The PATH that means standard input. Use `./-` for a file with that name."""

_PIPEFAIL: Final = "(set -o pipefail) 2> /dev/null && set -o pipefail\n"
"""Prefix for `--command`. Without it, `dump | gzip` would report only the exit status of gzip.

bash supports `pipefail`, but not every sh does.
"""

_MAX_LABEL_LENGTH: Final = 50
"""Maximum number of characters in the name of a transfer of several files."""

_MAX_LISTED_FILES: Final = 20


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "send",
        help="send files, directories or a block device to a receiver",
        description="Send files, directories or a block device to a receiver. Run the same command again "
        "to resume an interrupted transfer; data that the receiver already has is not sent "
        "again.\n\n"
        "A single PATH is stored as NAME. If there are several paths, or NAME ends in a slash, they are "
        "stored in the directory NAME. As in rsync, PATH/ sends only the contents of a directory.\n\n"
        "If PATH is -, dwcp sends the output of --command, or standard input. Prefer --command, because "
        "dwcp cannot detect that an earlier program in a pipeline failed.\n\n"
        "If the source is modified during the transfer, other than by appending, dwcp exits with code 6. "
        "It cannot detect writes to the file behind a loop device, to the disks below a logical volume, or "
        "through a memory mapping on tmpfs, so send a snapshot of such sources.",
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
                "with - as PATH: send the output of this shell command. Nothing is stored if the command "
                "fails"
            ),
            "-a --archive": (
                "preserve symlinks, permissions, modification times, groups and owners, and device files "
                "if the receiver allows them, as rsync does. Without this option, symlinks are followed "
                "and the umask applies to new files"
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
    add_aliases(parser, {**transfer_options.ALIASES, "--once": "--no-overlap"})
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    with user_errors(ValueError):
        path = Path(arguments.paths[0])
        receiver, name = parse_target(arguments.target, default_name=path.name)
        flags = (StoreFlags.IN_PLACE if arguments.in_place else NO_STORE_FLAGS) | (
            StoreFlags.PREALLOCATE if arguments.preallocate else NO_STORE_FLAGS
        )
        request = SendRequest(
            path=path,
            name=name,
            peer=str(receiver),
            streams=transfer_options.streams(arguments),
            level=transfer_options.level(arguments),
            current_rate_limit=transfer_options.rate_by_time(arguments).current_rate,
            baseline=arguments.baseline,
            retry_timeout=transfer_options.retry_timeout(arguments),
            force_mounted=arguments.force_mounted,
            store_flags=flags,
            needs=Capability.PUT if flags else NONE,
        )
        dial = tls_options.create_dialer(arguments, receiver)
        create_sender: Callable[[], Sender | MultiFileSender]
        if _STDIN in arguments.paths:
            create_sender = partial(Sender, _pipe_request(arguments, request), dial=dial)
        elif arguments.command is not None or arguments.size is not None:
            raise ValueError("--command and --size require - as PATH")
        elif transfer_options.has_multi_file_option(arguments) or len(arguments.paths) > 1 or path.is_dir():
            create_sender = _many_sender_factory(arguments, request, dial)
        else:
            create_sender = partial(Sender, request, dial=dial)
    with single_run.exclusive_run(arguments, [*arguments.paths, arguments.target]):
        return run_async(_send(create_sender, arguments))


async def _send(create_sender: Callable[[], Sender | MultiFileSender], arguments: argparse.Namespace) -> int:
    sender = create_sender()
    await watched_transfer.watch(
        sender.run(),
        bar=lambda width: progress_line.bar(sender.progress(), width=width),
        line=lambda: progress_line.line(sender.progress()),
        quiet=arguments.quiet,
    )
    outcome = sender.progress()
    is_done = outcome.state is State.DONE
    report = outcome.as_json()
    if isinstance(sender, Sender):
        if not (arguments.quiet and is_done):
            console.err(progress_line.summary(outcome))
    else:
        report |= report_many(
            sender,
            list_changes=(arguments.verbose or arguments.dry_run) and not arguments.json,
            is_dry=arguments.dry_run,
            quiet=arguments.quiet,
        )
    if arguments.json:
        console.print_json(report)
    if is_done:
        return exit_codes.OK if isinstance(sender, Sender) or not sender.skipped else exit_codes.PARTIAL
    return exit_codes.INTERRUPTED if sender.error is None else exit_codes.for_error(sender.error)


def _pipe_request(arguments: argparse.Namespace, request: SendRequest) -> SendRequest:
    """Return the request for sending standard input or the output of `--command`.

    Raises:
        ValueError: The other arguments cannot be used with a stream, or standard input is a terminal.
    """
    if len(arguments.paths) > 1:
        raise ValueError(
            "- (standard input) cannot be combined with other paths; for a file with that name, use ./-"
        )
    if arguments.archive or arguments.baseline is not None:
        raise ValueError("--archive and --baseline cannot be used with standard input")
    if request.store_flags:
        raise ValueError(
            "--in-place and --preallocate cannot be used with standard input, because its size is unknown"
        )
    if request.name.endswith(f"/{_STDIN}") or request.name == _STDIN:
        raise ValueError("standard input needs a name on the receiver, for example HOST/dumps/today.sql")
    command: str | None = arguments.command
    expected: int | None = arguments.size
    if command is None and sys.stdin.isatty():
        raise ValueError("standard input is a terminal; pipe data into dwcp, or pass a file")

    def source() -> PipeSource:
        if command is None:
            return PipeSource(sys.stdin.fileno(), check_end=partial(_check_size, expected))
        shell = shutil.which("bash") or "/bin/sh"
        process = subprocess.Popen([shell, "-c", _PIPEFAIL + command], stdout=subprocess.PIPE)
        assert process.stdout is not None

        def check(length: int) -> None:
            if code := process.wait():
                raise DwcpError(
                    ErrorCode.SOURCE_CHANGED,
                    f"the command failed with {_describe_exit_status(code)}; nothing was stored",
                )
            _check_size(expected, length)

        return PipeSource(process.stdout.fileno(), check_end=check)

    return replace(
        request,
        path=None,
        source=source,
        block_size=PIPE_BLOCK,
        store_flags=StoreFlags.UNKNOWN_SIZE,
        needs=Capability.PUT,
    )


def _check_size(expected: int | None, length: int) -> None:
    if expected not in (None, length):
        raise DwcpError(
            ErrorCode.SOURCE_CHANGED,
            f"read {length} bytes, but --size is {expected}; nothing was stored",
        )


def _describe_exit_status(code: int) -> str:
    return f"signal {-code}" if code < 0 else f"exit code {code}"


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


def report_many(
    sender: MultiFileSender, *, list_changes: bool = False, is_dry: bool = False, quiet: bool = False
) -> dict[str, Any]:
    """Print the outcome of a transfer of several files, and return the additional fields for `--json`.

    With `list_changes`, also print every change.
    """
    progress, skipped = sender.progress(), sender.skipped
    changes = sender.changes
    if list_changes:
        for name, change in changes:
            console.out(escape_line(f"{change:<6} {name}"))
    summary = progress_line.summary(progress)
    files = f"{sender.files} files, {sender.unchanged} unchanged"
    unchanged_by_time = sender.unchanged_by_time
    if progress.state is State.DONE and (skipped or unchanged_by_time):
        exceptions = ["the files listed above"] if skipped else []
        if unchanged_by_time:
            exceptions.append(
                "files skipped because their size and modification time match "
                f"({_format_file_count(unchanged_by_time)}; use --checksum to compare their contents)"
            )
        summary = (
            f"{progress.name}: {files}, {format_size(progress.wire)} sent in "
            f"{format_duration(progress.elapsed)}: complete and verified, except for "
            f"{' and '.join(exceptions)}"
        )
    elif progress.state is State.DONE:
        summary += f"; {files}"
    if is_dry and progress.state is State.DONE:
        pending = sum(1 for _ in changes)
        summary = f"{progress.name}: {files}; nothing was changed, {pending} changes are pending"
    for each in skipped[:_MAX_LISTED_FILES]:
        console.err(escape_line(f"dwcp: {each.path}: {each.reason}"))
    if len(skipped) > _MAX_LISTED_FILES:
        console.err(f"dwcp: and {len(skipped) - _MAX_LISTED_FILES} more; use --json to list all of them")
    succeeded = progress.state is State.DONE and not skipped
    if (not_preserved := sender.dropped_metadata) and not (quiet and succeeded):
        lost = ", ".join(f"{kind} ({_format_file_count(count)})" for kind, count in not_preserved.items())
        console.err(f"dwcp: --archive could not preserve: {lost}")
    if not (quiet and succeeded):
        console.err(summary)
    return {
        "files": sender.files,
        "unchanged": sender.unchanged,
        "unchanged_by_time": sender.unchanged_by_time,
        "left_behind": {kind.replace(" ", "_"): count for kind, count in sender.dropped_metadata.items()},
        "changes": ({"change": change.value, "name": name} for name, change in changes),
        "left": [{"path": each.path, "reason": each.reason} for each in skipped],
    }


def _format_file_count(count: int) -> str:
    return "1 file" if count == 1 else f"{count} files"
