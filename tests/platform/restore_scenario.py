"""Follow the guide to restore PostgreSQL to a point in time, and then to restore the restored database."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from functools import partial

from charts_py.contract import names
from tests.harness.kubectl import is_ready
from tests.harness.report import CheckError, Report, check_equal
from tests.platform import database, guides
from tests.platform.database import Client
from tests.platform.platform import TIMEOUT_SECONDS, Platform, wait_for


def run_restore(platform: Platform, report: Report) -> None:
    first = "a point-in-time restore undoes a DELETE, and the clients keep their passwords and CA"
    report.step(first, partial(_restore, platform, _rotate_password))
    second = "a second restore, of a degraded Cluster, starts from the base backup of the first"
    report.step(second, partial(_restore, platform, _break_replica), needs=first)


def _rotate_password(platform: Platform) -> None:
    """The restored database has the team's old password, so the operator must set the new one again."""
    database.rotate_team_password(platform.kubectl)
    Client.connect(platform.kubectl)


def _break_replica(platform: Platform) -> None:
    """Restores usually follow a failure, so the procedure must not need a healthy Cluster."""
    kubectl = platform.kubectl
    pods = {pod["metadata"]["name"] for pod in database.instances(kubectl)}
    replica = min(pods - {database.primary(kubectl)})
    in_replica = ("exec", replica, "-n", names.NAMESPACE, "-c", "postgres", "--")
    kubectl(*in_replica, "sh", "-c", 'rm "$PGDATA/global/pg_control"')
    kubectl("delete", "pod", replica, "-n", names.NAMESPACE, "--now")
    wait_for("the Cluster is not Ready", lambda: not is_ready(kubectl.get(*database.CLUSTER)))


def _restore(platform: Platform, complication: Callable[[Platform], None]) -> None:
    kubectl = platform.kubectl
    database.wait_until_healthy(kubectl)
    wait_for("the archive has a base backup", lambda: bool(database.completed_backups(kubectl)))
    shared_user = database.shared_user_url(kubectl, "pooler")
    client = Client.connect(kubectl)
    client.insert()
    rows = client.rows()
    target = client.restore_target()
    client.query("DELETE FROM orders")
    client.insert()
    complication(platform)

    revision = _follow_guide(platform, target)

    # The team's Secret still has the CA from before the restore, because no one has refreshed it.
    client = Client.connect(kubectl)
    check_equal("rows after the restore", rows, client.rows())
    check_equal("the shared user's old password works", "", client.error("SELECT 1", shared_user))
    platform.wait_until_synced(revision)


def _follow_guide(platform: Platform, target: str) -> str:
    """Run the steps of the restore procedure, and return the commit."""
    kubectl = platform.kubectl
    database.run_guide(kubectl, "fencedInstances")
    with platform.fleet.edit_region() as region:
        settings = region.setdefault("postgresql", {})
        values = {"rebuilds": settings.get("rebuilds", 0) + 1, "restoreTo": target}
        for key in guides.settings("postgresql", "restoreTo")["postgresql"]:
            settings[key] = values[key]
    revision = platform.merge(f"Restore PostgreSQL to {target}")
    recreate_cluster(platform)
    if database.completed_backups(kubectl):
        raise CheckError(
            "the restored database already has a base backup, so the guide's last step is obsolete"
        )
    database.run_guide(kubectl, "kind: Backup")
    return revision


def recreate_cluster(platform: Platform) -> None:
    """Run steps 3 to 6 of the restore procedure."""
    kubectl = platform.kubectl
    wait = guides.command("postgresql", "git rev-parse")
    platform.argo.kubectl.shell(
        f"cd {shlex.quote(str(platform.fleet.root))}\n{wait}", seconds=TIMEOUT_SECONDS
    )
    database.run_guide(kubectl, "ownerReferences")
    database.run_guide(kubectl, "delete cluster")
    database.run_guide(kubectl, "--for=create")
