"""`dwcp` options for streams, compression, bandwidth, timeouts, deletion and filters, in both directions.

An option that rsync also has means the same as in rsync.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.rates import RateSchedule
from charts_py.contract.text_encoding import UndecodableError, decode
from dwcp_runtime.cli.shared import quantities
from dwcp_runtime.cli.shared.program import add_options
from dwcp_runtime.transport.connection.channel import describe_os_error
from dwcp_runtime.transport.send.filters import Filters, parse_rules, patterns_in_file
from dwcp_runtime.transport.wire.limits import MAX_LEVEL, MAX_STREAMS

MAX_TIMEOUT_SECONDS: Final = 7 * 24 * 3600.0


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--streams",
        metavar="MIN-MAX",
        default="1-64",
        help="number of parallel data connections, as N or a range (default: 1-64)",
    )
    parser.add_argument(
        "--level",
        type=int,
        default=9,
        help="maximum zstd compression level; 0 disables compression (default: 9)",
    )
    parser.add_argument(
        "--rate",
        metavar="BITS",
        help="bandwidth limit for all streams together, in bits per second, for example 200M. To vary it "
        "by time of day: 08:00-18:00=50M,200M",
    )
    add_timeout(parser)


def add_timeout(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--patience",
        default="60s",
        metavar="DURATION",
        help="retry timeout: give up after this long without progress, for example 90s or 2h (default: "
        "%(default)s)",
    )


def has_multi_file_option(arguments: argparse.Namespace) -> bool:
    """Return whether an option is set that requires the code path for directories and several files."""
    options = (arguments.archive, arguments.dry_run, arguments.verbose, arguments.delete, arguments.patterns)
    return any(options)


def streams(arguments: argparse.Namespace) -> tuple[int, int]:
    """Return the minimum and maximum number of data connections.

    Raise ValueError if `--streams` is invalid.
    """
    text: str = arguments.streams
    low, dash, high = text.partition("-")
    try:
        bounds = int(low), int(high if dash else low)
    except ValueError:
        bounds = 0, 0
    if not 1 <= bounds[0] <= bounds[1] <= MAX_STREAMS:
        raise ValueError(
            f"invalid value {text!r} for --streams: expected N or MIN-MAX, from 1 to {MAX_STREAMS}"
        )
    return bounds


def level(arguments: argparse.Namespace) -> int:
    value: int = arguments.level
    if not 0 <= value <= MAX_LEVEL:
        raise ValueError(f"invalid value {value} for --level: expected a number from 0 to {MAX_LEVEL}")
    return value


def rate_by_time(arguments: argparse.Namespace) -> RateSchedule:
    """Return the bandwidth limit in bits per second by time of day.

    Raise ValueError if `--rate` is invalid.
    """
    return RateSchedule() if arguments.rate is None else RateSchedule.parse(arguments.rate)


def retry_timeout(arguments: argparse.Namespace) -> float:
    """Return the seconds without progress after which to give up.

    Raise ValueError if the value is invalid.
    """
    return quantities.parse_duration(arguments.patience, maximum=MAX_TIMEOUT_SECONDS, option="--patience")


def add_change_options(parser: argparse.ArgumentParser, deleted_files: str, requirement: str) -> None:
    """Add --dry-run, --verbose, --delete, --max-delete, and the short options that rsync users type by habit.

    In the help for --delete, `deleted_files` describes what is deleted, and `requirement` what that requires.
    """
    add_options(
        parser,
        {
            "-n --dry-run": "list the changes without making them",
            "-v --verbose": "list each file that is transferred, created, updated or deleted",
            "--delete": (
                f"in directories, delete {deleted_files}, except those that match --exclude. A source "
                f"directory without files deletes nothing{requirement}"
            ),
        },
    )
    parser.add_argument(
        "--max-delete",
        type=int,
        metavar="COUNT",
        help="with --delete: delete nothing if more than COUNT files and directories would be deleted",
    )
    always_help = (
        "accepted for rsync compatibility; transfers are always recursive, compressed, sparse and resumable"
    )
    parser.add_argument("-r", "-z", "-S", "-P", dest="always", action="store_true", help=always_help)
    archive_help = "accepted for rsync compatibility; same as --archive"
    parser.add_argument("-A", "-X", "-H", dest="archive", action="store_true", help=archive_help)


def max_deletes(arguments: argparse.Namespace) -> int | None:
    """Return the maximum number of deletions, or None without --delete.

    Raise ValueError if it is negative.
    """
    limit: int | None = arguments.max_delete
    if limit is not None and limit < 0:
        raise ValueError(f"invalid value {limit} for --max-delete: expected 0 or more")
    if not arguments.delete:
        return None
    return sys.maxsize if limit is None else limit


def add_patterns(parser: argparse.ArgumentParser) -> None:
    """Add --exclude, --include, --exclude-from and --include-from.

    They share a list, because order matters.
    """
    for option, effect in (("exclude", "skip"), ("include", "do not skip")):
        parser.add_argument(
            f"--{option}",
            action=_AppendPattern,
            dest="patterns",
            default=[],
            metavar="PATTERN",
            help=f"{effect} files that match this rsync-style pattern; the first matching pattern wins",
        )
        parser.add_argument(
            f"--{option}-from",
            action=_AppendPattern,
            dest="patterns",
            default=[],
            metavar="FILE",
            help=f"read --{option} patterns from a file, one per line; - means standard input",
        )


def filters(arguments: argparse.Namespace) -> Filters:
    return Filters(parse_rules(patterns(arguments)))


def patterns(arguments: argparse.Namespace) -> list[tuple[str, bool]]:
    """Return the patterns in order, each with True if it includes and False if it excludes.

    Raises:
        UserError: A pattern file cannot be read.
    """
    lines: list[tuple[str, bool]] = []
    for option, value in arguments.patterns:
        includes = option.startswith("--include")
        texts = _read_pattern_file(option, value) if option.endswith("-from") else [value]
        lines += [(text, includes) for text in texts]
    return lines


def _read_pattern_file(option: str, path: str) -> list[str]:
    try:
        data = sys.stdin.buffer.read() if path == "-" else Path(path).read_bytes()
        return patterns_in_file(decode(data, "surrogateescape"))  # File names need not be UTF-8.
    except OSError as error:
        raise UserError(f"cannot read {option} {path}: {describe_os_error(error)}") from error
    except UndecodableError as error:
        raise UserError(f"cannot read {option} {path}: {error}") from error


class _AppendPattern(argparse.Action):
    """Appends the option and its value to a shared list, which preserves the order of the command line."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: str | Sequence[Any] | None,
        option_string: str | None = None,
    ) -> None:
        previous = getattr(namespace, self.dest)
        setattr(namespace, self.dest, [*previous, (option_string, values)])
