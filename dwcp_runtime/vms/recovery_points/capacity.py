"""The free space of a replica store, and what a VM's retention costs on a file system without reflinks."""

from __future__ import annotations

import errno
import os
import shutil
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import astuple, dataclass, replace
from pathlib import Path

import msgspec

from dwcp_runtime.vms.recovery_points.history import OlderPoints
from dwcp_runtime.vms.recovery_points.retention import (
    effective_policy,
    has_reflinks,
    latest_count,
    points_within_min_age,
    week_points_of,
)
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint, select_newest


@dataclass(frozen=True, kw_only=True)
class VolumeUsage:
    """Bytes of a file system. Blocks that are reserved for root count as neither used nor free."""

    used: int
    free: int

    @property
    def total(self) -> int:
        return self.used + self.free


@dataclass(frozen=True)
class RetentionCost:
    """An upper bound for the space that one VM needs if each recovery point is a full copy."""

    point_bytes: int
    """Space that the latest recovery point takes."""
    keep: int
    """Recovery points that the sender asks for. Those of the default week count as `history` instead if they
    do not fit, because no `--keep` can lower them."""
    history: int
    """Additional recovery points that the store's own retention policy can keep."""
    available_bytes: int
    """Free space, plus the space that the VM's recovery points take now."""

    @property
    def required_bytes(self) -> int:
        """Includes one more recovery point, because the oldest is removed after the next one is complete."""
        return self.point_bytes * (self.keep + self.history + 1)

    @property
    def fits(self) -> bool:
        return self.required_bytes <= self.available_bytes

    @property
    def max_keep(self) -> int:
        """The highest `--keep` that fits, or 0 if none does."""
        return max(0, self.available_bytes // max(1, self.point_bytes) - self.history - 1)

    def describe(self, size: Callable[[int], str]) -> str:
        """One sentence for operators. `size` formats a number of bytes."""
        cost = (
            f"the replica store's file system has no reflinks, so each recovery point takes up to "
            f"{size(self.point_bytes)}, and retaining {self.keep + self.history} needs up to "
            f"{size(self.required_bytes)} ({size(self.available_bytes)} available)"
        )
        if self.fits:
            return cost
        lower = f"use `--keep {self.max_keep}` or lower, " if self.max_keep else ""
        shorten = "shorten the store's retention policy, " if self.history else ""
        return f"retention does not fit: {cost}; {lower}{shorten}enlarge the volume or use XFS"

    def encode(self) -> bytes:
        """The wire format: a JSON array of the four fields."""
        return msgspec.json.encode(astuple(self))

    @classmethod
    def decode(cls, data: bytes) -> RetentionCost | None:
        """None if `data` is invalid. Ignores elements that a later version appends."""
        with suppress(ValueError, TypeError):
            return cls(*msgspec.json.decode(data, type=list[int])[:4])
        return None


def volume_usage(directory: Path) -> VolumeUsage:
    """Raises OSError."""
    usage = shutil.disk_usage(directory)
    return VolumeUsage(used=usage.used, free=usage.free)


def require_space(file: int, needed: int) -> None:
    """Raise ENOSPC before a copy into the open `file` fills the volume and makes other transfers fail too."""
    volume = os.fstatvfs(file)
    if needed > volume.f_bavail * volume.f_frsize:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def retention_cost(
    store_dir: Path, points: Sequence[StoredPoint], older: OlderPoints | None = None
) -> RetentionCost | None:
    """The cost for the VM with these `points`, and with the `older` current ones that were not read.

    None if the file system has reflinks, where the cost depends on the rate of change, or if the VM has no
    good recovery point.
    """
    with suppress(OSError):
        if not has_reflinks(store_dir) and (latest := select_newest(points)) is not None:
            policy = effective_policy(store_dir)
            daily = week_points_of(points, policy) if policy.keep_daily is None else policy.keep_daily
            periods = policy.keep_hourly + daily + policy.keep_weekly
            cost = RetentionCost(
                point_bytes=_allocated_bytes([latest]),
                keep=latest_count(points, policy, keep=latest.record.keep),
                history=periods + points_within_min_age(policy, latest.record.every_seconds),
                available_bytes=volume_usage(store_dir).free
                + _allocated_bytes((point for point in points if not point.diverged), older),
            )
            shared = latest.record.keep - cost.keep if cost.max_keep else 0
            return replace(cost, keep=cost.keep + shared, history=cost.history - shared)
    return None


def _allocated_bytes(points: Iterable[StoredPoint], older: OlderPoints | None = None) -> int:
    """Space that the disks and their digests take. A file with several hard links counts once."""
    by_inode = {} if older is None else dict(older.allocated_by_inode)
    for point in points:
        by_inode |= point.allocated_by_inode()
    return sum(by_inode.values())
