"""Runs `dwcp protect` with what its command line asks for."""

from __future__ import annotations

import asyncio
import json
import os
import platform
import time
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from blake3 import blake3

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.shared import console, exit_codes, progress_line, watched_transfer
from dwcp_runtime.cli.shared.program import run_async, user_errors
from dwcp_runtime.cli.shared.quantities import duration, size
from dwcp_runtime.cli.shared.watched_transfer import tell
from dwcp_runtime.transport.connection.channel import reason
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.errors import BusyError, MachineError, NeverError
from dwcp_runtime.vms.protect import certificate_renewal, proxmox, state_directory
from dwcp_runtime.vms.protect.discovery import claimed, claims, residents
from dwcp_runtime.vms.protect.disk_source import Memory
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.libvirt import LibvirtMachine
from dwcp_runtime.vms.protect.point_in_time import RunningMachine, View
from dwcp_runtime.vms.protect.protector import HINDRANCES, Copied, Protection, Protector, Reports, told
from dwcp_runtime.vms.protect.proxmox import ProxmoxMachine
from dwcp_runtime.vms.protect.qemu import QemuMachine
from dwcp_runtime.vms.protect.stopped_domain import DomainWithFinalPoint
from dwcp_runtime.vms.protect.tracking_check import Mismatch
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.state_files import TPM
from dwcp_runtime.vms.recovery_points.store_layout import encoded
from dwcp_runtime.vms.recovery_points.vm_config import disks_without_copy, left_out

REPORT_SECONDS: Final = 300.0
"""From one line about a copy that is on its way to the next."""


BUSY_TRIES: Final = 30
BUSY_SECONDS: Final = 2.0

SETTLE_SECONDS: Final = 15.0
"""When a host starts, the services of all its machines do."""

RECENT_SECONDS: Final = 25 * 3600.0
"""`--once` leaves a trace. Somebody may run it each day."""

MOST_NAMED: Final = 20


@dataclass(frozen=True, kw_only=True)
class ProtectOptions:
    request: SendRequest
    """How copies are sent, called by the name of the machine if it is one."""
    dial: Dial
    qmp: Path | None
    every: float | None
    """Seconds; None for one copy."""
    keep: int
    state: Path
    as_json: bool
    once_every: float | None = None
    """With `--once`: the seconds between two runs, if the user has specified them."""
    compare_all: bool = False
    without_tpm: bool = False
    without: Sequence[str] = ()
    """Patterns of what is left out: disks of one machine, or machines and `NAME:DISK` of all."""
    tls: Path | None = None
    """The folder with this host's certificate, which is renewed meanwhile."""


def run(options: ProtectOptions) -> int:
    with user_errors(PointsError):
        memory = memory_of(options, options.request.name)
    make_state(options.state)
    if options.qmp is not None:
        memory = own_memory(memory, options.qmp)
    return run_async(_protect(options, memory))


def make_state(folder: Path) -> None:
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    except OSError as problem:
        raise UserError(
            f"cannot write to {folder}: {reason(problem)}; pass another directory with --state"
        ) from problem


def memory_of(options: ProtectOptions, vm: str) -> Path:
    """PointsError for a name that no copy can have."""
    return state_directory.digest_file(options.state, vm, options.request.peer)


def own_memory(memory: Path, socket: Path) -> Path:
    """That of the machine behind a socket: another one may have its name."""
    own = memory.with_name(f"{memory.name}@{blake3(bytes(socket.absolute())).hexdigest(4)}")
    # A released version has one for all of a name. It counts only where the machine has its mark.
    with suppress(OSError):
        os.link(memory, own)
    return own


async def _protect(options: ProtectOptions, memory: Path) -> int:
    teller = Teller(options.request.name, as_json=options.as_json)
    protector = protector_of(options, memory, teller)
    work = asyncio.ensure_future(protector.run(options.every) if options.every else _once(protector))
    with ExitStack() as standing:
        if options.every and options.qmp is None:
            standing.enter_context(beside_others(options.request.name, options.request.peer, options.state))
        try:
            await watch(work, options, lambda: [protector])
        except HINDRANCES as problem:
            return teller.failed(problem)
    return ended(work, options)


async def watch(
    work: Awaitable[object], options: ProtectOptions, running: Callable[[], Sequence[Protector]]
) -> None:
    """Wait for its end. Meanwhile the receiver renews the certificate of this host, and it is shown how far
    those copies are that are `running`. One of HINDRANCES."""

    def progress() -> Iterator[Progress]:
        return (found for each in running() if (found := each.progress()))

    def now_and_then() -> str:
        # For logs: the first copy of a large machine may take a day.
        long = [each for each in progress() if each.elapsed >= REPORT_SECONDS]
        due = [each for each in long if each.elapsed % REPORT_SECONDS < watched_transfer.LINE_SECONDS]
        return "\n".join(map(progress_line.line, due))

    async with certificate_renewal.kept(options.tls, options.dial, options.request.peer, tell):
        await watched_transfer.watch(
            work,
            bar=lambda width: next((progress_line.bar(each, width=width) for each in progress()), ""),
            line=now_and_then,
        )


async def _once(protector: Protector) -> None:
    """A service may copy the machine just now, and is soon done."""
    for _ in range(BUSY_TRIES):
        with suppress(BusyError):
            await protector.copy()
            return
        await asyncio.sleep(BUSY_SECONDS)
    await protector.copy()


def ended(work: asyncio.Future[Any], options: ProtectOptions) -> int:
    if work.cancelled():
        return exit_codes.STOPPED if options.every else exit_codes.INTERRUPTED
    return exit_codes.OK


def protector_of(options: ProtectOptions, memory: Path, teller: Teller) -> Protector:
    """That of the machine by whose name `options` call the copies."""
    interval = options.every or options.once_every
    return Protector(
        _machine(options, FinalPoint(memory, force=options.compare_all)),
        Protection(
            vm=options.request.name,
            host=platform.node(),
            every_seconds=round(interval) if interval else None,
            keep=options.keep,
        ),
        options.request,
        dial=options.dial,
        memory=memory,
        reports=Reports(
            begun=teller.begun,
            copied=teller.copied,
            held_up=teller.held_up if options.every else teller.given_up,
            mismatch=teller.mismatch,
        ),
        compare_all=options.compare_all,
    )


def _machine(options: ProtectOptions, final: FinalPoint) -> RunningMachine:
    vm, receiver = options.request.name, options.request.peer
    key = state_directory.bitmap_key(vm, receiver)
    if options.qmp is not None:
        return QemuMachine(path=options.qmp, key=key, scratch=options.state, final=final)
    if proxmox.is_here():
        return ProxmoxMachine(vm, key=key, scratch=options.state, without=options.without)
    running = LibvirtMachine(
        vm,
        key=key,
        without=options.without,
        without_tpm=options.without_tpm,
        known_keys=lambda: state_directory.bitmap_keys(options.state, receiver),
    )
    return DomainWithFinalPoint(running, final)


class Teller:
    """Says what happens, and of what stays as it is only that it began."""

    def __init__(self, vm: str, *, as_json: bool) -> None:
        self._vm = vm
        self._as_json = as_json
        self._late: str | None = None
        self._retention_fits = True
        self._lasting: Sequence[str] = ()

    def begun(self, view: View, memory: Memory) -> None:
        lasting = list(_lasting(view))
        news = [*_of_this_copy(view, memory), *(each for each in lasting if each not in self._lasting)]
        self._lasting = lasting
        for each in news:
            tell(f"{self._vm}: {each}")

    def mismatch(self, found: Mismatch) -> None:
        tell(f"{self._vm}: warning: {found}")

    def copied(self, found: Copied) -> None:
        record = found.record
        beside = "" if found.late is None else " but was stored as diverged"
        tell(
            f"{record.vm}: recovery point {record.place} is complete{beside}: {size(found.written)} "
            f"compared, {size(found.progress.wire)} sent, replication lag {found.age:.1f} s"
        )
        aside = None if found.late is None else late(found.late)
        if aside != self._late and aside is not None:
            tell(f"{record.vm}: {aside}")
        self._late = aside
        cost = found.retention_cost
        fits = cost is None or cost.fits
        if cost is not None and (fits or self._retention_fits):
            tell(f"{record.vm}: {'' if fits else 'warning: '}{cost.describe(size)}")
        self._retention_fits = fits
        self._out(
            point=record.place,
            instant=record.instant.isoformat(timespec="milliseconds"),
            age=round(found.age, 3),
            seconds=round(found.seconds, 3),
            stopped=record.stopped,
            frozen=record.frozen,
            not_frozen_why=record.not_frozen_why,
            disks={disk.name: disk.size for disk in record.disks},
            left_out=left_out(record),
            compared=found.written,
            sent=found.progress.wire,
            late=aside,
            error=None,
        )

    def held_up(self, why: str, pause: float) -> None:
        tell(f"{self._vm}: no recovery point created: {why}; retrying in {duration(pause)}")
        self._out(point=None, error=why)

    def given_up(self, why: str, _pause: float = 0) -> None:
        tell(f"{self._vm}: no recovery point created: {why}")
        self._out(point=None, error=why)

    def failed(self, problem: Exception) -> int:
        self.given_up(told(problem))
        return exit_code(problem)

    def _out(self, **facts: Any) -> None:
        if self._as_json:
            console.out(json.dumps({"vm": self._vm, **facts}))


def exit_code(problem: Exception) -> int:
    """That of one of HINDRANCES."""
    if isinstance(problem, DwcpError):
        return exit_codes.of(problem)
    return exit_codes.BAD_INPUT if isinstance(problem, NeverError) else exit_codes.UNREACHABLE


def late(why: str) -> str:
    """What to do where the receiver says why a copy is not the newest there."""
    return (
        f"{why}, so the writes of this instance will be lost. Shut down this instance and stop replicating "
        "it. To keep this instance instead, stop the other one and send DELETE to /v1/vms/NAME/takeover in "
        "the receiver's region"
    )


def _of_this_copy(view: View, memory: Memory) -> Iterator[str]:
    remembered = [each for each in view.disks if each.remembers]
    lost = [each.name for each in remembered if each.changes is None]
    is_offline = view.check_unchanged is not None
    if view.stopped or is_offline:
        yield "the VM is not running; creating its final recovery point"
    if memory.mark is None:
        yield "starting the initial sync of all disks"
        if view.hypervisor == "libvirt" and remembered and not is_offline:
            yield (
                "before you run `virsh snapshot-revert`, delete the VM's checkpoints that start with "
                "dwcp-; otherwise the revert fails and leaves the VM shut off"
            )
    elif lost:
        yield (
            f"the changed blocks of {', '.join(lost)} are unknown, for example after a restart, an "
            "upgrade, or a change of disk or backing file. Reading all blocks and sending those that differ"
        )


def _lasting(view: View) -> Iterator[str]:
    """What holds for each of its copies."""
    copied = frozenset(each.name for each in view.disks)
    if without := disks_without_copy(view.hypervisor, view.definition, copied):
        yield f"excluding disk{'s' * (len(without) > 1)} {', '.join(without)}"
    if forgetful := [each.name for each in view.disks if not each.remembers]:
        yield (
            f"every sync reads {', '.join(forgetful)} in full, because libvirt tracks changed blocks only "
            "on writable qcow2 disks, and not on those with `compat: 0.10`"
        )
    if view.not_frozen_why:
        yield (
            "recovery points are only crash-consistent, because the file systems were not quiesced: "
            f"{view.not_frozen_why}"
        )
    for each in view.kept.missing:
        yield f"recovery points do not include {each}"
    if encrypted := [each.name for each in view.disks if each.encrypted]:
        yield (
            f"{', '.join(encrypted)}: encrypted on this host, but NOT in the recovery points, which "
            "contain the data as the guest sees it. Store the recovery points on an encrypted volume, or "
            "encrypt inside the guest"
        )
    if TPM in view.kept.contents:
        yield (
            "recovery points include the TPM state, so anyone who can read them can unlock TPM-bound "
            "disks. Store them on an encrypted volume, or exclude the TPM state with --without-tpm"
        )


@contextmanager
def beside_others(vm: str, receiver: str, state: Path) -> Iterator[None]:
    """During the block other runs know that this one copies the machine, and it says once which machines
    nobody copies."""
    with ExitStack() as standing:
        with suppress(OSError):
            standing.enter_context(claimed(vm, receiver, by_name=True))
        telling = asyncio.ensure_future(_tell_of_others(receiver, state))
        standing.callback(telling.cancel)
        yield


async def _tell_of_others(receiver: str, state: Path) -> None:
    await asyncio.sleep(SETTLE_SECONDS)
    with suppress(MachineError, OSError):
        names = [each.name for each in await residents() if each.running]
        alone = unprotected(names, {each.vm for each in claims()}, state)
        if alone:
            tell(
                f"these running VMs are not replicated: {named_briefly(alone)}; to replicate every VM, run "
                f"`dwcp protect --all {receiver}`"
            )


def unprotected(names: Sequence[str], claimed: Collection[str], state: Path) -> list[str]:
    """Those that no run copies now, and none has copied of late with this folder."""
    return [each for each in names if each not in claimed and not _was_copied(each, state)]


def _was_copied(vm: str, state: Path) -> bool:
    with suppress(PointsError):
        memories = state.glob(f"{encoded(vm)}@*")
        return any(each.stat().st_mtime > time.time() - RECENT_SECONDS for each in memories)
    return False


def named_briefly(names: Sequence[str]) -> str:
    more = len(names) - MOST_NAMED
    return ", ".join(names[:MOST_NAMED]) + (f" and {more} others" if more > 0 else "")
