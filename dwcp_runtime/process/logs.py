"""Structured logging: JSON lines by default, plain text on a terminal, and secrets always redacted.

An event has a short kebab-case name and fields. Pass facts as fields, not as sentences, so that both formats
carry the same information.
"""

from __future__ import annotations

import json
import logging
import re
import sys
import traceback
from datetime import UTC, datetime
from typing import Any, Final, TextIO

from charts_py.contract.program import terminal

ROOT: Final = "dwcp"
REDACTED: Final = "***"

_SECRET = re.compile(r"token|secret|password|private|authorization|credential", re.IGNORECASE)

_FIELDS: Final = "dwcp_fields"
_MAX_VALUE_LENGTH: Final = 4096
"""Longer values are truncated. Tracebacks are logged in full."""


def logger(name: str) -> logging.Logger:
    """Return the logger for a component, such as `admin`."""
    return logging.getLogger(f"{ROOT}.{name}")


def event(log: logging.Logger, name: str, /, *, level: int = logging.INFO, **fields: Any) -> None:
    """Log an event. Fields must be plain values, and fields whose names suggest a secret are redacted."""
    if log.isEnabledFor(level):
        log.log(level, name, extra={_FIELDS: fields})


def fault(log: logging.Logger, name: str, error: BaseException, /, **fields: Any) -> None:
    """Log an unexpected exception with its traceback."""
    trace = "".join(traceback.format_exception(error))
    event(log, name, level=logging.ERROR, error=f"{type(error).__name__}: {error}", trace=trace, **fields)


def configure(
    stream: TextIO | None = None, *, as_json: bool | None = None, level: int = logging.INFO
) -> logging.Handler:
    """Send the runtime's logs to `stream` (default: standard error), as JSON unless it is a terminal.

    Return the handler, so that a test can remove it.
    """
    stream = stream or sys.stderr
    if as_json is None:
        as_json = not stream.isatty()
    handler = _BestEffortHandler(stream)
    handler.setFormatter(JsonFormatter() if as_json else PlainFormatter())
    root = logging.getLogger(ROOT)
    root.handlers = [handler]
    root.setLevel(level)
    root.propagate = False
    # Log the warnings and errors of libraries in the same format, and drop their other messages.
    logging.getLogger().handlers = [handler]
    logging.getLogger().setLevel(logging.WARNING)
    return handler


class JsonFormatter(logging.Formatter):
    """One JSON object per line: `ts` (RFC 3339, UTC), `level`, `logger`, `event`, then the fields."""

    def format(self, record: logging.LogRecord) -> str:
        head = {
            "ts": _timestamp(record),
            "level": record.levelname.lower(),
            "logger": record.name,
            "event": record.getMessage(),
        }
        fields = {key: value for key, value in _fields(record).items() if key not in head}
        return json.dumps({**head, **fields}, default=str, ensure_ascii=True)


class PlainFormatter(logging.Formatter):
    """Formats `HH:MM:SS level event key=value ...` for a terminal.

    Control characters are escaped, so that an untrusted name can neither forge a line nor control the
    terminal.
    """

    def format(self, record: logging.LogRecord) -> str:
        fields = _fields(record)
        trace = fields.pop("trace", None)
        parts = [
            _timestamp(record)[11:19],
            f"{record.levelname.lower():7}",
            terminal.escape_line(record.getMessage()),
        ]
        parts += [f"{key}={_format_value(value)}" for key, value in fields.items()]
        text = " ".join(parts)
        return f"{text}\n{terminal.escape_text(trace.rstrip())}" if isinstance(trace, str) else text


class _BestEffortHandler(logging.StreamHandler[TextIO]):
    """Ignores write errors, because a logging failure must not abort the operation being logged."""

    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802 - the name is logging's
        pass


def _timestamp(record: logging.LogRecord) -> str:
    moment = datetime.fromtimestamp(record.created, UTC)
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _fields(record: logging.LogRecord) -> dict[str, Any]:
    fields = dict(getattr(record, _FIELDS, {}))
    if record.exc_info and record.exc_info[1] is not None:
        fields["trace"] = "".join(traceback.format_exception(record.exc_info[1]))
    return {key: _sanitize(key, value) for key, value in fields.items()}


def _sanitize(key: str, value: Any) -> Any:
    if _SECRET.search(key):
        return REDACTED
    if isinstance(value, dict):
        return {str(inner): _sanitize(str(inner), entry) for inner, entry in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [_sanitize(key, entry) for entry in value]
    if isinstance(value, bytes | bytearray | memoryview):
        return f"{len(value)} bytes"
    if value is None or isinstance(value, bool | int | float):
        return value
    text = str(value)
    return text if len(text) <= _MAX_VALUE_LENGTH or key == "trace" else text[: _MAX_VALUE_LENGTH - 3] + "..."


def _format_value(value: Any) -> str:
    text = value if isinstance(value, str) else json.dumps(value, default=str)
    if isinstance(value, str) and (not text or any(c in text for c in ' "=') or not text.isprintable()):
        return json.dumps(text, ensure_ascii=not text.isprintable())
    return text
