"""What this host lacks for all machines together, found before anything is fetched."""

from __future__ import annotations

import asyncio
import re
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.errors import NotNowError
from dwcp_runtime.vms.hardware import DefinitionError
from dwcp_runtime.vms.recover import script_runner
from dwcp_runtime.vms.recover.failover import HINDRANCES, Home, Wanted, already_restored, here, words
from dwcp_runtime.vms.recover.region_client import Region
from dwcp_runtime.vms.recover.selection import Selection
from dwcp_runtime.vms.recovery_points.store_layout import encoded, tag, thin_file
from dwcp_runtime.vms.recovery_points.vm_config import uuid_of
from dwcp_runtime.vms.start import ownership
from dwcp_runtime.vms.start.targets import hardware

AT_A_TIME: Final = 8

_AVAILABLE: Final = re.compile(r"^MemAvailable:\s*(\d+) kB$", re.MULTILINE)


@dataclass(frozen=True, kw_only=True)
class Needs:
    """Of one machine that is not here yet."""

    lacks: tuple[str, ...] = ()
    memory: int = 0
    """Bytes."""
    room: int = 0
    """Bytes that are yet to come. Its disks grow while it runs."""


async def look(
    region: Region, wanted: Wanted, selections: Iterable[Selection]
) -> Mapping[str, Sequence[str]]:
    """What is missing, and for which machines. MachineError where the region can't be asked."""
    slots = asyncio.Semaphore(AT_A_TIME)

    async def one(selection: Selection) -> tuple[str, Needs]:
        async with slots:
            return selection.machine.name, await _needs(region, wanted, selection)

    return together(dict(await asyncio.gather(*map(one, selections))), wanted.images)


def together(needs: Mapping[str, Needs], folder: Path) -> Mapping[str, Sequence[str]]:
    """One list for all. Their disks go to `folder`."""
    found: dict[str, list[str]] = {}
    for name, each in needs.items():
        for lack in each.lacks:
            found.setdefault(lack, []).append(name)
    for what, needed, free in (
        ("memory", sum(each.memory for each in needs.values()), _free_memory()),
        (
            f"disk space in {folder}",
            sum(each.room for each in needs.values()),
            shutil.disk_usage(folder).free,
        ),
    ):
        if needed > free:
            words = f"{what}: the VMs need {_size(needed)} in total, but only {_size(free)} is free"
            found[words] = [name for name, each in needs.items() if each.memory or each.room]
    return found


async def _needs(region: Region, wanted: Wanted, selection: Selection) -> Needs:
    machine = selection.machine
    if machine.point is None:
        return Needs(lacks=(f"a complete recovery point: {machine.why}",))
    home = Home(wanted.images, machine)
    try:
        async with home.held() as lock:
            found = await here(home, machine)
            restored = already_restored(selection, wanted, found, home.read())
            if found is not None and found.is_on:
                return Needs()
            record = await region.record(machine.name, machine.point)
            memory = 0 if wanted.leaves_off(restored or selection) else hardware(record).mebibytes << 20
            if restored is not None:
                return Needs(memory=memory)
            folder = home.folder(machine.point)
            size = await region.thin_size(machine.name, machine.point, record)
            work = folder / ownership.work_directory(uuid_of(record) or machine.name)
            files = [
                each
                for disk in record.disks
                for each in (folder / thin_file(disk.name), work / f"{thin_file(disk.name)}.{tag(disk)}.part")
            ]
            came = sum(each.stat().st_size for each in files if each.exists())
            lacks = await _lacks(region, wanted, machine.name, machine.point, folder, lock)
            return Needs(lacks=lacks, memory=memory, room=max(0, size - came))
    except (*HINDRANCES, DefinitionError) as error:
        return Needs(lacks=(words(error),))


async def _lacks(
    region: Region, wanted: Wanted, vm: str, point: str, folder: Path, lock: int
) -> tuple[str, ...]:
    """What the region's commands find, which then end. They leave nothing."""
    was_here = folder.exists()
    how = await region.how_to_start(vm, point, {**wanted.wishes, "folder": str(folder)})
    try:
        said = await script_runner.run(how.commands, lock=lock, until="looked")
    finally:
        if not was_here:
            with suppress(OSError):
                # The scripts of older regions leave the domain XML behind.
                (folder / f"{encoded(vm)}.xml").unlink(missing_ok=True)
                folder.rmdir()
    return () if said.done else said.lacks or (said.why,)


def _free_memory() -> int:
    found = _AVAILABLE.search(Path("/proc/meminfo").read_text())
    if found is None:
        raise NotNowError("cannot determine the available memory from /proc/meminfo")
    return int(found[1]) << 10


def _size(count: int) -> str:
    return f"{count / (1 << 30):.1f} GiB"
