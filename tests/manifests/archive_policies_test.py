"""A real API server enforces the policies that protect PostgreSQL's archive."""

import json

import pytest
import yaml

from charts_py.resources.postgresql.archive import base_backup
from tests.fakes.schemaless_crd import schemaless_crd
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import as_list
from tests.harness.processes import Supervisor
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import wait_until

pytestmark = pytest.mark.long(seconds=40)

GENERATED = CHECKOUT / "generated/production/us-east-1/core/postgresql"
DENIAL = "does not archive its WAL"


@pytest.fixture(scope="module")
def kubectl():
    """The policies precede CloudNativePG's CRDs, as they can in a new cluster."""
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        kubectl("create", "namespace", "novacron")
        kubectl.apply_files(sorted(GENERATED.glob("ValidatingAdmissionPolicy*")))
        apply_crds(
            kubectl, [schemaless_crd(kind, "postgresql.cnpg.io", "v1") for kind in ("Cluster", "Backup")]
        )
        kubectl.apply_files(sorted(GENERATED.glob("Cluster.*")))
        wait_until("the policies are active", lambda: DENIAL in try_backup(kubectl), seconds=120, interval=2)
        yield kubectl


def try_backup(kubectl, **spec):
    backup = base_backup("probe")
    backup["spec"].update(spec)
    return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([backup]))


def set_status(kubectl, name, **status):
    patch = ("--subresource=status", "--type=merge", "-p", json.dumps({"status": status}))
    return kubectl.error_output("patch", name, "-n", "novacron", *patch)


def report_archiving(kubectl, *, works):
    condition = {"type": "ContinuousArchiving", "status": str(works)}
    set_status(kubectl, "cluster/novacron-postgresql", conditions=[condition])
    wait_until("the policy follows the condition", lambda: (not try_backup(kubectl)) == works, seconds=30)


def test_pending_backup_starts_only_while_the_database_archives_its_wal(kubectl):
    report_archiving(kubectl, works=True)
    kubectl.apply([base_backup("first"), base_backup("second")])
    assert set_status(kubectl, "backup/first", phase="started") == ""

    report_archiving(kubectl, works=False)
    assert DENIAL in set_status(kubectl, "backup/second", phase="started")
    assert set_status(kubectl, "backup/first", phase="completed") == ""
    assert try_backup(kubectl, cluster={"name": "another-database"}) == ""


def test_existing_cluster_keeps_its_directory_but_can_toggle_its_archive(kubectl):
    def apply(text, *options):
        return kubectl.error_output("apply", "--server-side", *options, "-f", "-", stdin=text)

    original = next(GENERATED.glob("Cluster.*")).read_text()
    kubectl("delete", "cluster/novacron-postgresql", "-n", "novacron")
    assert apply(original) == ""
    moved = original.replace("novacron-postgresql-0", "novacron-postgresql-1")
    assert "applies only to a new Cluster" in apply(moved)
    assert apply(moved, "--dry-run=server") == ""
    assert apply(original.partition("  plugins:")[0]) == ""
    assert apply(original) == ""


def change_cluster(kubectl, old, new, *, data_version=17, archives=True, standby=False):
    """Create a Cluster and update it. `old` and `new` are its tag and the end of its directory."""

    def cluster(tag, directory):
        manifest = yaml.safe_load(next(GENERATED.glob("Cluster.*")).read_text())
        spec = manifest["spec"]
        spec["imageName"] = f"registry.example.com:5000/postgresql:{tag}@sha256:{'19' * 32}"
        spec["plugins"][0]["parameters"]["serverName"] = f"novacron-postgresql-{directory}"
        spec["replica"] = {"enabled": standby}
        return manifest

    kubectl("delete", "cluster/novacron-postgresql", "-n", "novacron")
    kubectl.apply([cluster(*old.split())])
    set_status(
        kubectl,
        "cluster/novacron-postgresql",
        conditions=[{"type": "ContinuousArchiving", "status": str(archives)}],
        pgDataImageInfo={"majorVersion": data_version},
    )
    return kubectl.error_output("apply", "--server-side", "-f", "-", stdin=as_list([cluster(*new.split())]))


@pytest.mark.parametrize(
    ("old", "new", "state", "denial"),
    [
        ("17.6 0", "17.7-minimal 0", {}, ""),
        ("17.6 0", "18.1 0-pg18", {}, ""),
        ("17.6 2-pg17", "18.1 2-pg18", {}, ""),
        ("18.1 0-pg18", "17.6 0", {}, ""),
        ("18.1 0-pg18", "17.6 0", {"data_version": 18}, "changes only with a major upgrade"),
        ("17.6 0", "17.6 0-pg17", {}, "changes only with a major upgrade"),
        ("17.6 0", "18.1 0", {}, "needs a new archive directory"),
        ("17.6 0", "18.1 1-pg18", {}, "applies only to a new Cluster"),
        ("17.6 0", "18.1 0-pg18", {"standby": True}, "a standby cannot be upgraded"),
        ("17.6 0", "18.1 0-pg18", {"archives": False}, "could not be undone"),
    ],
)
def test_directory_changes_only_with_the_major_version(kubectl, old, new, state, denial):
    error = change_cluster(kubectl, old, new, **state)
    assert denial in error
    assert bool(error) == bool(denial), error


def test_first_backup_of_a_new_version_waits_for_the_upgrade(kubectl):
    backup = base_backup("probe")
    (schedule,) = (yaml.safe_load(each.read_text()) for each in GENERATED.glob("ScheduledBackup.*"))
    backup["metadata"]["labels"] = {"cnpg.io/scheduled-backup": f"{schedule['metadata']['name']}-pg18"}

    def error():
        return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([backup]))

    change_cluster(kubectl, "17.6 0", "18.1 0-pg18")
    wait_until("the backup is denied", lambda: "upgrade has not finished" in error(), seconds=30)
    set_status(kubectl, "cluster/novacron-postgresql", pgDataImageInfo={"majorVersion": 18})
    wait_until("the backup is allowed", lambda: not error(), seconds=30)
