import pytest

from dwcp_runtime.transport.progress import Limit
from dwcp_runtime.transport.send.bottleneck import Interval, limit_of


def interval(**times):
    return Interval(**{"seconds": 1.0, "streams": 4, "busy": 4.0, "loop_cpu": 0.3, **times})


@pytest.mark.parametrize(
    ("times", "limit"),
    [
        ({}, Limit.LINK),
        ({"starved": 3.0, "reading": 1.5, "encoding": 0.5}, Limit.DISK_SOURCE),
        ({"starved": 3.0, "reading": 0.5, "encoding": 1.5}, Limit.ENCODER),
        # Blocks wait a round trip for the receiver's responses to page queries.
        ({"starved": 3.0}, Limit.LINK),
        # Busy workers are not a bottleneck unless the streams are starved.
        ({"starved": 0.5, "reading": 2.0, "encoding": 2.0}, Limit.LINK),
        ({"rwnd_limited": 3.0, "sink": 0.9, "decoding": 0.1}, Limit.DISK_SINK),
        ({"rwnd_limited": 3.0, "sink": 0.1, "decoding": 0.2, "idle": 0.7}, Limit.RECEIVER_WINDOW),
        ({"rwnd_limited": 3.0, "sink": 0.1, "decoding": 0.9}, Limit.CPU),
        ({"rwnd_limited": 3.0}, Limit.RECEIVER_WINDOW),
        ({"rwnd_limited": 1.0, "sink": 1.0}, Limit.LINK),
        ({"sndbuf_limited": 3.0}, Limit.SEND_BUFFER),
        ({"sndbuf_limited": 1.0}, Limit.LINK),
        ({"sending": 2.5}, Limit.CPU),
        ({"sending": 1.5}, Limit.LINK),
        ({"loop_cpu": 0.95, "starved": 4.0, "reading": 4.0}, Limit.CPU),
        ({"starved": 4.0, "reading": 1.0, "rwnd_limited": 4.0, "sink": 1.0}, Limit.DISK_SOURCE),
        ({"streams": 0, "busy": 0.0}, Limit.LINK),
    ],
)
def test_interval_is_attributed_to_the_limit_that_took_most_stream_time(times, limit):
    assert limit_of(interval(**times)) is limit
