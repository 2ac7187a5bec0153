"""Estimate the peak memory of a DWCP agent from its stream limit and the size of its data volume.

The estimate covers one transfer in each direction that uses every stream of the pool, baselines that fill the
data volume, and the indexing of one disk image that fills it.

More transfers need no more memory:

- Outgoing transfers share the streams of the pool. Incoming transfers share a budget of blocks (the
  receiver's `MemoryBudget`).
- Transfers with the same baseline share its index, and the total size of all indexes is bounded.
- Disk images are indexed one at a time.

The estimate excludes the TLS state of incoming streams beyond the pool size, cached query responses (at most
6 MiB per transfer), and socket buffers, which the kernel shrinks near the memory limit.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract.schema.quantity import Quantity, parse

MIB: Final = 1 << 20

BLOCK_BYTES: Final = MIB
"""Size of a block, the unit in which a file is sent. Each stream works on one block at a time."""

TLS_BYTES: Final = 384 << 10
"""TLS memory per stream: 256 KiB of records between the kernel and OpenSSL, plus the TLS state."""

PAGE_BYTES: Final = 4096
"""Size of a page. The inventory records which pages each disk image consists of."""

INVENTORY_PAGES: Final = 1 << 23
"""Maximum number of pages in the inventory."""

INVENTORY_PAGE_BYTES: Final = 16

INDEXING_PAGE_BYTES: Final = 40
"""Memory per page of the disk image that is being indexed. An image with more pages than the inventory holds
is not indexed, and only its root hash is known.
"""

BASELINE_PAGES: Final = INVENTORY_PAGES
"""Maximum number of indexed baseline pages, across all outgoing transfers. Pages beyond the limit match only
at the same offset in the file.
"""

BASELINE_PAGE_BYTES: Final = 12

INDEXING_BYTES: Final = 20 * MIB
"""Memory for sorting the pages of a disk image, which is done in fixed-size batches."""

PROCESS_BYTES: Final = 128 * MIB
"""Memory for the interpreter, libraries, certificates and threads: twice the `VmRSS` of an idle agent."""

UNCOLLECTED_BYTES: Final = 32 * MIB
"""Buffers of finished transfers that Python has not yet freed."""

PROCESSORS: Final = 16

_WORKER_BLOCKS: Final = 3 * PROCESSORS + 4
"""Number of blocks that the workers of a transfer hold: three per processor, plus four."""


def required_memory(*, max_streams: int, volume: str) -> Quantity:
    """Return the peak memory of an agent. `volume` is the size of its data volume, such as `20Gi`."""
    pages = min(parse(volume).units // PAGE_BYTES, INVENTORY_PAGES)
    streams = 2 * max_streams * (BLOCK_BYTES + TLS_BYTES)
    indexes = (INVENTORY_PAGE_BYTES + BASELINE_PAGE_BYTES + INDEXING_PAGE_BYTES) * pages + INDEXING_BYTES
    workers = 2 * _WORKER_BLOCKS * BLOCK_BYTES
    total = PROCESS_BYTES + UNCOLLECTED_BYTES + streams + workers + indexes
    return Quantity(nano=total * 10**9, binary=True).rounded_up()
