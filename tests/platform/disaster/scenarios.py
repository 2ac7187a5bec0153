"""Lose a region's cluster, namespace or data, restore it as the backup guide says, and compare the data."""

from __future__ import annotations

import hashlib
import shlex
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import Final

from charts_py.contract import names
from tests.docs.guide_examples import example
from tests.harness.crds import CrdSet
from tests.harness.kubectl import condition
from tests.harness.processes import Supervisor
from tests.harness.report import Report, check_contains, check_equal
from tests.platform import add_ons, database, deployment, guides
from tests.platform.database import Client
from tests.platform.disaster import data, velero
from tests.platform.disaster.lab import Lab
from tests.platform.fleet import ENVIRONMENT, REGION, TEAM_NAMESPACE
from tests.platform.platform import wait_for, wait_for_pods
from tests.pods import local_cluster

_SIMULATED: Final = {
    **local_cluster.SIMULATED,
    **add_ons.SIMULATED,
    "CSI snapshots": "none; Velero's node agent copies the files of every volume",
    "Velero's images": "built locally, so `velero install` also gets --image",
    "Service of type LoadBalancer": "gets an address, as from a cloud controller",
}

Steps = dict[str, Callable[[], object]]
Disaster = Callable[[Lab], Steps]
"""Returns the steps from the loss to the end of the restore."""


def cluster_loss(lab: Lab) -> Steps:
    return {
        "the cluster and its disks are destroyed": lab.destroy_cluster,
        "the first commit begins the recovery": partial(_begin_recovery, lab, is_cluster_lost=True),
        "a new cluster is up, with its add-ons": lab.create_cluster,
        "the new cluster is registered under the old name": partial(lab.shell, example("argocd cluster rm")),
        "one command restores the new cluster": partial(_restore, lab, "--after cluster"),
    }


def namespace_loss(lab: Lab) -> Steps:
    return {
        "self-heal recreates the deleted namespace": partial(_delete_namespace, lab),
        "the empty PostgreSQL changes nothing in the bucket, even after the first commit": partial(
            _check_archive_protected, lab
        ),
        "one command restores the namespace": partial(_restore, lab, "--after namespace --replace-keys\n"),
    }


def data_loss(lab: Lab) -> Steps:
    return {
        "the data is corrupted, and the first commit names an earlier time": partial(_corrupt, lab),
        "one command replaces the data of the running region": partial(_restore, lab, "--after data"),
    }


def run_in_lab(scenario: Callable[[Lab, Report], None], run_name: str, crds: CrdSet, report: Report) -> None:
    """Deploy a region in a new lab, and run the scenario there."""
    report.simulated.update(_SIMULATED)
    # The sandbox deletes the directory, unless the user passes --keep.
    with Supervisor(keep=True) as supervisor, ExitStack() as stack:
        report.log(f"logs: {supervisor.directory / 'logs'}")
        start = partial(Lab, supervisor, run_name, crds, stack)
        lab = report.step_with_result("a hub with Argo CD and an S3 server are up", start)
        if lab is None:
            return
        setup: Steps = {
            "a cluster is up, with its add-ons": lab.create_cluster,
            "every Application is Synced and Healthy": partial(_deploy, lab),
        }
        if run_until_failure(report, setup):
            scenario(lab, report)


def lose_and_restore(disaster: Disaster, lab: Lab, report: Report) -> None:
    written = report.step_with_result(
        "Velero backs up keys, a recovery point, a Secret and a file", partial(_write_and_back_up, lab)
    )
    rows = report.step_with_result(
        "PostgreSQL takes its scheduled base backup, and archives later rows", partial(_archive_rows, lab)
    )
    if written is None or rows is None or not run_until_failure(report, disaster(lab)):
        return

    kubectl = lab.kubectl
    report.step("after the second commit, every Application is Healthy", partial(end_recovery, lab))
    report.step("an undo of the region in service is refused", partial(_check_undo_refused, lab))
    report.step("the keys are back", partial(data.check_keys, kubectl, written))
    report.step("the recovery point is back", partial(data.check_recovery_point, written))
    report.step("the team's Secret is back", partial(data.check_secret, kubectl, written))
    report.step("the team's file is back", partial(data.check_file, kubectl, written))
    report.step("the rows are back, and PostgreSQL archives new ones", partial(check_rows, lab, rows))
    report.step("Velero backs up the restored region", partial(velero.back_up, kubectl, "restored"))
    report.step("one command restores only the team's volume", partial(_restore_volume, lab, written))
    report.step("one command undoes that, and another redoes it", partial(_undo_and_redo, lab, written))


def run_until_failure(report: Report, steps: Steps) -> bool:
    return all(report.step(name, action) for name, action in steps.items())


def _deploy(lab: Lab) -> None:
    revision = lab.fleet.synth_and_push("Describe the production fleet")
    lab.shell(f"argocd cluster add {REGION} --name {REGION} --yes")
    lab.shell("novacron connect --context hub")
    deployment.create_secrets(lab.kubectl, names.POSTGRESQL_ARCHIVE)
    lab.wait_until_synced(revision)
    wait_for_pods(lab.kubectl)


def _write_and_back_up(lab: Lab) -> data.Data:
    written = data.write(lab)
    data.check_recovery_point(written)
    name_in_guide = example("--after data").split()[-1]
    velero.back_up(lab.kubectl, name_in_guide)
    return written


def _archive_rows(lab: Lab) -> set[int]:
    wait_for("the archive has a base backup", lambda: bool(database.completed_backups(lab.kubectl)))
    return data.write_rows(lab.kubectl)


def _corrupt(lab: Lab) -> None:
    with lab.fleet.edit_region() as region:
        region["postgresql"] = {"restoreTo": Client.connect(lab.kubectl).restore_target()}
    data.corrupt(lab.kubectl)
    _begin_recovery(lab, is_cluster_lost=False)


def _delete_namespace(lab: Lab) -> None:
    kubectl = lab.kubectl
    uid = kubectl.get(*database.CLUSTER)["metadata"]["uid"]
    kubectl("delete", "namespace", names.NAMESPACE, "--wait=false")
    wait_for("the pods are gone", lambda: not kubectl.items("pods", "-n", names.NAMESPACE))
    database.run_guide(kubectl, "annotate namespace")

    def is_recreated() -> bool:
        cluster = kubectl.find(*database.CLUSTER) or {}
        return "status" in cluster and cluster["metadata"]["uid"] != uid

    wait_for("Argo CD has recreated the Cluster", is_recreated)


def _check_archive_protected(lab: Lab) -> None:
    kubectl = lab.kubectl
    before = _archive_digests(lab)
    # A secret store would return the bucket's credentials too.
    deployment.create_archive_secret(kubectl, names.POSTGRESQL_ARCHIVE)
    database.wait_until_healthy(kubectl)
    check_equal(
        "WAL archiving", "False", condition(kubectl.get(*database.CLUSTER), "ContinuousArchiving")["status"]
    )
    manual_backup = guides.command("postgresql", "kind: Backup")
    check_contains("does not archive its WAL", lab.shell(f"! bash -ec {shlex.quote(manual_backup)}"))
    check_equal("base backups", [], kubectl.items("backups.postgresql.cnpg.io", "-n", names.NAMESPACE))

    _begin_recovery(lab, is_cluster_lost=False)
    core = names.region_application(ENVIRONMENT, REGION, "core")
    wait_for(
        "Argo CD has tried to move the empty database to the next directory",
        lambda: "applies only to a new Cluster" in str(lab.argo.application(core)["status"]),
    )
    check_equal("the archive", before, _archive_digests(lab))


def _archive_digests(lab: Lab) -> dict[str, str]:
    digests = {}
    for path in (lab.bucket / "postgresql").rglob("*"):
        if path.is_file():
            digests[str(path.relative_to(lab.bucket))] = hashlib.sha256(path.read_bytes()).hexdigest()
    assert digests
    return digests


def _begin_recovery(lab: Lab, *, is_cluster_lost: bool) -> None:
    with lab.fleet.edit() as settings:
        (region,) = settings["regions"]
        region["backup"]["recovering"] = True
        region.setdefault("postgresql", {})["rebuilds"] = 1
        if is_cluster_lost:
            settings["argocd"]["lostRegions"] = [REGION]
    lab.fleet.synth_and_push("Begin the recovery")


def _restore(lab: Lab, option: str) -> None:
    output = lab.shell(example(option), typed=f"{REGION}\n")
    check_contains("PostgreSQL was restored", output)
    check_equal(
        "the restored database has a base backup", True, bool(database.completed_backups(lab.kubectl))
    )


def _restore_volume(lab: Lab, written: data.Data) -> None:
    member = ("pod", f"{names.CONSENSUS}-0", "-n", names.NAMESPACE)
    before = lab.kubectl.get(*member)["metadata"]["uid"]
    data.corrupt_file(lab.kubectl)
    lab.shell(example("--volume shop/uploads --backup"), typed=f"{REGION}\n")
    data.check_file(lab.kubectl, written)
    check_equal("the etcd pod", before, lab.kubectl.get(*member)["metadata"]["uid"])


def _check_undo_refused(lab: Lab) -> None:
    command = example("undo production/us-east-1 --replace-keys")
    check_contains("backup.recovering", lab.shell(f"! {command}", typed=f"{REGION}\n"))


def _undo_and_redo(lab: Lab, written: data.Data) -> None:
    restored = lab.kubectl.get("pvc", "uploads", "-n", TEAM_NAMESPACE)["spec"]["volumeName"]
    lab.shell(example("undo production/us-east-1 --volume"), typed=f"{REGION}\n")
    data.check_file_is_corrupt(lab.kubectl)

    check_contains(restored, lab.shell(example("restore volumes")))
    lab.shell(f"VOLUME={restored}\n{example('restore switch')}", typed=f"{REGION}\n")
    data.check_file(lab.kubectl, written)


def end_recovery(lab: Lab) -> None:
    with lab.fleet.edit() as settings:
        del settings["regions"][0]["backup"]["recovering"]
        settings["argocd"].pop("lostRegions", None)
    lab.wait_until_synced(lab.fleet.synth_and_push("End the recovery"))


def check_rows(lab: Lab, expected: set[int]) -> None:
    # The guide tells teams to restart the pods that have the password from before the loss.
    namespace = lab.kubectl.get("namespace", names.NAMESPACE)["metadata"]
    for pod in lab.kubectl.items("pods", "-n", TEAM_NAMESPACE):
        if pod["metadata"]["creationTimestamp"] < namespace["creationTimestamp"]:
            lab.kubectl("delete", "pod", pod["metadata"]["name"], "-n", TEAM_NAMESPACE)
    check_equal("the rows", expected, Client.connect(lab.kubectl).rows())
    data.write_rows(lab.kubectl)
