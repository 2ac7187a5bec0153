"""A real API server refuses backups while Velero has its public password."""

import pytest

from charts_py.contract import names
from charts_py.resources.backup import password
from tests.fakes.reviewed_change import manifest
from tests.fakes.schemaless_crd import schemaless_crd
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import as_list
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until

pytestmark = pytest.mark.long(seconds=30)

SECRET = "velero-repo-credentials"


@pytest.fixture(scope="module")
def kubectl():
    crds = [schemaless_crd(kind, "velero.io", "v1") for kind in ("Backup", "DeleteBackupRequest", "Restore")]
    for crd in crds:
        del crd["spec"]["versions"][0]["subresources"]  # as in Velero's own CRDs
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        kubectl("create", "namespace", "velero")
        apply_crds(kubectl, crds)
        kubectl.apply(password.manifests())
        yield kubectl


def try_create(kubectl, kind="Backup", **fields):
    request = manifest(f"{kind}.velero.io", "probe", fields, namespace="velero")
    return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([request]))


def remove_password(kubectl):
    kubectl("delete", "secret", SECRET, "-n", "velero", "--ignore-not-found")
    wait_until("backups lack the Secret", lambda: "no params found" in try_create(kubectl), seconds=60)


def set_password(kubectl, value):
    remove_password(kubectl)
    kubectl.apply([manifest("Secret", SECRET, {"stringData": {"repository-password": value}}, "velero")])
    wait_until("the policy has the Secret", lambda: "no params found" not in try_create(kubectl), seconds=60)


@pytest.mark.parametrize("value", ["static-passw0rd", "static-passw0rd\n", "static-passw0rd\r\n"])
def test_public_password_stops_new_backups_and_expiry_but_not_restores(kubectl, value):
    set_password(kubectl, value)
    assert names.BACKUP_PASSWORD_GUIDE in try_create(kubectl)
    assert names.BACKUP_PASSWORD_GUIDE in try_create(kubectl, status={"phase": "New"})
    assert names.BACKUP_PASSWORD_GUIDE in try_create(kubectl, "DeleteBackupRequest")

    assert try_create(kubectl, status={"phase": "Completed"}) == ""
    assert try_create(kubectl, "Restore") == ""


@pytest.mark.parametrize("value", ["ours", "static-passw0rd, but longer"])
def test_own_password_allows_backups_and_expiry(kubectl, value):
    set_password(kubectl, value)
    assert try_create(kubectl) == ""
    assert try_create(kubectl, "DeleteBackupRequest") == ""
