"""`dwcp get` with folders, several names or `--archive`."""

from __future__ import annotations

import argparse
import asyncio
import os
import stat
import tempfile
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePath
from typing import Any

from charts_py.contract.program.terminal import line
from dwcp_runtime.cli.shared import console, exit_codes, target, transfer_options, watched_transfer
from dwcp_runtime.cli.shared.quantities import duration, size
from dwcp_runtime.transport.bundle import Entry
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.get.downloader import Getter, ManyGetter
from dwcp_runtime.transport.get.request import GetRequest
from dwcp_runtime.transport.packed_list import PackedList
from dwcp_runtime.transport.query.client import Asker
from dwcp_runtime.transport.receive.attributes import Attributes
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


def place(path: str, name: str, *, is_folder: bool, several: bool) -> Path:
    """Where what is called `name` there goes. A folder goes into `path`, and of `name/` what is in it: as
    with rsync, so that the same command does the same again."""
    if is_folder and name.endswith("/"):
        return Path(path)
    if is_folder or several or path.endswith("/") or Path(path).is_dir():
        return Path(path, PurePath(name).name)
    return Path(path)


async def run(
    arguments: argparse.Namespace, path: str, request: GetRequest, dial: Dial, *, no_file: str | None
) -> int:
    """The exit code. `no_file`: what an older side has said already, which is told where it knows no
    folders."""
    begin = time.monotonic()
    names = [arguments.source.partition("/")[2], *arguments.names]
    many = _GetMany(arguments=arguments, names=names, path=path, request=request, dial=dial)
    error: DwcpError | None = None
    getting = asyncio.ensure_future(many.run())
    try:
        await watched_transfer.watch(
            getting, bar=lambda width: many.shown()[:width], line=many.shown, quiet=arguments.quiet
        )
    except DwcpError as raised:
        error = raised
        if no_file and raised.code is ErrorCode.VERSION:
            error = DwcpError(ErrorCode.BAD_NAME, no_file)
    code = many.tell(error, time.monotonic() - begin, is_interrupted=getting.cancelled())
    if arguments.json:
        console.outcome(many.as_json())
    return code


@dataclass(kw_only=True)
class _GetMany:
    arguments: argparse.Namespace
    names: list[str]
    path: str
    request: GetRequest
    dial: Dial
    report: dict[str, Any] = field(
        default_factory=lambda: {"files": 0, "unchanged": 0, "unchanged_by_time": 0, "wire": 0}
    )
    left: list[tuple[str, str]] = field(default_factory=list)
    changes: PackedList[tuple[str, str]] = field(default_factory=PackedList)
    running: ManyGetter | Getter | None = None

    async def run(self) -> None:
        request = self.request
        asker = Asker(dial=self.dial, peer=request.peer, patience=request.patience)
        asked = [name.rstrip("/") for name in self.names]
        answer = await asker.ask("list", asked, itself=True)
        if answer.refused and len(self.names) == 1:
            raise DwcpError(ErrorCode.BAD_NAME, ": ".join(answer.refused[0]))
        first = self.arguments.source
        self.left += [(name, reason + target.hint(first, name)) for name, reason in answer.refused]
        found = {entry[0]: entry for entry in answer.entries}
        for name in self.names:
            if (entry := found.get(name.rstrip("/"))) is not None:
                await self._get(name, entry)

    async def _get(self, name: str, entry: list[Any]) -> None:
        is_folder = stat.S_ISDIR(entry[1])
        to = place(self.path, name, is_folder=is_folder, several=len(self.names) > 1)
        if is_folder:
            await self._get_folder(name.rstrip("/"), to, entry)
        elif stat.S_ISREG(entry[1]):
            await self._get_file(name, to, entry)
        else:
            self.left.append((name, "not a regular file or directory"))

    async def _get_file(self, name: str, to: Path, entry: list[Any]) -> None:
        self.report["files"] += 1
        if self.arguments.dry_run:
            self.changes.extend([(str(to), "send")])
            return
        await asyncio.to_thread(to.parent.mkdir, parents=True, exist_ok=True)
        getter = self.running = Getter(replace(self.request, name=name, path=to.resolve()), dial=self.dial)
        progress = await getter.run()
        if getter.error is not None:
            if len(self.names) == 1 or getter.error.code is not ErrorCode.BAD_NAME:
                raise getter.error
            self.left.append((name, getter.error.told))
            return
        self.report["wire"] += progress.wire
        self.changes.extend([(str(to), "send")])
        if self.arguments.archive:
            await asyncio.to_thread(self._set_attributes, to, entry)

    async def _get_folder(self, name: str, to: Path, entry: list[Any]) -> None:
        arguments = self.arguments
        wishes: dict[str, Any] = {
            "archive": arguments.archive,
            "checksum": arguments.checksum,
            "dry": arguments.dry_run,
            "patterns": transfer_options.patterns(arguments),
        }
        if (deletes := transfer_options.most_deletes(arguments)) is not None:
            wishes["deletes"] = deletes
        with ExitStack() as opened:
            into = to
            if arguments.dry_run and not to.is_dir():
                into = Path(opened.enter_context(tempfile.TemporaryDirectory()))
            else:
                await asyncio.to_thread(to.mkdir, parents=True, exist_ok=True)
            getter = self.running = ManyGetter(
                replace(self.request, name=name, path=into.resolve()), wishes, dial=self.dial
            )
            outcome = await getter.run()
        for key in ("files", "unchanged", "unchanged_by_time", "wire"):
            self.report[key] += outcome.report.get(key, 0)
        self.left += [(f"{name}/{path}", reason) for path, reason in outcome.left]
        self.changes.extend((str(to / its_name), change) for its_name, change in outcome.changes)
        if arguments.archive and not arguments.dry_run:
            await asyncio.to_thread(self._set_attributes, to, outcome.report.get("itself", entry))

    def _set_attributes(self, path: Path, entry: list[Any]) -> None:
        _, mode, _, modified, user, group, _, _ = entry
        wanted = Entry(
            b"",
            mode,
            modified=modified,
            user=int(user) if user.isdigit() else os.geteuid(),
            group=int(group) if group.isdigit() else os.getegid(),
            user_name=b"" if user.isdigit() else os.fsencode(user),
            group_name=b"" if group.isdigit() else os.fsencode(group),
        )
        with suppress(OSError):
            Attributes(super_user=False).apply(str(path), wanted, extended=False)

    def shown(self) -> str:
        running = self.running
        arrived = running.arrived if isinstance(running, ManyGetter) else 0
        if isinstance(running, Getter):
            arrived = running.progress().wire
        return f"{size(self.report['wire'] + arrived)} received"

    def tell(self, error: DwcpError | None, elapsed: float, *, is_interrupted: bool) -> int:
        if (self.arguments.verbose or self.arguments.dry_run) and not self.arguments.json:
            for name, change in self.changes:
                console.out(line(f"{change:<6} {name}"))
        for path, reason in self.left:
            console.err(line(f"dwcp: {path}: {reason}"))
        if error is not None:
            return console.fail(line(f"dwcp: {error.told}"), exit_codes.of_get(error))
        if is_interrupted:
            console.err("interrupted; run the command again to resume")
            return exit_codes.INTERRUPTED
        facts = f"{self.report['files']} files, {self.report['unchanged']} unchanged"
        ended = (
            "nothing was changed"
            if self.arguments.dry_run
            else "complete except for the files listed above"
            if self.left
            else "complete"
        )
        if not self.arguments.quiet or self.left:
            console.err(f"{facts}, {size(self.report['wire'])} received in {duration(elapsed)}: {ended}")
        return exit_codes.PARTIAL if self.left else exit_codes.OK

    def as_json(self) -> dict[str, Any]:
        return {
            **self.report,
            "changes": ({"change": change, "name": name} for name, change in self.changes),
            "left": [{"path": path, "reason": reason} for path, reason in self.left],
        }
