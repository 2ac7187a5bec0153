"""Connection roles, and the frames that may arrive on a connection in each role."""

from __future__ import annotations

from enum import Enum
from typing import Final

from dwcp_runtime.transport.wire import frames
from dwcp_runtime.transport.wire.capabilities import NONE, Capability
from dwcp_runtime.transport.wire.frames import BlockHeader, Codec, Frame


class ConnectionRole(Enum):
    """The purpose of a connection, and which side sends the frames that a decoder reads from it."""

    HELLO = "a connection before the HELLO exchange"
    UNDECIDED = "a connection before its first request"
    CONTROL_FROM_SENDER = "the control connection, from the sender"
    CONTROL_FROM_RECEIVER = "the control connection, from the receiver"
    POINT_FROM_SENDER = "the control connection of a recovery point, from the sender"
    BUNDLES_FROM_SENDER = "the control connection of a series of bundles, from the sender"
    DATA_FROM_SENDER = "a data connection, from the sender"
    DATA_FROM_RECEIVER = "a data connection, from the receiver"
    REQUEST_FROM_SENDER = "the request connection, from the sender"
    REQUEST_FROM_RECEIVER = "the request connection, from the receiver"

    @property
    def is_data(self) -> bool:
        """Whether frames carry a stream number other than 0."""
        return self in (ConnectionRole.DATA_FROM_SENDER, ConnectionRole.DATA_FROM_RECEIVER)


def _types(*frame_classes: type[Frame] | type[BlockHeader]) -> frozenset[int]:
    return frozenset(frame_class.TYPE for frame_class in frame_classes)


_COMMON_FRAMES: Final = _types(frames.Error, frames.Ping, frames.Pong)
"""Frames that either side may send on any connection once its role is decided."""

_BLOCK_FRAMES: Final = _types(BlockHeader, frames.Zeros)
_SENDER_CONTROL_FRAMES: Final = _COMMON_FRAMES | _types(
    frames.Allocation,
    frames.Trace,
    frames.Origin,
    frames.Query,
    frames.Ends,
    frames.Finish,
    frames.Cancel,
)

ROLE_BY_FIRST_FRAME: Final[dict[int, ConnectionRole]] = {
    frames.Open.TYPE: ConnectionRole.CONTROL_FROM_SENDER,
    frames.Unpack.TYPE: ConnectionRole.CONTROL_FROM_SENDER,
    frames.Put.TYPE: ConnectionRole.CONTROL_FROM_SENDER,
    frames.Attach.TYPE: ConnectionRole.DATA_FROM_SENDER,
    frames.Get.TYPE: ConnectionRole.REQUEST_FROM_RECEIVER,
    frames.Ask.TYPE: ConnectionRole.REQUEST_FROM_RECEIVER,
}
"""The role that an undecided connection takes from its first frame. After CALL, the handshake restarts with
the sides swapped.
"""

ALLOWED_FRAMES: Final[dict[ConnectionRole, frozenset[int]]] = {
    ConnectionRole.HELLO: _types(frames.Hello, frames.Error),
    ConnectionRole.UNDECIDED: frozenset(ROLE_BY_FIRST_FRAME) | _types(frames.Call, frames.Error),
    ConnectionRole.CONTROL_FROM_SENDER: _SENDER_CONTROL_FRAMES,
    ConnectionRole.POINT_FROM_SENDER: _SENDER_CONTROL_FRAMES
    | _BLOCK_FRAMES
    | _types(frames.Open, frames.Changes, frames.Review),
    ConnectionRole.BUNDLES_FROM_SENDER: _SENDER_CONTROL_FRAMES | _BLOCK_FRAMES | _types(frames.Unpack),
    ConnectionRole.CONTROL_FROM_RECEIVER: _COMMON_FRAMES
    | _types(
        frames.Opened,
        frames.Have,
        frames.HaveZeros,
        frames.Answer,
        frames.Durable,
        frames.Resend,
        frames.Report,
        frames.Stalled,
        frames.Unpacked,
        frames.Finished,
        frames.Cancel,
        frames.Drain,
    ),
    ConnectionRole.DATA_FROM_SENDER: _COMMON_FRAMES | _BLOCK_FRAMES,
    ConnectionRole.DATA_FROM_RECEIVER: _COMMON_FRAMES | _types(frames.Attached),
    ConnectionRole.REQUEST_FROM_SENDER: _COMMON_FRAMES | _types(frames.Call, frames.Reply, frames.Stalled),
    ConnectionRole.REQUEST_FROM_RECEIVER: _COMMON_FRAMES,
}

CODEC_CAPABILITIES: Final[dict[Codec, Capability]] = {
    Codec.RAW: NONE,
    Codec.ZSTD: Capability.ZSTD,
    Codec.PREFIX: Capability.PREFIX,
    # Page operations refer to the baseline or to known pages, so either capability enables them.
    Codec.PAGES: Capability.PREFIX | Capability.REFERENCES,
}
"""A codec requires at least one of these capabilities to be negotiated. `NONE` means that it is always
allowed.
"""
