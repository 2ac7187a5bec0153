"""Limit the disk space that the recovery points of one host group take, including partial ones."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.receive.space_usage import VmUsage
from dwcp_runtime.vms.recovery_points import vm_metadata
from dwcp_runtime.vms.recovery_points.retention import has_reflinks
from dwcp_runtime.vms.recovery_points.store_layout import vm_directory

_MEASURE_INTERVAL_SECONDS: Final = 60.0
"""Directories and small files are not charged when they are written, so the estimate has to be renewed."""

_quotas: Final[dict[tuple[Path, frozenset[str]], GroupQuota]] = {}


def group_quota(store_dir: Path, hosts: frozenset[str], limit: int) -> GroupQuota:
    """Return the quota that all connections of these hosts share, with `limit` as its size in bytes."""
    quota = _quotas.setdefault((store_dir, hosts), GroupQuota(store_dir, hosts))
    quota.limit = limit
    return quota


class GroupQuota:
    """Implements `SpaceQuota`. Its methods block, and may be called from any thread.

    Writes are added to an estimate that errs upwards. Before anything is refused, the usage is measured.
    """

    def __init__(self, store_dir: Path, hosts: frozenset[str]) -> None:
        self.limit = 0
        self._store_dir = store_dir
        self._hosts = hosts
        self._lock = threading.RLock()
        self._used = 0
        self._unwritten = 0
        """The bytes of the writes in progress, which a measurement may not find yet."""
        self._measured_at: float | None = None
        self._usage_by_vm: dict[str, VmUsage] = {}
        self._stages_by_vm: dict[str, dict[Path, str]] = {}

    def add_stage(self, vm: str, stage: Path, name: str) -> None:
        """Count the files of a `stage`, which becomes the file `name` of the VM's next recovery point."""
        with self._lock:
            files = self._stages_by_vm.setdefault(vm, {})
            for suffix in (".part", ".journal", ".done"):
                files[stage.with_suffix(suffix)] = name

    def require(self, count: int) -> None:
        with self._lock:
            is_stale = (
                self._measured_at is None or time.monotonic() - self._measured_at > _MEASURE_INTERVAL_SECONDS
            )
            if is_stale or self._used + count > self.limit:
                self._used, self._measured_at = self._measure() + self._unwritten, time.monotonic()
            if self._used + count > self.limit:
                raise DwcpError(
                    ErrorCode.NO_SPACE,
                    f"no space in the quota of {min(self._hosts)} and its host group: {self._used} of "
                    f"{self.limit} bytes are used, and the recovery point needs more. Lower `--keep`, "
                    "delete recovery points or raise the quota",
                )

    @contextmanager
    def charge(self, count: int) -> Iterator[None]:
        with self._lock:
            self.require(count)
            self._used += count
            self._unwritten += count
        try:
            yield
        finally:
            with self._lock:
                self._unwritten -= count

    def _measure(self) -> int:
        usage_by_vm, reflinks = {}, has_reflinks(self._store_dir)
        for vm, metadata in vm_metadata.read_all(self._store_dir).items():
            if metadata is not None and metadata.owner in self._hosts:
                usage = self._usage_by_vm.get(vm)
                usage_by_vm[vm] = usage or VmUsage(vm_directory(self._store_dir, vm), reflinks=reflinks)
        self._usage_by_vm = usage_by_vm
        return sum(usage.measure(self._stages_by_vm.get(vm, {})) for vm, usage in usage_by_vm.items())
