"""Lines out of pieces, as a stream brings them. Pure."""

from __future__ import annotations

from collections.abc import Iterator


class LineSplitter:
    """Each byte is copied once, however many pieces a line has."""

    def __init__(self) -> None:
        self._pending: list[bytes] = []

    def feed(self, chunk: bytes) -> Iterator[bytes]:
        """The lines that end in `piece`, without their line feeds. Take all of them before the next piece."""
        *line_ends, rest = chunk.split(b"\n")
        for line_end in line_ends:
            self._pending.append(line_end)
            yield self.flush()
        if rest:
            self._pending.append(rest)

    def flush(self) -> bytes:
        pending, self._pending = self._pending, []
        return b"".join(pending)
