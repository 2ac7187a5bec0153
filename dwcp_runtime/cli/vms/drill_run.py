"""Execute `dwcp drill`: fetch or verify a recovery point, boot it in isolation, and print the result."""

from __future__ import annotations

import asyncio
import json
import tempfile
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import format_size
from dwcp_runtime.cli.shared import console, exit_codes, watched_transfer
from dwcp_runtime.cli.shared.quantities import format_duration
from dwcp_runtime.cli.vms import drill_exit_codes
from dwcp_runtime.vms.errors import (
    DamagedPointError,
    InsufficientSpaceError,
    PermanentError,
    RetryableError,
    StartFailedError,
    TokenRejectedError,
    VmError,
)
from dwcp_runtime.vms.recover import local_points, point_in_time, sandbox_boot
from dwcp_runtime.vms.recover.point_in_time import PointInTime
from dwcp_runtime.vms.recover.sandbox_boot import LocalPoint
from dwcp_runtime.vms.recover.selection import choose, describe_skipped, explain_no_point, skipped_as_json

_EXIT_CODE_BY_ERROR = {
    RetryableError: drill_exit_codes.NO_RECOVERY_POINT,
    TokenRejectedError: drill_exit_codes.REFUSED,
    InsufficientSpaceError: drill_exit_codes.NO_SPACE,
    PermanentError: exit_codes.BAD_INPUT,
    StartFailedError: drill_exit_codes.NOT_STARTED,
}


@dataclass(frozen=True, kw_only=True)
class DrillOptions:
    vm: str
    directory: Path | None
    """The directory of a receiver on this host, or None to download the recovery point from `api`."""
    api: str | None
    token: str
    expected_text: str
    boot_timeout: float
    scratch: Path
    as_json: bool
    point_in_time: PointInTime | None = None


def run(options: DrillOptions) -> int:
    try:
        result = asyncio.run(_Drill(options).run_with_progress())
    except DamagedPointError as error:
        advice = f"To test an older recovery point, use {point_in_time.OPTION}"
        return _report_failure(options, f"{error}. {advice}", drill_exit_codes.NOT_STARTED, point=error.point)
    except VmError as error:
        code = next(code for kind, code in _EXIT_CODE_BY_ERROR.items() if isinstance(error, kind))
        return _report_failure(options, str(error), code)
    except OSError as error:
        return _report_failure(options, f"{error.filename}: {error.strerror}", exit_codes.BAD_INPUT)
    if result is None:
        return exit_codes.INTERRUPTED
    console.out(json.dumps(result) if options.as_json else _format_result(result))
    return drill_exit_codes.FELL_BACK if result["skipped"] else drill_exit_codes.OK


class _Drill:
    """One test failover of one VM, with the state that its progress line shows."""

    def __init__(self, options: DrillOptions) -> None:
        self._options = options
        self._phase_started = time.monotonic()
        self._bytes = 0
        self._phase = "verifying disks" if options.api is None else "fetching disks"
        self._skipped: Mapping[str, str] = {}

    async def run_with_progress(self) -> dict[str, Any] | None:
        """Run the test failover, and return its `--json` result, or None if it was interrupted."""
        work = asyncio.ensure_future(self._run())
        await watched_transfer.watch(
            work, bar=lambda width: self._status_line()[:width], line=self._status_line
        )
        return None if work.cancelled() else work.result()

    def _status_line(self) -> str:
        verb = "read" if self._options.api is None else "received"
        amount = f", {format_size(self._bytes)} {verb}" if self._bytes else ""
        return (
            f"dwcp: {escape_line(self._options.vm)}: {self._phase} for "
            f"{format_duration(self._phase_seconds())}{amount}"
        )

    def _phase_seconds(self) -> float:
        return time.monotonic() - self._phase_started

    async def _run(self) -> dict[str, Any]:
        options = self._options
        with tempfile.TemporaryDirectory(prefix="dwcp-drill-", dir=options.scratch) as name:
            work_dir = Path(name)
            point = await self._prepare_point(work_dir)
            fetch_seconds, age = self._phase_seconds(), point.age()
            self._phase, self._bytes, self._phase_started = "booting", 0, time.monotonic()
            timeout = options.boot_timeout
            async with sandbox_boot.boot_in_sandbox(
                point, work_dir, expected=options.expected_text, timeout=timeout
            ) as boot:
                stop_started = time.monotonic()
            return {
                "vm": options.vm,
                "point": point.record.point_name,
                "age": round(age - fetch_seconds, 1),
                "got": None if options.api is None else round(fetch_seconds, 3),
                "answered": round(boot.seconds, 3),
                "ended": round(time.monotonic() - stop_started, 3),
                "by": boot.responder,
                "skipped": skipped_as_json(self._skipped),
                "error": None,
            }

    async def _prepare_point(self, work_dir: Path) -> LocalPoint:
        """Choose the recovery point, and verify it in place or download it to `work_dir`."""
        options = self._options
        if options.api is None:
            assert options.directory is not None
            point, skipped = local_points.select(
                options.directory, options.vm, options.point_in_time, self._warn
            )
            self._report_skipped(skipped)
            return await local_points.verify(point, self._count_bytes)
        from dwcp_runtime.vms.recover.region_client import RegionClient

        async with RegionClient(options.api, options.token) as region:
            history = await region.list_points(options.vm)
            listed, skipped = choose(history, options.point_in_time)
            if listed is None and skipped:
                raise DamagedPointError(*next(iter(skipped.items())))
            if listed is None:
                reason = explain_no_point(history, options.point_in_time, skipped)
                raise RetryableError(f"{options.vm!r} has no usable recovery point: {reason}")
            self._report_skipped(skipped)
            if warning := point_in_time.clock_warning(history.points, options.point_in_time, listed):
                self._warn(warning)
            record = await region.record(options.vm, listed.point)
            return await region.download(options.vm, listed.point, record, work_dir, self._count_bytes)

    def _report_skipped(self, skipped: Mapping[str, str]) -> None:
        self._skipped = skipped
        if skipped:
            self._warn(describe_skipped(skipped))

    def _warn(self, message: str) -> None:
        watched_transfer.notify(f"{self._options.vm}: warning: {message}")

    def _count_bytes(self, count: int) -> None:
        self._bytes += count


def _report_failure(options: DrillOptions, reason: str, code: int, *, point: str | None = None) -> int:
    console.err(escape_line(f"dwcp: {options.vm}: {reason}"))
    if options.as_json:
        console.out(json.dumps({"vm": options.vm, "point": point, "error": reason}))
    return code


def _format_result(result: dict[str, Any]) -> str:
    download = "" if result["got"] is None else f"downloaded the disks in {result['got']:.1f} s, "
    outcome = "fell back to the older" if result["skipped"] else "passed with"
    return escape_line(
        f"{result['vm']}: test failover {outcome} recovery point {result['point']} "
        f"({format_duration(result['age'])} old): {download}{sandbox_boot.RESPONDER_LABELS[result['by']]} "
        f"responded {result['answered']:.1f} s after the start, and stopping the VM took "
        f"{result['ended']:.1f} s"
    )
