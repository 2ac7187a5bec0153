"""A download uses only a volume that is empty, and leaves the other volumes as it found them."""

import json
import re
import shlex
from contextlib import suppress

import pytest

from charts_py.restore import available, inspection
from charts_py.restore.decisions import binding, staging
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.progress import Volume
from charts_py.restore.ownership import Owner
from tests.restore.model.objects import CLAIM_SPEC, PV, annotations_of, labels_of, make, phase
from tests.restore.terminal import Terminal
from tests.restore.world import ETCD, with_backups

UPLOADS, INVOICES = "shop/uploads", "shop/invoices"
"""The data mover backed up the first, and a file system backup has the second."""

both_methods = pytest.mark.parametrize("claim", [UPLOADS, INVOICES])
both_modes = pytest.mark.parametrize("mode", ["Immediate", "WaitForFirstConsumer"])


class KilledError(Exception):
    pass


def add_volume(world, name, content="", policy="Delete", **fields):
    """The annotation lets a provisioner delete the disk, as the one for static local volumes does."""
    spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "storageClassName": "ssd"}
    spec |= {"persistentVolumeReclaimPolicy": policy, **fields}
    metadata = {"annotations": {"pv.kubernetes.io/provisioned-by": "example"}}
    world.create(make("PersistentVolume", name, metadata=metadata, spec=spec))
    world.disks[name] = content
    return state(world, name)


def state(world, name):
    world.settle()
    volume = world.objects[PV][name]
    annotations = annotations_of(volume).keys() - {"novacron.io/restore-request"}
    return [world.disks[name], phase(volume), volume["spec"], labels_of(volume), annotations]


def remove_provisioner(world, mode="WaitForFirstConsumer"):
    world.objects["storageclasses"]["ssd"] |= {
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": mode,
    }


def restore(world, claim, **options):
    return Terminal(world).restore(parts=(claim,), **options)


@both_methods
def test_restore_changes_nothing_until_the_printed_command_reserves_an_available_volume(world, claim):
    add_volume(world, "old", "precious")
    revision = world.revision
    with pytest.raises(RestoreError, match="Available PersistentVolume old") as error:
        restore(world, claim)
    assert world.revision == revision

    command = shlex.split(re.search("`(kubectl patch pv old .* --context lab-1)`", str(error.value))[1])
    world.patch(world.objects[PV]["old"], **json.loads(command[command.index("-p") + 1]))
    restore(world, claim)
    assert (world.contents()[claim], world.disks["old"]) == ("good", "precious")


def test_available_volumes_that_do_not_fit_are_ignored(world):
    add_volume(world, "small", capacity={"storage": "1G"})
    add_volume(world, "slow", storageClassName="hdd")
    add_volume(world, "raw", volumeMode="Block")
    add_volume(world, "shared", accessModes=["ReadOnlyMany"])
    restore(world, UPLOADS)
    assert world.contents()[UPLOADS] == "good"


@both_methods
@both_modes
def test_volume_that_becomes_available_after_the_check_is_given_back(world, claim, mode):
    def clear_reference(verb, manifest):
        if manifest["kind"] == "PersistentVolumeClaim" and not before:
            before.extend(add_volume(world, "old", "precious"))

    world.objects["storageclasses"]["ssd"]["volumeBindingMode"] = mode
    before, terminal = [], Terminal(world)
    terminal.before_write = clear_reference
    terminal.restore(parts=(claim,))
    assert (world.contents()[claim], state(world, "old")) == ("good", before)


@both_modes
def test_region_restores_into_the_empty_pre_created_volumes_also_after_a_cancel(world, mode):
    remove_provisioner(world, mode)
    before = add_volume(world, "used", "precious")
    # Two attempts download four volumes each. The volume for etcd stays empty, and serves both.
    for number in range(9):
        add_volume(world, f"spare-{number}", policy="Retain", capacity={"storage": "2Gi"})

    Terminal(world).restore(until="retain")
    Terminal(world).cancel()
    assert state(world, "used") == before
    Terminal(world).restore()
    assert [world.contents()[each] for each in (ETCD, UPLOADS, INVOICES)] == ["good"] * 3
    assert state(world, "used") == before


def test_restore_without_an_empty_volume_times_out_and_asks_for_one(world, capsys):
    remove_provisioner(world)
    add_volume(world, "used", "precious")
    with pytest.raises(RestoreError, match=f"create an empty PersistentVolume .* --skip-volume {UPLOADS}"):
        restore(world, UPLOADS)
    assert "PersistentVolume used already has data" in capsys.readouterr().err

    add_volume(world, "spare")
    restore(world, UPLOADS)
    assert world.disk_of(UPLOADS) == "spare"


def is_killed(world, writes):
    """Restore, but stop after this number of changes to PVCs, volumes and downloads."""

    def count(verb, manifest):
        nonlocal writes
        writes -= "Volume" in manifest["kind"]
        if writes == 0:
            raise KilledError

    terminal = Terminal(world)
    terminal.after_write = count
    with suppress(KilledError):
        terminal.restore(parts=(UPLOADS,))
    world.settle()
    return writes == 0


@pytest.mark.slow
@pytest.mark.parametrize("sequel", ["resume", "cancel", "start over"])
def test_volume_with_data_survives_a_kill_after_any_request(tmp_path, sequel):
    for writes in range(1, 100):
        world = with_backups(tmp_path)
        remove_provisioner(world, "Immediate")
        before = add_volume(world, "used", "precious")
        for name in ("first", "second"):
            add_volume(world, name, capacity={"storage": "2Gi"})
        if not is_killed(world, writes):
            break

        if sequel == "cancel":
            Terminal(world).cancel()
        else:
            restore(world, UPLOADS, start_over=sequel == "start over")
            assert world.contents()[UPLOADS] == "good"
        assert state(world, "used") == before, f"after {writes} requests"
    assert 10 < writes < 99


@both_methods
@pytest.mark.parametrize(("subdirectory", "policy"), [("{name}", "Delete"), ("fixed", "Retain")])
@pytest.mark.parametrize("content", ["live", ""])
def test_download_does_not_start_in_the_directory_of_a_live_claim(
    tmp_path, claim, subdirectory, policy, content
):
    """The restore does not know the placeholder {name}, so only the new volume shows its directory."""
    world = with_backups(tmp_path, reclaim_policy=policy, subdirectory=subdirectory)
    world.write(content, [claim])
    with pytest.raises(RestoreError, match="has the same storage as PVC"):
        restore(world, claim)
    assert world.contents()[claim] == content


@pytest.mark.parametrize("is_resumed", [False, True])
def test_class_that_would_delete_the_live_directory_gets_no_claim_until_it_is_corrected(tmp_path, is_resumed):
    world = with_backups(tmp_path, subdirectory="{name}")
    if is_resumed:
        restore(world, INVOICES, until="check")
    parameters = world.objects["storageclasses"]["ssd"]["parameters"]
    parameters["subDir"] = "${pvc.metadata.name}"

    kinds, terminal = [], Terminal(world)
    terminal.before_write = lambda verb, manifest: kinds.append(manifest["kind"])
    with pytest.raises(RestoreError, match="StorageClass ssd has the subDir"):
        terminal.restore(parts=(INVOICES,))
    assert "PersistentVolumeClaim" not in kinds

    parameters["subDir"] = "{volume}"
    restore(world, INVOICES)
    assert world.contents()[INVOICES] == "good"


@pytest.mark.parametrize(
    ("parameters", "policy", "method", "is_refused"),
    [
        ({"subdir": "fixed"}, "Delete", "file-system", True),
        ({"pathPattern": "k8s/${.PVC.name}"}, "Delete", "file-system", True),
        ({"pathPattern": "{{ .PVC.Name }}"}, "Delete", "file-system", True),
        ({"pathPattern": "{{ .PVC.Name }}"}, "Delete", "data-mover", False),
        ({"subDir": "${pvc.metadata.name}"}, "Retain", "disk-snapshot", True),
        ({"subDir": "${pvc.metadata.name}"}, "Retain", "file-system", False),
        ({"subDir": "${pvc.metadata.namespace}/${pvc.metadata.name}"}, "Delete", "file-system", False),
        ({"subDir": "${pv.metadata.name}"}, "Delete", "file-system", False),
        ({"subDir": "", "share": "/export"}, "Delete", "file-system", False),
    ],
)
def test_class_is_refused_only_if_an_inspection_would_be_too_late(parameters, policy, method, is_refused):
    ssd = {"provisioner": "rancher.io/local-path", "reclaimPolicy": policy, "parameters": parameters}
    download = Volume(claim=UPLOADS, method=method, spec=CLAIM_SPEC)
    assert bool(binding.class_problem(download, {"ssd": ssd})) == is_refused


def test_data_in_a_volume_that_looks_new_survives_retry_start_over_and_cancel(world):
    def fill_new_disk(verb, manifest):
        if (verb, manifest["kind"]) == ("create", "PersistentVolumeClaim"):
            world.settle()
            world.disks[world.find(manifest)["spec"]["volumeName"]] = "precious"

    for start_over in (False, False, True):
        terminal = Terminal(world)
        terminal.after_write = fill_new_disk
        with pytest.raises(RestoreError, match="already has data"):
            terminal.restore(parts=(UPLOADS,), start_over=start_over)
    Terminal(world).cancel()
    world.settle()
    assert list(world.disks.values()).count("precious") == 3


def test_retry_reuses_the_directory_of_its_own_partial_download(tmp_path):
    world = with_backups(tmp_path, reclaim_policy="Retain", subdirectory="{namespace}-{name}")
    world.faults = {"uploads": "truncate"}
    with pytest.raises(RestoreError, match="the backup recorded"):
        restore(world, UPLOADS)
    world.faults = {}
    restore(world, UPLOADS)
    assert world.contents()[UPLOADS] == "good"


@pytest.mark.parametrize("is_inspected", [True, False], ids=["current release", "3.6.0"])
def test_partial_download_continues_after_its_helper_is_evicted(world, is_inspected):
    world.faults = {"invoices": "hang"}
    with pytest.raises(RestoreError, match="no progress"):
        restore(world, INVOICES)
    (volume,) = [each for each in world.all(PV) if binding.content_of(each) == "download"]
    world.disks[volume["metadata"]["name"]] = "go"
    if not is_inspected:
        world.patch(volume, metadata={"annotations": {binding.INSPECTION_ANNOTATION: None}})
    world.delete(world.pod(f"{volume['spec']['claimRef']['namespace']}/helper"))
    world.settle()

    world.faults = {}
    restore(world, INVOICES)
    assert (world.disk_of(INVOICES), world.contents()[INVOICES]) == (volume["metadata"]["name"], "good")


def test_retry_stops_the_helpers_other_download_before_it_deletes_the_helper(world):
    world.faults = {"uploads": "fail", "invoices": "hang"}
    with pytest.raises(RestoreError, match="is Failed"):
        restore(world, "shop")

    world.faults, requests, terminal = {}, [], Terminal(world)
    terminal.before_write = lambda verb, manifest: requests.append(f"{verb} {manifest['kind']}")
    terminal.restore(parts=("shop",))
    assert requests.index("delete PodVolumeRestore") < requests.index("delete Pod")
    assert world.contents()[INVOICES] == "good"


def stage_for_data_mover(world):
    progress = restore(world, UPLOADS, until="check").progress
    claim = staging.staged_claim(progress.volumes[0], progress.id, for_data_mover=True)
    world.create(staging.namespace(claim["metadata"]["namespace"], progress.id))
    return progress, claim


def test_data_mover_download_of_3_6_0_is_kept(world):
    progress, claim = stage_for_data_mover(world)
    world.create(staging.download_request(progress.volumes[0], world.create(claim), {}, progress))
    world.settle()
    downloaded = world.find(claim)["spec"]["volumeName"]
    restore(world, UPLOADS)
    assert world.disk_of(UPLOADS) == downloaded


def test_data_mover_claim_of_3_6_0_without_a_download_is_inspected(world):
    world.create(stage_for_data_mover(world)[1])
    remove_provisioner(world, "Immediate")
    before = add_volume(world, "used", "precious")
    add_volume(world, "spare", capacity={"storage": "2Gi"})
    restore(world, UPLOADS)
    assert (world.disk_of(UPLOADS), state(world, "used")) == ("spare", before)


def test_old_volume_is_not_taken_for_a_restored_disk_snapshot(world):
    add_volume(world, "old", "precious", claimRef={"namespace": "shop", "name": "old"})
    progress, claim = stage_for_data_mover(world)
    claim["metadata"]["labels"] = {"velero.io/restore-name": "files"}
    world.create(claim | {"spec": CLAIM_SPEC})
    world.make_available("old")
    world.settle()
    inspection.record_bindings(Owner.take_over(Terminal(world), progress))
    assert binding.content_of(world.objects[PV]["old"]) == "foreign"


def test_provisioner_of_host_paths_gets_its_data_from_the_data_mover(world):
    world.objects["storageclasses"]["ssd"]["provisioner"] = "rancher.io/local-path"
    restore(world, UPLOADS, until="download")
    assert [phase(each) for each in world.all("datadownloads")] == ["Completed"]


def test_file_system_download_refuses_a_host_path(world):
    remove_provisioner(world)
    add_volume(world, "spare", hostPath={"path": "/spare"})
    with pytest.raises(RestoreError, match="cannot download files into the hostPath volume spare"):
        restore(world, INVOICES)


@pytest.mark.parametrize(("method", "mode"), [("data-mover", "Block"), ("disk-snapshot", "Filesystem")])
def test_download_that_cannot_be_inspected_refuses_a_pre_created_volume(world, method, mode):
    remove_provisioner(world)
    add_volume(world, "spare", volumeMode=mode)
    download = Volume(claim=UPLOADS, method=method, spec=CLAIM_SPEC | {"volumeMode": mode})
    with pytest.raises(RestoreError, match="Available PersistentVolume spare"):
        available.require_reserved(Terminal(world), [download])


def test_restore_refuses_an_available_volume_of_veleros_cache_class(world):
    add_volume(world, "old", "precious", storageClassName="cache")
    settings = json.dumps({"cachePVC": {"storageClass": "cache"}})
    world.create(make("ConfigMap", "velero/agent", data={"settings.json": settings}))
    pod = {"containers": [{"args": ["node-agent", "server", "--node-agent-configmap=agent"]}]}
    world.create(make("DaemonSet", "velero/node-agent", "apps/v1", spec={"template": {"spec": pod}}))
    with pytest.raises(RestoreError, match="Available PersistentVolume old"):
        restore(world, UPLOADS)
