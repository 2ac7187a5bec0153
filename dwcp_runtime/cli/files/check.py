"""`dwcp check`: read both sides and say what differs."""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import stat
from collections.abc import Sequence
from typing import TYPE_CHECKING

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.terminal import line
from dwcp_runtime.cli.files import remote_directory
from dwcp_runtime.cli.shared import console, exit_codes, transfer_options
from dwcp_runtime.cli.shared.program import user_errors
from dwcp_runtime.cli.shared.target import names_there, target
from dwcp_runtime.transport.query.differences import Difference, File, differences

if TYPE_CHECKING:
    from dwcp_runtime.transport.query.client import Asker
    from dwcp_runtime.transport.send.listing import Found, Listing, Portion, Source


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "check",
        help="compare local files with the files on a receiver",
        description="Compare local files with the files on a receiver that runs `dwcp receive --readable`, "
        "and list the differences. No file is transferred. PATH and NAME work as in `dwcp "
        "send`.",
        example="dwcp check --archive photos backup.example.com/home/ --tls certs",
        exit_codes=exit_codes.CHECK,
    )
    parser.add_argument("paths", nargs="+", metavar="PATH", help="local files or directories to compare")
    parser.add_argument(
        "target", metavar="HOST[:PORT]/NAME", help="the receiver, and the remote name to compare with"
    )
    parser.add_argument(
        "-a",
        "--archive",
        action="store_true",
        help="also compare symlinks, permissions, modification times, groups and owners",
    )
    transfer_options.add_patterns(parser)
    remote_directory.add_receiver_options(parser)
    parser.set_defaults(run=_run, speaker="dwcp: ")


def _run(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.transport.send.listing import Listing, Source

    with user_errors(ValueError):
        where, _ = target(arguments.target, default_name="it")
        named = names_there(arguments.paths, arguments.target.partition("/")[2])
    sources = [Source.typed(*each) for each in named]
    listing = Listing(archive=arguments.archive, filters=transfer_options.filters(arguments))

    async def ask(asker: Asker) -> int:
        found: list[tuple[str, Difference]] = []
        portions = listing.portions(sources)
        while (portion := await asyncio.to_thread(next, portions, None)) is not None:
            some = await _compare(asker, listing, portion, sources)
            found += some
            if not arguments.json:
                for name, what in some:
                    console.out(line(f"{what:<10} {name}"))
        unread = [(left.path, left.reason) for left in listing.left]
        if arguments.json:
            report = [{"difference": what.value, "name": name} for name, what in found]
            left = [{"path": path, "reason": reason} for path, reason in unread]
            console.out(json.dumps({"files": listing.files, "differences": report, "left": left}))
        for path, reason in unread:
            console.err(line(f"dwcp: {path}: {reason}"))
        console.err(f"{listing.files} files: {_summary(found)}")
        return exit_codes.DIFFERENT if found or unread else exit_codes.OK

    return remote_directory.run(arguments, where, ask)


def _summary(found: Sequence[tuple[str, Difference]]) -> str:
    return f"{len(found)} difference{'s' * (len(found) > 1)}" if found else "no differences"


async def _compare(
    asker: Asker, listing: Listing, portion: Portion, sources: Sequence[Source]
) -> list[tuple[str, Difference]]:
    """What differs, while both sides read. The folders that were typed themselves don't count."""
    from dwcp_runtime.transport.send.listing import is_here

    below = {folder.name: folder.below for folder in portion.folders if folder.is_read}
    names = [*below, *(os.fsdecode(each.entry.name) for each in portion.typed)]
    if not names:
        return []
    here, answer = await asyncio.gather(
        asyncio.to_thread(_here, listing, portion), asker.ask("list", names, digests=True)
    )

    def counts(name: str, mode: int) -> bool:
        """What the patterns leave out here, or another path brings, doesn't count there either."""
        outer, _, own = name.rpartition("/")
        return name in here or (
            outer in below
            and not listing.filters.excludes(below[outer] + own, is_folder=stat.S_ISDIR(mode))
            and not is_here(name, sources, listing.filters)
        )

    there = {name: File(*rest) for name, *rest in answer.entries if counts(name, rest[0])}
    for name in [name for name, file in there.items() if name not in here and stat.S_ISDIR(file.mode)]:
        outer, _, own = name.rpartition("/")
        below[name] = f"{below[outer]}{own}/"
        for inner, *rest in (await asker.ask("list", [name], deep=True, digests=True)).entries:
            if counts(inner, rest[0]):
                there[inner] = File(*rest)
                below[inner] = f"{below[name]}{inner[len(name) + 1 :]}/"
    return differences(here, there, attributes=listing.archive)


def _here(listing: Listing, portion: Portion) -> dict[str, File]:
    """What is here, by its name there."""
    return {
        os.fsdecode(found.entry.name): _file(found, archive=listing.archive)
        for found in listing.expand(portion)
        if not (found.entry.is_folder and found.folder and found.folder.outer is None)
    }


def _file(found: Found, *, archive: bool) -> File:
    from dwcp_runtime.transport.send.file_content import content_digest

    entry = found.entry
    return File(
        entry.mode & 0o177777,
        entry.size if entry.is_file else 0,
        entry.modified,
        os.fsdecode(entry.user_name) or str(entry.user),
        os.fsdecode(entry.group_name) or str(entry.group),
        os.fsdecode(entry.link),
        content_digest(found.path, entry.size, follow=not archive) if entry.is_file else None,
    )
