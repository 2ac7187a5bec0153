"""Runs `dwcp protect --all`: one process copies all machines of its host."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Final

from charts_py.contract.program.exit_code import FAULT
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.shared.program import run_async, user_errors
from dwcp_runtime.cli.shared.single_run import RunningError
from dwcp_runtime.cli.shared.watched_transfer import tell
from dwcp_runtime.cli.vms import protect_run
from dwcp_runtime.cli.vms.protect_run import ProtectOptions, Teller, named_briefly
from dwcp_runtime.vms.errors import AwayError, BusyError, EmptyError
from dwcp_runtime.vms.protect import proxmox
from dwcp_runtime.vms.protect.discovery import (
    Resident,
    claimed,
    claims,
    disks_left_out,
    is_left_out,
    residents,
    short,
    without_effect,
)
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.host_protector import MOST_AT_ONCE, HostProtector
from dwcp_runtime.vms.protect.host_resources import alone, share_heaps
from dwcp_runtime.vms.protect.protector import HINDRANCES, Protector, told
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import encoded

WORST_FIRST: Final = (
    FAULT,
    exit_codes.BAD_INPUT,
    exit_codes.REFUSED,
    exit_codes.PROTOCOL,
    exit_codes.NO_SPACE,
    exit_codes.NOT_WHOLE,
    exit_codes.UNREACHABLE,
)
"""What a repetition helps the least against comes first."""

MOST_THREADS: Final = 500
"""They are made when they are needed."""

BY_PATTERN: Final = "matched by --except"


def run(options: ProtectOptions) -> int:
    protect_run.make_state(options.state)
    receiver = options.request.peer
    why = f"another dwcp protect --all is already replicating this host's VMs to {receiver}"
    share_heaps()
    with ExitStack() as standing:
        with user_errors(BusyError, into=RunningError), user_errors(OSError):
            standing.enter_context(alone(f"all-{short(receiver)}", why))
        return run_async(_protect(options))


async def _protect(options: ProtectOptions) -> int:
    host: HostProtector

    @contextmanager
    def protecting(resident: Resident) -> Iterator[Protector]:
        own = _for_one(options, resident.name, lambda: len(host.running()))
        with claimed(resident.name, options.request.peer, by_name=False):
            memory = protect_run.memory_of(options, resident.name)
            teller = Teller(resident.name, as_json=options.as_json)
            yield protect_run.protector_of(own, memory, teller)

    # A thread that waits for a dead storage is lost until that is back.
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(MOST_THREADS))
    host = HostProtector(look=Choice(options).look, protecting=protecting, tell=tell)
    work = asyncio.ensure_future(host.run(options.every) if options.every else host.copy())
    try:
        await protect_run.watch(work, options, host.running)
    except HINDRANCES as problem:
        tell(f"no recovery points created: {told(problem)}")
        return protect_run.exit_code(problem)
    if work.cancelled() or options.every:
        return protect_run.ended(work, options)
    return worst(work.result().values())


def worst(problems: Iterable[Exception | None]) -> int:
    """The exit code of one run for many machines. It is no failure that one is away or has no disk."""
    codes = {
        protect_run.exit_code(each)
        for each in problems
        if each is not None and not isinstance(each, AwayError | EmptyError)
    }
    return next((each for each in WORST_FIRST if each in codes), max(codes, default=exit_codes.OK))


def _for_one(options: ProtectOptions, vm: str, copies: Callable[[], int]) -> ProtectOptions:
    """For one machine of all. What the user limits is limited for all copies together."""
    request = options.request
    low, high = request.streams

    def rate() -> int | None:
        together = request.rate_now()
        return together and max(1, together // max(1, copies()))

    return replace(
        options,
        request=replace(
            request,
            name=vm,
            streams=(max(1, low // MOST_AT_ONCE), max(1, high // MOST_AT_ONCE)),
            rate_now=rate,
        ),
        without=disks_left_out(vm, options.without),
    )


class Choice:
    """Which machines are copied. It says which aren't, and why."""

    def __init__(self, options: ProtectOptions) -> None:
        self._options = options
        self._patterns = options.without
        self._receiver = options.request.peer
        self._told: dict[str, str] | None = None
        """Machines that are left out, and why; None before the first look."""

    async def look(self) -> list[Resident]:
        there = await residents()
        receiver = short(self._receiver)
        named = {each.vm for each in claims() if each.by_name and each.receiver == receiver}
        left = {each.name: why for each in there if (why := self._why_not(each, named))}
        chosen = [each for each in there if each.name not in left]
        if self._told is None:
            names = [each.name for each in chosen if each.running]
            tell(
                f"replicating the running VMs on this host to {self._receiver}: "
                f"{named_briefly(names) or 'none yet'}"
            )
            for each in without_effect(self._patterns, [one.name for one in there]):
                tell(f"--except {each} matches no VM on this host")
            news = left
        else:
            # Those that come and go under a pattern are what it is for.
            news = {
                name: why for name, why in left.items() if why != BY_PATTERN and self._told.get(name) != why
            }
        for why in sorted(set(news.values())):
            tell(f"skipping {named_briefly([name for name in news if news[name] == why])}: {why}")
        self._told = left
        return chosen

    def _why_not(self, vm: Resident, named: Collection[str]) -> str | None:
        name = vm.name
        if is_left_out(name, self._patterns):
            return BY_PATTERN
        if name in named:
            return "already replicated to this receiver by a separate dwcp protect"
        try:
            encoded(name)
        except PointsError as error:
            return str(error)
        if vm.running:
            return None
        if proxmox.is_here():
            return "shut off, and Proxmox VE VMs can be replicated only while they run"
        if not FinalPoint(protect_run.memory_of(self._options, name)).was_replicated(vm.uuid):
            # It may be a stale definition of a VM that runs elsewhere, so an administrator has to decide.
            return (
                "shut off since before replication began. To replicate such a VM, run "
                f"`dwcp protect NAME {self._receiver} --once`"
            )
        return None
