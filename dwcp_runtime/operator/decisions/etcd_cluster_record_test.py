from charts_py.contract import names
from dwcp_runtime.operator.decisions.etcd_cluster_record import (
    KnownGroup,
    RunningGroup,
    compared,
    parse,
    remark,
    running,
)
from tests.fakes.consensus_statuses import told


def group(*volumes, epoch=1):
    return RunningGroup(epoch=epoch, volumes=frozenset(volumes))


def lived(*groups):
    """What is remembered after these were seen, one after the other."""
    known = None
    for each in groups:
        known = compared(known, each)
    return known


def former(*groups):
    return sorted(lived(*groups).former)


def test_a_group_that_is_founded_where_another_was_is_known_by_its_volumes():
    assert former(group("a", "b", "c"), group("d")) == ["a", "b", "c"]
    assert former(group("a", "b", "c"), group("d"), group("d", "e", "f")) == ["a", "b", "c"]
    assert former(group("a"), group("b"), group("c")) == ["a", "b"]


def test_a_first_installation_and_changes_of_members_are_no_loss():
    assert former(group("a")) == []
    assert former(group("a"), group("a", "b", "c"), group("a", "b", "d"), group("d"), group("d", "e")) == []


def test_a_recovery_and_a_restore_are_no_loss_and_end_one():
    assert former(group("a", "b", "c"), group("c", epoch=2)) == []
    assert former(group("a", "b", "c"), group("d", epoch=2), group("d", "e", epoch=2)) == []
    assert former(group("a", epoch=3), group("b"), group("c", epoch=2)) == []


def test_old_volumes_that_came_back_end_it_and_a_recovery_of_the_new_group_does_not():
    assert former(group("a", "b", "c"), group("d"), group("a", "b", "c")) == []
    assert former(group("a", "b", "c"), group("d"), group("d", epoch=2)) == ["a", "b", "c"]


def test_what_is_kept_is_read_again_and_anything_else_counts_as_nothing():
    for known in (lived(group("a", "b"), group("c")), lived(group("a"))):
        assert parse(known.data()) == known
    assert parse({}) is None
    assert parse({"volumes": " "}) is None


def test_a_group_is_known_when_it_has_a_leader_and_each_voter_a_volume():
    def report(**more):
        return told(0, 1, learners=[2], **more)

    def claims(*ordinals):
        return [
            {"metadata": {"name": f"data-{names.CONSENSUS}-{each}"}, "spec": {"volumeName": f"pvc-{each}"}}
            for each in ordinals
        ]

    assert running([report(epoch=4)], claims(0, 1)) == group("pvc-0", "pvc-1", epoch=4)
    assert running([report()], claims(0, 1, 2)) == group("pvc-0", "pvc-1")
    assert running([report()], claims(0)) is None
    assert running([report(held=False)], claims(0, 1)) is None


def test_the_remark_has_the_old_volumes_the_backups_and_how_to_end_it():
    assert remark(None, environment="lab", region="a") is None
    assert remark(KnownGroup(volumes=frozenset("a")), environment="lab", region="a") is None
    known = lived(group("pvc-1", "pvc-2"), group("pvc-3"))
    said = remark(known, environment="lab", region="lab-1")

    assert said.reason == "FoundedAnew"
    assert "pvc-1, pvc-2" in said.message
    assert "novacron restore plan lab-1 --environment lab --after namespace" in said.message
    assert "kubectl delete configmap novacron-consensus-group -n novacron-system" in said.message
