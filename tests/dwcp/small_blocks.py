"""Run `dwcp` with the protocol's smallest block size, and with a receiver that counts its data streams.

Tests that need many streams with little memory run this module as their program.
"""

import sys

from dwcp_runtime.transport.wire import limits

limits.DEFAULT_BLOCK = limits.MIN_BLOCK  # type: ignore[misc]

from dwcp_runtime.cli import dwcp  # noqa: E402 - must follow the change of the block size

if sys.argv[1] == "receive":
    from dwcp_runtime.transport.connection.frame_connection import FrameConnection
    from dwcp_runtime.transport.receive import receiver
    from dwcp_runtime.transport.wire.frames import Attach

    class CountingReceiver(receiver.Receiver):
        """Prints the highest number of concurrent streams when it is closed."""

        _active_streams = 0
        _peak_streams = 0

        async def _attach(self, connection: FrameConnection, attach: Attach) -> None:
            self._active_streams += 1
            self._peak_streams = max(self._peak_streams, self._active_streams)
            try:
                await super()._attach(connection, attach)
            finally:
                self._active_streams -= 1

        def close(self) -> None:
            print(f"streams at once: {self._peak_streams}", file=sys.stderr)
            super().close()

    receiver.Receiver = CountingReceiver  # type: ignore[misc]

raise SystemExit(dwcp.main())
