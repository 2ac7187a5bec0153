"""`novacron restore run`, `cancel` and `undo`, each in one fixed situation."""

import io
import json
from dataclasses import replace

import pytest

from charts_py.commands.restore_output import restore_json
from charts_py.contract.processes.bootstrap_lease import MARK_ANNOTATION
from charts_py.contract.program.user_error import UserError
from charts_py.restore import operations, region
from charts_py.restore.decisions.inventory import qualified_name, uid
from tests.restore.terminal import Terminal, leftovers
from tests.restore.world import CLAIM_SPEC, CLAIMS, ETCD, LEASE, PODS, PV, PVC, REGION, STORE, clone, make

LIVE = dict.fromkeys(CLAIMS, "live")
RESTORED = dict.fromkeys(CLAIMS, "good") | {"blog/uploads": "live"}
MARKER = "novacron/novacron-restore-unfinished"


def live_objects(world):
    claims = [world.objects[PVC][claim] for claim in CLAIMS]
    return claims, [world.objects[PV][world.disk_of(claim)] for claim in CLAIMS], world.running()


def suspended_before(world, verb, name, meanwhile):
    """Return a terminal in which `meanwhile` happens after the last check and before this request."""
    terminal = Terminal(world)

    def before_write(actual_verb, manifest):
        if (actual_verb, qualified_name(manifest)) == (verb, name):
            del terminal.before_write
            meanwhile()

    terminal.before_write = before_write
    return terminal


def lose_namespace(world, namespace):
    world.delete(world.objects["namespaces"][namespace])
    world.settle()
    world.create(make("Namespace", namespace))
    world.settle()
    if namespace == "novacron":
        world.objects["configmaps"].pop(MARKER, None)
        world.patch(world.objects["leases"][LEASE], metadata={"annotations": {MARK_ANNOTATION: "empty"}})


def test_restore_replaces_the_data_and_retains_the_previous_volumes(world, capsys):
    previous = {world.disk_of(claim): claim for claim in CLAIMS if claim != "blog/uploads"}
    result = restore_json(Terminal(world).restore())

    assert (world.contents(), leftovers(world)) == (RESTORED, [])
    assert result["retained_volumes"] == previous
    assert {world.disks[disk] for disk in previous} == {"live"}
    assert "the new volume of PVC shop/unused has 4 bytes (as the backup recorded)" in result["verified"]
    assert MARKER not in world.objects["configmaps"]
    output = capsys.readouterr().err
    assert f"need {4 + REGION.dwcp.acp.nodes}Gi of additional storage" in output
    assert "error" not in output and "runbook" not in output


def test_cluster_of_another_region_is_refused(world):
    other = replace(REGION, name="lab-2")
    with pytest.raises(UserError, match="runs lab/lab-1, not lab/lab-2"):
        Terminal(world).restore(source=other, target=other)
    with pytest.raises(UserError, match="runs lab/lab-1, not lab/lab-2"):
        operations.undo(Terminal(world), other, is_confirmed=True)


@pytest.mark.parametrize("loss", ["data", "namespace", "cluster"])
def test_keys_that_were_in_service_are_not_replaced_without_consent(world, loss):
    with pytest.raises(UserError, match="add --replace-keys"):
        Terminal(world).restore(loss=loss, replace_keys=False)
    assert world.contents() == LIVE


@pytest.mark.parametrize(
    ("name", "fault", "message"),
    [
        ("uploads", "fail", "PVC shop/uploads: the download of its data is Failed"),
        ("invoices", "truncate", "PVC shop/invoices: the new volume has 3 bytes, but the backup recorded 4"),
        ("unused", "hang", "no progress .* PVC shop/unused"),
        ("snapshot", "fail", "cannot download the etcd snapshot"),
    ],
)
def test_failed_download_changes_no_live_object_and_can_be_retried(world, name, fault, message):
    before = live_objects(world)
    world.faults = {name: fault}
    with pytest.raises(UserError, match=message):
        Terminal(world).restore()
    assert live_objects(world) == before

    world.faults = {}
    Terminal(world).restore()
    assert world.contents() == RESTORED


def test_volume_that_cannot_be_downloaded_can_be_skipped(world):
    world.faults = {"uploads": "hang"}
    with pytest.raises(UserError):
        Terminal(world).restore()
    Terminal(world).restore(skipped=("shop/uploads",))
    assert (world.contents(), leftovers(world)) == (RESTORED | {"shop/uploads": "live"}, [])


def test_missing_storage_class_is_reported_before_any_change(world):
    world.patch(world.objects[PVC]["shop/unused"], spec={"storageClassName": "removed"})
    with pytest.raises(UserError, match="PVC shop/unused needs the StorageClass removed"):
        Terminal(world).restore()
    assert world.objects["configmaps"] == {}


def test_stuck_volume_is_named_and_blocks_no_other_workload(world):
    world.patch(world.objects[PVC][STORE], metadata={"finalizers": ["example.com/audit"]})
    with pytest.raises(UserError, match=f"PVC {STORE} still has the finalizer example.com/audit"):
        Terminal(world).restore()
    assert world.contents() == RESTORED | {STORE: "live"}
    assert "shop/web" in world.running()


def test_ephemeral_and_newer_claims_are_named_and_left_alone(world):
    world.patch(world.objects[PVC]["shop/unused"], metadata={"ownerReferences": [{"kind": "Pod"}]})
    world.create(make("PersistentVolumeClaim", "shop/new", spec=CLAIM_SPEC))
    notes = Terminal(world).restore().progress.not_restored
    assert world.contents() == RESTORED | {"shop/unused": "live"}
    assert "PVC shop/new: it is not in the backup, and keeps its current data" in notes


def test_new_volume_is_as_large_as_a_claim_that_has_grown(world):
    world.patch(world.objects[PVC][STORE], spec={"resources": {"requests": {"storage": "10Gi"}}})
    Terminal(world).restore(parts=(STORE,))
    assert world.objects[PV][world.disk_of(STORE)]["spec"]["capacity"] == {"storage": "10Gi"}


def test_lost_namespace_leaves_a_healthy_team_and_its_revoked_secret_alone(world, capsys):
    lose_namespace(world, "novacron")
    world.delete(world.objects["secrets"]["shop/token"])
    Terminal(world).restore(loss="namespace")
    world.settle()

    assert world.contents() == LIVE | {ETCD: "good", STORE: "good"}
    assert {"novacron/token", "shop/token"} & world.objects["secrets"].keys() == {"novacron/token"}
    assert "Cannot be undone: Secret novacron/token is recreated" in capsys.readouterr().err


@pytest.mark.parametrize("is_lost", [True, False])
def test_team_is_restored_in_service_and_gets_secrets_only_if_its_namespace_was_lost(world, is_lost):
    world.set_recovering(False)
    world.delete(world.objects["secrets"]["shop/token"])
    if is_lost:
        lose_namespace(world, "shop")
    Terminal(world).restore(parts=("shop",))
    world.settle()
    assert world.contents() == RESTORED | {ETCD: "live", STORE: "live"}
    assert ("shop/token" in world.objects["secrets"]) == is_lost


@pytest.mark.parametrize("part", ["blog", "shop/upload"])
def test_name_that_the_backup_lacks_is_refused(world, part):
    with pytest.raises(UserError, match=f"the backup has no .* {part}; it has: novacron"):
        Terminal(world).restore(parts=(part,))


@pytest.mark.parametrize("step", ["check", "download", "retain", "empty-etcd"])
def test_cancel_leaves_the_live_data_and_no_temporary_objects(world, step):
    Terminal(world).restore(until=step)
    outcome = Terminal(world).cancel()
    assert (leftovers(world), world.contents(), outcome.not_undone) == ([], LIVE, [])
    assert "good" not in world.disks.values()
    assert MARKER not in world.objects["configmaps"]


@pytest.mark.parametrize("until", ["download", "empty-etcd", "etcd", None])
def test_undo_after_start_over_returns_to_the_data_from_before_both_restores(world, until):
    Terminal(world).restore(backup="wrong", until=until)
    Terminal(world).restore(start_over=True)
    assert world.contents() == RESTORED
    Terminal(world).undo()
    assert (leftovers(world), world.contents(), world.running().keys()) == ([], LIVE, PODS.keys())


def test_undo_touches_no_claim_or_volume_that_only_has_the_same_name(world):
    previous = world.objects[PV][world.disk_of(STORE)]
    Terminal(world).restore()
    world.patch(world.objects[PV][qualified_name(previous)], metadata={"uid": "recreated"})
    world.delete(world.objects[PVC]["shop/unused"])
    world.settle()

    outcome = Terminal(world).undo()
    assert world.contents() == LIVE | {STORE: "good", "shop/unused": ""}
    assert (outcome.has_failed, len(outcome.not_undone)) == (True, 2)


def test_claim_that_was_recreated_after_the_confirmation_is_not_replaced(world):
    Terminal(world).restore(until="download")
    world.delete(world.objects[PVC]["shop/unused"])
    world.settle()
    with pytest.raises(UserError, match="PVC shop/unused: it has had another volume"):
        Terminal(world).restore()
    assert world.contents()[ETCD] == "live"


def test_declined_start_over_leaves_the_unfinished_restore_alone(world, monkeypatch):
    Terminal(world).restore(until="download")
    before = clone(world.objects)
    monkeypatch.setattr("sys.stdin", io.StringIO("no\n"))
    with pytest.raises(UserError, match="not confirmed"):
        Terminal(world).restore(backup="wrong", start_over=True, confirmed=False)
    assert world.objects == before


def test_deletion_of_a_former_owner_is_rejected_although_the_claim_is_the_same(world):
    first = suspended_before(world, "delete", "shop/invoices", Terminal(world).cancel)
    claim = uid(world.objects[PVC]["shop/invoices"])
    with pytest.raises(UserError, match="another terminal has taken over"):
        first.restore(parts=("shop/invoices",))
    assert uid(world.objects[PVC]["shop/invoices"]) == claim
    assert "deletionTimestamp" not in world.objects[PVC]["shop/invoices"]["metadata"]


def test_secret_that_a_former_owner_creates_late_is_garbage_collected(world):
    lose_namespace(world, "shop")
    with pytest.raises(UserError, match="another terminal has taken over"):
        suspended_before(world, "create", "shop/token", Terminal(world).cancel).restore(parts=("shop",))
    world.settle()
    assert "shop/token" not in world.objects["secrets"]


def test_command_stops_when_the_second_commit_arrives(world):
    running = world.running()
    with pytest.raises(UserError, match="has left recovery mode"):
        suspended_before(world, "create", MARKER, lambda: world.set_recovering(False)).restore()
    assert (world.contents(), world.running()) == (LIVE, running)


@pytest.mark.parametrize("is_canceled", [False, True])
def test_backup_of_a_half_restored_region_is_not_the_default(world, is_canceled):
    lose_namespace(world, "novacron")
    Terminal(world).restore(loss="namespace", until="etcd")
    if is_canceled:
        assert Terminal(world).cancel().half_restored == [STORE]
    world.back_up("half")
    lose_namespace(world, "novacron")
    with pytest.raises(UserError, match="backup half is of a half-restored region"):
        Terminal(world).restore(loss="namespace", backup=None, start_over=True)


def test_region_is_whole_again_when_its_missing_volumes_are_restored(world):
    Terminal(world).restore(until="etcd")
    Terminal(world).cancel()
    Terminal(world).restore(parts=("shop",))
    assert world.objects["configmaps"][MARKER]["data"] == {"claims": STORE}
    Terminal(world).restore(parts=(STORE,))
    assert MARKER not in world.objects["configmaps"]


def test_only_the_checks_of_this_run_are_called_verified(world):
    earlier = Terminal(world).restore(until="volumes").verified
    result = restore_json(Terminal(world).restore())
    assert earlier and list(result["checked_earlier"]) == earlier
    assert not set(earlier) & set(result["verified"])
    with pytest.raises(UserError, match="this run has checked nothing"):
        Terminal(world).restore()


@pytest.mark.parametrize(("command", "expected"), [("cancel", LIVE), ("undo", LIVE), ("restore", RESTORED)])
def test_restore_that_3_4_0_left_with_an_empty_volume_can_be_ended(world, command, expected):
    claim, disk = world.objects[PVC]["shop/unused"], world.disk_of("shop/unused")
    world.patch(world.objects[PV][disk], spec={"persistentVolumeReclaimPolicy": "Retain"})
    del world.objects[PVC]["shop/unused"]
    labels = {"velero.io/restore-name": "novacron-files-0a1b2c3d"}
    world.create(make("PersistentVolumeClaim", "shop/unused", metadata={"labels": labels}, spec=CLAIM_SPEC))
    world.create(make("Namespace", "novacron-restore"))
    progress = {
        "id": "0a1b2c3d",
        "source": REGION.path,
        "loss": "data",
        "keep_volumes": False,
        "backup": "good",
        "started_at": 1.0,
        "seconds": 9,
        "recovery_point": "",
        "replaced_database": "",
        "failures": [],
        "incident": region.incident(Terminal(world)),
        "finished_steps": ["check", "retain", "empty-etcd", "etcd"],
        "volumes": ["shop/unused"],
        "replaced_claims": {"volumes": [uid(claim)]},
        "retained_volumes": {disk: "shop/unused"},
    }
    data = {"format": "1", "progress": json.dumps(progress)}
    world.create(make("ConfigMap", "velero/novacron-restore", data=data))

    # The new PVC gets its empty volume only after the command has read the progress.
    getattr(suspended_before(world, "replace", "velero/novacron-restore", world.settle), command)()
    assert (leftovers(world), world.contents()) == ([], expected)


def test_switch_to_the_previous_keys_makes_a_half_restored_region_whole(world):
    previous = world.disk_of(ETCD)
    Terminal(world).restore(until="etcd")
    assert Terminal(world).cancel().half_restored
    Terminal(world).switch(previous, replace_keys=True)
    assert MARKER not in world.objects["configmaps"]


def test_cancel_stops_a_start_over_that_has_just_ended_the_previous_restore(world):
    Terminal(world).restore(parts=("shop",), until="download")
    terminal = Terminal(world)

    def after_write(verb, manifest):
        if '"state": "canceled"' in str(manifest):
            del terminal.after_write
            Terminal(world).cancel()

    terminal.after_write = after_write
    with pytest.raises(UserError, match="another terminal"):
        terminal.restore(parts=("shop",), start_over=True)
    assert world.contents() == LIVE
