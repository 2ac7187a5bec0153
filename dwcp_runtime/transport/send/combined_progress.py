"""The transfers that a command needs for many files, as one: what its user sees."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, Final

from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.send.sender import Sender

_ADDED: Final = (
    *("resumed", "wire", "resent", "duplicated", "streams", "lost_streams"),
    *("segments", "retransmits", "encoding_failures"),
)
_ADDED_BY_KIND: Final = ("limited", "blocks", "block_file", "block_wire")


class JointProgress:
    """Adds up transfers to `peer`, which together are called `name`. Sizes are bytes of files."""

    def __init__(self, *, name: str, peer: str) -> None:
        self.size = 0
        self._done = 0
        self._ended = Progress(transfer="", name=name, peer=peer, direction="out", state=State.DONE)
        """The transfers that have ended."""
        self._running: dict[Sender, bool] = {}
        """Those that run, and whether they carry contents of files."""

    @contextmanager
    def watch(self, sender: Sender, *, carries: bool) -> Iterator[None]:
        self._running[sender] = carries
        try:
            yield
        finally:
            del self._running[sender]
            ended = sender.progress()
            self._ended = added(self._ended, ended)
            if carries and ended.state is not State.DONE and (not sender.error or sender.error.retryable):
                # It waits at the receiver for the next try.
                self._done += ended.durable

    def note_sent(self, size: int) -> None:
        """The receiver has files that it got from this command."""
        self._done += size

    def note_had(self, size: int) -> None:
        """The receiver had files before."""
        self._done += size
        self._ended = replace(self._ended, resumed=self._ended.resumed + size)

    def now(self, elapsed: float) -> Progress:
        """All of it. The state is that of what runs."""
        found, arrived = self._ended, self._done
        state, errors = State.CONNECTING, []
        for sender, carries in self._running.items():
            one = sender.progress()
            found = added(found, one)
            arrived += one.durable if carries else 0
            state = State.RUNNING if one.state is State.RUNNING else state
            errors += [(one.error, one.code)] if one.error else []
        durable = min(self.size, arrived)
        error, code = errors[0] if errors else (None, None)
        return replace(
            found,
            state=state,
            size=self.size,
            durable=durable,
            elapsed=elapsed,
            rate=max(0, durable - found.resumed) / elapsed if elapsed else 0.0,
            streams=found.streams if self._running else 0,
            error=error,
            code=code,
        )


def added(before: Progress, other: Progress) -> Progress:
    """Two transfers as one: counters are added, and the rest is as the other one has it."""
    sums = {name: getattr(before, name) + getattr(other, name) for name in _ADDED}
    by_kind = {
        name: dict(Counter(getattr(before, name)) + Counter(getattr(other, name))) for name in _ADDED_BY_KIND
    }
    most = max(before.most_streams, other.most_streams)
    counters: dict[str, Any] = {**sums, **by_kind}
    return replace(other, transfer=before.transfer, name=before.name, most_streams=most, **counters)
