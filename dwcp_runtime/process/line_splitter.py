"""Lines out of pieces, as a stream brings them. Pure."""

from __future__ import annotations

from collections.abc import Iterator


class Lines:
    """Each byte is copied once, however many pieces a line has."""

    def __init__(self) -> None:
        self._begun: list[bytes] = []

    def of(self, piece: bytes) -> Iterator[bytes]:
        """The lines that end in `piece`, without their line feeds. Take all of them before the next piece."""
        *ends, rest = piece.split(b"\n")
        for end in ends:
            self._begun.append(end)
            yield self.rest()
        if rest:
            self._begun.append(rest)

    def rest(self) -> bytes:
        begun, self._begun = self._begun, []
        return b"".join(begun)
