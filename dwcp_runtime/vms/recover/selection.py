"""Select the recovery point of a VM in a region: the newest good one, optionally up to a point in time."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.recover import point_in_time
from dwcp_runtime.vms.recover.point_in_time import PointInTime
from dwcp_runtime.vms.recovery_points.store_layout import INACCESSIBLE

if TYPE_CHECKING:
    # `dwcp drill --from` uses this module and does not need to load an HTTP client.
    from dwcp_runtime.vms.recover.region_client import ListedPoint, PointListing, RegionClient
    from dwcp_runtime.vms.recovery_models import BootOrderVm

_UNLISTED: Final = "unknown"
"""Stands for the name of a newer recovery point that the region reports as unusable, but cannot list."""


@dataclass(frozen=True, kw_only=True)
class Selection:
    vm: BootOrderVm
    """The VM, with `point` and `age` of the selected recovery point. If there is none, `why` explains it."""
    skipped: Mapping[str, str] = field(default_factory=dict)
    """The newer recovery points that are damaged, newest first, each with its damage."""
    stopped: bool = False
    """True if the VM was shut off at the selected recovery point."""
    clock_warning: str | None = None

    def resumed_from(
        self, point: str, *, stopped: bool, skipped: Mapping[str, str] = MappingProxyType({})
    ) -> Selection:
        """Return the selection for a VM that an earlier run has already restored from `point`.

        `skipped` is the damage that the earlier run found. The region may not list it.
        """
        vm, age = self.vm, None
        with suppress(ValueError):
            if vm.point is not None and vm.age is not None:
                older_by = point_in_time.from_point_name(vm.point) - point_in_time.from_point_name(point)
                age = round(vm.age + older_by.total_seconds(), 1)
        damaged = sorted({**self.skipped, **skipped}.items(), reverse=True)
        skipped = {name: damage for name, damage in damaged if name > point}
        return Selection(vm=replace(vm, point=point, age=age), skipped=skipped, stopped=stopped)


def choose(
    listing: PointListing, limit: PointInTime | None, rejected: Mapping[str, str] = MappingProxyType({})
) -> tuple[ListedPoint | None, dict[str, str]]:
    """Return the newest good recovery point up to `limit`, and the damaged ones that it replaces. No I/O.

    `rejected` adds damage that the client has found and the region does not list.

    Raises:
        RetryableError: The replica store cannot read a newer recovery point, which may be intact.
    """
    damaged = {**rejected, **listing.damaged}
    candidates = point_in_time.candidates(listing.points, limit)
    chosen = next((point for point in candidates if point.name not in damaged), None)
    skipped = {
        name: damaged[name]
        for name in sorted(damaged, reverse=True)
        if (chosen is None or name > chosen.point) and point_in_time.allows_name(limit, name)
    }
    for name, problem in skipped.items():
        if INACCESSIBLE in problem:
            raise RetryableError(
                f"cannot read recovery point {name} ({problem}). Check the replica store's volume, or choose "
                f"an older recovery point with {point_in_time.OPTION}"
            )
    return chosen, skipped


def explain_no_point(listing: PointListing, limit: PointInTime | None, skipped: Mapping[str, str]) -> str:
    """Explain why `choose` found no recovery point. No I/O."""
    if skipped:
        name, damage = next(iter(skipped.items()))
        if isinstance(limit, str):
            return f"recovery point {name} is damaged: {damage}"
        which = "" if limit is None else f" from {point_in_time.display(limit)} or earlier"
        return f"every recovery point{which} is damaged ({name}: {damage})"
    return point_in_time.explain_no_candidate(listing.points, limit) or listing.why or "none has arrived"


async def select(
    region: RegionClient,
    vm: BootOrderVm,
    limit: PointInTime | None,
    rejected: Mapping[str, str] = MappingProxyType({}),
) -> Selection:
    """Select a recovery point. A problem with this VM is returned in `why`. Raises TokenRejectedError."""
    if vm.point is None:
        return Selection(vm=vm)
    skipped: Mapping[str, str] = {}
    clock_warning = None
    try:
        listing = None
        if limit is not None or rejected:
            listing = await region.list_points(vm.name)
        elif not vm.is_latest:
            try:
                listing = await region.list_points(vm.name)
            except RetryableError as error:
                # The boot order's recovery point is usable even if the region cannot list the others.
                skipped = {_UNLISTED: f"the region cannot list it: {error}"}
        if listing is not None:
            chosen, skipped = choose(listing, limit, rejected)
            if chosen is None:
                raise RetryableError(explain_no_point(listing, limit, skipped))
            vm = replace(vm, point=chosen.point, age=chosen.age)
            clock_warning = point_in_time.clock_warning(listing.points, limit, chosen)
        assert vm.point is not None
        stopped = await region.is_stopped(vm.name, vm.point)
    except RetryableError as error:
        return Selection(vm=replace(vm, point=None, age=None, why=str(error)), skipped=skipped)
    return Selection(vm=vm, skipped=skipped, stopped=stopped, clock_warning=clock_warning)


def resolve_conflicts(selections: Sequence[Selection]) -> list[Selection]:
    """Refuse the VMs that one host cannot run together, so that the fastest download does not decide."""
    startable = [each.vm for each in selections if each.vm.point is not None and each.vm.takeover is None]
    resolved = []
    for selection in selections:
        reason = _conflict(selection.vm, startable) if selection.vm in startable else None
        if reason is not None:
            selection = Selection(vm=replace(selection.vm, point=None, age=None, why=reason))
        resolved.append(selection)
    return resolved


def _conflict(vm: BootOrderVm, others: Sequence[BootOrderVm]) -> str | None:
    for other in others:
        is_newer = (other.age or 0, other.name) < (vm.age or 0, vm.name)
        if other.called == vm.called and is_newer:
            return (
                f"{other.name} has the same name on its host, and a newer recovery point. If you need both "
                "VMs, start this one afterwards on another host"
            )
        if other.called != vm.called and vm.uuid is not None and other.uuid == vm.uuid:
            return (
                f"{other.name} has the same UUID, so one of them is a clone or an earlier name of the other. "
                "Choose one with --only"
            )
    return None


def describe_skipped(skipped: Mapping[str, str]) -> str:
    """Summarize the skipped recovery points, of which there must be at least one."""
    (name, damage), older = next(iter(skipped.items())), len(skipped) - 1
    return f"skipped damaged recovery point {name} ({damage}){f' and {older} more' if older else ''}"


def skipped_as_json(skipped: Mapping[str, str]) -> list[dict[str, str]]:
    return [{"point": name, "damage": damage} for name, damage in skipped.items()]
