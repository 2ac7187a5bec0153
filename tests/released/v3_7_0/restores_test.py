"""The current restore commands read the annotations that release 3.7.0 left on staged volumes."""

import pytest

from charts_py.restore.decisions import binding
from tests.released.saved_region import saved_region
from tests.restore.model.objects import PV, PVC, annotations_of
from tests.restore.terminal import Terminal, leftovers
from tests.restore.world import CLAIMS, ETCD

pytestmark = pytest.mark.slow

ORIGINAL = dict.fromkeys(CLAIMS, "before the restore")


def test_restore_continues_with_the_volumes_that_the_release_inspected_and_filled(tmp_path):
    world = saved_region("v3_7_0", "downloading", tmp_path)
    downloads = {
        name for name, volume in world.objects[PV].items() if binding.content_of(volume) == "download"
    }
    restored = [claim for claim in CLAIMS if not claim.startswith("blog/")]

    Terminal(world).restore()

    assert (leftovers(world), world.contents()) == ([], ORIGINAL | dict.fromkeys(restored, "good"))
    assert {world.disk_of(claim) for claim in restored if claim != ETCD} == downloads


def test_cancel_deletes_the_data_movers_volume_after_its_claim_is_gone(tmp_path):
    world = saved_region("v3_7_0", "moved", tmp_path)
    (staged,) = (each for each in world.all(PV) if "novacron.io/provisioned-for" in annotations_of(each))
    world.delete(world.objects[PVC]["{namespace}/{name}".format(**staged["spec"]["claimRef"])])
    world.settle()

    Terminal(world).cancel()
    world.settle()

    assert (leftovers(world), world.contents()) == ([], ORIGINAL)
    assert staged["metadata"]["name"] not in world.disks
