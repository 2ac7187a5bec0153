"""What tests of frames share."""

from dwcp_runtime.transport.wire.frame_decoder import Event, FrameDecoder, _Phase
from dwcp_runtime.transport.wire.limits import BLOCK_HEADER


def feed(decoder: FrameDecoder, data: bytes | bytearray) -> list[Event]:
    """All that `data` completes, in order. Each BLOCK that goes on gets a buffer of its own."""
    events: list[Event] = []
    rest = memoryview(data)
    while rest:
        if decoder._phase is _Phase.AWAITING_BUFFER:
            decoder.provide_body_buffer(memoryview(bytearray(decoder._length - BLOCK_HEADER)))
        target = decoder.get_buffer()
        count = min(len(target), len(rest))
        target[:count] = rest[:count]
        rest = rest[count:]
        if (event := decoder.buffer_updated(count)) is not None:
            events.append(event)
    return events
