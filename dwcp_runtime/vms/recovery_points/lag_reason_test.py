import os
from datetime import timedelta

import pytest

from dwcp_runtime.vms.recovery_points.identity import Mark
from dwcp_runtime.vms.recovery_points.lag_reason import Coming, double, inferred_deadline, why
from dwcp_runtime.vms.recovery_points.stored_vms import find, take_over
from tests.fakes.point_store import FIRST

SOON, LATER = FIRST + timedelta(minutes=2), FIRST + timedelta(hours=1)
RUNNING = Coming(part="vda", running=True, done=43, size=100, error=None)
FAILED = Coming(part="vda", running=False, done=0, size=100, error="no-space: the disk is full")


def reason(store, now, coming=None):
    return why(find(store.folder, "web-1"), coming, now)


@pytest.mark.parametrize(("every", "now"), [(60, SOON), (None, LATER)])
def test_a_copy_that_is_as_new_as_asked_for_needs_no_words(store, every, now):
    store.seal(every_seconds=every)
    assert reason(store, now) is None
    assert reason(store, now, FAILED) == "the last sync failed: no-space: the disk is full"


@pytest.mark.parametrize(
    ("minutes", "deadline"),
    [
        ([0, 60, 120], 180),
        ([0, 61, 120, 240, 300], 180),
        # Office hours: the night is not overdue.
        ([0, 60, 120, 1080, 1140], 1020),
        ([0, 60], None),
        ([0, 5, 47, 300], None),
        ([0, 0.1, 0.2, 0.3], None),
    ],
)
def test_deadline_is_inferred_only_from_regular_spacing(minutes, deadline):
    times = [FIRST + timedelta(minutes=each) for each in minutes]
    assert inferred_deadline(times) == (deadline and timedelta(minutes=deadline))


def test_points_without_an_interval_become_overdue_by_their_spacing(store):
    for minute in (0, 10, 20):
        store.seal(minute, every_seconds=None)
    assert reason(store, FIRST + timedelta(minutes=49)) is None
    assert reason(store, FIRST + timedelta(minutes=51)).startswith("no recovery point has arrived since")


def test_stopped_vm_is_never_overdue(store):
    store.seal(every_seconds=60, stopped=True)
    assert reason(store, LATER) is None


@pytest.mark.parametrize(
    ("coming", "words"),
    [
        (RUNNING, "the next recovery point is in progress: received 43 % of vda"),
        (FAILED, "the last sync failed: no-space: the disk is full"),
        (None, "; check the log of `dwcp protect` on host-1"),
    ],
)
def test_an_old_copy_says_what_keeps_the_next_one(store, coming, words):
    store.seal(every_seconds=60)
    assert words in reason(store, LATER, coming)


def test_a_machine_without_a_copy_says_what_keeps_the_first_one(store):
    store.expect("web-1")
    assert reason(store, SOON) == (
        "no sync has completed yet; check the log of `dwcp protect` on the VM's host"
    )
    assert "43 % of vda" in reason(store, SOON, RUNNING)


def test_damaged_copies_are_told_of(store):
    store.seal(0, every_seconds=60)
    (store.seal(1, every_seconds=60) / "vda.raw").unlink()
    assert reason(store, SOON).startswith(
        "a recovery point is damaged: vda in 20261222T062637.123Z: the disk image is missing; "
        "no recovery point has arrived since"
    )
    find(store.folder, "web-1").points[0].disk("vdb").unlink()
    assert reason(store, SOON).startswith("2 recovery points are damaged")


def test_points_that_await_verification_are_not_called_damaged(store):
    os.utime(store.seal(every_seconds=60) / "vda.raw", ns=(0, 0))
    assert reason(store, SOON).startswith("1 of the recovery points cannot be used until they are verified")


def test_a_clock_that_is_ahead_is_told_of(store):
    store.seal(30, every_seconds=60)
    assert reason(store, SOON).startswith("the clock of host-1 is 1680 s ahead of the replica store's")


def test_a_machine_that_runs_here_waits_for_no_newer_copy(store):
    store.seal(every_seconds=60)
    take_over(store.folder, "web-1", by="ann", point=None, now=SOON)
    assert reason(store, LATER) is None


def test_an_old_machine_that_goes_on_beside_is_told_of_as_long_as_it_does(store):
    store.seal(every_seconds=60)
    take_over(store.folder, "web-1", by="ann", point=None, now=SOON)
    store.seal(1, every_seconds=60, host="kvm-1")
    arrived = find(store.folder, "web-1").points[-1].sealed.arrived
    assert reason(store, arrived).startswith("the VM also runs on kvm-1 (split brain)")
    assert reason(store, arrived + timedelta(minutes=4)) is None


def from_hosts(store, *hosts):
    for minute, host in enumerate(hosts):
        store.seal(minute, host=host, keep=24, every_seconds=60)
    return reason(store, FIRST + timedelta(minutes=len(hosts)))


def test_a_machine_that_two_hosts_send_in_turn_runs_twice(store):
    assert from_hosts(store, "kvm-1", "kvm-1", "kvm-2", "kvm-1", "kvm-2").startswith(
        "kvm-1 and kvm-2 both send recovery points, so the VM is running twice"
    )


@pytest.mark.parametrize(
    "hosts", [("kvm-1", "kvm-2", "kvm-2", "kvm-1"), ("kvm-1", "kvm-2", "kvm-3", "kvm-4")]
)
def test_a_machine_that_moves_runs_once(store, hosts):
    assert from_hosts(store, *hosts) is None


@pytest.mark.parametrize(
    ("owner", "together", "first", "second"),
    [
        (
            "kvm-2",
            {},
            "kvm-2 replicates a VM with the same UUID, which is stored as 'db@2'",
            "kvm-1 replicates",
        ),
        ("kvm-2", {"kvm-1", "kvm-2"}, None, "new recovery points are stored under 'db'; delete this entry"),
        ("kvm-1", {}, None, "new recovery points are stored under 'db'; delete this entry"),
        (None, {}, None, None),
    ],
)
def test_two_machines_with_one_uuid_say_what_to_do(owner, together, first, second):
    marks = {
        "db": Mark(name="db", uuid="1", owner="kvm-1"),
        "db@2": Mark(name="db", uuid="1", owner=owner),
        "db@3": Mark(name="db", uuid="2", owner="kvm-3"),
        "old": None,
        "old@1": Mark(name="old", uuid="3", owner="kvm-1"),
        "older": None,
    }
    assert "new recovery points are stored under 'old@1'" in double("old", marks, lambda host: {host})
    for handle, words in (("db", first), ("db@2", second), ("db@3", None), ("older", None)):
        told = double(handle, marks, lambda host: {host, *together})
        assert (told is None) if words is None else (words in told)
