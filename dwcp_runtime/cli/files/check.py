"""`dwcp check`: read local files and the files on a receiver, and list the differences."""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import stat
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.terminal import escape_line
from dwcp_runtime.cli.files import remote_directory
from dwcp_runtime.cli.shared import console, exit_codes, transfer_options
from dwcp_runtime.cli.shared.program import user_errors
from dwcp_runtime.cli.shared.target import map_remote_names, parse_target
from dwcp_runtime.transport.query.differences import Difference, FileSummary, find_differences

if TYPE_CHECKING:
    from dwcp_runtime.transport.query.client import QueryClient
    from dwcp_runtime.transport.send.listing import Batch, Listing, LocalEntry, SourcePath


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
    from dwcp_runtime.transport.path_confinement import NamedPaths
    from dwcp_runtime.transport.send.listing import Listing, SourcePath

    with user_errors(ValueError):
        receiver, _ = parse_target(arguments.target, default_name="it")
        remote_names = map_remote_names(arguments.paths, arguments.target.partition("/")[2])
    sources = [SourcePath.from_argument(*each) for each in remote_names]
    filters = transfer_options.filters(arguments)
    listing = Listing(archive=arguments.archive, filters=filters, boundary=NamedPaths(arguments.paths))

    async def compare_all(client: QueryClient) -> int:
        all_differences: list[tuple[str, Difference]] = []
        batches = listing.batches(sources)
        while (batch := await asyncio.to_thread(next, batches, None)) is not None:
            batch_differences = await _compare(client, listing, batch, sources)
            all_differences += batch_differences
            if not arguments.json:
                for name, difference in batch_differences:
                    console.out(escape_line(f"{difference:<10} {name}"))
        unread = [(skipped.path, skipped.reason) for skipped in listing.skipped]
        if arguments.json:
            report = [{"difference": difference.value, "name": name} for name, difference in all_differences]
            skipped = [{"path": path, "reason": reason} for path, reason in unread]
            console.out(json.dumps({"files": listing.files, "differences": report, "left": skipped}))
        for path, reason in unread:
            console.err(escape_line(f"dwcp: {path}: {reason}"))
        console.err(f"{listing.files} files: {_summary(all_differences)}")
        return exit_codes.DIFFERENT if all_differences or unread else exit_codes.OK

    return remote_directory.run(arguments, receiver, compare_all)


def _summary(all_differences: Sequence[tuple[str, Difference]]) -> str:
    return (
        f"{len(all_differences)} difference{'s' * (len(all_differences) > 1)}"
        if all_differences
        else "no differences"
    )


async def _compare(
    client: QueryClient, listing: Listing, batch: Batch, sources: Sequence[SourcePath]
) -> list[tuple[str, Difference]]:
    """Return the differences within one batch. Both sides read their files concurrently.

    The directories that were named on the command line are not compared themselves, only their contents.
    """
    from dwcp_runtime.transport.send.listing import exists_locally

    prefixes = {
        directory.name: directory.filter_prefix for directory in batch.directories if directory.is_readable
    }
    names = [*prefixes, *(os.fsdecode(each.entry.name) for each in batch.top_level)]
    if not names:
        return []
    local, response = await asyncio.gather(
        asyncio.to_thread(_local_files, listing, batch), client.query("list", names, digests=True)
    )
    entries = await _in_local_spelling(client, response.entries, names, sources)
    # A directory's own entry is in its parent's listing, which may belong to an earlier batch.
    if parents := sorted(
        {each.parent.name for each in batch.directories if each.parent}.difference(prefixes)
    ):
        siblings = await _in_local_spelling(
            client, (await client.query("list", parents)).entries, parents, sources
        )
        subdirectories = {each.name for each in batch.directories if each.parent}
        entries += [entry for entry in siblings if entry[0] in subdirectories]

    def is_compared(name: str, mode: int) -> bool:
        """Return False for a remote entry that the patterns exclude or that another source path provides."""
        parent, _, basename = name.rpartition("/")
        return name in local or (
            parent in prefixes
            and not listing.filters.excludes(prefixes[parent] + basename, is_directory=stat.S_ISDIR(mode))
            and not exists_locally(name, sources, listing.filters)
        )

    remote = {name: FileSummary(*rest) for name, *rest in entries if is_compared(name, rest[0])}
    for name in [name for name, file in remote.items() if name not in local and stat.S_ISDIR(file.mode)]:
        parent, _, basename = name.rpartition("/")
        prefixes[name] = f"{prefixes[parent]}{basename}/"
        for inner, *rest in (await client.query("list", [name], deep=True, digests=True)).entries:
            if is_compared(inner, rest[0]):
                remote[inner] = FileSummary(*rest)
                prefixes[inner] = f"{prefixes[name]}{inner[len(name) + 1 :]}/"
    return find_differences(local, remote, attributes=listing.archive)


async def _in_local_spelling(
    client: QueryClient,
    entries: Sequence[Sequence[Any]],
    queried: Sequence[str],
    sources: Sequence[SourcePath],
) -> list[Sequence[Any]]:
    """Rename each entry that the receiver lists under another spelling of a local name."""
    from dwcp_runtime.transport.removal import group_by_directory, member_name, only_members
    from dwcp_runtime.transport.send.source_names import SourceNames
    from dwcp_runtime.transport.spelling import similar_names

    remote = group_by_directory(only_members(entries, queried))
    local = await asyncio.to_thread(SourceNames(sources).in_each, remote.keys() & set(queried))
    stored: dict[str, str] = {}
    for directory, local_names in local.items():
        listed = {name.rpartition("/")[2] for name in remote[directory]}
        for basename, similar in sorted(similar_names(local_names.names, listed).items()):
            if len(similar) == 1:
                stored[member_name(directory, basename)] = member_name(directory, similar[0])
    if not stored:
        return list(entries)
    # A name that exists although it is not listed is another spelling of the similar entry.
    existing = (await client.query("list", list(stored), itself=True)).entries
    respelled = {stored[name]: name for name, *_ in existing if name in stored}
    return [[respelled.get(name, name), *rest] for name, *rest in entries]


def _local_files(listing: Listing, batch: Batch) -> dict[str, FileSummary]:
    """Return the local files of a batch, keyed by their names on the receiver."""
    return {
        os.fsdecode(local.entry.name): _describe_file(local, archive=listing.archive)
        for local in listing.expand(batch)
        if not (local.entry.is_directory and local.directory and local.directory.parent is None)
    }


def _describe_file(local: LocalEntry, *, archive: bool) -> FileSummary:
    from dwcp_runtime.transport.send.file_content import content_digest

    entry = local.entry
    return FileSummary(
        entry.mode & 0o177777,
        entry.size if entry.is_file else 0,
        entry.modified,
        os.fsdecode(entry.user_name) or str(entry.user),
        os.fsdecode(entry.group_name) or str(entry.group),
        os.fsdecode(entry.link),
        content_digest(local.path, entry.size, follow=not archive) if entry.is_file else None,
    )
