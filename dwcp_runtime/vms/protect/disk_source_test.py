import pytest

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.encoding.pages import PAGE, merge_ranges
from dwcp_runtime.vms.protect.disk_source import MAX_QUERY_GAP_BYTES, DigestCache, DirtyRanges, KnownBlocks

CACHE = DigestCache(
    checkpoint_id="m1",
    known={"vda": KnownBlocks(size=25, block_size=10, digests=DigestTable.from_digests(b"\n" * 48))},
)


@pytest.mark.parametrize("damage", [lambda text: text[:-1], lambda text: b"x" + text, lambda text: b""])
def test_missing_or_damaged_digest_cache_is_read_as_empty(tmp_path, damage):
    path = tmp_path / "web-1"
    assert DigestCache.read(path) == DigestCache()
    CACHE.write(path)
    assert DigestCache.read(path) == CACHE
    path.write_bytes(damage(path.read_bytes()))
    assert DigestCache.read(path) == DigestCache()


def test_write_invalidates_digest_of_every_block_it_touches():
    digests = DigestTable.from_digests(b"".join(digest(b"%d" % each) for each in range(5)))
    known = KnownBlocks(size=45, block_size=10, digests=digests)
    assert known.unknown_runs() == []
    assert known.invalidate([(10, 11)]).unknown_runs() == [(1, 1)]
    assert known.invalidate([(0, 10), (19, 21), (40, 45)]).unknown_runs() == [(0, 3), (4, 1)]


DISK_SIZE = 100 * PAGE + 5


def test_dirty_ranges_are_widened_to_pages_and_clipped_to_requested_range():
    dirty = DirtyRanges(
        [(0, 10), (10 * PAGE - 1, 10 * PAGE + 1), (20 * PAGE, 60 * PAGE), (100 * PAGE, DISK_SIZE)],
        size=DISK_SIZE,
    )
    assert dirty.within(0, 16 * PAGE) == [(0, PAGE), (9 * PAGE, 11 * PAGE)]
    assert dirty.within(32 * PAGE, 48 * PAGE) == [(32 * PAGE, 48 * PAGE)]
    assert dirty.within(60 * PAGE, 96 * PAGE) == []
    assert dirty.within(96 * PAGE, DISK_SIZE) == [(100 * PAGE, DISK_SIZE)]
    assert DirtyRanges([(0, 10), (20, 30)], size=DISK_SIZE).within(0, DISK_SIZE) == [(0, PAGE)]


def test_nearby_dirty_ranges_are_merged_into_one_query():
    far = 100 + 2 * MAX_QUERY_GAP_BYTES
    assert merge_ranges([(0, 10), (90, 100), (far, far + 1)], gap=MAX_QUERY_GAP_BYTES) == [
        (0, 100),
        (far, far + 1),
    ]
