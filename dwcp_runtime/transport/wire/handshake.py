"""The state machine that starts every connection: the peers exchange the preamble and HELLO. No I/O."""

from __future__ import annotations

from dwcp_runtime.transport.wire import limits, preamble
from dwcp_runtime.transport.wire.capabilities import ALL, Agreement, Capability, Offer, agree
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived, FrameDecoder
from dwcp_runtime.transport.wire.frames import Error, Hello


def error_without_handshake(error: DwcpError) -> bytes:
    """Return the bytes that an acceptor sends to a peer if only one of the two uses TLS."""
    return preamble.LOCAL_PREAMBLE + encode(Error.from_error(error))


class Handshake:
    """One side of a connection, from its first byte until the parameters are negotiated.

    Send the result of `data_to_send()` after construction and after every call, even one that raised. Pass in
    bytes with `get_buffer()` and `buffer_updated(n)`, which never read beyond the handshake.

    The initiator sends its preamble and HELLO together: there is only one protocol version, and this saves a
    round trip. The acceptor sends nothing until it has seen the magic bytes, because the client may be using
    another protocol; only a TLS client gets an error. With `refusal`, the acceptor reads the peer's preamble,
    sends that error instead of HELLO, and raises it. An unauthorized peer thus learns the reason and nothing
    else.

    Methods raise `DwcpError`: `not-dwcp`, `version`, `malformed`, `oversized`, `corrupt`, `closed`, the
    peer's error, or `refusal`. Every later call raises the same error.
    """

    def __init__(self, *, initiator: bool, offer: Offer, refusal: DwcpError | None = None) -> None:
        hello = Hello(
            capabilities=offer.capabilities,
            max_block=offer.max_block,
            max_streams=offer.max_streams,
            agent=offer.agent,
        )
        self._preamble_and_hello = preamble.LOCAL_PREAMBLE + encode(hello)
        self._initiator = initiator
        self._offer = offer
        self._refusal = refusal
        self._has_preamble = False
        """Whether the peer's preamble has arrived and is valid."""
        self._preamble_buffer = memoryview(bytearray(limits.PREAMBLE))
        self._filled = 0
        self._decoder = FrameDecoder(role=ConnectionRole.HELLO, max_block=limits.MIN_BLOCK)
        self._outgoing = bytearray(self._preamble_and_hello if initiator else b"")
        self._error: DwcpError | None = None
        self.agreement: Agreement | None = None

    def data_to_send(self) -> bytes:
        """Return and clear the bytes that are waiting to be sent."""
        data = bytes(self._outgoing)
        self._outgoing.clear()
        return data

    def get_buffer(self) -> memoryview:
        self._require_in_progress()
        return self._decoder.get_buffer() if self._has_preamble else self._preamble_buffer[self._filled :]

    def buffer_updated(self, count: int) -> Agreement | None:
        """Process `count` bytes written to `get_buffer()`. Return the agreement once there is one."""
        self._require_in_progress()
        try:
            if not self._has_preamble:
                self._extend_preamble(count)
            elif isinstance(event := self._decoder.buffer_updated(count), FrameArrived):
                self._complete(event.frame)
        except DwcpError as error:
            self._fail(error)
            raise
        return self.agreement

    def eof(self) -> None:
        """Signal that the peer closed the connection during the handshake. Always raises `closed`."""
        self._require_in_progress()
        position = "before its HELLO was complete"
        if not self._has_preamble:
            position = f"after {self._filled} of {limits.PREAMBLE} bytes of its preamble"
        self._error = DwcpError(ErrorCode.CLOSED, f"handshake: the peer closed the connection {position}")
        raise self._error

    def abort(self, error: DwcpError) -> None:
        """Fail the handshake for a local reason, such as a timeout.

        If the peer's preamble has been accepted, `data_to_send` then returns an ERROR frame.
        """
        self._fail(error)

    def _require_in_progress(self) -> None:
        if self._error is not None:
            raise self._error.with_traceback(None)
        if self.agreement is not None:
            raise RuntimeError("the handshake is complete; pass further bytes to a frame decoder")

    def _extend_preamble(self, count: int) -> None:
        self._filled += count
        # Another protocol's first message may be shorter than a preamble, so waiting for the rest could hang.
        if not preamble.could_be_dwcp(self._preamble_buffer[: self._filled]):
            error = preamble.not_dwcp_error(bytes(self._preamble_buffer[: self._filled][:4]))
            # A TLS handshake starts with this byte (RFC 8446, section 5.1). A plaintext response shows a TLS
            # client what is wrong.
            if not self._initiator and self._preamble_buffer[0] == 0x16:
                self._outgoing += error_without_handshake(error)
            raise error
        if self._filled < limits.PREAMBLE:
            return
        if not self._initiator:
            self._outgoing += preamble.LOCAL_PREAMBLE
        preamble.check(self._preamble_buffer)
        self._has_preamble = True
        if self._refusal is not None:
            raise self._refusal
        if not self._initiator:
            self._outgoing += self._preamble_and_hello[len(preamble.LOCAL_PREAMBLE) :]

    def _complete(self, frame: object) -> None:
        if isinstance(frame, Error):
            raise frame.to_error()
        assert isinstance(frame, Hello), "the connection role allows no other frame"
        peer = Offer(
            capabilities=Capability(frame.capabilities & ALL),
            max_block=frame.max_block,
            max_streams=frame.max_streams,
        )
        # Every connection of 3.7.0 and later offers STALLS. Earlier peers would lose attributes, retention
        # settings and respelled files. Both sides show this message.
        if Capability.STALLS not in peer.capabilities:
            raise DwcpError(
                ErrorCode.VERSION,
                "the two sides cannot work together, because one runs a NovaCron release before 3.7; run "
                "`dwcp --version` on both, and upgrade that one",
            )
        self.agreement = agree(self._offer, peer)

    def _fail(self, error: DwcpError) -> None:
        self._error = error
        if self._has_preamble and not error.from_peer:
            self._outgoing += encode(Error.from_error(error))
