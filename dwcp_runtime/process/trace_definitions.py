"""The constants and types that the tracing API (`traces`) shares with its implementation (`spans`)."""

from collections.abc import Mapping
from typing import Final

ENDPOINT_VARIABLE: Final = "OTEL_EXPORTER_OTLP_ENDPOINT"
"""The environment variable with the collector's URL (OTLP over HTTP)."""

PARENT_HEADER: Final = "traceparent"
"""The header that makes a request part of a trace (W3C Trace Context)."""

Attributes = Mapping[str, str | int | float | None]
"""Span attributes by name. Attributes whose value is None are omitted."""
