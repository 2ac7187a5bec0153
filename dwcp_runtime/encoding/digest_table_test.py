import random
import tracemalloc
from itertools import groupby

import pytest

from dwcp_runtime.encoding.block_digest import digest, root
from dwcp_runtime.encoding.digest_table import CHUNK_BLOCKS, UNKNOWN, DigestTable

# The last one has UNKNOWN in it at an unaligned offset when it is repeated.
DIGESTS = [UNKNOWN, digest(b"a"), digest(b"b"), bytes(8) + b"\1" + bytes(7)]


def runs_with(digests, value):
    groups = (
        list(group) for equal, group in groupby(range(len(digests)), lambda i: digests[i] == value) if equal
    )
    return [(group[0], len(group)) for group in groups]


@pytest.mark.parametrize("seed", range(5))
def test_table_behaves_like_a_list_under_random_changes(seed):
    rng, table, model = random.Random(seed), DigestTable(), []
    for step in range(24):
        before, model_before = table.copy(), b"".join(model)
        if step % 6 == 0:
            count = rng.choice([1, CHUNK_BLOCKS, 2 * CHUNK_BLOCKS + 7, 17 * CHUNK_BLOCKS + 1])
            table.resize(count)
            model = (model + [UNKNOWN] * count)[:count]
        start, value = rng.randrange(len(model)), rng.choice(DIGESTS)
        count = min(len(model) - start, rng.choice([0, 1, 5, 3 * CHUNK_BLOCKS]))
        assert table.all_are(start, count, value) == (model[start : start + count] == [value] * count)
        table.fill(start, count, value)
        model[start : start + count] = [value] * count
        assert (bytes(table), bytes(before)) == (b"".join(model), model_before)
        assert table.get(start) == model[start]
        assert table.runs_with(value) == runs_with(model, value)
        assert table == DigestTable.from_digests(b"".join(model))
        assert DigestTable.unpack(memoryview(table.pack() + b"rest"), len(model)) == (table, b"rest")
    assert table.root(len(model) * 10, 10) == root(len(model) * 10, 10, b"".join(model))


def test_holes_take_almost_no_memory_and_no_packed_bytes():
    blocks = 1 << 20
    tracemalloc.start()
    try:
        table = DigestTable(blocks)
        table.fill(0, blocks, digest(b"zeros"))
        table.fill(5, 1, digest(b"data"))
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < blocks // 8
    assert len(table.pack()) < 8192


def test_fill_outside_the_table_raises():
    with pytest.raises(IndexError, match="outside a table of 3"):
        DigestTable(3).fill(2, 2, digest(b"a"))


@pytest.mark.parametrize("length", [0, 3, 20])
def test_truncated_packed_table_is_rejected(length):
    with pytest.raises(ValueError, match="block digests"):
        DigestTable.unpack(memoryview(DigestTable(CHUNK_BLOCKS).pack()[:length]), CHUNK_BLOCKS)


def test_digest_file_with_an_incomplete_digest_is_rejected(tmp_path):
    (tmp_path / "digests").write_bytes(digest(b"a") + b"x")
    with pytest.raises(ValueError, match="incomplete"):
        DigestTable.read(tmp_path / "digests")


def test_backwards_yields_the_blocks_with_other_digests_across_chunks():
    table, other = DigestTable(1000), b"x" * 16
    for block in (0, 255, 256, 999):
        table.fill(block, 1, other)
    assert list(table.backwards(skipping={UNKNOWN})) == [999, 256, 255, 0]
    assert next(table.backwards(skipping={other})) == 998
