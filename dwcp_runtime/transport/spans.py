"""Trace spans for transfers: the attributes that each side records, and the phases of a transfer.

The sender passes its trace context to the receiver, so that both sides appear in one trace.
"""

from __future__ import annotations

from contextlib import AbstractContextManager

from charts_py.contract import names
from dwcp_runtime.process import traces
from dwcp_runtime.process.trace_definitions import Attributes
from dwcp_runtime.transport.progress import Progress, State


def phase(name: str, transfer: bytes) -> AbstractContextManager[None]:
    return traces.span(name, {names.TRANSFER_ATTRIBUTE: transfer.hex()} if traces.is_enabled() else {})


def record_sent(progress: Progress) -> None:
    if traces.is_enabled():
        traces.outcome(_attributes(progress), failed=_failure(progress))


def record_received(progress: Progress, parent: bytes | None) -> None:
    """Record a finished incoming transfer. `parent` is the sender's trace context, if it sent one."""
    if traces.is_enabled():
        traces.record(
            "receive",
            _attributes(progress),
            seconds=progress.elapsed,
            parent=parent,
            failed=_failure(progress),
        )


def _attributes(progress: Progress) -> Attributes:
    return {
        names.TRANSFER_ATTRIBUTE: progress.transfer,
        "novacron.transfer.name": progress.name,
        "novacron.transfer.peer": progress.peer,
        "novacron.transfer.state": progress.state.value,
        "novacron.transfer.code": progress.code,
        "novacron.transfer.size": progress.size,
        "novacron.transfer.resumed": progress.resumed,
        "novacron.transfer.wire": progress.wire,
    }


def _failure(progress: Progress) -> str | None:
    return (progress.error or progress.code or "failed") if progress.state is State.FAILED else None
