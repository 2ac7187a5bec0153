"""Runs `dwcp drill` with what its command line asks for."""

from __future__ import annotations

import asyncio
import json
import tempfile
import time
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from charts_py.contract.program.terminal import line
from dwcp_runtime.cli.shared import console, exit_codes, watched_transfer
from dwcp_runtime.cli.shared.quantities import duration, size
from dwcp_runtime.cli.vms import drill as codes
from dwcp_runtime.vms.errors import (
    DamagedError,
    MachineError,
    NeverError,
    NoRoomError,
    NotNowError,
    NotStartedError,
    RefusedError,
)
from dwcp_runtime.vms.recover import local_points, point_in_time, sandbox_boot
from dwcp_runtime.vms.recover.sandbox_boot import LocalCopy
from dwcp_runtime.vms.recover.selection import choose, describe_skipped, skipped_as_json, why_none

_CODES = {
    NotNowError: codes.NO_COPY,
    RefusedError: codes.REFUSED,
    NoRoomError: codes.NO_ROOM,
    NeverError: exit_codes.BAD_INPUT,
    NotStartedError: codes.NOT_STARTED,
}


@dataclass(frozen=True, kw_only=True)
class DrillOptions:
    vm: str
    folder: Path | None
    """Of a receiver on this machine; None: `api` has the copy."""
    api: str | None
    token: str
    expected: str
    seconds: float
    scratch: Path
    as_json: bool
    point_in_time: datetime | None = None


def run(options: DrillOptions) -> int:
    try:
        told = asyncio.run(_Drill(options).watched())
    except DamagedError as error:
        advice = f"To test an older recovery point, use {point_in_time.OPTION}"
        return _failed(options, f"{error}. {advice}", codes.NOT_STARTED, point=error.point)
    except MachineError as error:
        code = next(code for kind, code in _CODES.items() if isinstance(error, kind))
        return _failed(options, str(error), code)
    except OSError as error:
        return _failed(options, f"{error.filename}: {error.strerror}", exit_codes.BAD_INPUT)
    if told is None:
        return exit_codes.INTERRUPTED
    console.out(json.dumps(told) if options.as_json else _words(told))
    return codes.OK


class _Drill:
    def __init__(self, options: DrillOptions) -> None:
        self._options = options
        self._begun = time.monotonic()
        self._bytes = 0
        self._does = "verifying disks" if options.api is None else "fetching disks"
        self._skipped: Mapping[str, str] = {}

    async def watched(self) -> dict[str, Any] | None:
        """What came of it, as programs read it. None: somebody stopped it."""
        work = asyncio.ensure_future(self._run())
        await watched_transfer.watch(work, bar=lambda width: self._state()[:width], line=self._state)
        return None if work.cancelled() else work.result()

    def _state(self) -> str:
        verb = "read" if self._options.api is None else "received"
        came = f", {size(self._bytes)} {verb}" if self._bytes else ""
        return f"dwcp: {line(self._options.vm)}: {self._does} for {duration(self._since())}{came}"

    def _since(self) -> float:
        return time.monotonic() - self._begun

    async def _run(self) -> dict[str, Any]:
        options = self._options
        with tempfile.TemporaryDirectory(prefix="dwcp-drill-", dir=options.scratch) as name:
            folder = Path(name)
            copy = await self._copy(folder)
            got, age = self._since(), copy.age()
            self._does, self._bytes, self._begun = "booting", 0, time.monotonic()
            seconds = options.seconds
            async with sandbox_boot.running(
                copy, folder, expected=options.expected, seconds=seconds
            ) as answer:
                ending = time.monotonic()
            return {
                "vm": options.vm,
                "point": copy.record.place,
                "age": round(age - got, 1),
                "got": None if options.api is None else round(got, 3),
                "answered": round(answer.seconds, 3),
                "ended": round(time.monotonic() - ending, 3),
                "by": answer.by,
                "skipped": skipped_as_json(self._skipped),
                "error": None,
            }

    async def _copy(self, folder: Path) -> LocalCopy:
        options = self._options
        if options.api is None:
            assert options.folder is not None
            point, skipped = local_points.select(options.folder, options.vm, options.point_in_time)
            self._report_skipped(skipped)
            return await local_points.verify(point, self._got)
        from dwcp_runtime.vms.recover.region_client import Region

        async with Region(options.api, options.token) as region:
            history = await region.history(options.vm)
            listed, skipped = choose(history, options.point_in_time)
            if listed is None and skipped:
                raise DamagedError(*next(iter(skipped.items())))
            if listed is None:
                reason = why_none(history, options.point_in_time, skipped)
                raise NotNowError(f"{options.vm!r} has no usable recovery point: {reason}")
            self._report_skipped(skipped)
            record = await region.record(options.vm, listed.point)
            return await region.copy(options.vm, listed.point, record, folder, self._got)

    def _report_skipped(self, skipped: Mapping[str, str]) -> None:
        self._skipped = skipped
        if skipped:
            watched_transfer.tell(f"{self._options.vm}: warning: {describe_skipped(skipped)}")

    def _got(self, count: int) -> None:
        self._bytes += count


def _failed(options: DrillOptions, why: str, code: int, *, point: str | None = None) -> int:
    console.err(line(f"dwcp: {options.vm}: {why}"))
    if options.as_json:
        console.out(json.dumps({"vm": options.vm, "point": point, "error": why}))
    return code


def _words(told: dict[str, Any]) -> str:
    got = "" if told["got"] is None else f"downloaded the disks in {told['got']:.1f} s, "
    return line(
        f"{told['vm']}: test failover passed with recovery point {told['point']} ({duration(told['age'])} "
        f"old): {got}{sandbox_boot.ANSWERED_BY[told['by']]} responded {told['answered']:.1f} s after the start, "
        f"and stopping the VM took {told['ended']:.1f} s"
    )
