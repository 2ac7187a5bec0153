import errno
import os

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.encoding import file_blocks
from dwcp_runtime.encoding.block_digest import ROOT_BLOCK_BYTES, digest, zero_digest
from dwcp_runtime.encoding.file_blocks import file_root, holes, next_data_block, read_blocks

BLOCK = 1 << 16


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("holes")


def holes_of(path, block=BLOCK):
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return list(holes(descriptor, os.fstat(descriptor).st_size, block))
    finally:
        os.close(descriptor)


@given(st.integers(0, 40 * BLOCK), st.lists(st.integers(0, 40 * BLOCK - 1), max_size=6))
def test_holes_are_exactly_the_blocks_that_were_never_written(directory, size, writes):
    path = directory / "sparse"
    writes = [at for at in writes if at < size]
    with path.open("wb") as file:
        file.truncate(size)
        for at in writes:
            file.seek(at)
            file.write(b"x")
    skipped = {number for first, count in holes_of(path) for number in range(first, first + count)}
    assert skipped == set(range(-(-size // BLOCK))) - {at // BLOCK for at in writes}
    content = path.read_bytes()
    expected = b"".join(digest(content[at : at + BLOCK]) for at in range(0, size, BLOCK))
    assert file_blocks.file_digests(path, BLOCK) == expected


@pytest.mark.parametrize("unsupported", [os.SEEK_DATA, os.SEEK_HOLE])
def test_file_without_hole_support_has_no_holes(directory, monkeypatch, unsupported):
    path = directory / "like a device"
    path.write_bytes(b"x" * 4 * BLOCK)
    lseek = os.lseek

    def failing_lseek(descriptor, position, whence):
        if whence == unsupported:
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
        return lseek(descriptor, position, whence)

    monkeypatch.setattr(os, "lseek", failing_lseek)
    assert holes_of(path) == []


def test_next_data_block_returns_same_block_later_block_or_block_count(directory):
    path = directory / "one block"
    with path.open("w+b") as file:
        file.truncate(3 * BLOCK + 1)
        file.seek(2 * BLOCK - 1)
        file.write(b"x")
        file.flush()
        assert [next_data_block(file.fileno(), index, 3 * BLOCK + 1, BLOCK) for index in range(4)] == [
            1,
            1,
            4,
            4,
        ]


def test_read_blocks_seeks_data_only_after_zeros_and_never_seeks_holes(directory, monkeypatch):
    path = directory / "all data"
    with path.open("wb") as file:
        file.write(b"x" * 4 * BLOCK)
        file.seek(9 * BLOCK)
        file.write(b"x")
    expected = [digest(path.read_bytes()[at : at + BLOCK]) for at in range(0, 9 * BLOCK + 1, BLOCK)]
    seeks = []
    lseek = os.lseek
    monkeypatch.setattr(os, "lseek", lambda *args: seeks.append(args[2]) or lseek(*args))
    assert [block.digest for block in read_blocks(path, BLOCK)] == expected
    # One seek to the first data, and one from the first zero block to the last block.
    assert seeks == [os.SEEK_DATA] * 2


def test_allocated_zero_blocks_are_not_hashed(directory, monkeypatch):
    path = directory / "stored zeros"
    path.write_bytes(bytes(2 * BLOCK + 5))
    expected = [zero_digest(BLOCK), zero_digest(BLOCK), zero_digest(5)]
    monkeypatch.setattr(file_blocks, "digest", lambda content: pytest.fail("a digest is made"))
    assert [block.digest for block in read_blocks(path, BLOCK)] == expected


def test_file_root_is_none_if_file_is_truncated_while_read(directory):
    path = directory / "cut"
    path.write_bytes(b"x" * 3 * ROOT_BLOCK_BYTES)
    with path.open("rb") as file:
        assert file_root(file.fileno(), on_progress=lambda done: os.truncate(path, ROOT_BLOCK_BYTES)) is None
