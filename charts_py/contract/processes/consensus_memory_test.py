import pytest

from charts_py.contract.processes.consensus_memory import (
    AGENT_BYTES,
    COMPACTION_INTERVAL_ENTRIES,
    MAX_ENTRY_BYTES,
    MAX_LOG_ENTRIES,
    MIB,
    MIN_MEMORY_BYTES,
    etcd_memory_limit,
    retained_log_entries,
)


@pytest.mark.parametrize("limit", [MIN_MEMORY_BYTES, 1024 * MIB, 4096 * MIB, 32768 * MIB])
def test_log_of_largest_entries_fits_in_memory_next_to_agent(limit: int) -> None:
    max_log_bytes = (retained_log_entries(limit) + COMPACTION_INTERVAL_ENTRIES) * MAX_ENTRY_BYTES
    assert max_log_bytes < etcd_memory_limit(limit) < limit - AGENT_BYTES


def test_member_with_ample_memory_retains_etcd_default_number_of_entries() -> None:
    assert retained_log_entries(32768 * MIB) == MAX_LOG_ENTRIES == 5000
