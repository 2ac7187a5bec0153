"""The current restore commands read the records that the restores of release 3.6.0 left in a cluster."""

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.restore import retained
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS
from tests.released.saved_region import LEDGER, saved_region
from tests.restore.model.objects import PV
from tests.restore.terminal import Terminal, leftovers
from tests.restore.world import CLAIMS, ETCD, REGION, STORE

pytestmark = pytest.mark.slow

ORIGINAL = dict.fromkeys(CLAIMS, "before the restore")
RESTORED = [claim for claim in CLAIMS if not claim.startswith("blog/")]
"""The backup does not include the blog."""


def unused_volumes(world):
    return retained.list_volumes(Terminal(world), REGION)


def test_history_on_the_volumes_is_enough_to_undo_a_restore(tmp_path):
    world = saved_region("v3_6_0", "finished", tmp_path)
    assert world.contents() == ORIGINAL | dict.fromkeys(RESTORED, "good")
    del world.objects["configmaps"][LEDGER]
    assert sorted(each.claim for each in unused_volumes(world) if each.used_by_undo) == sorted(RESTORED)

    Terminal(world).undo(replace_keys=True)

    assert (leftovers(world), world.contents(), world.epoch) == ([], ORIGINAL, 1)
    for claim in CLAIMS:
        assert world.objects[PV][world.disk_of(claim)]["spec"]["persistentVolumeReclaimPolicy"] == "Delete"


def test_undo_is_not_repeated_and_a_switch_reverses_it(tmp_path):
    world = saved_region("v3_6_0", "undone", tmp_path)
    with pytest.raises(UserError, match="already been undone"):
        Terminal(world).undo(replace_keys=True)

    downloaded = [each.name for each in unused_volumes(world) if each.backup == "good"]
    Terminal(world).switch(*downloaded, replace_keys=True)

    assert (leftovers(world), world.epoch) == ([], 2)
    assert {world.contents()[claim] for claim in RESTORED} == {"after the restore"}


@pytest.mark.parametrize(
    ("command", "content"),
    [("restore", "good"), ("cancel", "before the restore"), ("undo", "before the restore")],
)
def test_restore_that_was_killed_during_the_switch_can_be_ended(tmp_path, command, content):
    world = saved_region("v3_6_0", "interrupted", tmp_path)
    assert world.disk_of(ETCD) is None

    getattr(Terminal(world), command)()

    assert (leftovers(world), world.contents()) == ([], ORIGINAL | dict.fromkeys(RESTORED, content))


def test_switch_to_one_surviving_etcd_disk_attaches_those_of_the_other_members(tmp_path):
    world = saved_region("v3_6_0", "survived", tmp_path)
    del world.objects["configmaps"][LEDGER]
    survivors = {each.claim: each.name for each in unused_volumes(world) if each.origin == "survivor"}
    assert survivors.keys() == {*MEMBER_CLAIMS[:3], STORE}

    Terminal(world).switch(survivors[ETCD], survivors[STORE], replace_keys=True)

    assert {claim: world.disk_of(claim) for claim in survivors} == survivors
    assert (leftovers(world), world.contents(), world.mark) == ([], ORIGINAL, "original")
