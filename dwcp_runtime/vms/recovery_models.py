"""The request and response models of `/v1/recovery`: the boot order and the results of test failovers.

The responses are decoded from those of the replica store. The class names and docstrings are published in the
OpenAPI document. Durations are in seconds.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated

from msgspec import Meta, Struct

from dwcp_runtime.process.json_time import Time


class Drill(Struct, frozen=True, kw_only=True):
    """The result of the last test failover, in which all VMs were booted in an isolated network."""

    at: Time
    """When the test finished."""
    by: str
    """The name of the token that reported the result."""
    machines: int
    answered: int
    """The number of VMs that booted."""
    seconds: float
    """Seconds from the start of the test until the last VM booted."""
    held: Time | None
    """When the last test in which all VMs booted finished. Null if no test has passed."""


@dataclass(frozen=True, kw_only=True)
class CommittedFailover:
    """A committed failover of the VM."""

    at: Time
    by: str
    """The name of the token that committed the failover."""
    point: str
    start: str | None
    """The VM's failover ID. Null if it has none."""


@dataclass(frozen=True, kw_only=True)
class BootOrderVm:
    """A replicated VM and its position in the boot order."""

    name: str
    """The VM's name in API paths."""
    called: str
    """The VM's name on its host."""
    group: int
    """The boot group, starting at 1. The VMs in a group start together, and groups start in order."""
    uuid: str | None
    point: str | None
    """The latest recovery point. Null if there is none."""
    age: float | None
    why: str | None
    """The reason why the VM has no recovery point, or why its latest one is overdue."""
    takeover: CommittedFailover | None
    """The committed failover. Null if the VM has not been failed over."""
    problem: str | None = None
    """What is wrong with the VM's stored data, such as an unreadable record. `why` includes it. Other VMs are
    not affected."""
    is_latest: bool = False
    """True if `point` is known to be the latest current recovery point. False if a later one is unusable."""


class Recovery(Struct, frozen=True, kw_only=True):
    """All VMs that are replicated to this region, in boot order."""

    machines: tuple[BootOrderVm, ...]
    drill: Drill | None
    """The last test failover of all VMs. Null if none has run."""
    read_only: bool = False
    """True if the replica store's volume is read-only, so that the region cannot commit a failover."""


class DrillReport(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The result of a test failover of all VMs."""

    machines: Annotated[int, Meta(ge=0)]
    answered: Annotated[int, Meta(ge=0)]
    seconds: Annotated[float, Meta(ge=0)]
