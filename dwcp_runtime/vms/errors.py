"""Why something with a machine or a copy of it came to nothing: a class for each thing that a caller does
next. Each message is for people, and says what to do."""

from __future__ import annotations


class VmError(Exception):
    """One of those below."""


class RetryableError(VmError):
    """Later perhaps it can be; the message says what holds it up."""


class VmUnavailableError(RetryableError):
    """The machine doesn't run here, or is about to leave."""


class ShutOffError(VmUnavailableError):
    """The VM is defined on this host, and shut off."""


class NoPointDueError(VmUnavailableError):
    """The VM is shut off and needs no recovery point from this host, which is not a problem."""


class UnreadableWhileOffError(VmUnavailableError):
    """The VM is shut off, and one of its disks can be read only while it runs."""


class VmBusyError(RetryableError):
    """Somebody else works with the machine, and is soon done."""


class PermanentError(VmError):
    """The same would fail again: a host lacks something, or the machine is set up so that it can't be."""


class NoDisksError(PermanentError):
    """The machine has nothing that could be copied."""


class TokenRejectedError(VmError):
    """The region's API doesn't take the token."""


class InsufficientSpaceError(VmError):
    """The disks of a copy have no room here."""


class StartFailedError(VmError):
    """A copy is damaged, or didn't start as it should."""


class DamagedPointError(StartFailedError):
    """A recovery point does not match its checksums. An older one may be intact."""

    def __init__(self, point: str, damage: str) -> None:
        super().__init__(f"recovery point {point} is damaged: {damage}")
        self.point = point
        self.damage = damage
