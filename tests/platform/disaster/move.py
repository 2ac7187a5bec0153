"""Move a region to another cluster and StorageClass as its guide says, while the old cluster runs."""

from __future__ import annotations

from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.doctor.backup_coverage import VOLUMES
from tests.docs.tutorial import merged
from tests.harness.kubectl import Kubectl
from tests.harness.report import Report, check_contains, check_equal
from tests.platform import cluster, database, guides
from tests.platform.database import Client
from tests.platform.disaster import data, velero
from tests.platform.disaster.lab import Lab
from tests.platform.disaster.scenarios import Steps, check_rows, end_recovery, run_until_failure
from tests.platform.fleet import ENVIRONMENT, REGION, TEAM_NAMESPACE
from tests.platform.platform import wait_for

_GUIDE: Final = "manage-regions"
_NEW: Final = "us-east-1-b"
_VARIABLES: Final = f"NEW={_NEW} HUB=hub BACKUP=before-move REGION={ENVIRONMENT}/{REGION}"
_NEW_CLASS: Final = "fast"
_STORE_CLAIM: Final = f"{names.DWCP_DATA}-{names.DWCP_STORE}-0"


def move_region(lab: Lab, report: Report) -> None:
    old, old_commit = lab.kubectl, lab.fleet.head()
    if not report.step("the region has backups without any data", partial(_back_up_empty, old)):
        return
    written = report.step_with_result(
        "users write keys, a recovery point, a Secret and a file", partial(data.write, lab)
    )
    if written is None:
        return

    rows: set[int] = set()
    stop: Steps = {
        "Argo CD is disconnected from the old cluster": partial(_follow, lab, "cluster rm"),
        "the API and the node agents stop": partial(_stop_writers, lab),
        "a team commits a row that is not archived yet": lambda: rows.add(Client.connect(old).insert()),
        "PostgreSQL stops, and archives its last WAL file": partial(_stop_database, lab),
        "the last backup is Completed": partial(_follow, lab, "--kubecontext $CLUSTER"),
    }
    if not run_until_failure(report, stop):
        return
    report.step("the last backup has every volume", partial(_check_coverage, lab, "$CLUSTER"))

    move: Steps = {
        "the old Velero becomes read-only": partial(_follow, lab, "ReadOnly"),
        # This happens late, because the lab routes the addresses of Services only to its newest cluster.
        "a new cluster is up beside the old one": partial(_create_cluster, lab),
        "the first commit names the new cluster and StorageClass": partial(_begin_move, lab),
        "Argo CD starts the region in the new cluster": partial(_follow, lab, "add $NEW", "--for=create"),
        "one command restores the last backup": partial(_restore, lab),
        "after the second commit, every Application is Healthy": partial(end_recovery, lab),
    }
    if not run_until_failure(report, move):
        return

    new = lab.kubectl
    report.step("the rollout is finished", partial(_follow, lab, "novacron status"))
    report.step("Velero backs up the new cluster", partial(_follow, lab, "--kubecontext $NEW"))
    report.step("that backup has every volume", partial(_check_coverage, lab, "$NEW"))
    report.step(
        "the old region is still stopped, and has its data", partial(_check_old_cluster, old, written)
    )
    report.step("the old region is deleted", partial(_delete_old_region, lab, old, old_commit))

    report.step("the keys have moved", partial(data.check_keys, new, written))
    report.step("the recovery point has moved", partial(data.check_recovery_point, written))
    report.step("the replica store has the new StorageClass", partial(_check_new_class, new))
    report.step("the team's Secret has moved", partial(data.check_secret, new, written))
    report.step("the team's file has moved", partial(data.check_file, new, written))
    report.step("the row has moved, and PostgreSQL archives new ones", partial(check_rows, lab, rows))


def _follow(lab: Lab, *substrings: str, variables: str = "") -> str:
    """Run the guide's blocks that contain these substrings, in one shell."""
    commands = [guides.command(_GUIDE, each) for each in substrings]
    return lab.shell("\n".join([_VARIABLES, variables, *commands]), typed=f"{REGION}\n")


def _back_up_empty(kubectl: Kubectl) -> None:
    velero.back_up(kubectl, "scheduled")
    wait_for("the archive has a base backup", lambda: bool(database.completed_backups(kubectl)))


def _stop_writers(lab: Lab) -> None:
    lab.shell(guides.command("operations", "scale $kind/novacron-api"))
    _follow(lab, "patch daemonset")


def _stop_database(lab: Lab) -> None:
    lab.shell(guides.command("postgresql", "fencedInstances"))
    check_contains("archived", _follow(lab, "archive_status"))


def _check_coverage(lab: Lab, context: str) -> None:
    # The command exits with 1, because the lab lacks prerequisites such as a secret store.
    command = guides.command(_GUIDE, f"doctor --cluster {ENVIRONMENT}/{REGION} --context {context}").strip()
    output = lab.shell(f"{_VARIABLES}\n{command} || [ $? = 1 ]")
    statuses = {line.split()[0] for line in output.splitlines() if VOLUMES in line}
    check_equal(f"the status of the volumes in\n{output}", {"ok"}, statuses)


def _create_cluster(lab: Lab) -> None:
    lab.create_cluster(_NEW)
    objects = [{**lab.kubectl.get("storageclass", "local"), "metadata": {"name": _NEW_CLASS}}]
    directory = lab.platform.supervisor.directory / "local-volumes"
    for node in lab.platform.nodes:
        for number in range(3):
            path = directory / f"{_NEW_CLASS}-{node.name}-{number}"
            objects.append(cluster.local_volume(path, node, storage_class=_NEW_CLASS))
    lab.kubectl.apply(objects)


def _begin_move(lab: Lab) -> None:
    with lab.fleet.edit() as settings:
        settings.update(merged(settings, guides.settings(_GUIDE, "recovering")))
        settings["defaults"]["store"]["volume"]["storageClass"] = _NEW_CLASS
    lab.fleet.synth_and_push("Move the region")


def _restore(lab: Lab) -> None:
    check_contains("PostgreSQL was restored", _follow(lab, "restore run"))


def _check_new_class(kubectl: Kubectl) -> None:
    claim = kubectl.get("pvc", _STORE_CLAIM, "-n", names.NAMESPACE)
    check_equal("the StorageClass", _NEW_CLASS, claim["spec"]["storageClassName"])


def _check_old_cluster(old: Kubectl, written: data.Data) -> None:
    data.check_keys(old, written)
    data.check_file(old, written)

    agents = old.items("pods", "-n", names.NAMESPACE, "-l", f"app={names.DWCP}")
    check_equal("the number of node agents", 0, len(agents))
    location = old.get("backupstoragelocation", names.BACKUP_LOCATION, "-n", names.VELERO_NAMESPACE)
    check_equal("Velero's access", "ReadOnly", location["spec"]["accessMode"])
    region = old.get("novacronregion", REGION, "-n", names.NAMESPACE)
    check_equal("postgresql.rebuilds", 0, region["spec"]["postgresql"].get("rebuilds", 0))


def _delete_old_region(lab: Lab, old: Kubectl, commit: str) -> None:
    _follow(lab, "git worktree", "--wait=false", variables=f"COMMIT={commit}")
    check_equal("the team's old workloads", [], old.items("deployments", "-n", TEAM_NAMESPACE))
