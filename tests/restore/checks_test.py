"""A restore deletes only what can return, puts volumes where they are usable, and reports what stays down."""

import pytest

from charts_py.contract import names
from charts_py.contract.scheduling import REQUIRED
from charts_py.restore import admission, holds
from charts_py.restore.decisions.errors import RestoreError
from tests.restore.model import workloads
from tests.restore.model.objects import CLAIM_SPEC, PV, ZONE, make
from tests.restore.terminal import Terminal, leftovers

UPLOADS, DATA = "shop/uploads", "shop/data-db-0"
TAINT = {"key": "dedicated", "value": "data", "effect": "NoSchedule"}
RESTRICTED = {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}


def restore(world, claim=UPLOADS, **options):
    return Terminal(world).restore(parts=(claim,), **options).progress


def volume(world, claim):
    return world.objects[PV][world.disk_of(claim)]


def zone(world, claim):
    (term,) = volume(world, claim)["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"]
    return term["matchExpressions"][0]["values"][0]


def add_database(world, replicas=1, **pod_fields):
    world.objects["storageclasses"]["ssd"]["volumeBindingMode"] = "WaitForFirstConsumer"
    database = workloads.stateful_set("shop/db")
    database["spec"] |= {"podManagementPolicy": "OrderedReady"}
    database["spec"]["template"]["spec"] |= pod_fields
    world.create(database)
    for count in range(replicas):
        world.patch(world.find(database), spec={"replicas": count + 1})
        world.settle()
    world.write("saved", [DATA])
    world.back_up("db")
    world.write("live", [DATA])


def add_member_per_zone(world):
    world.add_node("second", "b")
    rule = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "db"}}}
    add_database(world, 2, affinity={"podAntiAffinity": {REQUIRED: [rule]}})


def cordon(world, node="node"):
    world.patch(world.objects["nodes"][node], spec={"unschedulable": True})


OBSTACLES = {
    "at least 3Gi": lambda world: world.set_quota("shop", {"requests.storage": "2Gi"}),
    "limits pods": lambda world: world.set_quota("shop", {"pods": "0"}),
    "PodSecurity": lambda world: world.patch(world.objects["namespaces"]["shop"], metadata=RESTRICTED),
    "unschedulable": cordon,
}


@pytest.mark.parametrize("is_downloaded", [False, True])
@pytest.mark.parametrize("reason", OBSTACLES)
def test_restore_deletes_nothing_that_cannot_return(world, reason, is_downloaded):
    before = world.contents(), world.running()
    if is_downloaded:
        restore(world, until="download")
    OBSTACLES[reason](world)
    with pytest.raises(RestoreError, match=reason):
        restore(world)
    assert bool(leftovers(world)) == is_downloaded
    assert (world.contents(), world.running()) == before


def test_full_quota_and_a_neighbors_exceeded_quota_do_not_prevent_a_restore(world):
    world.set_quota("shop", {"requests.storage": "3Gi", "pods": "1", "persistentvolumeclaims": "3"})
    world.set_quota("blog", {"pods": "0"})
    assert restore(world).failures == []
    assert world.contents()[UPLOADS] == "good"


def test_workload_that_was_already_down_neither_prevents_nor_fails_a_restore(world):
    world.write("corrupt", ["shop/invoices"])
    world.delete(world.pod("shop/web"))
    world.settle()
    OBSTACLES["PodSecurity"](world)
    assert restore(world).failures == []


def test_workload_that_crashes_on_the_restored_data_is_a_failure(world):
    world.write("corrupt", [UPLOADS])
    world.back_up("bad")
    world.write("live")
    (failure,) = restore(world, backup="bad").failures
    assert failure.startswith("Deployment shop/web: it ran before")


def test_cordon_is_no_obstacle_with_an_autoscaler(world):
    cordon(world)
    world.create(make("Namespace", "kube-system"))
    world.create(make("ConfigMap", "kube-system/cluster-autoscaler-status"))
    assert admission.problems(Terminal(world), {UPLOADS: ""}, {}) == []


def test_volume_in_another_members_zone_is_refused_unless_both_move(world):
    add_member_per_zone(world)
    first, second = (volume(world, f"shop/data-db-{each}")["metadata"]["uid"] for each in (0, 1))
    (problem,) = admission.problems(Terminal(world), {DATA: second}, {})
    assert "pod anti-affinity" in problem
    assert admission.problems(Terminal(world), {DATA: second, "shop/data-db-1": first}, {}) == []


def test_member_behind_a_broken_member_is_refused_unless_both_are_restored(world):
    add_database(world, 2)
    world.set_status(world.pod("shop/db-0"), conditions=[])
    (problem,) = admission.problems(Terminal(world), {"shop/data-db-1": ""}, {})
    assert "while pod shop/db-0 is not ready" in problem
    assert admission.problems(Terminal(world), {DATA: "", "shop/data-db-1": ""}, {}) == []


@pytest.mark.parametrize(("is_usable", "expected"), [(True, "b"), (False, "a")])
def test_stopped_member_keeps_its_zone_while_that_is_usable(world, is_usable, expected):
    add_member_per_zone(world)
    world.patch(world.objects["statefulsets"]["shop/db"], spec={"replicas": 0})
    for member in ("shop/db-0", "shop/db-1"):
        world.delete(world.pod(member))
    world.settle()
    if not is_usable:
        cordon(world, "second")
    restore(world, "shop/data-db-1", backup="db")
    assert zone(world, "shop/data-db-1") == expected


def test_tainted_node_is_refused_until_the_node_agent_tolerates_it(world):
    world.add_node("dedicated", "b", [TAINT])
    add_database(world, nodeSelector={ZONE: "b"}, tolerations=[TAINT])
    agent = world.create(make("DaemonSet", "velero/node-agent", "apps/v1", spec={"template": {"spec": {}}}))
    with pytest.raises(RestoreError, match=r"taint dedicated.*nodeAgent\.tolerations"):
        restore(world, DATA, backup="db", confirmed=False)

    world.patch(agent, spec={"template": {"spec": {"tolerations": [TAINT]}}})
    restore(world, DATA, backup="db")
    assert world.disks[world.disk_of(DATA)] == "saved"


def test_stuck_download_shows_its_pods_reason_before_the_timeout(world, capsys):
    def misplace(manifest):
        if manifest["kind"] == "Pod" and manifest["metadata"]["namespace"] == "velero":
            manifest["spec"]["nodeSelector"] = {"pool": "missing"}

    world.add_node("dedicated", "b", [TAINT])
    add_database(world, nodeSelector={ZONE: "b"}, tolerations=[TAINT])
    world.rules.append(misplace)
    with pytest.raises(RestoreError, match="for 30 s"):
        restore(world, DATA, backup="db")
    (line,) = (each for each in capsys.readouterr().err.splitlines() if "pod velero/" in each)
    assert "node affinity/selector" in line


def test_expanded_volume_keeps_its_size_through_two_losses(world):
    world.expand(UPLOADS, "200Gi")
    for backup in ("first", "second"):
        world.back_up(backup)
        world.lose_namespace("shop")
        restore(world, backup=backup)
        assert volume(world, UPLOADS)["spec"]["capacity"] == {"storage": "200Gi"}


def test_unused_claim_does_not_make_the_default_backup_stale(world):
    world.create(make("PersistentVolumeClaim", "shop/new", spec=CLAIM_SPEC))
    world.back_up("today")
    world.lose_namespace("novacron")
    progress = Terminal(world).restore("check", loss="namespace", backup=None).progress
    assert (progress.backup, progress.failures) == ("today", [])


@pytest.mark.parametrize(
    ("responses", "is_refused"),
    [
        ([holds.DENIAL], False),
        pytest.param(
            ["this volume is being restored; run `novacron restore run` again"], False, id="hold of 3.4.0"
        ),
        (["failed calling webhook"], False),
        (["failed calling webhook"] * 9, True),
    ],
)
def test_hold_or_brief_webhook_outage_is_no_obstacle_but_a_lasting_outage_is(world, responses, is_refused):
    remaining = iter(responses)
    world.rules.append(lambda _: next(remaining, None))
    assert bool(admission.problems(Terminal(world), {UPLOADS: ""}, {})) == is_refused


class TerminalWithBackupOf33(Terminal):
    """The restored backup pod runs the image of 3.3.0, which does not count the permanent keys."""

    def execute_json(self, container, *command):
        result = super().execute_json(container, *command)
        if container.name == names.CONSENSUS_BACKUP_CONTAINER and container.namespace != names.NAMESPACE:
            del result["permanent_keys"]
        return result


def test_backup_with_the_image_of_an_earlier_release_is_restored(world):
    progress = TerminalWithBackupOf33(world).restore().progress

    assert progress.failures == []
    assert "etcd started from 1.db and has 1 keys (not compared: the backup predates 3.4)" in progress.checks
