from dataclasses import replace

from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.consensus.member.snapshot_files import (
    MAX_AGE_SECONDS,
    MAX_SNAPSHOTS,
    expired,
    list_snapshots,
    oldest_first,
    unfinished,
)
from tests.fakes.consensus_recovery import snapshot


@given(st.lists(st.integers(0, 2 * MAX_AGE_SECONDS), min_size=1, max_size=60, unique=True))
def test_retention_limits_count_and_age_and_always_keeps_the_newest(times):
    now, remaining = 2 * MAX_AGE_SECONDS, set(times)
    for _ in range(MAX_SNAPSHOTS):
        deleted = {each.status.taken_at for each in expired(map(snapshot, remaining), now=now)}
        remaining -= deleted
        assert max(remaining) == max(times)
        assert len(remaining) <= MAX_SNAPSHOTS
        assert not deleted or max(deleted) < min(remaining)
    assert all(now - each <= MAX_AGE_SECONDS for each in sorted(remaining)[:-1])


def test_retention_deletes_only_one_snapshot_after_a_forward_clock_jump():
    hourly = [snapshot(3600 * hour) for hour in range(MAX_SNAPSHOTS)]
    ahead = 10 * MAX_AGE_SECONDS
    assert expired([*hourly[1:], snapshot(ahead)], now=ahead) == (hourly[1],)


def test_snapshots_are_ordered_by_epoch_and_revision_before_time():
    ahead, later = snapshot(9000, revision=5), snapshot(100, revision=6)
    assert oldest_first([later, ahead]) == (ahead, later)
    recovered = replace(snapshot(50, revision=1), epoch=2)
    assert oldest_first([recovered, later]) == (later, recovered)
    idle = snapshot(100, revision=5)
    assert oldest_first([ahead, idle], now=200) == (ahead, idle)
    assert oldest_first([ahead, idle], now=9000) == (idle, ahead)


def test_agent_snapshot_without_metadata_is_unfinished(tmp_path):
    complete, incomplete = snapshot(1, tmp_path), snapshot(2, tmp_path)
    for item in (complete, incomplete):
        item.path.write_bytes(b"x")
    complete.write()
    (tmp_path / "from-a-backup.db").write_bytes(b"x")
    (tmp_path / ".lab-0-3.new").write_bytes(b"x")
    assert set(unfinished(tmp_path)) == {incomplete.path, tmp_path / ".lab-0-3.new"}
    complete.delete()
    assert {item.name for item in tmp_path.iterdir()} == {
        "from-a-backup.db",
        ".lab-0-3.new",
        incomplete.path.name,
    }
    assert unfinished(tmp_path / "none") == ()


def test_listing_returns_only_complete_snapshots_oldest_first(tmp_path):
    for taken_at in (3, 1, 2):
        item = snapshot(taken_at, tmp_path)
        item.path.write_bytes(b"x")
        if taken_at != 2:
            item.write()
    (tmp_path / "other.json").write_text("{")
    snapshot(4, tmp_path).write()
    assert [item.status.taken_at for item in list_snapshots(tmp_path)] == [1, 3]
    assert list_snapshots(tmp_path / "none") == ()
