import os
import random
import tracemalloc

import pytest

from dwcp_runtime.transport.send import changes
from dwcp_runtime.transport.send.changes import Change, ChangeLog


@pytest.mark.parametrize("max_unsorted", [1, 7, 600, 10_000])
def test_changes_are_sorted_by_name_and_deduplicated_with_removals_first(monkeypatch, max_unsorted):
    monkeypatch.setattr(changes, "MAX_UNSORTED", max_unsorted)
    rng, log, last = random.Random(max_unsorted), ChangeLog(), {}
    names = [rng.randbytes(2) for _ in range(1500)]
    for name in rng.choices(names, k=3000):
        last[name] = rng.choice([Change.CONTENT, Change.NEW, Change.ATTRIBUTES])
        log.record(name, last[name])
    log.removed |= set(names[:100])
    expected = [(name, 0, Change.REMOVED) for name in log.removed]
    expected += [(name, 1, change) for name, change in last.items()]
    assert list(log) == list(log) == [(os.fsdecode(name), change) for name, _, change in sorted(expected)]


@pytest.mark.slow
def test_recorded_change_uses_only_a_few_bytes_of_memory(monkeypatch):
    monkeypatch.setattr(changes, "MAX_UNSORTED", 4096)
    log, count = ChangeLog(), 10 * 4096
    tracemalloc.start()
    for number in range(count):
        log.record(b"photos/2026/%d/IMG_%d.jpg" % (number // 100, number), Change.CONTENT)
    used_bytes, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert used_bytes < 16 * count
