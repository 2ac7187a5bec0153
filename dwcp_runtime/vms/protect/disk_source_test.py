import pytest

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.encoding.pages import PAGE, joined
from dwcp_runtime.vms.protect.disk_source import NEAR_BYTES, KnownBlocks, Memory, Written

MEMORY = Memory(
    mark="m1", known={"vda": KnownBlocks(size=25, block_size=10, digests=DigestTable.of(b"\n" * 48))}
)


@pytest.mark.parametrize("damage", [lambda text: text[:-1], lambda text: b"x" + text, lambda text: b""])
def test_a_damaged_memory_counts_as_none(tmp_path, damage):
    path = tmp_path / "web-1"
    assert Memory.read(path) == Memory()
    MEMORY.write(path)
    assert Memory.read(path) == MEMORY
    path.write_bytes(damage(path.read_bytes()))
    assert Memory.read(path) == Memory()


def test_a_block_is_known_until_a_byte_of_it_is_written():
    digests = DigestTable.of(b"".join(digest(b"%d" % each) for each in range(5)))
    known = KnownBlocks(size=45, block_size=10, digests=digests)
    assert known.unknown() == []
    assert known.without([(10, 11)]).unknown() == [(1, 1)]
    assert known.without([(0, 10), (19, 21), (40, 45)]).unknown() == [(0, 3), (4, 1)]


DISK = 100 * PAGE + 5


def test_what_was_written_to_is_told_in_whole_pages_of_the_part_that_is_asked_for():
    written = Written(
        [(0, 10), (10 * PAGE - 1, 10 * PAGE + 1), (20 * PAGE, 60 * PAGE), (100 * PAGE, DISK)], size=DISK
    )
    assert written.within(0, 16 * PAGE) == [(0, PAGE), (9 * PAGE, 11 * PAGE)]
    assert written.within(32 * PAGE, 48 * PAGE) == [(32 * PAGE, 48 * PAGE)]
    assert written.within(60 * PAGE, 96 * PAGE) == []
    assert written.within(96 * PAGE, DISK) == [(100 * PAGE, DISK)]
    assert Written([(0, 10), (20, 30)], size=DISK).within(0, DISK) == [(0, PAGE)]


def test_writes_with_little_between_them_are_asked_about_together():
    far = 100 + 2 * NEAR_BYTES
    assert joined([(0, 10), (90, 100), (far, far + 1)], gap=NEAR_BYTES) == [(0, 100), (far, far + 1)]
