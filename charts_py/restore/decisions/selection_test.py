import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings import platform
from charts_py.contract.settings.backup_schedules import BackupSchedules, HourlyBackup
from charts_py.restore.decisions.progress import Request
from charts_py.restore.decisions.selection import Backup, choose, default_backup, named_backup, was_in_service
from tests.lab import lab


def backups(history):
    """Each character is a backup, oldest first: the data's ID, `?` for none, or lowercase if it failed."""
    result = [
        Backup(
            name=str(position),
            started_at=str(position),
            location="novacron",
            phase="PartiallyFailed" if letter.islower() else "Completed",
            has_snapshot=not letter.islower(),
            data_id=None if letter == "?" else letter.upper(),
        )
        for position, letter in enumerate(history)
    ]
    return result[::-1]


@pytest.mark.parametrize(
    ("history", "live_id", "expected"),
    [("AA", None, "1"), ("AA", "B", "1"), ("AABBB", "B", "1"), ("AAa", "B", "1"), ("ABAC", "C", "2")],
)
def test_default_is_the_newest_complete_backup_of_the_lost_data(history, live_id, expected):
    assert default_backup(backups(history), live_id).name == expected


@pytest.mark.parametrize(
    ("history", "live_id"),
    [
        pytest.param("", "A", id="no backups"),
        pytest.param("BB", "B", id="only the replacement has backups"),
        pytest.param("AB", "C", id="recreated twice"),
        pytest.param("AB", None, id="the replacement was lost too"),
        pytest.param("aB", "C", id="the original has only failed backups"),
        pytest.param("ABA", "A", id="already restored"),
        pytest.param("??", "B", id="no IDs"),
        pytest.param("?B", "C", id="the original has no ID"),
        pytest.param("A?", "B", id="the newest backup is unreadable"),
    ],
)
def test_user_must_choose_if_the_backups_do_not_prove_what_was_lost(history, live_id):
    with pytest.raises(UserError, match="--backup NAME"):
        default_backup(backups(history), live_id)


@pytest.mark.parametrize(("name", "message"), [("1", "has no etcd snapshot"), ("7", "no available bucket")])
def test_unusable_named_backup_is_rejected(name, message):
    with pytest.raises(UserError, match=message):
        named_backup(backups("Aa"), name)


@pytest.mark.parametrize(("live_id", "expected"), [("A", True), ("B", True), (None, True), ("C", False)])
def test_only_an_etcd_cluster_without_backups_counts_as_unused(live_id, expected):
    assert was_in_service(backups("Ab"), live_id) == expected


@pytest.mark.parametrize(("history", "is_accepted"), [("AB", True), ("ABBBBBBB", False)])
def test_predecessor_of_an_etcd_cluster_that_the_region_kept_is_not_the_default(history, is_accepted):
    request = Request(source=lab(), target=lab(), loss="namespace")
    assert choose(request, backups("AB"), "B", has_all_buckets=True, is_accepted=False).name == "0"
    with pytest.raises(UserError, match="has used another etcd cluster since backup 0"):
        choose(request, backups(history), "B", has_all_buckets=True, is_accepted=is_accepted)


def test_two_backups_of_a_rare_schedule_show_that_the_region_kept_its_etcd_cluster():
    hourly = Request(source=lab(), target=lab(), loss="cluster")
    assert choose(hourly, backups("ABB"), "B", has_all_buckets=True, is_accepted=False).name == "0"

    schedules = BackupSchedules(hourly=HourlyBackup(schedule="0 */6 * * *"))
    region = lab(backup=platform.Backup(schedules=schedules))
    rare = Request(source=region, target=region, loss="cluster")
    with pytest.raises(UserError, match="has used another etcd cluster"):
        choose(rare, backups("ABB"), "B", has_all_buckets=True, is_accepted=False)
