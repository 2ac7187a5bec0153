"""Exceptions for operations on VMs and their recovery points.

There is one class for each way in which a caller reacts. Messages are shown to the user and say what to do.
"""

from __future__ import annotations


class VmError(Exception):
    """Base class for the errors of VM replication, failover and migration."""


class RetryableError(VmError):
    """The operation may succeed later. The message says what blocks it."""


class VmUnavailableError(RetryableError):
    """The VM is not running on this host, or is about to migrate away."""


class ShutOffError(VmUnavailableError):
    """The VM is defined on this host, and shut off."""


class NoPointDueError(VmUnavailableError):
    """The VM is shut off and needs no recovery point from this host, which is not a problem."""


class FinalPointCurrentError(NoPointDueError):
    """The VM is shut off, and has not changed since its final recovery point."""

    def __init__(self, uuid: str | None, point: str) -> None:
        super().__init__("the VM is not running, and has not changed since its final recovery point")
        self.uuid = uuid
        self.point = point


class UnreadableWhileOffError(VmUnavailableError):
    """The VM is shut off, and one of its disks can be read only while it runs."""


class CommitUnavailableError(RetryableError):
    """The region has neither recorded nor refused a failover: it cannot write, or it is unreachable."""


class VmBusyError(RetryableError):
    """Another program is operating on the VM and will finish soon."""


class PermanentError(VmError):
    """A retry would fail too: a host lacks a prerequisite, or the VM's configuration is unsupported."""


class NoDisksError(PermanentError):
    """The VM has no disk to replicate."""


class TokenRejectedError(VmError):
    """The region's API rejected the token."""


class InsufficientSpaceError(VmError):
    """This host cannot store the disks of a recovery point."""


class StartFailedError(VmError):
    """A recovery point is damaged, or the VM did not start from it as expected."""


class DamagedPointError(StartFailedError):
    """A recovery point does not match its checksums. An older one may be intact."""

    def __init__(self, point: str, damage: str) -> None:
        super().__init__(f"recovery point {point} is damaged: {damage}")
        self.point = point
        self.damage = damage
