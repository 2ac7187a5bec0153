"""A second region on its own cluster follows the first one's archive, and the two exchange their roles."""

from __future__ import annotations

import json
import os
import shlex
import threading
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract import names
from tests.harness.argo import describe, is_settled
from tests.harness.background import background
from tests.harness.control_plane import write_kubeconfig
from tests.harness.fake_metrics_api import FakeMetricsApi
from tests.harness.kubectl import Kubectl
from tests.harness.processes import Supervisor
from tests.harness.report import Report, check_contains, check_equal
from tests.platform import (
    add_ons,
    cluster,
    database,
    deployment,
    external_secrets,
    failover_commits,
    guides,
    restore_scenario,
)
from tests.platform.database import Client
from tests.platform.fleet import ENVIRONMENT, REGION, STANDBY, TEAM_NAMESPACE
from tests.platform.platform import POLL_SECONDS, Platform, wait_for
from tests.pods import local_cluster, network
from tests.repository import git

_DEPLOY_MESSAGE: Final = f"Add {STANDBY} as a standby"
_ADDRESS: Final = "10.77.0.2"
_NODE_NUMBERS: Final = (4, 5)
"""The CPU requests of the region and its add-ons do not fit on one node of a computer with two cores."""


def run_standby(platform: Platform, report: Report) -> None:
    with ExitStack() as stack:
        standby = report.step_with_result(
            f"the cluster of {STANDBY} is up, with its add-ons", lambda: start_cluster(platform, stack)
        )
        if standby is None:
            return
        deployed = f"{STANDBY} is Synced and Healthy as a standby of {REGION}"
        report.step(deployed, lambda: deploy(platform, standby))
        follows = "the standby replays new rows, and is read-only for the copied user"
        report.step(follows, lambda: check_follows(platform, standby), needs=deployed)
        promoted = "an override promotes the standby, which has every confirmed row and accepts writes"
        report.step(promoted, lambda: promote(platform, standby), needs=follows)
        report.step("the team's rollout still waits", lambda: check_team_waits(platform), needs=promoted)
        report.step(
            f"{REGION} returns as a standby, and {STANDBY} rejoins the rollout",
            lambda: bring_back(platform, standby),
            needs=promoted,
        )


def start_cluster(platform: Platform, stack: ExitStack) -> Kubectl:
    supervisor = stack.enter_context(Supervisor(keep=True))
    network.ip_batch(f"address add {_ADDRESS}/24 dev site")
    plane, nodes = local_cluster.start_nodes(
        supervisor,
        platform.run_name,
        deployment.all_images(supervisor.directory),
        enforce_policies=True,
        numbers=_NODE_NUMBERS,
        address=_ADDRESS,
        # The route to the Service addresses leads to the first cluster, so call the webhooks' pods directly.
        options=["--enable-aggregator-routing"],
    )
    stack.enter_context(FakeMetricsApi.serving(plane, _ADDRESS))
    cluster.add_zones_and_volumes(plane.kubectl, nodes, supervisor.directory / "local-volumes")
    deployment.install_add_ons(platform, plane.kubectl, add_ons.CRD_GROUPS - {"monitoring.coreos.com"})
    return plane.kubectl


def deploy(platform: Platform, standby: Kubectl) -> None:
    wait_for("the source has a base backup", lambda: bool(database.completed_backups(platform.kubectl)))
    _archive_now(platform.kubectl)
    share_passwords(platform.kubectl, platform.supervisor.directory)
    (region,) = guides.settings("postgresql", f"replicaOf: {REGION}")
    with platform.fleet.edit() as settings:
        bucket = {**settings["regions"][0]["backup"]["bucket"], "name": f"backups-{STANDBY}"}
        region["backup"] = {"enabled": True, "bucket": bucket}
        region["dwcp"] = {"enabled": False, "acp": {"nodes": 1}}
        settings["regions"][1:] = [region]
    deployment.register(platform, STANDBY, standby)
    revision = platform.merge(_DEPLOY_MESSAGE)
    deployment.create_secrets(standby, names.POSTGRESQL_ARCHIVE, names.POSTGRESQL_ORIGIN)
    platform.wait_until_synced(revision, STANDBY, standby)
    database.wait_until_healthy(standby)


def share_passwords(source: Kubectl, directory: Path) -> None:
    """Create the entry with the teams' passwords, as the guide describes it."""
    source.shell(f"cd {shlex.quote(str(directory))}\n{guides.command('postgresql', 'teams.json')}")
    external_secrets.PASSWORDS.update(json.loads((directory / "teams.json").read_text()))


def check_follows(platform: Platform, standby: Kubectl) -> None:
    _check_replicates(platform.kubectl, standby)
    database.run_guide(_with_contexts(platform, standby), f"apply --context {STANDBY}")
    reader = Client(kubectl=standby, pod=standby.items("pods", "-n", TEAM_NAMESPACE)[0]["metadata"]["name"])
    url = database.shared_user_url(standby, "ro")
    check_contains("read-only transaction", reader.error("CREATE TABLE notes ()", url))
    error = partial(reader.error, database.SELECT_ROWS)
    wait_for("the team's login works in the standby", lambda: not error(), error)


def promote(platform: Platform, standby: Kubectl) -> None:
    # The first region is also the hub, so it must stay up. A soak blocks the rollouts as its outage would.
    with platform.fleet.edit() as settings:
        settings["argocd"]["soak"] = "12h"
    platform.merge("Hold every rollout in the first region")

    shared_user = database.shared_user_url(platform.kubectl, "pooler")
    with database.writing(Client.connect(platform.kubectl)) as writes:
        database.run_guide(platform.kubectl, "fencedInstances")
    revision = failover_commits.promote(platform.fleet)
    failover_commits.override(platform.fleet)
    database.run_guide(_with_contexts(platform, standby), "pg_is_in_recovery")

    Client.connect(standby)
    # After the promotion, the operator restarts the instances one at a time.
    core = names.region_application(ENVIRONMENT, STANDBY, "core")
    wait_for(
        f"{core} is Synced and Healthy",
        lambda: is_settled(platform.argo.applications()[core], revision),
        lambda: describe(platform.argo.applications()[core], core),
    )
    database.wait_until_healthy(standby)
    client = Client.connect(standby)
    writes.check_none_lost(client)
    check_equal("a new row is stored", True, client.insert() in client.rows())
    check_equal("the shared user's password works", "", client.error("SELECT 1", shared_user))
    wait_for("the promoted database has a base backup", lambda: bool(database.completed_backups(standby)))


def check_team_waits(platform: Platform) -> None:
    name = names.region_application(ENVIRONMENT, STANDBY, names.APP_PART)
    commit = platform.argo.applications()[name]["spec"]["source"]["targetRevision"]
    subject = git(platform.fleet.root, "log", "-1", "--format=%s", commit).strip()
    check_equal(f"the commit of {name}", _DEPLOY_MESSAGE, subject)


def bring_back(platform: Platform, promoted: Kubectl) -> None:
    old = platform.kubectl
    with platform.fleet.edit() as settings:
        del settings["argocd"]["soak"]
    platform.merge("End the soak")

    def sync_secrets(stop: threading.Event) -> None:
        while not stop.wait(5 * POLL_SECONDS):
            external_secrets.reconcile(old)

    deployment.create_archive_secret(old, names.POSTGRESQL_ORIGIN)
    database.run_guide(promoted, "kind: Backup")
    database.run_guide(_with_contexts(platform, promoted), "pg_switch_wal")
    revision = failover_commits.bring_back(platform.fleet)
    with background(sync_secrets):
        restore_scenario.recreate_cluster(platform)
    database.run_guide(old, "kind: Backup")

    platform.wait_until_synced(revision)
    platform.wait_until_synced(revision, STANDBY, promoted)
    database.wait_until_healthy(promoted)
    _check_replicates(promoted, old)


def _check_replicates(source: Kubectl, standby: Kubectl) -> None:
    client = Client.connect(source)
    client.insert()
    rows = client.rows()
    _archive_now(source)
    wait_for(
        "the standby has the rows", lambda: database.stored_rows(standby, database.primary(standby)) == rows
    )


def _archive_now(kubectl: Kubectl) -> None:
    """Complete the current WAL file, which PostgreSQL would otherwise archive within five minutes."""
    database.admin_query(kubectl, database.primary(kubectl), "SELECT pg_switch_wal()")


def _with_contexts(platform: Platform, standby: Kubectl) -> Kubectl:
    """Return a kubectl that has one context for each region, as an administrator has."""
    files = []
    for region, kubectl in ((REGION, platform.kubectl), (STANDBY, standby)):
        plane = deployment.control_plane(region, kubectl)
        path = platform.supervisor.directory / f"kubeconfig-{region}"
        files.append(str(write_kubeconfig(path, region, plane.server, plane.certificate, plane.token)))
    return Kubectl(environment={**platform.kubectl.environment, "KUBECONFIG": os.pathsep.join(files)})
