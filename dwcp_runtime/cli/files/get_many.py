"""Execute `dwcp get` for directories, for several names, or with options such as `--archive`."""

from __future__ import annotations

import argparse
import asyncio
import os
import stat
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePath
from typing import Any, NamedTuple

from charts_py.contract import path_checks
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import format_size
from dwcp_runtime.cli.shared import console, exit_codes, target, transfer_options, watched_transfer
from dwcp_runtime.cli.shared.quantities import format_duration
from dwcp_runtime.transport import removal
from dwcp_runtime.transport.bundle import Entry
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.get.downloader import DirectoryDownloader, Downloader
from dwcp_runtime.transport.get.request import GetRequest
from dwcp_runtime.transport.packed_list import PackedList
from dwcp_runtime.transport.query.client import QueryClient
from dwcp_runtime.transport.receive.attributes import AttributeSetter
from dwcp_runtime.transport.send.filters import Filters, parse_rules
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


def destination(path: str, name: str, *, is_directory: bool, several: bool) -> Path:
    """Return the local path for the remote entry `name`.

    As in rsync, a directory is placed inside `path`, and `name/` means only its contents. Repeating a command
    therefore writes to the same place.
    """
    if is_directory and name.endswith("/"):
        return Path(path)
    if is_directory or several or path.endswith("/") or path_checks.is_dir(Path(path)):
        return Path(path, PurePath(name).name)
    return Path(path)


class _Download(NamedTuple):
    """A remote name as the user wrote it, its entry in the receiver's listing, and its local path."""

    name: str
    entry: list[Any]
    local_path: Path

    @property
    def is_directory(self) -> bool:
        return stat.S_ISDIR(self.entry[1])


def _check_destinations(downloads: Sequence[_Download], *, deletes: bool) -> None:
    """Raise DwcpError if one download would replace or delete the files of another."""
    by_path: dict[Path, _Download] = {}
    for each in sorted(downloads, key=lambda each: len(each.local_path.parts)):
        other = by_path.setdefault(each.local_path, each)
        if deletes:
            other = by_path.get(each.local_path.parent, other)
        if other.name != each.name and (deletes or not (each.is_directory and other.is_directory)):
            raise DwcpError(
                ErrorCode.BAD_NAME,
                f"{other.name} and {each.name} would both be stored at {other.local_path}, where one would "
                "remove the other; download them to separate directories",
            )


async def _has_files(client: QueryClient, name: str, filters: Filters) -> bool:
    """Return whether a remote directory is not an empty source.

    The listing stops at the first level that has a file.
    """
    directories = [name]
    while directories:
        entries = (await client.query("list", directories)).entries
        directories = []
        for member, mode, *_ in entries:
            is_directory = stat.S_ISDIR(mode)
            if filters.excludes(member.removeprefix(f"{name}/"), is_directory=is_directory):
                continue
            if not is_directory:
                return True
            if member.rpartition("/")[2] not in removal.IGNORED_IN_EMPTY_SOURCE:
                directories.append(member)
    return False


async def run(
    arguments: argparse.Namespace,
    path: str,
    request: GetRequest,
    dial: Dial,
) -> int:
    """Download all requested names, and return the exit code."""
    started = time.monotonic()
    names = [arguments.source.partition("/")[2], *arguments.names]
    patterns = transfer_options.patterns(arguments)
    download = _GetMany(
        arguments=arguments, names=names, path=path, patterns=patterns, request=request, dial=dial
    )
    error: DwcpError | None = None
    task = asyncio.ensure_future(download.run())
    try:
        await watched_transfer.watch(
            task,
            bar=lambda width: download.status_line()[:width],
            line=download.status_line,
            quiet=arguments.quiet,
        )
    except DwcpError as raised:
        error = raised
    code = download.print_summary(error, time.monotonic() - started, is_interrupted=task.cancelled())
    if arguments.json:
        console.print_json(download.as_json())
    return code


@dataclass(kw_only=True)
class _GetMany:
    """Downloads the requested names one after another, and collects the results for the summary."""

    arguments: argparse.Namespace
    names: list[str]
    path: str
    patterns: list[tuple[str, bool]]
    request: GetRequest
    dial: Dial
    report: dict[str, Any] = field(
        default_factory=lambda: {"files": 0, "unchanged": 0, "unchanged_by_time": 0, "wire": 0}
    )
    skipped: list[tuple[str, str]] = field(default_factory=list)
    changes: PackedList[tuple[str, str]] = field(default_factory=PackedList)
    current: DirectoryDownloader | Downloader | None = None

    @property
    def _client(self) -> QueryClient:
        return QueryClient(dial=self.dial, peer=self.request.peer, retry_timeout=self.request.retry_timeout)

    async def run(self) -> None:
        names = [name.rstrip("/") for name in self.names]
        response = await self._client.query("list", names, itself=True)
        if response.refused and len(self.names) == 1:
            raise DwcpError(ErrorCode.BAD_NAME, ": ".join(response.refused[0]))
        first = self.arguments.source
        self.skipped += [
            (name, reason + target.repeated_host_hint(first, name)) for name, reason in response.refused
        ]
        entries = {entry[0]: entry for entry in response.entries}
        downloads = [
            _Download(
                name,
                entry,
                destination(
                    self.path, name, is_directory=stat.S_ISDIR(entry[1]), several=len(self.names) > 1
                ),
            )
            for name in self.names
            if (entry := entries.get(name.rstrip("/"))) is not None
        ]
        _check_destinations(downloads, deletes=self.arguments.delete)
        for download in downloads:
            await self._get(download)

    async def _get(self, download: _Download) -> None:
        name, entry, local_path = download
        if download.is_directory:
            await self._get_directory(name.rstrip("/"), local_path, entry)
        elif stat.S_ISREG(entry[1]):
            await self._get_file(name, local_path, entry)
        else:
            self.skipped.append((name, "not a regular file or directory"))

    async def _get_file(self, name: str, local_path: Path, entry: list[Any]) -> None:
        self.report["files"] += 1
        if self.arguments.dry_run:
            self.changes.extend([(str(local_path), "send")])
            return
        await asyncio.to_thread(local_path.parent.mkdir, parents=True, exist_ok=True)
        getter = self.current = Downloader(
            replace(self.request, name=name, path=local_path.resolve()), dial=self.dial
        )
        progress = await getter.run()
        if getter.error is not None:
            if len(self.names) == 1 or getter.error.code is not ErrorCode.BAD_NAME:
                raise getter.error
            self.skipped.append((name, getter.error.display_message))
            return
        self.report["wire"] += progress.wire
        self.changes.extend([(str(local_path), "send")])
        if self.arguments.archive:
            await asyncio.to_thread(self._set_attributes, local_path, entry)

    async def _get_directory(self, name: str, local_path: Path, entry: list[Any]) -> None:
        arguments = self.arguments
        options: dict[str, Any] = {
            "archive": arguments.archive,
            "checksum": arguments.checksum,
            "dry": arguments.dry_run,
            "patterns": self.patterns,
        }
        is_empty = False
        if (max_deletes := transfer_options.max_deletes(arguments)) is not None:
            # The peer plans the removals, and 3.7.0 lets an empty directory remove all files.
            is_empty = not await _has_files(self._client, name, Filters(parse_rules(self.patterns)))
            options["deletes"] = 0 if is_empty else max_deletes
        with ExitStack() as stack:
            into = local_path
            if arguments.dry_run and not path_checks.is_dir(local_path):
                into = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            else:
                await asyncio.to_thread(local_path.mkdir, parents=True, exist_ok=True)
            getter = self.current = DirectoryDownloader(
                replace(self.request, name=name, path=into.resolve()), options, dial=self.dial
            )
            outcome = await getter.run()
        for key in ("files", "unchanged", "unchanged_by_time", "wire"):
            self.report[key] += outcome.report.get(key, 0)
        for path, reason in outcome.skipped:
            if is_empty and path == "--delete":
                self.skipped.append((f"{name}/", removal.empty_source_reason(is_download=True)))
            else:
                self.skipped.append((f"{name}/{path}", reason))
        self.changes.extend(
            (str(local_path / relative_name), change) for relative_name, change in outcome.changes
        )
        # A mirror that was kept does not get the permissions of a bare mount point.
        if arguments.archive and not arguments.dry_run and not (is_empty and outcome.skipped):
            await asyncio.to_thread(self._set_attributes, local_path, outcome.report.get("itself", entry))

    def _set_attributes(self, path: Path, entry: list[Any]) -> None:
        _, mode, _, modified, user, group, _, _ = entry
        desired = Entry(
            b"",
            mode,
            modified=modified,
            user=int(user) if user.isdigit() else os.geteuid(),
            group=int(group) if group.isdigit() else os.getegid(),
            user_name=b"" if user.isdigit() else os.fsencode(user),
            group_name=b"" if group.isdigit() else os.fsencode(group),
        )
        try:
            problems = AttributeSetter(super_user=False).apply(str(path), desired, extended=False)
        except OSError as error:
            problems = [f"stored without its attributes: {(error.strerror or str(error)).lower()}"]
        self.skipped += [(str(path), problem) for problem in problems]

    def status_line(self) -> str:
        getter = self.current
        received = getter.received_wire_bytes if isinstance(getter, DirectoryDownloader) else 0
        if isinstance(getter, Downloader):
            received = getter.progress().wire
        return f"{format_size(self.report['wire'] + received)} received"

    def print_summary(self, error: DwcpError | None, elapsed: float, *, is_interrupted: bool) -> int:
        if (self.arguments.verbose or self.arguments.dry_run) and not self.arguments.json:
            for name, change in self.changes:
                console.out(escape_line(f"{change:<6} {name}"))
        for path, reason in self.skipped:
            console.err(escape_line(f"dwcp: {path}: {reason}"))
        if error is not None:
            return console.fail(
                escape_line(f"dwcp: {error.display_message}"), exit_codes.for_get_error(error)
            )
        if is_interrupted:
            console.err("interrupted; run the command again to resume")
            return exit_codes.INTERRUPTED
        counts = f"{self.report['files']} files, {self.report['unchanged']} unchanged"
        result = (
            "nothing was changed"
            if self.arguments.dry_run
            else "complete except for the files listed above"
            if self.skipped
            else "complete"
        )
        if not self.arguments.quiet or self.skipped:
            console.err(
                f"{counts}, {format_size(self.report['wire'])} received in {format_duration(elapsed)}: "
                f"{result}"
            )
        return exit_codes.PARTIAL if self.skipped else exit_codes.OK

    def as_json(self) -> dict[str, Any]:
        return {
            **self.report,
            "changes": ({"change": change, "name": name} for name, change in self.changes),
            "left": [{"path": path, "reason": reason} for path, reason in self.skipped],
        }
