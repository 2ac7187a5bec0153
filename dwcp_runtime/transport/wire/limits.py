"""Every bound of the wire, in one place, each with its reason. Sizes are bytes."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.encoding import block_digest, pages

HEADER: Final = 16
"""Frame header: type u8, flags u8, stream u16, length u32, tag u64."""

PREAMBLE: Final = 8
"""Magic and versions. Never changes, so that every version can refuse every other one in words."""

BLOCK_HEADER: Final = 32
"""What a BLOCK carries before its body. Nothing else is added: RAW is always possible, so no body is longer
than its decoded content, and a buffer of one block holds any body."""

PAGE: Final = pages.PAGE
"""Unit of references and fingerprints: the page of guests and the usual cluster of image formats."""

MIN_BLOCK: Final = 64 * 1024
"""Below it, headers and per-block work outweigh the data."""

MAX_BLOCK: Final = 8 * 1024 * 1024
"""Above it, a lost stream costs too much and buffers of 512 streams no longer fit a node."""

DEFAULT_BLOCK: Final = 1024 * 1024
"""Large enough for zstd's window at low levels, small enough to spread over streams."""

MAX_STREAMS: Final = 512
"""Data connections of one transfer; the ceiling of `amst.maxStreams`."""

MAX_INDEX: Final = 2**63 - 1
"""Sizes, block indexes, and ends of runs: what a signed 64-bit file offset can hold."""

ID: Final = 16
"""Transfer ids and tokens. A token is random: 128 bits cannot be guessed. An id is no secret: the sender
makes it of what it knows of the file, so that it is the same at the next try and another for another file."""

DIGEST: Final = block_digest.DIGEST_BYTES
"""Block digest: the first 16 bytes of BLAKE3, enough against accident and collision search at this scale."""

CONTEXT: Final = 25
"""Place of a span: its trace 16, the span 8, flags 1."""

ROOT: Final = block_digest.ROOT_BYTES
"""Root and baseline digests: full BLAKE3-256, the last word on what arrived."""

MAX_AGENT: Final = 64
"""Agent text of HELLO. A stranger sends it before anyone knows them, so it is short."""

MAX_NAME: Final = 1024
"""UTF-8 name of the file. Its path components are shorter still: common file systems take 255 bytes each."""

MAX_MODE: Final = 0o777
"""Permission bits; set-user-id, set-group-id and sticky never travel."""

MAX_MESSAGE: Final = 1024
"""UTF-8 message of ERROR: room for a sentence or two."""

MAX_LEVEL: Final = 19
"""Highest zstd level that GET may ask for. Those above take memory at the receiver, too."""

MAX_ENTRIES: Final = 4096
"""Entries of HAVE and runs of DURABLE in a frame: at most 96 KiB to buffer."""

MAX_BLOCKS: Final = 1 << 24
"""Blocks of one file: a receiver takes 18 bytes of memory for each, and a peer names the number."""

MAX_QUERY_AHEAD: Final = 256 << 20
"""Bytes that a sender's questions run ahead of its encoder: 1.2 GB/s at a round trip of 200 ms."""

MAX_UNCONFIRMED: Final = 512 << 20
"""Bytes that may be sent and not yet durable: what a crash of the receiver costs at most. Several times what
the fastest link here moves between two syncs of the receiver."""

MAX_ANSWERED_PAGES: Final = 2 * (MAX_QUERY_AHEAD + MAX_UNCONFIRMED) // PAGE
"""Pages whose places a receiver remembers until their block comes, 16 bytes of memory each: twice what a
sender has asked for, encoded and sent. Of one that asks further the oldest are forgotten, which costs it
references."""

MAX_FINGERPRINTS: Final = MAX_BLOCK // PAGE
"""Page fingerprints in a QUERY: those of one block of the largest size."""

GROUP_PAGES: Final = 16
"""Pages that REVIEW asks for together: as many as hypervisors commonly note as written to at once."""

MAX_JSON_BODY: Final = 96 * 1024
"""Bytes of ASK and TOLD: no longer than HAVE."""

MAX_BUNDLED: Final = 16384
"""Entries of a bundle: the receiver keeps all of them in memory while it unpacks."""

MAX_DETAIL: Final = 128
"""Bytes of text or digest that UNPACKED says of an entry."""

MAX_OUTCOMES: Final = 512
"""Entries that one UNPACKED names: it is no longer than HAVE."""


def clamp_file_time(nanoseconds: int) -> int:
    """The time of a file as the wire has it. What lies before 1677 or behind April 2262 becomes the nearest
    time that 64 bits can tell: cameras and Samba make such files."""
    if -MAX_INDEX <= nanoseconds <= MAX_INDEX:
        return nanoseconds
    return MAX_INDEX if nanoseconds > 0 else -MAX_INDEX
