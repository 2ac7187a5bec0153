"""Decide whether a transfer without BBR needs more streams right after its start. No I/O.

CUBIC and Reno slow down for every lost packet, so a lossy path needs many streams, and `stream_controller`
takes several seconds to find that out. Starting every transfer with many streams would save that time, but on
a path that is already full, they only cost memory and retransmissions.
"""

from __future__ import annotations

from typing import Final

from dwcp_runtime.transport.send.pacing import SHORT_RTT_SECONDS, target_queue_seconds
from dwcp_runtime.transport.send.request import BYTES_PER_STREAM
from dwcp_runtime.transport.send.stream import STALL_SECONDS
from dwcp_runtime.transport.send.stream_readings import Reading

WINDOW_SECONDS: Final = 2.0
"""Only loss in this first part of a transfer counts. After it, the controller is about to add streams itself,
and restarting its search would delay that.
"""


def is_slowed_by_loss(reading: Reading) -> bool:
    """Return whether a long path lost packets although it has no queue, and is therefore not full."""
    if not reading.retransmitted or reading.rtt is None or reading.min_rtt <= SHORT_RTT_SECONDS:
        return False
    return reading.rtt - reading.min_rtt < target_queue_seconds(reading.min_rtt)


def useful_streams(*, remaining_bytes: int, bytes_per_second: float, block_size: int) -> int:
    """Return the most streams that are worth their handshakes and that cannot stall each other.

    A traffic policer also drops packets without a queue. More streams then gain nothing, so each must be able
    to send a block in time at its share of the current rate.
    """
    return min(remaining_bytes // BYTES_PER_STREAM, int(bytes_per_second * STALL_SECONDS / 2 / block_size))
