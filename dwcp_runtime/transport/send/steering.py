"""Steer a transfer by its measurements.

Choose the stream count and compression level, and identify the bottleneck.

The decisions are made without I/O in `stream_controller`, `level_selector` and `bottleneck`. This module
supplies their inputs and applies their results.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Callable, Collection
from typing import Final

from dwcp_runtime.encoding.encoded import Codec
from dwcp_runtime.encoding.level_selector import LevelSelector
from dwcp_runtime.transport.connection import socket_options, tcp_info
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.progress import Limit
from dwcp_runtime.transport.send import lossy_start
from dwcp_runtime.transport.send.block_feed import WORKERS, BlockFeed, ReadyBlock
from dwcp_runtime.transport.send.bottleneck import Interval, LimitedTime
from dwcp_runtime.transport.send.endgame import StreamLoad
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.pacing import Pacer, RandomLossDetector
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.stream import STALL_SECONDS, SendStream
from dwcp_runtime.transport.send.stream_controller import (
    LIFTABLE_LIMITS,
    Sample,
    StreamBounds,
    StreamController,
)
from dwcp_runtime.transport.send.stream_readings import Reading, StreamReadings
from dwcp_runtime.transport.wire.frames import Report
from dwcp_runtime.transport.wire.limits import MAX_STREAMS

INITIAL_STREAMS: Final = 8
"""The initial number of streams. Together they find a path's rate in a few round trips, even if loss slows
each one down. The controller reduces the number if fewer are enough.
"""

MAX_BBR_STREAMS: Final = 8
"""Maximum number of streams under BBR, which does not slow down on loss.

More streams only fill the queue at the bottleneck link and lose what overflows. On a 1 Gbit/s link with 150
ms RTT and 1% loss, iperf3 reaches 74 Mbit/s with one stream, 786 with 8 and 609 with 32.
"""

MAX_LOSSY_BBR_STREAMS: Final = 16
"""Maximum number of streams under BBR on a path with random loss.

On a 1 Gbit/s link with 150 ms RTT and 1% loss, 625 MB took 13 to 17 s with 8 streams and 8.4 to 9.3 s with
16.
"""

MAX_FAST_PATH_RTT_SECONDS: Final = 0.005
"""A path with at most this RTT may be as fast as memory. Sending uncompressed blocks shows whether it is."""

ASSUMED_WAN_BYTES_PER_SECOND: Final = 25e6
"""The assumed rate of a path with a longer RTT, until it is measured.

Probing it with uncompressed blocks would cost as many bytes as the whole delta of a disk image.
"""

BBR_WARMUP_SECONDS: Final = 20.0
"""Under BBR, keep the initial number of streams for this long, because they already fill the path. Only
longer transfers benefit from testing whether fewer are enough.
"""

HOLD_SECONDS: Final = 6.0
"""Stop changing the number of streams this long before the expected end, because testing another number takes
as long.
"""

MAX_BLOCK_SECONDS: Final = STALL_SECONDS / 4
"""The longest that one block may take at a stream's share of a rate limit. It is well below `STALL_SECONDS`,
after which the stream is closed.
"""

_LATEST_WEIGHT: Final = 0.2
"""The weight of the latest interval in the displayed rate. Older intervals fade within about a second."""

_SECONDS_PER_MICROSECOND: Final = 1e-6


class SendSteering:
    """Holds the measurements of one transfer across its sessions.

    Rates are in bytes per second, and times in seconds.

    Args:
        available: Returns how many streams the agent's pool has left for this transfer.
        on_demand: Called with the number of streams that this transfer wants.
        share: Returns this transfer's current share of the agent's rate limit, in bits per second.
    """

    def __init__(
        self,
        request: SendRequest,
        *,
        available: Callable[[], int] = lambda: MAX_STREAMS,
        on_demand: Callable[[int], None] = lambda streams: None,
        share: Callable[[], int | None] = lambda: None,
    ) -> None:
        self.rate = 0.0
        self.rtt = 0.0
        self.retransmits = 0
        self.segments = 0
        self.congestion = ""
        self.peak_streams = 0
        self.limited = LimitedTime()
        self._request = request
        self._available = available
        self._on_demand = on_demand
        self._share = share
        self.receiver_max_streams = MAX_STREAMS
        self._limited_rate = False
        """Whether the streams are currently paced to a rate limit."""
        self.initial_streams = max(request.streams[0], min(INITIAL_STREAMS, request.streams[1]))
        self._controller = StreamController(start=self.initial_streams)
        self._level: LevelSelector | None = None
        self._readings = StreamReadings()
        self._began: float | None = None
        self._delivered = 0
        self._link_rate = 0.0
        """The best rate of any interval, decaying by a tenth with each interval."""
        self._guessed = False
        """Whether the level choice has been given an initial estimate of the path's rate, if it needs one."""
        self._low_latency = False
        self.loads: list[StreamLoad] = []
        self._pacer: Pacer[SendStream] = Pacer()
        self._loss = RandomLossDetector()
        self._tuned_buffer = socket_options.max_autotuned_send_buffer()
        self._feed: BlockFeed | None = None
        self._last: tuple[float, float, float, float, float, float, int] | None = None
        self.reports: list[Report] = []

    def configure_encoding(self, *, threads: int, references: bool) -> None:
        """Set up the level choice at the start of a session.

        `threads` is the number of blocks that are encoded concurrently, and `references` is whether blocks
        may reference existing data.
        """
        if self._request.level and self._level is None:
            self._level = LevelSelector(
                ceiling=self._request.level,
                threads=threads,
                references=references,
                fast=self._low_latency and not references,
            )
            if references:
                self._pacer = Pacer(initial_rate=ASSUMED_WAN_BYTES_PER_SECOND / 2)

    @property
    def rate_limit(self) -> int | None:
        limits = [
            each
            for each in (self._request.rate_limit, self._request.current_rate_limit(), self._share())
            if each is not None
        ]
        return min(limits, default=None)

    @property
    def _allowed(self) -> int:
        """The maximum number of streams.

        Under a rate limit, each stream's share must be enough to send a block in time.
        """
        limit = self.rate_limit
        if limit is None:
            return self.receiver_max_streams
        return max(
            1, min(self.receiver_max_streams, int(limit * MAX_BLOCK_SECONDS / (8 * self._request.block_size)))
        )

    @property
    def _desired(self) -> int:
        return max(1, min(self._controller.desired, self._allowed))

    @property
    def level(self) -> int | None:
        return self._level.level if self._level else None

    def next_level(self) -> int | None:
        return self._level.next() if self._level else None

    def on_encoded(self, ready: ReadyBlock) -> None:
        """Report the CPU cost and compressed size of an encoded block to the level choice."""
        if self._level is not None and ready.encoded.codec is not Codec.ZERO:
            self._level.observe(
                ready.level, ready.encoded.raw_length, ready.encoded.body_length, ready.seconds
            )

    def socket_plan(self) -> SocketOptions:
        """Return the socket options for another data connection, based on the measured path."""
        size = socket_options.required_buffer_size(
            self._link_rate / self._desired, self.rtt, self._tuned_buffer
        )
        return SocketOptions(congestion=self._request.congestion, send_buffer=size)

    def on_connected(self, sock: socket.socket) -> None:
        """Inspect the new control connection. A low-latency path starts with one stream per worker."""
        info = tcp_info.read(sock)
        self._low_latency = info is not None and info.is_near
        if self._began is None and self._low_latency:
            count = min(self.initial_streams, WORKERS)
            self._controller = StreamController(start=max(self._request.streams[0], count))

    def prepare_socket(self, sock: socket.socket) -> None:
        """Apply the rate limit to a new data connection, and record its congestion control algorithm."""
        if self.rate_limit is not None:
            self._pace(sock, self._desired)
        self.congestion = socket_options.congestion_control(sock)

    def _pace(self, sock: socket.socket, streams: int) -> None:
        limit = self.rate_limit
        # A pacing rate of 0 would stop the stream forever.
        socket_options.set_pacing_rate(sock, None if limit is None else max(1, limit // 8 // streams))

    def tick(self, now: float, streams: Collection[SendStream], feed: BlockFeed, file: FileState) -> int:
        """Take new measurements, and return the desired number of streams."""
        desired = self._decide(now, streams, feed, file)
        limited = self.rate_limit is not None
        if limited or self._limited_rate:
            for stream in streams:
                self._pace(stream.connection.channel.sock, max(desired, len(streams)))
        self._limited_rate = limited
        return desired

    def _decide(self, now: float, streams: Collection[SendStream], feed: BlockFeed, file: FileState) -> int:
        reading = self._readings.update(streams, file.block_size)
        self.loads = reading.loads
        self.segments += reading.segments
        self.retransmits += reading.segments_retransmitted
        self.rtt = self.rtt if reading.rtt is None else reading.rtt
        self._delivered += reading.acked
        seconds = self._attribute(now, len(streams), reading, feed, file)
        if seconds > 0:
            self._check_random_loss(now, reading)
            self._link_rate = max(reading.acked / seconds, 0.9 * self._link_rate)
            self._learn_link(reading.acked / seconds, seconds)
            self._check_lossy_start(now, reading, file)
        if self._is_warming_up(now) or self._nearly_done(file):
            return self._desired
        desired = self._controller.decide(
            Sample(
                now=now,
                delivered=self._delivered,
                rtt=self.rtt,
                loss=reading.loss,
                limit=self.limited.last or Limit.LINK,
                streams=len(streams),
            ),
            self._bounds(),
        )
        self._on_demand(desired)
        return desired

    def _learn_link(self, link_rate: float, seconds: float) -> None:
        """Report the link's rate over the last `seconds`, in bytes per second, to the level choice."""
        if self._level is None or self.rtt <= 0:
            return
        if not self._guessed and self.rtt > MAX_FAST_PATH_RTT_SECONDS:
            self._level.link(ASSUMED_WAN_BYTES_PER_SECOND, limited_by_encoder=False, seconds=seconds)
        self._guessed = True
        # If a disk is the bottleneck, the rate says nothing about the link.
        observed_rate = 0.0 if self.limited.last in (Limit.DISK_SOURCE, Limit.DISK_SINK) else link_rate
        self._level.link(
            observed_rate, limited_by_encoder=self.limited.last is Limit.ENCODER, seconds=seconds
        )
        self._level.sink(self.rate if self.limited.last is Limit.DISK_SINK else None)

    def pace(self, now: float, streams: Collection[SendStream]) -> None:
        """Keep BBR from pacing faster than data is delivered.

        Under a rate limit, pacing is already lower than that.
        """
        if self.congestion != "bbr" or self.rate_limit is not None:
            return
        infos = {
            stream: info for stream in streams if (info := tcp_info.read(stream.connection.channel.sock))
        }
        for stream, cap in self._pacer.update(now, infos, clean=not self._loss.detected).items():
            socket_options.set_pacing_rate(stream.connection.channel.sock, cap)

    def _check_random_loss(self, now: float, reading: Reading) -> None:
        """Under BBR, restart the controller with more streams once random packet loss is detected."""
        if self.congestion != "bbr" or self._loss.detected:
            return
        if not self._loss.update(now, reading.sent, reading.retransmitted, queued=self._pacer.queued):
            return
        desired = self._bounds().high
        self._controller = StreamController(start=desired)
        self._on_demand(desired)

    def _check_lossy_start(self, now: float, reading: Reading, file: FileState) -> None:
        """Without BBR, restart the controller with more streams if packet loss slows the first ones."""
        # Pacing to a rate limit keeps the queue empty, so an empty queue does not call for more streams.
        if self.congestion == "bbr" or self.rate_limit is not None:
            return
        if self._began is None or now - self._began > lossy_start.WINDOW_SECONDS:
            return
        if self.limited.last not in LIFTABLE_LIMITS or not lossy_start.is_slowed_by_loss(reading):
            return

        useful = lossy_start.useful_streams(
            remaining_bytes=file.size - file.durable,
            bytes_per_second=self._link_rate,
            block_size=file.block_size,
        )
        desired = min(self._request.lossy_start_streams, useful, self._bounds().high)
        if desired > self._controller.desired:
            self._controller = StreamController(start=desired)
            self._on_demand(desired)

    def _bounds(self) -> StreamBounds:
        low, high = self._request.streams
        if self.congestion == "bbr":
            high = max(low, min(high, MAX_LOSSY_BBR_STREAMS if self._loss.detected else MAX_BBR_STREAMS))
        return StreamBounds(minimum=low, maximum=high, available=min(self._available(), self._allowed))

    def _is_warming_up(self, now: float) -> bool:
        """Return whether a transfer under BBR is too young to test other stream counts."""
        self._began = now if self._began is None else self._began
        return self.congestion == "bbr" and now - self._began < BBR_WARMUP_SECONDS

    def _nearly_done(self, file: FileState) -> bool:
        """Return whether the rest of the transfer takes less time than testing another stream count."""
        return self.rate > 0 and (file.size - file.durable) / self.rate < HOLD_SECONDS

    def _attribute(
        self, now: float, streams: int, reading: Reading, feed: BlockFeed, file: FileState
    ) -> float:
        """Attribute the time since the last tick to a bottleneck, and return its length in seconds."""
        totals = (
            now,
            feed.starved_seconds,
            feed.source_seconds,
            feed.encoder_seconds,
            feed.sending_seconds,
            time.thread_time(),
            file.durable,
        )
        before, self._last = self._last, totals
        reports, self.reports = self.reports, []
        if before is None or feed is not self._feed:
            self._feed = feed
            return 0.0
        seconds, starved, read_seconds, encoding, sending, cpu, durable = (
            a - b for a, b in zip(totals, before, strict=True)
        )
        if seconds <= 0:
            return 0.0
        self.rate += _LATEST_WEIGHT * (durable / seconds - self.rate)
        self.limited.add(
            Interval(
                seconds=seconds,
                streams=streams,
                starved=starved,
                busy=reading.busy,
                rwnd_limited=reading.rwnd_limited,
                sndbuf_limited=reading.sndbuf_limited,
                reading=read_seconds,
                encoding=encoding,
                loop_cpu=cpu,
                sending=sending,
                sink=sum(report.disk_sink for report in reports) * _SECONDS_PER_MICROSECOND,
                decoding=sum(report.decode for report in reports) * _SECONDS_PER_MICROSECOND,
                idle=sum(report.idle for report in reports) * _SECONDS_PER_MICROSECOND,
            )
        )
        return seconds
