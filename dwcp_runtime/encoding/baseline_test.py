import os
import random
from pathlib import Path

import pytest

from dwcp_runtime.encoding import file_blocks, page_index
from dwcp_runtime.encoding.baseline import Baseline, BaselineFile
from dwcp_runtime.encoding.block_digest import digest, root
from dwcp_runtime.encoding.encoder import BlockEncoder
from dwcp_runtime.encoding.pages import PAGE, fingerprints
from dwcp_runtime.encoding.shared_indexes import SharedIndexes

CONTENT = random.Random(11).randbytes((2 << 20) + 5 * PAGE + 77)


@pytest.fixture
def path(tmp_path):
    file = tmp_path / "base"
    file.write_bytes(CONTENT)
    return file


def test_baseline_digest_is_root_over_1_mib_blocks(path):
    digests = b"".join(digest(CONTENT[at : at + (1 << 20)]) for at in range(0, len(CONTENT), 1 << 20))
    with Baseline(path) as baseline:
        assert baseline.digest == root(len(CONTENT), 1 << 20, digests)
        assert baseline.find(fingerprints(memoryview(CONTENT))).tolist() == list(range(len(CONTENT) // PAGE))


@pytest.mark.parametrize("kind", [BaselineFile, Baseline])
def test_baseline_rejects_directories_and_fifos(tmp_path, kind):
    os.mkfifo(tmp_path / "pipe")
    for path in (tmp_path, tmp_path / "pipe"):
        with pytest.raises(OSError, match="not a regular file"):
            kind(path)


def test_read_outside_the_file_returns_false(path):
    with BaselineFile(path) as baseline:
        into = memoryview(bytearray(PAGE))
        assert baseline.read_into(len(CONTENT) - PAGE, into)
        assert into == CONTENT[-PAGE:]
        assert not baseline.read_into(len(CONTENT) - PAGE + 1, into)
        assert not baseline.read_into(-1, into)
        os.truncate(path, 10)
        assert not baseline.read_into(PAGE, into)


def test_baselines_of_same_version_share_an_index_until_the_last_one_closes(path, monkeypatch):
    builds = []
    build = page_index.build
    monkeypatch.setattr(
        page_index, "build", lambda *file, **options: builds.append(1) or build(*file, **options)
    )
    indexes = SharedIndexes()
    with Baseline(path, indexes=indexes) as first, Baseline(path, indexes=indexes) as second:
        assert second.digest == first.digest
        assert builds == [1]
        first.close()
        assert second.find(fingerprints(memoryview(CONTENT))[5:6]).tolist() == [5]
        path.write_bytes(CONTENT[:-1])
        with Baseline(path, indexes=indexes) as third:
            assert third.digest != second.digest
        assert builds == [1, 1]
    path.write_bytes(CONTENT)
    with Baseline(path, indexes=indexes):
        assert builds == [1, 1, 1]


def test_baseline_over_page_limit_keeps_its_digest_and_matches_unmoved_pages(path, tmp_path):
    other = tmp_path / "other"
    other.write_bytes(CONTENT[::-1])
    indexes = SharedIndexes(max_pages=3 * (1 << 20) // PAGE)
    block = CONTENT[1 << 20 : 2 << 20]
    with Baseline(other, indexes=indexes), Baseline(path, indexes=indexes) as baseline:
        assert set(baseline.find(fingerprints(memoryview(CONTENT)))) == {page_index.NOT_FOUND}
        with BaselineFile(path) as file:
            assert baseline.digest == file.index().root
        encoded = BlockEncoder().encode(memoryview(block), offset=1 << 20, level=1, baseline=baseline)
        assert encoded.body_length < PAGE
    with Baseline(path, indexes=indexes) as baseline:
        assert set(baseline.find(fingerprints(memoryview(CONTENT)))) != {page_index.NOT_FOUND}


def test_file_modified_while_waiting_for_indexing_raises_source_changed(path):
    class ModifyingIndexes(SharedIndexes):
        def acquire(self, key, build, *, on_progress, load):
            os.utime(path, ns=(1, 1))
            return super().acquire(key, build, on_progress=on_progress)

    with pytest.raises(page_index.SourceChangedError):
        Baseline(path, indexes=ModifyingIndexes())


@pytest.mark.parametrize("change", ["cut", "written"])
def test_file_modified_during_indexing_raises_source_changed(path, monkeypatch, change):
    read_into = file_blocks.read_into

    def modify_and_read(descriptor, offset, into):
        if change == "cut":
            os.truncate(path, 10)
        else:
            os.utime(path, ns=(1, 1))
        return read_into(descriptor, offset, into)

    monkeypatch.setattr(file_blocks, "read_into", modify_and_read)
    with pytest.raises(page_index.SourceChangedError):
        Baseline(path)


def test_encoder_does_not_refer_to_pages_modified_after_indexing(path):
    block = CONTENT[: 16 * PAGE]
    with Baseline(path) as baseline:
        with path.open("r+b") as file:
            file.write(bytes(len(CONTENT)))
        encoded = BlockEncoder().encode(memoryview(block), offset=0, level=0, baseline=baseline)
        assert encoded.body_length == len(block)


def test_exception_from_on_progress_aborts_indexing_and_closes_the_file(path):
    progress = []

    def on_progress(done):
        progress.append(done)
        if done:
            raise InterruptedError("cancelled")

    before = len(list(Path("/proc/self/fd").iterdir()))
    with pytest.raises(InterruptedError, match="cancelled"):
        Baseline(path, on_progress=on_progress)
    assert progress == [0, 1 << 20]
    assert len(list(Path("/proc/self/fd").iterdir())) == before
