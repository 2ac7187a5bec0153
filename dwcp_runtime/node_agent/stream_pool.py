"""How the transfers of one agent share its streams. Pure."""

from __future__ import annotations


class StreamPool:
    """Streams of all transfers of an agent together: never more than `most` (`amst.maxStreams`).

    Every transfer has at least one stream, so at most `most` can be in. Beyond that the streams are shared
    max-min fairly: no transfer gets more than it wants, and those that want more than there is get equal
    numbers, or one more than the others.
    """

    def __init__(self, max_streams: int) -> None:
        self._demand: dict[str, int] = {}
        self.resize(max_streams)

    @property
    def transfers(self) -> int:
        return len(self._demand)

    def resize(self, max_streams: int) -> None:
        """Transfers that are in stay in, also where they are more than `most` now."""
        self._max_streams = max(max_streams, len(self._demand))

    def join(self, transfer: str) -> bool:
        """Let a transfer in; False if every stream is somebody's only one."""
        if len(self._demand) >= self._max_streams:
            return False
        self._demand[transfer] = 1
        return True

    def set_demand(self, transfer: str, streams: int) -> None:
        self._demand[transfer] = max(1, streams)

    def leave(self, transfer: str) -> None:
        self._demand.pop(transfer, None)

    def share(self, transfer: str) -> int:
        """What a transfer that is in would get if it wanted everything: the bound for its controller."""
        demand = {**self._demand, transfer: self._max_streams}
        remaining, unsatisfied = self._max_streams, len(demand)
        # Whoever wants least is served first; what he leaves is for the others.
        for entry in sorted(demand.values()):
            if entry * unsatisfied > remaining:
                break
            remaining -= entry
            unsatisfied -= 1
        if not unsatisfied:
            return self._max_streams
        fair_share, remainder = divmod(remaining, unsatisfied)
        # Earlier ones come first where the last streams cannot be halved.
        competing = [entry for entry in demand if demand[entry] > fair_share]
        return fair_share + (competing.index(transfer) < remainder)
