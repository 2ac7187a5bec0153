"""Which frames may arrive on which kind of connection."""

from __future__ import annotations

from enum import Enum
from typing import Final

from dwcp_runtime.transport.wire import frames
from dwcp_runtime.transport.wire.capabilities import NONE, Capability
from dwcp_runtime.transport.wire.frames import BlockHeader, Codec, Frame


class Lane(Enum):
    """What a decoder reads: the kind of connection and who writes to it."""

    HELLO = "a connection before the HELLO exchange"
    UNDECIDED = "a connection before its first request"
    CONTROL_FROM_SENDER = "the control connection, from the sender"
    CONTROL_FROM_RECEIVER = "the control connection, from the receiver"
    POINT_FROM_SENDER = "the control connection of a recovery point, from the sender"
    DATA_FROM_SENDER = "a data connection, from the sender"
    DATA_FROM_RECEIVER = "a data connection, from the receiver"
    REQUEST_FROM_SENDER = "the request connection, from the sender"
    REQUEST_FROM_RECEIVER = "the request connection, from the receiver"

    @property
    def is_data(self) -> bool:
        """Whether frames bear the number of a stream instead of 0."""
        return self in (Lane.DATA_FROM_SENDER, Lane.DATA_FROM_RECEIVER)


def _types(*kinds: type[Frame] | type[BlockHeader]) -> frozenset[int]:
    return frozenset(kind.TYPE for kind in kinds)


_ALWAYS: Final = _types(frames.Error, frames.Ping, frames.Pong)
"""Frames that either side may send on any connection that has its purpose."""

_BLOCKS: Final = _types(BlockHeader, frames.Zeros)
_FROM_SENDER: Final = _ALWAYS | _types(
    frames.Allocation,
    frames.Trace,
    frames.Origin,
    frames.Query,
    frames.Ends,
    frames.Finish,
    frames.Cancel,
)

DECIDES: Final[dict[int, Lane]] = {
    frames.Open.TYPE: Lane.CONTROL_FROM_SENDER,
    frames.Unpack.TYPE: Lane.CONTROL_FROM_SENDER,
    frames.Put.TYPE: Lane.CONTROL_FROM_SENDER,
    frames.Attach.TYPE: Lane.DATA_FROM_SENDER,
    frames.Get.TYPE: Lane.REQUEST_FROM_RECEIVER,
    frames.Ask.TYPE: Lane.REQUEST_FROM_RECEIVER,
}
"""What an undecided connection becomes by its first frame. After CALL it begins anew, the other way round."""

MAY_ARRIVE: Final[dict[Lane, frozenset[int]]] = {
    Lane.HELLO: _types(frames.Hello, frames.Error),
    Lane.UNDECIDED: frozenset(DECIDES) | _types(frames.Call, frames.Error),
    Lane.CONTROL_FROM_SENDER: _FROM_SENDER,
    Lane.POINT_FROM_SENDER: _FROM_SENDER | _BLOCKS | _types(frames.Open, frames.Changes, frames.Review),
    Lane.CONTROL_FROM_RECEIVER: _ALWAYS
    | _types(
        frames.Opened,
        frames.Have,
        frames.Answer,
        frames.Durable,
        frames.Resend,
        frames.Report,
        frames.Unpacked,
        frames.Finished,
        frames.Cancel,
        frames.Drain,
    ),
    Lane.DATA_FROM_SENDER: _ALWAYS | _BLOCKS,
    Lane.DATA_FROM_RECEIVER: _ALWAYS | _types(frames.Attached),
    Lane.REQUEST_FROM_SENDER: _ALWAYS | _types(frames.Call, frames.Told),
    Lane.REQUEST_FROM_RECEIVER: _ALWAYS,
}

CODEC_NEEDS: Final[dict[Codec, Capability]] = {
    Codec.RAW: NONE,
    Codec.ZSTD: Capability.ZSTD,
    Codec.PREFIX: Capability.PREFIX,
    # Page operations refer to the baseline or to known pages; either is reason enough to speak them.
    Codec.PAGES: Capability.PREFIX | Capability.REFERENCES,
}
"""The capabilities of which at least one must have been agreed on for a codec; NONE: it needs none."""
