"""How a consensus member gets along with the memory that its container may take.

etcd keeps the newest entries of its log in memory, for members that are behind: 5000 by its own default,
whatever their size. When it starts, it reads those since its last snapshot on disk. Each may have
`MAX_ENTRY_BYTES`, so both counts follow from the memory that there is.
"""

from __future__ import annotations

from typing import Final

MIB: Final = 1 << 20

MAX_ENTRY_BYTES: Final = 1_400_000
"""The largest entry that the consensus API makes: one large value, or many small ones."""

AGENT_BYTES: Final = 96 * MIB
"""The agent itself, and the program that checks its snapshots."""

KERNEL_SHARE: Final = 0.1
"""Of the container's memory: what the kernel keeps for its processes, and pages that wait for the disk."""

LOG_SHARE: Final = 0.75
"""Of etcd's own memory: the log, at its largest."""

COMPACTION_INTERVAL_ENTRIES: Final = 100
"""So many more entries are there at times: etcd takes the old ones out when there are as many."""

MIN_LOG_ENTRIES: Final = 100
MAX_LOG_ENTRIES: Final = 5000
"""etcd's own default."""


def etcd_memory_limit(limit: int) -> int:
    """What etcd may take of a container with `limit` bytes, before it looks for memory to give back."""
    return max(limit // 2, int(limit * (1 - KERNEL_SHARE)) - AGENT_BYTES)


def retained_log_entries(limit: int) -> int:
    """How many entries of the log are kept in memory."""
    fitting = int(etcd_memory_limit(limit) * LOG_SHARE) // MAX_ENTRY_BYTES - COMPACTION_INTERVAL_ENTRIES
    return min(MAX_LOG_ENTRIES, max(MIN_LOG_ENTRIES, fitting))


MIN_MEMORY_BYTES: Final = 512 * MIB
"""With less, a hundred of the largest values can end etcd."""

MIN_VOLUME_BYTES: Final = 1024 * MIB
"""etcd's log takes up to half of it, whatever the data. The rest holds a small store and its snapshots."""
