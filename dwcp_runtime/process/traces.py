"""Spans: who did what of a request or a transfer, and how long it took, over all processes.

Whoever wants them names a collector by OpenTelemetry's own variable. Without it the library is not imported,
and nothing here does anything.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from dwcp_runtime.process.spans import SpanRecorder

ENDPOINT_VARIABLE: Final = "OTEL_EXPORTER_OTLP_ENDPOINT"
"""Names the collector: a URL that takes OTLP over HTTP."""

PARENT_HEADER: Final = "traceparent"
"""The header by which a request takes part in a trace (W3C Trace Context)."""

Attributes = Mapping[str, str | int | float | None]
"""By name. None stands for nothing to say."""

_NO_ATTRIBUTES: Final[Attributes] = {}
_NO_SPAN: Final = nullcontext()
_NO_HEADERS: Final[Mapping[str, str]] = {}
_recorder: SpanRecorder | None = None


def start(service: str) -> None:
    """Make spans from now on, if a collector is named. Call it once, in the process that serves: spans are
    sent by a thread, which no fork takes along."""
    global _recorder
    if os.environ.get(ENDPOINT_VARIABLE) and _recorder is None:
        from dwcp_runtime.process.spans import SpanRecorder

        _recorder = SpanRecorder(service)


def is_enabled() -> bool:
    return _recorder is not None


def stop() -> None:
    """Send what is left, for a few seconds at most. Repeatable."""
    global _recorder
    if _recorder is not None:
        recorder, _recorder = _recorder, None
        recorder.close()


def span(
    name: str, attributes: Attributes = _NO_ATTRIBUTES, *, parent: str | None = None
) -> AbstractContextManager[None]:
    """For as long as the context lasts. An exception marks it as failed.

    parent: the header of a request; without one the span belongs to the one around it, and begins a trace if
    there is none.
    """
    return _NO_SPAN if _recorder is None else _recorder.span(name, attributes, parent)


def outcome(attributes: Attributes, *, failed: str | None = None) -> None:
    """What came of the span that is open here. failed: why it did."""
    if _recorder is not None:
        _recorder.outcome(attributes, failed)


def record(
    name: str,
    attributes: Attributes,
    *,
    seconds: float,
    parent: bytes | None = None,
    failed: str | None = None,
) -> None:
    """A span that ends now and took so long. parent: `context` of another process."""
    if _recorder is not None:
        _recorder.record(name, attributes, seconds, parent, failed)


def headers() -> Mapping[str, str]:
    """What a request to another process has to say, so that it takes part in the trace."""
    return _NO_HEADERS if _recorder is None else _recorder.headers()


def context() -> bytes | None:
    """The place of the span that is open here: its trace 16 bytes, the span 8, flags 1. None without one, or
    if nobody keeps it."""
    return None if _recorder is None else _recorder.context()
