"""The result of inspecting a region. The field names are part of `novacron status --json`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from charts_py.contract.accessors import text


@dataclass(frozen=True, kw_only=True)
class Cause:
    kind: str
    namespace: str
    name: str
    reason: str
    message: str
    count: int = 1
    """The number of pods of the same workload that have this reason."""

    @classmethod
    def of(cls, item: object, reason: str, message: str) -> Cause:
        return cls(
            kind=text(item, "kind"),
            namespace=text(item, "metadata", "namespace"),
            name=text(item, "metadata", "name"),
            reason=reason,
            message=" ".join(message.split()),
        )

    def __str__(self) -> str:
        name = f"{self.namespace}/{self.name}" if self.namespace else self.name
        more = f" (and {self.count - 1} more)" if self.count > 1 else ""
        return ": ".join(filter(None, (f"{self.kind} {name}{more}", self.reason, self.message)))


@dataclass(frozen=True, kw_only=True)
class Diagnosis:
    region: str
    context: str
    causes: Sequence[Cause] = ()
    error: str | None = None
    """Why the region could not be read, or could be read only in part."""
    commands: Sequence[str] = ()
    """The kubectl commands with which the user can continue."""
