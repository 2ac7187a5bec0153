from dwcp_runtime.transport.receive.block_map import BlockMap
from dwcp_runtime.transport.wire.limits import MIN_BLOCK

ZEROS, OTHER = b"0" * 16, b"x" * 16


def make_map(blocks):
    return BlockMap(size=blocks * MIN_BLOCK, block_size=MIN_BLOCK)


def store(block_map, start, count, digest):
    for run in block_map.differing_runs(start, count, digest):
        block_map.mark_stored(*run, digest, 0)


def sync(block_map):
    return block_map.mark_durable(block_map.take_unsynced())


def test_overlapping_run_reports_only_new_blocks_as_durable():
    block_map = make_map(5)
    store(block_map, 1, 2, ZEROS)
    assert sync(block_map) == [(1, 2)]
    store(block_map, 0, 5, ZEROS)
    assert sync(block_map) == [(0, 1), (3, 2)]


def test_long_run_with_one_differing_block_is_bisected_not_scanned(monkeypatch):
    block_map = make_map(4096)
    store(block_map, 0, 4096, ZEROS)
    sync(block_map)
    block_map.begin_overwrite(100)
    block_map.mark_stored(100, 1, OTHER, MIN_BLOCK)
    has, calls = BlockMap.has, []
    monkeypatch.setattr(BlockMap, "has", lambda self, *run: calls.append(run) or has(self, *run))
    assert list(block_map.differing_runs(0, 4096, ZEROS)) == [(100, 1)]
    block_map.begin_overwrite(100)
    block_map.mark_stored(0, 4096, ZEROS, MIN_BLOCK)
    assert sync(block_map) == [(100, 1)]
    assert len(calls) < 50


def test_later_journal_record_overrides_an_earlier_one_on_restore():
    block_map = make_map(3)
    block_map.restore(0, b"\x01\x01\x00", ZEROS)
    assert (block_map.missing, block_map.durable_blocks) == (1, 2)
    block_map.restore(1, b"\x00\x01", OTHER)
    assert (block_map.missing, block_map.durable_blocks) == (1, 2)
    assert list(block_map.durable()) == [(0, ZEROS), (2, OTHER)]


def test_durable_bytes_counts_the_actual_size_of_a_short_last_block():
    block_map = BlockMap(size=2 * MIN_BLOCK + 1, block_size=MIN_BLOCK)
    store(block_map, 0, 1, ZEROS)
    sync(block_map)
    assert block_map.durable_bytes == MIN_BLOCK
    store(block_map, 2, 1, ZEROS)
    sync(block_map)
    assert block_map.durable_bytes == MIN_BLOCK + 1
