import threading
from unittest.mock import Mock

import numpy as np
import pytest

from dwcp_runtime.encoding import shared_indexes
from dwcp_runtime.encoding.page_index import FileVersion, from_fingerprints
from dwcp_runtime.encoding.shared_indexes import SharedIndexes, indexing_lock

VERSION = FileVersion(size=0, mtime_ns=0, inode=0)
ONE, TWO = (1, VERSION), (2, VERSION)


def ignore_progress(done):
    pass


def index_builder(count, limits):
    """Return a builder for an index of `count` pages that appends each page limit it is given to `limits`."""

    def build(max_pages):
        limits.append(max_pages)
        return from_fingerprints(VERSION, np.arange(1, count + 1, dtype=np.uint64), bytes(32))

    return build


def test_concurrent_users_share_one_index_build():
    indexes, limits, acquired = SharedIndexes(), [], []

    def acquire():
        acquired.append(indexes.acquire(ONE, index_builder(3, limits), on_progress=ignore_progress))

    threads = [threading.Thread(target=acquire) for _ in range(4)]
    with indexing_lock():
        for thread in threads:
            thread.start()
    for thread in threads:
        thread.join()
    assert len(limits) == 1
    assert all(index is acquired[0] for index in acquired)


def test_index_counts_against_page_limit_until_last_user_releases_it():
    indexes, limits = SharedIndexes(max_pages=10), []
    for _ in range(2):
        indexes.acquire(ONE, index_builder(7, limits), on_progress=ignore_progress)
    indexes.acquire(TWO, index_builder(0, limits), on_progress=ignore_progress)
    indexes.release(ONE)
    indexes.release(TWO)
    indexes.acquire(TWO, index_builder(0, limits), on_progress=ignore_progress)
    indexes.release(ONE)
    indexes.release(TWO)
    indexes.max_pages = 8
    indexes.acquire(TWO, index_builder(0, limits), on_progress=ignore_progress)
    assert limits == [10, 3, 3, 8]


def test_index_is_built_without_pages_after_lock_timeout(monkeypatch, indexing):
    monkeypatch.setattr(shared_indexes, "LOCK_TIMEOUT_SECONDS", 0.0)
    limits = []
    SharedIndexes().acquire(ONE, index_builder(0, limits), on_progress=ignore_progress)
    assert limits == [0]


def test_waiting_for_indexing_lock_continues_until_on_progress_raises(indexing):
    def cancel(done):
        raise InterruptedError

    with pytest.raises(InterruptedError), indexing_lock(cancel):
        pytest.fail("two threads hold the indexing lock")
    with indexing_lock(lambda done: indexing.set()):
        assert indexing.is_set()


def test_stored_index_is_not_rebuilt_and_respects_page_limit():
    indexes = SharedIndexes(max_pages=10)
    seven_pages = index_builder(7, [])(10)
    for key, pages in ((ONE, 7), (TWO, 0)):
        acquired = indexes.acquire(key, pytest.fail, on_progress=ignore_progress, load=lambda: seven_pages)
        assert len(acquired.hashes) == pages


def test_failed_index_build_is_retried_by_next_user():
    indexes, limits = SharedIndexes(), []

    with pytest.raises(OSError, match="unreadable"):
        indexes.acquire(ONE, Mock(side_effect=OSError("unreadable")), on_progress=ignore_progress)
    assert len(indexes.acquire(ONE, index_builder(3, limits), on_progress=ignore_progress).hashes) == 3
