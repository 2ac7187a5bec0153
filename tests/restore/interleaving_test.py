"""Interleave restore commands with kills, pauses, failed downloads and an early second commit.

`invariants.py` checks users' data after every request. Each test then checks that there is a way out.
Set RESTORE_SEEDS to try more seeds.
"""

import io
import os
import random
from functools import partial

import pytest

from charts_py.restore import retained
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS
from tests.restore.invariants import MARKER
from tests.restore.model.objects import make
from tests.restore.model.postgresql import CLUSTER, is_fenced
from tests.restore.simulation import BLOG, SHOP, WHOLE_REGION, Simulation
from tests.restore.terminal import Terminal, leftovers
from tests.restore.world import DATABASE, PODS, PV, PVC, REGION, with_backups


def seeds(quick):
    others = range(quick, int(os.environ.get("RESTORE_SEEDS", "8")))
    slow = [pytest.param(seed, marks=pytest.mark.slow) for seed in others]
    return pytest.mark.parametrize("seed", [*range(quick), *slow])


@pytest.fixture(autouse=True)
def _seeded_ids_and_no_input(monkeypatch, seed):
    generator = random.Random(seed)
    monkeypatch.setattr("secrets.token_hex", lambda size: generator.randbytes(size).hex())
    monkeypatch.setattr("sys.stdin", io.StringIO())


def bindings(world, namespace=""):
    claims = sorted(world.objects[PVC].keys() - {DATABASE})
    return {claim: world.disk_of(claim) for claim in claims if claim.startswith(namespace)}


def every_command(users):
    return {
        users.resume: 5,
        users.start_over: 1,
        users.cancel: 1,
        users.undo: 3,
        users.redo: 3,
        users.clean_up: 2,
    }


def check_at_rest(users):
    world = users.world
    assert set(leftovers(world)) <= users.invariants.late
    assert world.running().keys() == PODS.keys()
    assert not is_fenced(world)
    policy = world.objects["storageclasses"]["ssd"]["reclaimPolicy"]
    for claim, disk in bindings(world).items():
        assert world.objects[PV][disk]["spec"]["persistentVolumeReclaimPolicy"] == policy, claim


def check_way_out(users, original):
    """Cancel everything, return to the original volumes that still exist, and delete all other disks."""
    world = users.world
    users.cancel_all()
    check_at_rest(users)
    users.wake_former_owners()
    users.cancel_all()

    world.set_recovering(True)
    existing = {claim: disk for claim, disk in original.items() if disk in world.disks}
    if sum(claim in MEMBER_CLAIMS for claim in existing) < len(world.member_disks()):
        existing = {claim: disk for claim, disk in existing.items() if claim not in MEMBER_CLAIMS}
    for parts in dict.fromkeys(users.scopes):
        if volumes := [disk for claim, disk in existing.items() if claim.startswith(parts or "")]:
            users.succeed(users.switch(parts, volumes))
        listed = retained.list_volumes(Terminal(world), world.region)
        if volumes := [each.name for each in listed if each.claim.startswith(parts or "")]:
            users.succeed(users.delete_volumes(parts, volumes))
    if existing == original:
        assert "data" not in world.objects["configmaps"].get(MARKER, {}), "new backups count as half-restored"
    assert existing.items() <= bindings(world).items()
    assert world.disks.keys() - {world.disk_of(DATABASE)} == set(bindings(world).values())
    check_at_rest(users)


def check_round_trip(users, parts):
    """Restore, undo and redo. Each command first runs without a confirmation."""
    world, namespace = users.world, "".join(parts)
    before = bindings(world, namespace)
    users.decline(users.start_over, parts)
    assert users.succeed(users.restore(parts)).progress.failures == []
    restored = bindings(world, namespace)
    assert restored != before

    for action in (users.undo, users.redo, users.clean_up):
        users.decline(action, parts)
    redo = users.succeed(users.undo(parts)).reverse_command
    assert bindings(world, namespace) == before
    assert users.finish(users.undo(parts)).error is not None
    users.succeed(users.switch(parts, redo.split(" --replace-keys")[0].split(" --to ")[1:]))
    assert bindings(world, namespace) == restored


@seeds(quick=2)
def test_one_undo_reverses_all_attempts_at_a_restore(world, seed):
    parts = SHOP if seed % 2 else WHOLE_REGION
    original = bindings(world)
    users = Simulation(world, seed, [parts, parts])
    if parts:
        # Outside recovery mode, a finished restore is no longer an attempt.
        users.restore = partial(users.restore, until="clean-up")
    users.interleave({users.resume: 6, users.start_over: 2, users.cancel: 1}, turns=12)

    world.set_recovering(True)
    users.finish(users.undo(parts))
    users.cancel_all(parts)
    check_at_rest(users)
    users.wake_former_owners()

    assert bindings(world) == original
    assert "data" not in world.objects["configmaps"].get(MARKER, {})


@seeds(quick=2)
def test_team_can_restore_undo_and_redo_whatever_the_other_team_has_left(tmp_path, seed):
    world = with_backups(tmp_path, teams=("shop", "blog"))
    world.set_recovering(False)
    original = bindings(world)
    users = Simulation(world, seed, [SHOP, SHOP, BLOG])
    users.succeed(users.restore(SHOP))
    users.interleave(every_command(users), turns=20)

    users.cancel_all(BLOG)
    check_round_trip(users, BLOG)
    check_way_out(users, original)


@seeds(quick=1)
def test_region_with_postgresql_and_a_busy_team_loses_no_data(tmp_path, seed):
    world = with_backups(tmp_path, teams=("shop", "blog"), has_database=True)
    world.rebuild_database()
    original, password = bindings(world), world.objects["secrets"][f"{CLUSTER}-app"]["data"]
    users = Simulation(world, seed, [WHOLE_REGION, WHOLE_REGION, BLOG])
    users.succeed(users.restore(WHOLE_REGION, until=("postgresql", "retain", None)[seed % 3]))
    users.interleave(every_command(users), turns=16)

    check_way_out(users, original)
    assert world.objects["secrets"][f"{CLUSTER}-app"]["data"] == password


@seeds(quick=0)
def test_disks_that_survived_their_namespace_stay_usable_through_its_recovery(tmp_path, seed):
    world = with_backups(tmp_path, reclaim_policy="Retain", members=REGION.dwcp.acp.nodes)
    original = bindings(world)
    for namespace in ("novacron", "shop"):
        world.lose_namespace(namespace)
    users = Simulation(world, seed, [WHOLE_REGION, WHOLE_REGION], loss="namespace")
    users.interleave(every_command(users), turns=16)

    check_way_out(users, original)


@seeds(quick=1)
def test_operation_whose_namespace_is_deleted_blocks_nothing_and_can_be_canceled(tmp_path, seed):
    world = with_backups(tmp_path, teams=("shop", "blog"), reclaim_policy="Retain")
    original = bindings(world)
    users = Simulation(world, seed, [SHOP, BLOG])
    users.succeed(users.restore(SHOP))
    command = users.restore(SHOP) if seed % 3 == 2 else users.undo(SHOP)
    users.run(command, users.random.randrange(80))
    world.lose_namespace("shop", is_recreated=False)
    users.finish(command)

    check_round_trip(users, BLOG)
    users.cancel_all(SHOP)

    world.create(make("Namespace", "shop"))
    world.settle()
    users.invariants.written |= dict.fromkeys(bindings(world, "shop").values(), "")
    users.succeed(users.restore(SHOP))
    check_way_out(users, original)


@seeds(quick=1)
@pytest.mark.parametrize("subdirectory", ["", "{namespace}-{name}", "{name}"])
def test_retained_and_shared_disks_lose_only_data_that_a_user_named(tmp_path, seed, subdirectory):
    world = with_backups(tmp_path, reclaim_policy=("Delete", "Retain")[seed % 2], subdirectory=subdirectory)
    neighbor = world.disk_of("blog/uploads")
    survivors = [*bindings(world, "shop").values(), neighbor]
    for disk in survivors:
        world.set_policy(disk, "Retain")
    for namespace in ("shop", "blog"):
        world.lose_namespace(namespace)
    users = Simulation(world, seed, [SHOP, SHOP])

    # The first restore is abandoned before it has inspected its volumes.
    abandoned = users.start_over(SHOP)
    users.run_until(abandoned, "create", "Pod")
    abandoned.kill()
    users.finish(users.random.choice([users.cancel, users.start_over])(SHOP))
    users.interleave(every_command(users), turns=6)

    # An administrator clears a claimRef at any moment, even after the restore has looked for such volumes.
    command = users.start_over(SHOP)
    users.run_until(command, "create", "PersistentVolumeClaim")
    world.make_available(neighbor)
    users.run(command, users.random.randrange(200))
    users.interleave(every_command(users), turns=6)
    users.finish(command)
    users.wake_former_owners()
    users.cancel_all()

    users.finish(users.switch(SHOP, survivors[:-1]))
    users.cancel_all()
    for each in retained.list_volumes(Terminal(world), world.region):
        if each.name not in survivors:
            users.finish(users.delete_volumes(SHOP, [each.name]))
    assert world.running().keys() == PODS.keys()
