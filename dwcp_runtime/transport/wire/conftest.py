"""Helpers for tests that decode frames."""

from dwcp_runtime.transport.wire.frame_decoder import Event, FrameDecoder, _Phase
from dwcp_runtime.transport.wire.limits import BLOCK_HEADER


def feed(decoder: FrameDecoder, data: bytes | bytearray) -> list[Event]:
    """Feed `data` to the decoder and return the resulting events. Each BLOCK body gets a new buffer."""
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
