"""Undo, redo and surviving disks, beside another team, and on the state that 3.5.0 stored."""

import json
import re
from dataclasses import replace

import pytest

from charts_py.commands.restore_output import restore_json, rollback_lines
from charts_py.contract import names
from charts_py.contract.program.user_error import UserError
from charts_py.restore.decisions import history, targets
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, qualified_name
from tests.restore.model.objects import CLAIM_SPEC, PV, PVC, clone, make
from tests.restore.terminal import Terminal, leftovers
from tests.restore.world import CLAIMS, ETCD, REGION, STORE, with_backups

LIVE = dict.fromkeys(CLAIMS, "live")
GOOD = dict.fromkeys(CLAIMS, "good")
SHOP = {claim: "good" for claim in CLAIMS if claim.startswith("shop/")}
BLOG = "blog/uploads"
LEDGER = "velero/novacron-restore"
FIELDS_SINCE_3_6 = (
    *("kind", "number", "reverses", "has_history", "lease"),
    *("use_volumes", "unmarks", "survivors", "other_survivors", "running"),
)


class Killed(BaseException):
    pass


@pytest.fixture
def world(tmp_path):
    return with_backups(tmp_path, teams=("shop", "blog"), reclaim_policy="Retain")


def follow(world, command):
    volumes = re.findall(r"--to ([\w-]+)", command)
    return Terminal(world).switch(*volumes, replace_keys="--replace-keys" in command)


def kill_before_creating(world, claim, action):
    def before_write(verb, manifest):
        if (verb, qualified_name(manifest)) == ("create", claim):
            raise Killed

    terminal = Terminal(world)
    terminal.before_write = before_write
    with pytest.raises(Killed):
        action(terminal)


def only_progress(world):
    data = world.objects["configmaps"][LEDGER]["data"]
    (entry,) = (value for key, value in data.items() if key != "format")
    return json.loads(entry)["progress"]


def store_as_3_5_0(world, progress):
    fields = {key: value for key, value in progress.items() if key not in FIELDS_SINCE_3_6}
    data = {"format": "2", "owner": "0a1b2c3d", "progress": json.dumps(fields)}
    world.patch(world.objects["configmaps"][LEDGER] | {"data": data})
    for volume in world.all(PV):
        world.patch(volume, metadata={"annotations": {history.ANNOTATION: None}})
        labels = volume["metadata"].get("labels", {})
        if "novacron.io/retained-by-restore" in labels:
            label = {"novacron.io/retained-by-restore": progress["id"]}
            world.patch(world.objects[PV][qualified_name(volume)], metadata={"labels": label})


def test_undo_and_redo_reverse_each_other_with_later_writes_and_the_lease(world):
    Terminal(world).restore()
    world.write("later")
    undone = Terminal(world).undo()
    assert (world.contents(), world.epoch) == (LIVE, 1)
    assert undone.reverse_command in rollback_lines(undone, "lab/lab-1")[-1]
    with pytest.raises(UserError, match=f"already been undone.*{undone.reverse_command}"):
        Terminal(world).undo()

    redone = follow(world, undone.reverse_command)
    assert (set(world.contents().values()), world.epoch, leftovers(world)) == ({"later"}, 2, [])
    before = clone(world.objects)
    assert not follow(world, undone.reverse_command).has_failed
    assert world.objects == before

    follow(world, redone.reverse_command)
    assert (leftovers(world), world.contents()) == ([], LIVE)


def test_undo_does_not_empty_a_region_in_service(world, capsys):
    world.lose_namespace("novacron")
    Terminal(world).restore(loss="namespace")
    world.set_recovering(False)
    for parts in ([], [STORE], [ETCD]):
        with pytest.raises(UserError, match=r"is in service.*empty volumes"):
            Terminal(world).undo(*parts, replace_keys=True)

    world.set_recovering(True)
    with pytest.raises(UserError, match="add --replace-keys"):
        Terminal(world).undo()
    assert world.contents() == LIVE | {ETCD: "good", STORE: "good"}
    Terminal(world).undo(STORE)
    assert re.search(r"current: .* 1Gi.* ago\)\n.*new: .* 1Gi.* ago\).*empty", capsys.readouterr().err)


def test_keys_are_switched_only_in_recovery_mode_but_a_team_is_undone_in_service(world):
    original = world.disk_of(ETCD)
    Terminal(world).restore()
    world.set_recovering(False)
    with pytest.raises(UserError, match="not in recovery mode"):
        Terminal(world).undo(replace_keys=True)
    with pytest.raises(UserError, match="not in recovery mode"):
        Terminal(world).switch(original, replace_keys=True)
    Terminal(world).undo("blog")
    assert world.contents() == GOOD | {BLOG: "live"}


def test_canceled_restore_and_deleted_ledger_keep_the_way_back(world):
    Terminal(world).restore(parts=(BLOG,))
    Terminal(world).restore(parts=(BLOG,), backup="wrong", until="retain")
    Terminal(world).cancel()
    del world.objects["configmaps"][LEDGER]
    Terminal(world).undo()
    assert world.contents() == LIVE


def test_volume_that_a_later_restore_skipped_can_still_be_undone(world):
    Terminal(world).restore(parts=("shop/unused",))
    Terminal(world).restore(parts=("shop",), skipped=("shop/unused",))
    Terminal(world).undo("shop/unused")
    assert world.contents() == LIVE | SHOP | {"shop/unused": "live"}


def test_repeated_undo_goes_no_further_back_but_a_switch_does(world):
    original = world.disk_of(BLOG)
    Terminal(world).restore(parts=(BLOG,))
    kill_before_creating(world, BLOG, lambda each: each.restore(parts=(BLOG,), backup="wrong"))
    Terminal(world).undo()
    with pytest.raises(UserError, match="already been undone"):
        Terminal(world).undo()
    assert world.contents()[BLOG] == "good"
    Terminal(world).switch(original)
    assert world.contents() == LIVE


def test_stuck_undo_blocks_no_other_team_and_is_canceled_without_its_namespace(world):
    Terminal(world).restore(parts=("blog",))
    kill_before_creating(world, BLOG, Terminal.undo)
    world.lose_namespace("blog", is_recreated=False)
    Terminal(world).restore(parts=("shop",), until="download")
    with pytest.raises(UserError, match=f"2 unfinished.*--volume {BLOG}.*--namespace shop"):
        Terminal(world).cancel()
    with pytest.raises(UserError, match="has an unfinished undo"):
        Terminal(world).restore(parts=("blog",))

    Terminal(world).cancel("blog")
    with pytest.raises(UserError, match="the namespace blog was deleted"):
        Terminal(world).undo("blog")
    Terminal(world).restore(parts=("shop",))
    Terminal(world).restore(parts=("blog",))
    assert (leftovers(world), world.contents()) == ([], LIVE | SHOP | {BLOG: "good"})


def test_rule_that_rejects_the_claim_stops_run_and_undo_before_any_deletion(world):
    Terminal(world).restore(parts=("blog",))
    Terminal(world).restore(parts=("shop",), until="retain")
    running = world.running()
    world.rules.append(lambda each: "no new PVCs" if each["kind"] == "PersistentVolumeClaim" else None)
    with pytest.raises(UserError, match="no new PVCs"):
        Terminal(world).undo("blog")
    with pytest.raises(UserError, match="no new PVCs"):
        Terminal(world).restore(parts=("shop",))
    Terminal(world).cancel()
    assert (leftovers(world), world.running()) == ([], running)


@pytest.mark.parametrize("is_chosen", [False, True])
def test_surviving_disks_are_attached_during_or_after_the_restore(world, is_chosen, capsys):
    majority = MEMBER_CLAIMS[:3]
    for claim in majority:
        world.ensure(make("PersistentVolumeClaim", claim, spec=clone(CLAIM_SPEC)))
    world.settle()
    world.back_up("last")
    world.write("newer")
    disks = {world.disk_of(claim): claim for claim in (*majority, STORE)}
    record = f"{names.SYSTEM_NAMESPACE}/{names.ETCD_CLUSTER_RECORD}"
    world.ensure(make("Namespace", names.SYSTEM_NAMESPACE))
    world.create(make("ConfigMap", record, data={"formerVolumes": " ".join(list(disks)[:3])}))
    world.lose_namespace("novacron")

    named = tuple(disks)[2:]
    with pytest.raises(UserError, match="at least 3 of its 5 members"):
        Terminal(world).switch(*named, replace_keys=True)
    recovery = Terminal(world).restore(
        loss="namespace", backup="last", use_volumes=named if is_chosen else ()
    )
    if not is_chosen:
        assert f"add --use-volume {named[0]}" in capsys.readouterr().err
        assert restore_json(recovery)["surviving_volumes"] == disks
        Terminal(world).switch(*named)
    assert (leftovers(world), set(world.contents().values()), world.mark) == ([], {"newer"}, "original")
    assert {world.disk_of(claim): claim for claim in disks.values()} == disks


def test_disk_that_lost_its_namespace_during_a_restore_is_offered(world):
    disk = world.disk_of(BLOG)
    Terminal(world).restore(parts=("blog",), until="retain")
    world.lose_namespace("blog")
    Terminal(world).restore(parts=("blog",), start_over=True, use_volumes=(disk,))
    assert (leftovers(world), world.contents()) == ([], LIVE)


def test_volume_that_is_being_deleted_is_no_target(world):
    original = world.disk_of(BLOG)
    Terminal(world).restore(parts=(BLOG,))
    claim = world.objects[PVC][BLOG]
    world.patch(world.objects[PV][original], spec={"persistentVolumeReclaimPolicy": "Delete"})
    with pytest.raises(UserError, match="is being deleted"):
        Terminal(world).switch(original)
    assert Terminal(world).undo().has_failed
    assert world.objects[PVC][BLOG] == claim


def test_restore_that_3_5_0_finished_is_undone_after_later_restores(world):
    Terminal(world).restore(parts=("shop",))
    store_as_3_5_0(world, only_progress(world))
    Terminal(world).restore(parts=("blog",))
    Terminal(world).restore(parts=("shop/unused",), until="check")
    Terminal(world).cancel()
    Terminal(world).undo("shop")
    assert world.contents() == LIVE | {BLOG: "good"}


@pytest.mark.parametrize(("command", "expected"), [("restore", GOOD), ("cancel", LIVE), ("undo", LIVE)])
def test_restore_that_3_5_0_left_unfinished_can_be_ended(world, command, expected):
    kill_before_creating(world, ETCD, Terminal.restore)
    store_as_3_5_0(world, only_progress(world))
    getattr(Terminal(world), command)()
    assert (leftovers(world), world.contents()) == ([], expected)


@pytest.mark.parametrize(("command", "expected"), [("cancel", GOOD), ("undo", LIVE)])
def test_undo_that_3_5_0_left_unfinished_can_be_ended(world, command, expected):
    Terminal(world).restore()
    restore = only_progress(world)
    kill_before_creating(world, BLOG, Terminal.undo)
    store_as_3_5_0(world, restore | {"state": "undoing"})
    getattr(Terminal(world), command)()
    assert (leftovers(world), world.contents()) == ([], expected)


@pytest.mark.parametrize("nodes", [3, 7])
def test_quorum_of_retained_volumes_does_not_depend_on_the_current_size_of_etcd(tmp_path, nodes):
    world = with_backups(tmp_path, members=5)
    disks = world.member_disks()
    Terminal(world).restore()
    resized = replace(REGION, dwcp=replace(REGION.dwcp, acp=replace(REGION.dwcp.acp, nodes=nodes)))

    def switch_without(deleted):
        storage = Terminal(world).storage(["novacron"])
        remaining = {name: each for name, each in storage.volumes.items() if name not in deleted}
        return targets.for_switch(resized, disks[:1], replace(storage, volumes=remaining)).targets

    assert sum(map(bool, switch_without(disks[3:]).values())) == 3
    with pytest.raises(UserError, match="at least 3 of its 5 members, but would get 2"):
        switch_without(disks[2:])


@pytest.mark.parametrize(("scope", "is_deleted"), [({"parts": ("shop",)}, False), ({}, True)])
def test_start_over_does_not_adopt_a_restore_of_the_past(world, capsys, scope, is_deleted):
    first = world.disk_of("shop/uploads")
    Terminal(world).restore(**scope)
    if is_deleted:
        world.delete(world.objects[PV][first])
        world.settle()
    world.write("in no backup")

    Terminal(world).restore(**scope, start_over=True)
    assert "both restores" not in capsys.readouterr().err
    Terminal(world).undo()
    assert world.contents()["shop/uploads"] == "in no backup"
