"""Fit a consensus member's etcd into the memory limit of its container.

etcd keeps the newest Raft log entries in memory for members that lag behind: 5000 by default, whatever their
size. At startup, it also reads all entries since its last snapshot on disk. An entry can be as large as
`MAX_ENTRY_BYTES`, so both counts are derived from the available memory.
"""

from __future__ import annotations

from typing import Final

MIB: Final = 1 << 20

MAX_ENTRY_BYTES: Final = 1_400_000
"""Size of the largest Raft entry that the consensus API writes: one large value, or many small ones."""

AGENT_BYTES: Final = 96 * MIB
"""Memory for the consensus agent and for the program that verifies its snapshots."""

KERNEL_SHARE: Final = 0.1
"""Share of the container's memory for the kernel's process data and for dirty pages."""

LOG_SHARE: Final = 0.75
"""Maximum share of etcd's memory for the Raft log."""

COMPACTION_INTERVAL_ENTRIES: Final = 100
"""etcd compacts the in-memory log after this many entries, so the log can exceed its size by as many."""

MIN_LOG_ENTRIES: Final = 100
MAX_LOG_ENTRIES: Final = 5000
"""etcd's default."""


def etcd_memory_limit(limit: int) -> int:
    """Return the soft memory limit of etcd, in bytes, for a container that is limited to `limit` bytes."""
    return max(limit // 2, int(limit * (1 - KERNEL_SHARE)) - AGENT_BYTES)


def retained_log_entries(limit: int) -> int:
    """Return how many Raft log entries to keep in memory in a container that is limited to `limit` bytes."""
    fitting = int(etcd_memory_limit(limit) * LOG_SHARE) // MAX_ENTRY_BYTES - COMPACTION_INTERVAL_ENTRIES
    return min(MAX_LOG_ENTRIES, max(MIN_LOG_ENTRIES, fitting))


MIN_MEMORY_BYTES: Final = 512 * MIB
"""With less memory, a hundred values of the maximum size can get etcd killed."""

MIN_VOLUME_BYTES: Final = 1024 * MIB
"""etcd's write-ahead log takes up to half of this, whatever the data. The rest holds a small database and its
snapshots.
"""
