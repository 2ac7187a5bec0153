"""How much memory an agent takes at its limits, from the settings that it depends on.

What is counted: one transfer in each direction that uses every stream of the pool, baselines that fill the
data volume, and the indexing of one image that fills it.

More transfers than that need no more memory:
- Transfers that leave share the streams of the pool. Those that arrive share a budget of blocks
  (`MemoryBudget` of the receiver).
- Transfers with the same baseline share its index, and all indexes together have a bound.
- Images are indexed one at a time.

What is not counted: the TLS state of arriving streams beyond the size of the pool, remembered answers to
questions (at most 6 MiB for each transfer), and the kernel's socket buffers, which the kernel shrinks near
the limit.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract.schema.quantity import Quantity, parse

MIB: Final = 1 << 20

BLOCK_BYTES: Final = MIB
"""Size of a block, the piece in which a file is sent. Each stream works on one block at a time."""

TLS_BYTES: Final = 384 << 10
"""What TLS needs for each stream: 256 KiB of records between the kernel and OpenSSL, and the TLS state."""

PAGE_BYTES: Final = 4096
"""Size of a page. The inventory remembers which pages each image consists of."""

INVENTORY_PAGES: Final = 1 << 23
"""How many pages the inventory remembers at most."""

INVENTORY_PAGE_BYTES: Final = 16

INDEXING_PAGE_BYTES: Final = 40
"""Memory for each page of the image that is being indexed. An image with more pages than the inventory can
remember is not indexed; only its root hash is known."""

BASELINE_PAGES: Final = INVENTORY_PAGES
"""How many pages of baselines are indexed at most, for all transfers that leave. Pages beyond that are found
only at the same place in the file."""

BASELINE_PAGE_BYTES: Final = 12
"""Memory for each indexed page of a baseline."""

INDEXING_BYTES: Final = 20 * MIB
"""Memory for sorting the pages of an image, which is done in portions of one size."""

PROCESS_BYTES: Final = 128 * MIB
"""Interpreter, libraries, certificates and threads: twice what `VmRSS` of an idle agent says."""

UNCOLLECTED_BYTES: Final = 32 * MIB
"""Buffers of ended transfers that Python has not yet freed."""

PROCESSORS: Final = 16

_WORKER_BLOCKS: Final = 3 * PROCESSORS + 4
"""How many blocks the workers of a transfer hold: three for each processor, and four more."""


def required_memory(*, max_streams: int, volume: str) -> Quantity:
    """The memory of an agent with a pool of `max_streams` and a data volume of this size, a quantity."""
    pages = min(parse(volume).nano // 10**9 // PAGE_BYTES, INVENTORY_PAGES)
    streams = 2 * max_streams * (BLOCK_BYTES + TLS_BYTES)
    indexes = (INVENTORY_PAGE_BYTES + BASELINE_PAGE_BYTES + INDEXING_PAGE_BYTES) * pages + INDEXING_BYTES
    workers = 2 * _WORKER_BLOCKS * BLOCK_BYTES
    total = PROCESS_BYTES + UNCOLLECTED_BYTES + streams + workers + indexes
    return Quantity(nano=total * 10**9, binary=True).rounded_up()
