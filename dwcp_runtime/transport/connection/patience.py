"""Give up on a receiver that answers PINGs, but reports that its volume hangs."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final

from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Frame, Ping, Pong, Report, Stalled

_DETECTION_SECONDS: Final = 2.0
"""A volume can hang for this long before the receiver starts to count."""

_REPORT_EXPIRY_SECONDS: Final = 3.0
"""A receiver that sends no further STALLED for this long has recovered."""


class ReceiverStalledError(DwcpError):
    """The receiver's volume hangs. A later attempt can resume the transfer."""

    def __init__(self, peer: str, seconds: int) -> None:
        super().__init__(
            ErrorCode.TIMEOUT,
            f"the volume of {peer} has not responded for {seconds} s; check its disk or its file server",
        )


class Patience:
    """Limits the wait for `peer` to `timeout` seconds in which its volume hangs and nothing progresses.

    Every frame with content counts as progress, and so does a change in the result of `activity`.
    """

    def __init__(self, timeout: float, peer: str, activity: Callable[[], object] = lambda: None) -> None:
        self._activity = activity
        self._last_activity = activity()
        self._timeout = timeout
        self._peer = peer
        self._waited = 0.0
        self._reported_at: float | None = None

    @property
    def is_receiver_stalled(self) -> bool:
        return self._reported_at is not None and time.monotonic() - self._reported_at < _REPORT_EXPIRY_SECONDS

    async def next_frame(self, connection: FrameConnection) -> Frame | None:
        """Like `FrameConnection.next_frame`, but raise ReceiverStalledError when the time is up."""
        started = time.monotonic()
        frame = await connection.next_frame()
        # Count only the time spent here. A report that was queued while this side was busy may be outdated.
        self._waited += time.monotonic() - started
        if isinstance(frame, Stalled):
            self._reported_at = time.monotonic()
            if (activity := self._activity()) != self._last_activity:
                self._last_activity, self._waited = activity, 0.0
            if min(frame.seconds, self._waited) + _DETECTION_SECONDS >= self._timeout:
                raise ReceiverStalledError(self._peer, frame.seconds)
        elif not isinstance(frame, Ping | Pong | Report):
            self._waited = 0.0
        return frame
