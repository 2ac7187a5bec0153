import os
from datetime import timedelta
from pathlib import Path

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.vms.recovery_points import record, retention
from dwcp_runtime.vms.recovery_points import seal as sealing
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.seal import seal
from dwcp_runtime.vms.recovery_points.store_layout import NEXT, machine, newest, points
from tests.fakes.point_store import FIRST


def names(store, vm="web-1"):
    return sorted(path.name for path in machine(store.folder, vm).iterdir())


def kept(store):
    return [point.record.instant.minute - 25 for point in points(store.folder, "web-1")]


def test_a_point_that_is_whole_lies_under_its_instant_with_all_that_belongs_to_it(store):
    place = store.seal()
    assert names(store) == ["20261222T062537.123Z"]
    files = ["point.json", "sealed.json", "vda.blocks", "vda.raw", "vdb.blocks", "vdb.raw"]
    assert sorted(path.name for path in place.iterdir()) == files
    assert newest(store.folder, "web-1").path == place


def test_a_disk_whose_digests_nobody_has_any_more_is_read(store):
    found, digests = store.bring()
    place = seal(store.folder, "web-1", found, {"vda": digests["vda"]})
    assert (place / "vdb.blocks").read_bytes() == digests["vdb"]


@pytest.mark.parametrize(
    ("harm", "words"),
    [
        (lambda disk: disk.write_bytes(b"atad"), "does not match"),
        (lambda disk: os.truncate(disk, 3), "3 bytes, but the recovery point record specifies 4"),
        (Path.unlink, "vdb has not arrived"),
    ],
)
def test_disks_that_are_not_those_of_the_record_make_no_point(store, harm, words):
    found, _ = store.bring()
    harm(machine(store.folder, "web-1") / NEXT / "vdb.raw")
    with pytest.raises(PointsError, match=words):
        seal(store.folder, "web-1", found, {})
    assert points(store.folder, "web-1") == []


def test_digests_of_another_disk_make_no_point(store):
    found, digests = store.bring()
    with pytest.raises(PointsError, match="vda does not match"):
        seal(store.folder, "web-1", found, {**digests, "vda": digests["vdb"]})


def test_what_an_earlier_try_left_is_no_part_of_the_point(store):
    store.bring(disks={"gone": b"a disk that the machine has no longer"})
    assert not list(store.seal().glob("gone*"))


def test_a_record_stays_as_it_arrived(store):
    found, digests = store.bring()
    text = record.write(found).replace(b"{", b'{"of_a_later_version": 1,', 1)
    (machine(store.folder, "web-1") / NEXT / "point.json").write_bytes(text)
    assert (seal(store.folder, "web-1", found, digests) / "point.json").read_bytes() == text


def test_another_point_of_the_same_instant_replaces_nothing(store):
    place = store.seal()
    with pytest.raises(PointsError, match="clock of host-1 was set back, or two VMs"):
        store.seal(disks={"vda": b"of another machine"})
    assert (place / "vdb.raw").read_bytes() == b"data"


def test_a_clock_that_was_set_back_costs_no_newer_point(store):
    for minute in (30, 31, 32, 1):
        store.seal(minute)
    assert kept(store) == [31, 32, 1]
    assert newest(store.folder, "web-1").record.instant.minute == 26


def test_damaged_points_take_no_good_one_s_place(store):
    for minute in range(3):
        store.seal(minute)
    for point in points(store.folder, "web-1")[1:]:
        point.disk("vda").write_bytes(b"written to")
    store.seal(3, keep=2)
    assert kept(store) == [0, 1, 2, 3]
    store.seal(4, keep=2)
    assert kept(store) == [3, 4]


def test_a_point_whose_disks_somebody_gets_stays_until_they_are_whole(store, monkeypatch):
    sealing.use(store.seal(0))
    for minute in range(1, 5):
        store.seal(minute, keep=1)
    assert kept(store) == [0, 4]
    monkeypatch.setattr(sealing, "USED_SECONDS", 0.0)
    store.seal(5, keep=1)
    assert kept(store) == [5]


def test_what_comes_after_a_takeover_lies_beside_and_replaces_nothing(store):
    before = [store.seal(minute) for minute in range(3)]
    (machine(store.folder, "web-1") / "takeover.json").write_text("{}")
    for minute in range(3, 9):
        assert store.seal(minute, keep=1).parent.name == "late"
    assert all(place.is_dir() for place in before)
    assert kept(store) == [0, 1, 2, 8]
    assert newest(store.folder, "web-1").path == before[-1]


def seal_at(store, minute, now, **fields):
    return seal(store.folder, "web-1", *store.bring(minute, **fields), now=now)


def test_what_the_store_s_history_holds_stays_whatever_a_host_says_of_its_copies(store):
    retention.tell(store.folder, History(keep_daily=2))
    for number in range(9):
        # By the host's clock each is of another year.
        forged = FIRST.replace(year=2000 + number * 37 % 100)
        seal_at(store, number, FIRST + timedelta(hours=8 * number), keep=1, instant=forged)
    found = points(store.folder, "web-1")
    assert [(point.sealed.at - FIRST) / timedelta(hours=1) for point in found] == [24, 48, 64]


def test_after_the_store_s_clock_was_ahead_the_history_goes_on_by_the_right_time(store):
    retention.tell(store.folder, History(keep_daily=3))
    ahead = FIRST + timedelta(days=5000)
    for minute, now in enumerate([FIRST, ahead, *(FIRST + timedelta(days=day) for day in (1, 1, 2, 2))]):
        seal_at(store, minute, now, keep=1)
    assert kept(store) == [1, 2, 4, 5]


@pytest.mark.parametrize(("shares", "days"), [(True, 7), (False, 0)])
def test_unsaid_daily_copies_are_kept_where_each_takes_the_room_of_what_changed(
    store, monkeypatch, caplog, shares, days
):
    monkeypatch.setattr(retention, "can_share", lambda folder: shares)
    retention.tell(store.folder, History())
    for day in range(9):
        for number in range(2):
            seal_at(store, 2 * day + number, FIRST + timedelta(days=day), keep=1)
    assert len(points(store.folder, "web-1")) == days + 1
    # Once, however many copies come.
    assert [record.message for record in caplog.records] == ["no-history"] * (not shares)


def test_who_wants_no_history_is_told_nothing(store, caplog):
    for minute in range(2):
        store.seal(minute, keep=1)
    assert kept(store) == [1]
    assert not caplog.records


@pytest.mark.parametrize("year", [1, 999, 9999])
def test_an_instant_by_which_a_copy_would_never_be_found_again_is_refused(store, year):
    found, _ = store.bring(instant=FIRST.replace(year=year))
    with pytest.raises(record.RecordError, match="synchronize the clock of host-1"):
        record.read(record.write(found))


class PowerCut(BaseException):
    """Nothing after it is done."""


@pytest.mark.parametrize("taken_over", [False, True])
def test_a_power_cut_at_any_step_leaves_all_of_a_point_or_nothing(store, monkeypatch, taken_over):
    steps = 0

    def cut_at(step, work):
        def worker(*arguments, **options):
            nonlocal steps
            steps += 1
            if steps == step:
                raise PowerCut
            return work(*arguments, **options)

        return worker

    for step in range(1, 100):
        vm = f"web-{step}"
        store.seal(0, vm, keep=1)
        if taken_over:
            (machine(store.folder, vm) / "takeover.json").write_text("{}")
        found, digests = store.bring(1, vm, keep=1)
        steps = 0
        with monkeypatch.context() as patched:
            for name in ("write_synced", "sync_folder", "remove"):
                patched.setattr(sealing, name, cut_at(step, getattr(sealing, name)))
            patched.setattr("pathlib.Path.rename", cut_at(step, Path.rename))
            patched.setattr("shutil.rmtree", cut_at(step, sealing.shutil.rmtree))
            try:
                seal(store.folder, vm, found, digests)
                break
            except PowerCut:
                there = points(store.folder, vm)
                assert there
                assert not any(point.damage() for point in there)
        # The sender comes back.
        seal(store.folder, vm, found, digests)
        assert [point.record.instant.minute for point in points(store.folder, vm)] == [25, 26][
            not taken_over :
        ]
        assert not list(machine(store.folder, vm).rglob(".removed*"))
    assert step > 7
