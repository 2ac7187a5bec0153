import errno
import os
import stat
import threading
from contextlib import closing
from itertools import pairwise
from pathlib import Path
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES, digest, root
from dwcp_runtime.encoding.conftest import peak_memory
from dwcp_runtime.transport.receive.staging import INCOMING, Staging
from dwcp_runtime.transport.wire import limits
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Open
from dwcp_runtime.transport.wire.limits import MIN_BLOCK

ZEROS = digest(bytes(MIN_BLOCK))
OTHER = b"o" * 16
"""The ID of another transfer."""


def block(number):
    return bytes([number + 1]) * MIN_BLOCK


def store(stage, *numbers, index=None):
    for number in numbers:
        content = block(number)
        stage.store(number if index is None else index, memoryview(content), digest(content))


def expected_root(stage):
    digests = b"".join(digest(block(number)) for number in range(stage.blocks))
    return root(stage.request.size, MIN_BLOCK, digests)


def assert_raises_code(code, work, *arguments):
    """Assert that `work(*arguments)` raises a `DwcpError` with this code, and return the error."""
    with pytest.raises(DwcpError) as failure:
        work(*arguments)
    assert failure.value.code is code
    return failure.value


def failing(error_number):
    return Mock(side_effect=OSError(error_number, os.strerror(error_number)))


@pytest.fixture
def destination(tmp_path):
    return tmp_path / "images/disk.img"


@pytest.fixture
def open_stage(tmp_path):
    """Return a function that opens the stage of `destination` as a context manager."""

    def open_with(blocks=3, *, transfer=b"t" * 16, mode=0o640, size=None, **options):
        size = blocks * MIN_BLOCK if size is None else size
        request = Open(transfer=transfer, name="images/disk.img", size=size, block_size=MIN_BLOCK, mode=mode)
        return closing(Staging.open(tmp_path, request, **options))

    return open_with


@pytest.fixture
def part(tmp_path):
    """Return a function that finds the stage's `.part` file."""
    return lambda: next((tmp_path / INCOMING).glob("*.part"))


@pytest.fixture
def published(open_stage):
    """Complete and publish a transfer of three blocks."""
    with open_stage() as stage:
        store(stage, 0, 1, 2)
        stage.publish(expected_root(stage))


def test_file_is_published_only_when_complete_and_its_root_matches(open_stage, destination):
    with open_stage(mode=0o440) as stage:
        store(stage, 0, 2)
        with_gap = digest(block(0)) + bytes(DIGEST_BYTES) + digest(block(2))
        assert_raises_code(ErrorCode.ROOT_MISMATCH, stage.publish, root(3 * MIN_BLOCK, MIN_BLOCK, with_gap))
        store(stage, 1)
        assert_raises_code(ErrorCode.ROOT_MISMATCH, stage.publish, bytes(32))
        assert not destination.exists()
        assert stage.publish(expected_root(stage)) == destination
    assert destination.read_bytes() == block(0) + block(1) + block(2)
    assert stat.S_IMODE(destination.stat().st_mode) == 0o440


def test_stage_directories_are_synced_before_the_journal_header_is_written(
    open_stage, part, tmp_path, monkeypatch
):
    fsync, synced = os.fsync, []

    def recording_fsync(file):
        path = Path(f"/proc/self/fd/{file}").readlink()
        names = sorted(entry.name for entry in path.glob("*.*")) if path.is_dir() else []
        synced.append(
            (path, names, [entry.stat().st_size for entry in (tmp_path / INCOMING).glob("*.journal")])
        )
        fsync(file)

    monkeypatch.setattr(os, "fsync", recording_fsync)
    with open_stage():
        assert synced == [
            (tmp_path / INCOMING, [f"{part().stem}.journal", f"{part().stem}.part"], [0]),
            (tmp_path / ".dwcp", [], [0]),
            (tmp_path, [".dwcp"], [0]),
        ]


def test_another_transfer_resumes_the_stage_unless_its_file_is_smaller(open_stage):
    with open_stage(size=2 * MIN_BLOCK + 5) as stage:
        store(stage, 0, 1)
        stage.store(2, memoryview(b"short"), digest(b"short"))
        stage.sync()
    durable_indexes = []
    for size in (2 * MIN_BLOCK + 5, 4 * MIN_BLOCK, 3 * MIN_BLOCK):
        with open_stage(transfer=OTHER, size=size) as stage:
            durable_indexes.append([index for index, _ in stage.block_map.durable()])
    assert durable_indexes == [[0, 1, 2], [0, 1], []]


def test_grown_file_resumes_with_its_earlier_blocks(open_stage, destination):
    with open_stage(2) as stage:
        store(stage, 0, 1)
        stage.sync()
    for _ in range(2):
        # The second iteration reads a journal with records from both attempts.
        with open_stage(4) as stage:
            store(stage, 3)
            stage.sync()
    with open_stage(4) as stage:
        assert [index for index, _ in stage.block_map.durable()] == [0, 1, 3]
        store(stage, 2)
        stage.publish(expected_root(stage))
    assert destination.read_bytes() == b"".join(map(block, range(4)))


def test_failed_or_aborted_open_releases_the_lock_and_keeps_the_blocks(open_stage, monkeypatch):
    with open_stage() as stage:
        store(stage, 0)
        stage.sync()

    abort = Mock(side_effect=DwcpError(ErrorCode.CLOSED, "enough"))
    assert_raises_code(ErrorCode.CLOSED, lambda: open_stage(on_progress=abort))
    with monkeypatch.context() as patch:
        patch.setattr(os, "ftruncate", failing(errno.ENOSPC))
        assert_raises_code(ErrorCode.NO_SPACE, open_stage)
    with open_stage() as again:
        assert again.block_map.durable_blocks == 1


def test_failed_sync_is_permanent_and_prevents_publishing(open_stage, destination, monkeypatch):
    with open_stage() as stage:
        store(stage, 0, 1)
        with monkeypatch.context() as patch:
            patch.setattr(os, "fdatasync", failing(errno.EIO))
            assert "again to resume" in assert_raises_code(ErrorCode.IO, stage.sync).message
        store(stage, 2)
        assert_raises_code(ErrorCode.IO, stage.sync)
        assert_raises_code(ErrorCode.IO, stage.publish, expected_root(stage))
        assert not destination.exists()
    with open_stage() as again:
        assert list(again.block_map.durable()) == []


def test_partial_writes_are_completed_before_blocks_become_durable(open_stage, monkeypatch):
    pwrite = os.pwrite
    with open_stage() as stage:
        monkeypatch.setattr(
            os, "pwrite", lambda file, data, offset: pwrite(file, data[: MIN_BLOCK // 3], offset)
        )
        store(stage, 0, 1, 2)
        stage.store_zeros(1, 1)
        monkeypatch.setattr(os, "pwrite", lambda file, data, offset: pwrite(file, data[:50], offset))
        assert stage.sync() == [(0, 3)]
        monkeypatch.undo()
    with open_stage() as again:
        digests = digest(block(0)) + ZEROS + digest(block(2))
        content = again.publish(root(3 * MIN_BLOCK, MIN_BLOCK, digests)).read_bytes()
        assert content == block(0) + bytes(MIN_BLOCK) + block(2)


def test_duplicate_blocks_are_not_confirmed_or_journaled_again(open_stage, tmp_path):
    with open_stage(size=2 * MIN_BLOCK + 100) as stage:
        (journal,) = (tmp_path / INCOMING).glob("*.journal")
        store(stage, 0)
        stage.store_zeros(1, 2)
        assert stage.sync() == [(0, 3)]
        size = journal.stat().st_size
        for _ in range(3):
            store(stage, 0)
            stage.store_zeros(1, 2)
            assert stage.sync() == []
        assert (stage.block_map.durable_bytes, journal.stat().st_size) == (2 * MIN_BLOCK + 100, size)


def test_block_overwritten_during_a_sync_is_not_durable_until_the_next_sync(open_stage, monkeypatch):
    fdatasync = os.fdatasync
    with open_stage() as stage:
        store(stage, 0)

        def sync_and_overwrite(file):
            fdatasync(file)
            monkeypatch.undo()
            store(stage, 7, index=0)

        monkeypatch.setattr(os, "fdatasync", sync_and_overwrite)
        assert stage.sync() == []
        assert stage.sync() == [(0, 1)]


@pytest.mark.parametrize("first", [lambda stage: store(stage, 0), lambda stage: stage.store_zeros(0, 2)])
def test_block_being_overwritten_when_a_sync_ends_is_not_durable(open_stage, monkeypatch, first):
    pwrite, newly_durable = os.pwrite, []
    with open_stage() as stage:
        first(stage)

        def sync_and_write(file, data, offset):
            monkeypatch.undo()
            newly_durable.extend(stage.sync())
            return pwrite(file, data, offset)

        monkeypatch.setattr(os, "pwrite", sync_and_write)
        store(stage, 7, index=0)
        assert (0, 1) not in newly_durable
        assert stage.sync() == [(0, 1)]


@pytest.mark.slow
def test_memory_beyond_the_block_map_does_not_grow_with_the_block_count(open_stage):
    blocks, progress = 1 << 16, []
    with open_stage(blocks) as stage:
        assert peak_memory(lambda: (stage.store_zeros(0, blocks), stage.sync())) < 1 << 18

    def open_again():
        with open_stage(blocks, on_progress=progress.append) as again:
            assert sum(1 for _ in again.block_map.durable()) == blocks

    # Per block: two flags, a digest, and one byte for the snapshot of the durable flags.
    assert peak_memory(open_again) < 19 * blocks + (1 << 18)
    assert max(after - before for before, after in pairwise([0, *progress])) <= 4096


def test_zero_pages_stay_holes_in_a_new_block_and_overwrite_an_old_one(open_stage, part):
    half = b"h" * (MIN_BLOCK // 2) + bytes(MIN_BLOCK // 2)
    with open_stage(2) as stage:
        store(stage, 0)
        for number in (0, 1):
            stage.store(number, memoryview(half), digest(half))
        stage.sync()
        assert part().read_bytes() == 2 * half
        assert part().stat().st_blocks * 512 <= 1.5 * MIN_BLOCK
        stage.discard()


def test_publish_refuses_a_parent_that_became_a_symlink(open_stage, destination, tmp_path):
    (tmp_path / "elsewhere").mkdir()
    with open_stage() as stage:
        store(stage, 0, 1, 2)
        # The symlink appears after all early checks have passed.
        destination.parent.symlink_to(tmp_path / "elsewhere")
        assert_raises_code(ErrorCode.BAD_NAME, stage.publish, expected_root(stage))
        assert list((tmp_path / "elsewhere").iterdir()) == []


def test_invalid_destination_is_refused_before_any_data_arrives(open_stage, destination, tmp_path):
    destination.mkdir(parents=True)
    assert "a directory with that name exists" in assert_raises_code(ErrorCode.BAD_NAME, open_stage).message
    destination.rmdir()
    destination.parent.rmdir()
    destination.parent.write_bytes(b"a file")
    assert "a symlink or a file" in assert_raises_code(ErrorCode.BAD_NAME, open_stage).message
    destination.parent.unlink()
    destination.parent.symlink_to(tmp_path.parent)
    assert (
        "points outside the receiver's directory"
        in assert_raises_code(ErrorCode.BAD_NAME, open_stage).message
    )
    assert not (tmp_path / INCOMING).exists()


def test_published_transfer_stays_complete_until_its_file_is_modified(open_stage, published, destination):
    with open_stage() as again:
        assert again.published
        assert again.publish(expected_root(again)) == destination
    with destination.open("r+b") as file:
        file.write(b"?")
    with open_stage() as changed:
        assert (changed.published, list(changed.block_map.durable())) == (False, [])


@pytest.mark.parametrize(
    "other",
    [lambda stage: stage.store_zeros(0, 3), lambda stage: store(stage, 7, index=1)],
    ids=["zeros", "block"],
)
def test_different_content_for_a_published_transfer_restarts_it_and_keeps_the_file(
    open_stage, published, destination, other
):
    with open_stage() as again:
        store(again, 1)
        assert assert_raises_code(ErrorCode.IO, other, again).retryable
    assert destination.read_bytes() == block(0) + block(1) + block(2)
    with open_stage() as restarted:
        assert (restarted.published, restarted.block_map.missing) == (False, 3)


def test_cancelled_published_transfer_keeps_its_lock_until_closed(open_stage, published):
    with open_stage() as again:
        again.discard()
        # Closing deletes the journal for this name, so no other transfer may create one until then.
        assert_raises_code(ErrorCode.BUSY, lambda: open_stage(transfer=OTHER))
    with open_stage(transfer=OTHER):
        pass


def test_close_releases_the_lock_even_if_the_journal_cannot_be_deleted(open_stage, monkeypatch):
    stage = open_stage().thing
    store(stage, 0, 1, 2)
    stage.publish(expected_root(stage))
    with monkeypatch.context() as patch:
        patch.setattr(Path, "unlink", failing(errno.EROFS))
        stage.close()
    with open_stage() as again:
        assert again.published


def test_crash_right_after_the_rename_resumes_as_published(open_stage, monkeypatch):
    class Killed(BaseException):
        pass

    rename = os.rename

    def rename_and_die(*arguments, **options):
        rename(*arguments, **options)
        raise Killed

    with open_stage() as stage:
        store(stage, 0, 1, 2)
        stage.sync()
        with monkeypatch.context() as patch, pytest.raises(Killed):
            patch.setattr(os, "rename", rename_and_die)
            stage.publish(expected_root(stage))
    with open_stage() as again:
        assert again.published


def test_zero_blocks_do_not_reduce_the_space_still_needed(open_stage):
    with open_stage() as stage:
        stage.store_zeros(1, 2)
        stage.sync()
        assert stage.remaining_space_needed(MIN_BLOCK) == MIN_BLOCK
        store(stage, 0)
        assert stage.remaining_space_needed(MIN_BLOCK) == 0


def test_partly_overwritten_block_is_missing_and_is_cleared_by_zeros(open_stage, monkeypatch):
    pwrite, calls = os.pwrite, []

    def write_until_full(file, data, offset):
        calls.append(offset)
        return pwrite(file, data[:100], offset) if len(calls) == 1 else failing(errno.ENOSPC)()

    with open_stage(1) as stage:
        store(stage, 0)
        stage.sync()
        monkeypatch.setattr(os, "pwrite", write_until_full)
        assert_raises_code(ErrorCode.NO_SPACE, lambda: store(stage, 7, index=0))
        monkeypatch.undo()
        assert (stage.block_map.missing, stage.block_map.durable_blocks, stage.sync()) == (1, 0, [])
        stage.store_zeros(0, 1)
        assert stage.publish(root(MIN_BLOCK, MIN_BLOCK, ZEROS)).read_bytes() == bytes(MIN_BLOCK)


def test_concurrent_writers_of_a_block_leave_matching_data_and_digest(open_stage, part, monkeypatch):
    pwrite, inside, resume = os.pwrite, threading.Event(), threading.Event()

    def slow_pwrite(file, data, offset):
        done = pwrite(file, data, offset)
        if bytes(data) == block(0):
            inside.set()
            resume.wait(0.2)
        return done

    monkeypatch.setattr(os, "pwrite", slow_pwrite)
    with open_stage(1) as stage:
        first = threading.Thread(target=store, args=(stage, 0))
        first.start()
        inside.wait()
        store(stage, 7, index=0)
        resume.set()
        first.join()
        assert stage.sync() == [(0, 1)]
        assert list(stage.block_map.durable()) == [(0, digest(part().read_bytes()))]


def test_file_with_too_many_blocks_is_refused_before_anything_is_allocated(open_stage, tmp_path):
    assert_raises_code(ErrorCode.LIMIT, lambda: open_stage(size=limits.MAX_BLOCKS * MIN_BLOCK + 1))
    assert list(tmp_path.iterdir()) == []
