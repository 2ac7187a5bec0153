"""Preflight checks for a failover: finds what this host lacks for all VMs, before anything is downloaded."""

from __future__ import annotations

import asyncio
import re
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.program.wording import format_size
from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.hardware import DefinitionError
from dwcp_runtime.vms.recover import script_runner
from dwcp_runtime.vms.recover.failover import (
    FAILOVER_ERRORS,
    FailoverOptions,
    VmStorage,
    already_restored,
    describe_error,
    find_restored_domain,
)
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.recover.selection import Selection
from dwcp_runtime.vms.recovery_points.store_layout import encode_vm_name, thin_disk_etag, thin_file
from dwcp_runtime.vms.recovery_points.vm_config import read_vm_uuid
from dwcp_runtime.vms.start import ownership
from dwcp_runtime.vms.start.targets import source_hardware

MAX_CONCURRENT_CHECKS: Final = 8

_READ_ONLY: Final = (
    "a writable replica store: its volume is read-only, so the region cannot record the failover. To start "
    "the VMs anyway, use --allow-uncommitted"
)

_AVAILABLE: Final = re.compile(r"^MemAvailable:\s*(\d+) kB$", re.MULTILINE)


@dataclass(frozen=True, kw_only=True)
class Requirements:
    """What one VM that is not yet running needs from this host."""

    missing: tuple[str, ...] = ()
    memory: int = 0
    """In bytes."""
    disk_space: int = 0
    """The bytes that remain to be downloaded. The disks grow further while the VM runs."""


async def check_host(
    region: RegionClient, options: FailoverOptions, selections: Iterable[Selection]
) -> Mapping[str, Sequence[str]]:
    """Map each missing prerequisite to the VMs that need it.

    Raises VmError if the region cannot be queried.
    """
    slots = asyncio.Semaphore(MAX_CONCURRENT_CHECKS)

    async def check_vm(selection: Selection) -> tuple[str, Requirements]:
        async with slots:
            return selection.vm.name, await _requirements(region, options, selection)

    requirements = dict(await asyncio.gather(*map(check_vm, selections)))
    missing = combine_requirements(requirements, options.images_dir)
    if not options.allow_uncommitted and region.is_read_only:
        return {**missing, _READ_ONLY: list(requirements)}
    return missing


def combine_requirements(
    requirements: Mapping[str, Requirements], directory: Path
) -> Mapping[str, Sequence[str]]:
    """Merge the VMs' missing prerequisites, and check their total memory and disk space in `directory`."""
    missing: dict[str, list[str]] = {}
    for name, each in requirements.items():
        for item in each.missing:
            missing.setdefault(item, []).append(name)
    for resource, needed, free in (
        ("memory", sum(each.memory for each in requirements.values()), _free_memory()),
        (
            f"disk space in {directory}",
            sum(each.disk_space for each in requirements.values()),
            shutil.disk_usage(directory).free,
        ),
    ):
        if needed > free:
            message = (
                f"{resource}: the VMs need {format_size(needed)} in total, but only {format_size(free)} "
                "is free"
            )
            missing[message] = [name for name, each in requirements.items() if each.memory or each.disk_space]
    return missing


async def _requirements(region: RegionClient, options: FailoverOptions, selection: Selection) -> Requirements:
    vm = selection.vm
    if vm.point is None:
        return Requirements(missing=(f"a complete recovery point: {vm.why}",))
    storage = VmStorage(options.images_dir, vm)
    try:
        async with storage.locked() as lock:
            domain = await find_restored_domain(storage, vm)
            restored = already_restored(selection, options, domain, storage.read())
            if domain is not None and domain.is_on:
                return Requirements()
            record = await region.record(vm.name, vm.point)
            memory = (
                0 if options.leaves_off(restored or selection) else source_hardware(record).memory_mib << 20
            )
            if restored is not None:
                return Requirements(memory=memory)
            directory = storage.disk_dir(vm.point)
            size = await region.qcow2_size(vm.name, vm.point, record)
            work_dir = directory / ownership.work_directory(read_vm_uuid(record) or vm.name)
            files = [
                each
                for disk in record.disks
                for each in (
                    directory / thin_file(disk.name),
                    work_dir / f"{thin_file(disk.name)}.{thin_disk_etag(disk)}.part",
                )
            ]
            downloaded = sum(each.stat().st_size for each in files if path_checks.exists(each))
            missing = await _missing_prerequisites(region, options, vm.name, vm.point, directory, lock)
            return Requirements(missing=missing, memory=memory, disk_space=max(0, size - downloaded))
    except (*FAILOVER_ERRORS, DefinitionError) as error:
        return Requirements(missing=(describe_error(error),))


async def _missing_prerequisites(
    region: RegionClient, options: FailoverOptions, vm: str, point: str, directory: Path, lock: int
) -> tuple[str, ...]:
    """Run only the checks of the region's start script, and return what they miss. No files remain."""
    existed = path_checks.exists(directory)
    script = await region.get_start_script(vm, point, {**options.overrides, "folder": str(directory)})
    try:
        result = await script_runner.run(script.commands, lock=lock, until=script_runner.Stage.CHECKED)
    finally:
        if not existed:
            with suppress(OSError):
                # The scripts of older regions leave the domain XML behind.
                (directory / f"{encode_vm_name(vm)}.xml").unlink(missing_ok=True)
                directory.rmdir()
    missing = () if result.succeeded else result.missing or (result.message,)
    return (*missing, *script.disconnected)


def _free_memory() -> int:
    match = _AVAILABLE.search(Path("/proc/meminfo").read_text())
    if match is None:
        raise RetryableError("cannot determine the available memory from /proc/meminfo")
    return int(match[1]) << 10
