"""All sizes and limits of the wire protocol, each with its reason. Sizes are in bytes."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.encoding import block_digest, pages

HEADER: Final = 16
"""Frame header: type u8, flags u8, stream u16, length u32, tag u64."""

PREAMBLE: Final = 8
"""The magic bytes and the version range. This never changes, so any version can reject any other with a clear
error.
"""

BLOCK_HEADER: Final = 32
"""The fields of a BLOCK before its body. There is no other overhead: RAW is always possible, so no body is
longer than its decoded content, and a buffer of one block fits any body.
"""

PAGE: Final = pages.PAGE
"""The unit of references and fingerprints: the page size of guests, and the usual cluster size of image
formats.
"""

MIN_BLOCK: Final = 64 * 1024
"""With smaller blocks, headers and per-block work outweigh the data."""

MAX_BLOCK: Final = 8 * 1024 * 1024
"""With larger blocks, a lost stream costs too much, and the buffers of 512 streams no longer fit on a
node.
"""

DEFAULT_BLOCK: Final = 1024 * 1024
"""Large enough for zstd's window at low levels, and small enough to spread a file across streams."""

MAX_STREAMS: Final = 512
"""The data connections of one transfer, and the upper bound of `amst.maxStreams`."""

MAX_INDEX: Final = 2**63 - 1
"""The limit for sizes, block indexes and the ends of runs: the largest signed 64-bit file offset."""

ID: Final = 16
"""The size of transfer IDs and tokens. A token is random, and 128 bits cannot be guessed. An ID is not
secret: the sender derives it from the file's metadata, so it is the same on a retry and differs between
files.
"""

DIGEST: Final = block_digest.DIGEST_BYTES
"""A block digest is the first 16 bytes of BLAKE3. At this scale, that resists both accidental and deliberate
collisions.
"""

CONTEXT: Final = 25
"""A trace context: 16 bytes of trace ID, 8 of span ID and 1 of flags."""

ROOT: Final = block_digest.ROOT_BYTES
"""Root and baseline digests are full BLAKE3-256 hashes, because the root is the final check of the received
file.
"""

MAX_AGENT: Final = 64
"""The program name in HELLO. It is short because an unidentified peer can send it."""

MAX_NAME: Final = 1024
"""The file name in UTF-8. Each path component is shorter still: common file systems allow 255 bytes."""

MAX_MODE: Final = 0o777
"""Permission bits only. The set-user-ID, set-group-ID and sticky bits are never sent in OPEN."""

MAX_MESSAGE: Final = 1024
"""The UTF-8 message in ERROR: enough for a sentence or two."""

MAX_LEVEL: Final = 19
"""The highest zstd level that GET may request. Higher levels also need more memory at the receiver."""

MAX_ENTRIES: Final = 4096
"""The entries of HAVE or the runs of DURABLE in one frame, so that at most 96 KiB is buffered."""

MAX_BLOCKS: Final = 1 << 24
"""The blocks of one file. The peer chooses the number, and the receiver needs 18 bytes of memory for each."""

MAX_QUERY_AHEAD: Final = 256 << 20
"""How far a sender's page queries may run ahead of its encoder: enough for 1.2 GB/s at 200 ms RTT."""

MAX_UNCONFIRMED: Final = 512 << 20
"""Bytes that may be sent but not yet durable, and so the most that a receiver crash can lose. This is several
times what the fastest tested link carries between two syncs of the receiver.
"""

MAX_ANSWERED_PAGES: Final = 2 * (MAX_QUERY_AHEAD + MAX_UNCONFIRMED) // PAGE
"""The number of matched pages whose locations a receiver caches until their block arrives, at 16 bytes each.
This is twice what a sender can have queried, encoded and sent. If a sender queries further ahead, the oldest
locations are evicted and its references to them fail.
"""

MAX_FINGERPRINTS: Final = MAX_BLOCK // PAGE
"""The page fingerprints in one QUERY: enough for a block of the maximum size."""

GROUP_PAGES: Final = 16
"""The pages in one REVIEW group. This matches the usual granularity of a hypervisor's dirty bitmap."""

MAX_JSON_BODY: Final = 96 * 1024
"""The JSON body of ASK, REPLY and ORIGIN, which is no longer than the largest HAVE."""

MAX_BUNDLED: Final = 16384
"""The entries of one bundle. The receiver keeps all of them in memory while it unpacks."""

MAX_DETAIL: Final = 128
"""The text or digest that UNPACKED reports for one entry."""

MAX_OUTCOMES: Final = 512
"""The entries in one UNPACKED, so that it is no longer than the largest HAVE."""

MIN_STALL_SECONDS: Final = 4
"""A receiver sends STALLED only after its volume has been silent for this long."""


def clamp_file_time(nanoseconds: int) -> int:
    """Clamp a file timestamp to signed 64-bit nanoseconds, which cover 1677 to April 2262.

    Cameras and Samba create files with timestamps outside that range.
    """
    if -MAX_INDEX <= nanoseconds <= MAX_INDEX:
        return nanoseconds
    return MAX_INDEX if nanoseconds > 0 else -MAX_INDEX
