"""Runs `dwcp recover` with what its command line asks for."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from charts_py.contract.program.terminal import line
from dwcp_runtime.api.models.recovery import Machine
from dwcp_runtime.cli.shared import console, exit_codes, watched_transfer
from dwcp_runtime.cli.shared.quantities import duration
from dwcp_runtime.vms.errors import MachineError, NeverError, NotNowError, RefusedError
from dwcp_runtime.vms.protect.host_resources import last_will
from dwcp_runtime.vms.protect.virsh import PROGRAM
from dwcp_runtime.vms.recover import hypervisor
from dwcp_runtime.vms.recover.drill import Trial, site
from dwcp_runtime.vms.recover.failover import HINDRANCES, Attempt, Recovery, chosen, groups, words
from dwcp_runtime.vms.recover.failover import Wanted as Wanted
from dwcp_runtime.vms.recover.preflight import AT_A_TIME, look
from dwcp_runtime.vms.recover.region_client import Region
from dwcp_runtime.vms.recover.sandbox_boot import ANSWERED_BY
from dwcp_runtime.vms.recover.selection import Selection, describe_skipped, select, skipped_as_json

NOT_TRIED: Final = "skipped because a VM in an earlier group failed and --strict is set"
_LEFT_OFF: Final = "restored but not started, because it was shut off at its recovery point"


@dataclass(frozen=True, kw_only=True)
class RecoverOptions:
    api: str
    token: str
    only: tuple[str, ...]
    wanted: Wanted
    at_a_time: int
    strict: bool
    dry_run: bool
    scratch: Path | None
    """For the disks of a drill; None: the machines are started to stay."""
    as_json: bool
    asks: bool
    """Whether somebody at this terminal has yet to say that the old machines are off."""


def run(options: RecoverOptions) -> int:
    try:
        if options.scratch is None and (why := _unfit(options.wanted.images)):
            return console.fail(f"dwcp: {why}")
        if options.asks and not _confirmed(asyncio.run(_machines(options)), options.wanted):
            return console.fail("dwcp: nothing was started")
        return asyncio.run(recover(options))
    except MachineError as error:
        return _failed(error)
    except OSError as error:
        return console.fail(line(f"dwcp: {error.filename}: {error.strerror}"))


def _unfit(images: Path) -> str | None:
    """Why no machine can be started here by libvirt. OSError."""
    if shutil.which(PROGRAM) is None:
        return (
            f"{PROGRAM} is not installed; run this command on the host that will run the VMs (Debian "
            "packages: libvirt-daemon-system and libvirt-clients)"
        )
    # A new host may not have libvirt's own yet.
    images.mkdir(mode=0o711, parents=True, exist_ok=True)
    if not os.access(images, os.W_OK):
        return f"cannot write to {images}; run this command as root, or pass another directory with --folder"
    return None


def _failed(error: MachineError) -> int:
    console.err(line(f"dwcp: {error}"))
    codes = {RefusedError: exit_codes.REFUSED, NeverError: exit_codes.PARTIAL}
    return codes.get(type(error), exit_codes.UNREACHABLE)


async def _machines(options: RecoverOptions) -> list[Selection]:
    async with Region(options.api, options.token) as region:
        return await _chosen(region, options)


async def _chosen(region: Region, options: RecoverOptions) -> list[Selection]:
    """MachineError where there are none."""
    slots = asyncio.Semaphore(AT_A_TIME)

    async def select_point(machine: Machine) -> Selection:
        async with slots:
            return await select(region, machine, options.wanted.point_in_time)

    if found := chosen(await region.machines(), options.only):
        return await asyncio.gather(*map(select_point, found))
    which = f" that match {' or '.join(options.only)}" if options.only else ""
    raise NotNowError(f"{options.api} has no recovery points for any VMs{which}")


def _confirmed(selections: Sequence[Selection], wanted: Wanted) -> bool:
    """Whether somebody says that the old ones are off."""
    console.err("\n".join(plan_table(selections, wanted)))
    console.err(
        "\nThe source VMs must be shut down, or cut off from power and network. Two running instances of a "
        "VM would have the same addresses, and their data would diverge.\nAre all source VMs off? Type "
        "yes: ",
        end="",
    )
    return sys.stdin.readline().strip().lower() == "yes"


async def recover(options: RecoverOptions) -> int:
    """The exit code."""
    run = _Run(options)
    work = asyncio.ensure_future(run.tell())
    await watched_transfer.watch(work, bar=lambda width: run.state()[:width], line=run.state)
    return exit_codes.INTERRUPTED if work.cancelled() else work.result()


class _Run:
    def __init__(self, options: RecoverOptions) -> None:
        self._options = options
        self._begun = time.monotonic()
        self._does: dict[str, str] = {}
        """What is done now with each machine."""
        self._count = 0
        self._ended = 0

    async def tell(self) -> int:
        """Do it, and print the outcome."""
        try:
            return await self._run()
        except MachineError as error:
            return _failed(error)

    async def _run(self) -> int:
        options = self._options
        async with Region(options.api, options.token) as region:
            selections = await _chosen(region, options)
            self._count = len(selections)
            if options.scratch is None:
                # What is wrong with libvirt is wrong for all of them.
                try:
                    await hypervisor.domains()
                except HINDRANCES as error:
                    return console.fail(f"dwcp: cannot query libvirt: {words(error)}")
            if options.dry_run:
                return self._tell_missing(selections, await look(region, options.wanted, selections))
            if options.scratch is not None:
                return await self._drill(region, selections, options.scratch)
            return self._tell(await self._all(selections, partial(self._recovery, region)), "running")

    def _recovery(self, region: Region, selection: Selection) -> Recovery:
        name = selection.machine.name
        return Recovery(
            region,
            self._options.wanted,
            selection,
            does=partial(self._note, name),
            warn=lambda message: watched_transfer.tell(f"{name}: warning: {message}"),
        )

    async def _all(
        self, selections: Sequence[Selection], make: Callable[[Selection], Recovery | Trial]
    ) -> list[Attempt]:
        """Start group after group as soon as it has its disks, which come several at a time. A machine that
        fails holds up no other one, unless `strict`: then the groups behind its own wait."""
        slots = asyncio.Semaphore(self._options.at_a_time)

        async def bring(one: Recovery | Trial) -> None:
            async with slots:
                await one.bring()

        def failed(one: Recovery | Trial, why: str) -> Attempt:
            return Attempt(selection=one.selection, state="failed", got=one.got, why=why)

        async def start(one: Recovery | Trial, brought: asyncio.Task[None]) -> Attempt:
            try:
                await brought
                found = await one.start()
            except HINDRANCES as error:
                found = failed(one, words(error))
            self._tell_ended(found)
            return found

        # Whoever asks first for a slot gets it first.
        all_groups = [
            [(one := make(each), asyncio.create_task(bring(one))) for each in group]
            for group in _in_boot_order(selections)
        ]
        outcomes: list[Attempt] = []
        try:
            for group in all_groups:
                if self._options.strict and any(each.state == "failed" for each in outcomes):
                    outcomes += [failed(one, NOT_TRIED) for one, _ in group]
                else:
                    outcomes += await asyncio.gather(*(start(*each) for each in group))
        finally:
            tasks = [brought for group in all_groups for _, brought in group]
            for each in tasks:
                each.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        return outcomes

    async def _drill(self, region: Region, selections: Sequence[Selection], scratch: Path) -> int:
        options = self._options
        with TemporaryDirectory(prefix="dwcp-drill-", dir=scratch) as name, last_will(["rm", "-rf", name]):
            async with site(region, selections, Path(name), options.wanted) as found:
                outcomes = await self._all(
                    selections,
                    lambda each: Trial(region, found, each, partial(self._note, each.machine.name)),
                )
                seconds = time.monotonic() - self._begun
        answered = sum(each.state == "answered" for each in outcomes)
        code = self._tell(outcomes, "booted")
        # Only a test of all VMs at their latest recovery points shows that a failover would work today.
        if not options.only and options.wanted.point_in_time is None:
            tested = sum(each.state != "stopped" for each in outcomes)
            await region.drill_ended(machines=tested, answered=answered, seconds=seconds)
        return code

    def _note(self, name: str, does: str) -> None:
        self._does[name] = does

    def _tell_ended(self, found: Attempt) -> None:
        name = found.machine.name
        self._does.pop(name, None)
        self._ended += 1
        watched_transfer.tell(f"{name}: {ended(found)}")

    def state(self) -> str:
        since = duration(time.monotonic() - self._begun)
        now = ", ".join(f"{name} {what}" for name, what in self._does.items())
        return line(f"dwcp: {self._ended} of {self._count} VMs finished after {since}{now and f'; {now}'}")

    def _tell(self, outcomes: Sequence[Attempt], did: str) -> int:
        seconds = time.monotonic() - self._begun
        run = Counter(each.state for each in outcomes)
        if self._options.as_json:
            told = {"seconds": round(seconds, 1), "machines": [as_json(each) for each in outcomes]}
            console.out(json.dumps(told))
        else:
            console.out("\n".join(outcomes_table(outcomes)))
            runs = len(outcomes) - run["failed"] - run["stopped"]
            off = f"; {run['stopped']} left off (use --boot-stopped to start them)" if run["stopped"] else ""
            console.out(f"{runs} of {len(outcomes)} VMs {did} after {duration(seconds)}{off}")
        return exit_codes.PARTIAL if run["failed"] else exit_codes.OK

    def _tell_missing(self, selections: Sequence[Selection], missing: Mapping[str, Sequence[str]]) -> int:
        if not self._options.as_json:
            console.out("\n".join(plan_table(selections, self._options.wanted)))
        if self._options.as_json:
            lacks = [{"what": what, "machines": list(names)} for what, names in missing.items()]
            names = [each.machine.name for each in selections]
            plan = [_selection_as_json(each) for each in selections]
            console.out(json.dumps({"machines": names, "missing": lacks, "plan": plan}))
        elif missing:
            console.out(
                "\n".join(
                    ("Missing:", *(line(f"- {names_of(names)}: {what}") for what, names in missing.items()))
                )
            )
        else:
            console.out(f"this host meets the requirements of all {len(selections)} VMs")
        return exit_codes.PARTIAL if missing else exit_codes.OK


def names_of(names: Sequence[str]) -> str:
    """Those for whom something is missing."""
    return ", ".join(names) if len(names) <= 5 else f"{', '.join(names[:4])} and {len(names) - 4} more"


def ended(found: Attempt) -> str:
    if found.state == "failed":
        return f"failed: {found.why}"
    if found.state == "stopped":
        return _LEFT_OFF
    if found.answered is None:
        return "running, but it has no console or guest agent to confirm that it has booted"
    return f"running: {ANSWERED_BY[found.by or 'console']} responded {found.answered:.1f} s after the start"


def outcomes_table(outcomes: Iterable[Attempt]) -> list[str]:
    head = ("GROUP", "NAME", "RECOVERY POINT", "AGE", "DOWNLOAD TIME", "BOOT TIME", "NOTE")
    rows = [
        (
            str(each.machine.group),
            line(each.machine.name),
            line(each.machine.point or "-"),
            _seconds(each.machine.age),
            _seconds(each.got),
            _seconds(each.answered),
            _remark(each),
        )
        for each in outcomes
    ]
    return _table(head, rows)


def _in_boot_order(selections: Iterable[Selection]) -> list[list[Selection]]:
    by_machine = {each.machine: each for each in selections}
    return [[by_machine[machine] for machine in group] for group in groups(by_machine)]


def plan_table(selections: Iterable[Selection], wanted: Wanted) -> list[str]:
    """What is about to be started, in order."""
    rows = [
        (
            str(each.machine.group),
            line(each.machine.name),
            line(each.machine.point or "-"),
            _seconds(each.machine.age),
            _notes(each, each.machine.why, "was shut off and stays off" if wanted.leaves_off(each) else None),
        )
        for group in _in_boot_order(selections)
        for each in group
    ]
    return _table(("GROUP", "NAME", "RECOVERY POINT", "AGE", "NOTE"), rows)


def _seconds(value: float | None) -> str:
    return "-" if value is None else duration(value)


def _table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> list[str]:
    cells = [head, *rows]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    return [
        "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()
        for row in cells
    ]


def _remark(found: Attempt) -> str:
    remarks = {
        "failed": f"FAILED: {found.why}",
        "started": "boot not confirmed: no console or guest agent",
        "stopped": _LEFT_OFF,
    }
    return _notes(found.selection, remarks.get(found.state))


def _notes(selection: Selection, *notes: str | None) -> str:
    has_fallback = selection.skipped and selection.machine.point is not None
    fallback = describe_skipped(selection.skipped) if has_fallback else None
    return line("; ".join(filter(None, (*notes, fallback))) or "-")


def _selection_as_json(selection: Selection) -> dict[str, object]:
    machine = selection.machine
    return {
        "vm": machine.name,
        "group": machine.group,
        "point": machine.point,
        "age": machine.age,
        "stopped": selection.stopped,
        "skipped": skipped_as_json(selection.skipped),
    }


def as_json(found: Attempt) -> dict[str, object]:
    return {
        **_selection_as_json(found.selection),
        "state": found.state,
        "got": None if found.got is None else round(found.got, 3),
        "answered": None if found.answered is None else round(found.answered, 3),
        "by": found.by,
        "error": found.why,
    }
