"""The transfers that a command needs for many files, as one: what its user sees."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, Final

from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.send.sender import Sender

_SUMMED_FIELDS: Final = (
    *("resumed", "wire", "resent", "duplicated", "streams", "lost_streams"),
    *("segments", "retransmits", "encoding_failures"),
)
_SUMMED_MAPPINGS: Final = ("limited", "blocks", "block_file", "block_wire")


class CombinedProgress:
    """Adds up transfers to `peer`, which together are called `name`. Sizes are bytes of files."""

    def __init__(self, *, name: str, peer: str) -> None:
        self.size = 0
        self._done = 0
        self._ended = Progress(transfer="", name=name, peer=peer, direction="out", state=State.DONE)
        """The transfers that have ended."""
        self._running: dict[Sender, bool] = {}
        """Those that run, and whether they carry contents of files."""

    @contextmanager
    def watch(self, sender: Sender, *, carries_content: bool) -> Iterator[None]:
        self._running[sender] = carries_content
        try:
            yield
        finally:
            del self._running[sender]
            ended = sender.progress()
            self._ended = add_progress(self._ended, ended)
            if (
                carries_content
                and ended.state is not State.DONE
                and (not sender.error or sender.error.retryable)
            ):
                # It waits at the receiver for the next try.
                self._done += ended.durable

    def record_sent(self, size: int) -> None:
        """The receiver has files that it got from this command."""
        self._done += size

    def record_already_present(self, size: int) -> None:
        """The receiver had files before."""
        self._done += size
        self._ended = replace(self._ended, resumed=self._ended.resumed + size)

    def snapshot(self, elapsed: float) -> Progress:
        """All of it. The state is that of what runs."""
        total, arrived = self._ended, self._done
        state, errors = State.CONNECTING, []
        for sender, carries_content in self._running.items():
            current = sender.progress()
            total = add_progress(total, current)
            arrived += current.durable if carries_content else 0
            state = State.RUNNING if current.state is State.RUNNING else state
            errors += [(current.error, current.code)] if current.error else []
        durable = min(self.size, arrived)
        error, code = errors[0] if errors else (None, None)
        return replace(
            total,
            state=state,
            size=self.size,
            durable=durable,
            elapsed=elapsed,
            rate=max(0, durable - total.resumed) / elapsed if elapsed else 0.0,
            streams=total.streams if self._running else 0,
            error=error,
            code=code,
        )


def add_progress(before: Progress, other: Progress) -> Progress:
    """Two transfers as one: counters are added, and the rest is as the other one has it."""
    sums = {name: getattr(before, name) + getattr(other, name) for name in _SUMMED_FIELDS}
    by_kind = {
        name: dict(Counter(getattr(before, name)) + Counter(getattr(other, name)))
        for name in _SUMMED_MAPPINGS
    }
    peak_streams = max(before.most_streams, other.most_streams)
    counters: dict[str, Any] = {**sums, **by_kind}
    return replace(other, transfer=before.transfer, name=before.name, most_streams=peak_streams, **counters)
