"""Fixed histories that follow a procedure of the guides. Only the placeholders of a command are replaced."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from tests.e2e.history import faults
from tests.e2e.history.consent import Name
from tests.e2e.history.model import EAST, WEST, Fault, PullRequest
from tests.e2e.history.team_fleets import (
    deploy,
    hold,
    push,
    team_fleet,
    team_item,
    wait_for_reasons,
    web,
)
from tests.e2e.history.testbed import Testbed
from tests.e2e.history.upgrade_scenario import object_uids
from tests.harness.report import check_contains, check_equal
from tests.platform import guides

_MIGRATING_APP: Final = """\
from charts_py import RegionApp
import cdk8s
import cdk8s_plus_35 as kplus


def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "blog", namespace="shop", disable_resource_name_hashes=True)
    web = kplus.Deployment(chart, "web", replicas=1)
    # The API server would change the spelling of the default resources.
    web.add_container(image="registry.example.com/blog/web:1.4.2", resources=kplus.ContainerResources())
{migration}
    return app
"""


def _replicas_to_autoscaler(testbed: Testbed) -> None:
    """the diff warns about replacing replicas with an autoscaler, and the procedure keeps every pod"""
    workloads = [replace(item, replicas=4) for item in (web("shop"), team_item("shop", "StatefulSet", "db"))]
    fleet = team_fleet(["shop"]).with_items(*workloads)
    deployment = deploy(testbed, fleet)
    before = object_uids(deployment)

    # The administrator follows the procedure only for the workloads that the diff reports.
    autoscaled = [replace(item, autoscaled=True, version=1) for item in workloads]
    deployment.merge(PullRequest(fleet=fleet.with_items(*autoscaled)))
    check_equal("objects that were deleted or replaced", set(), before - object_uids(deployment))


def _lost_region(testbed: Testbed) -> None:
    """one commit takes a lost region out of the rollout, deletes nothing, and lets it catch up later"""
    deployment = deploy(testbed, team_fleet(["shop"]))
    before = {entry for entry in object_uids(deployment) if not entry.name.startswith("Pod ")}

    def release_without_east(number: int) -> None:
        push(deployment, replace(team_fleet(["shop"], number), lost=(EAST,)))
        deployment.wait_until(f"west has release {number}", lambda: deployment.has(WEST, web("shop", number)))

    with faults.outage(deployment.clusters, Fault.UNREACHABLE, EAST.cluster):
        push(deployment, team_fleet(["shop"], 1))
        wait_for_reasons(deployment, team_fleet(["shop"]), {"shop": faults.REASONS[Fault.UNREACHABLE]})
        release_without_east(1)
        with faults.unregistered(deployment.clusters, EAST.cluster):
            release_without_east(2)
    deployment.sync()

    deployment.merge(PullRequest(fleet=team_fleet(["shop"], 3)))
    check_equal("objects that were deleted or replaced", set(), before - object_uids(deployment))


def _migration_hook(testbed: Testbed) -> None:
    """the migration of the constructs guide runs once for a release, before the workload changes"""
    migration = guides.snippet("custom-constructs", "python", "add_dependency(migration)")
    migration = re.sub(r".*add_database.*\n", "", migration)  # This fleet has no PostgreSQL.
    app = _MIGRATING_APP.format(migration=textwrap.indent(migration, "    "))
    fleet = replace(team_fleet(["shop"], regions=(EAST,)), app=app)
    deployment = deploy(testbed, fleet)
    live = deployment.invariants.live
    job, workload = (
        Name(EAST.cluster, "Job", "shop/blog-migration"),
        Name(EAST.cluster, "Deployment", "shop/blog-web"),
    )

    push(deployment, replace(fleet, app=app.replace("1.4.2", "1.5.0")))
    deployment.wait_until("the workload has the new image", lambda: "1.5.0" in str(live[workload]["spec"]))
    check_contains("1.5.0", str(live[job]["spec"]))
    check_equal("successful migrations", 1, live[job]["status"].get("succeeded"))
    deployment.sync()

    # This is what a TTL does to a finished Job.
    deployment.clusters.hub.kubectl("delete", "job", "blog-migration", "--namespace=shop")
    hold(deployment, ())
    check_equal("self-heal has run the migration again", False, job in live)


CASES: Final[dict[str, Callable[[Testbed], None]]] = {
    "replicas-to-autoscaler": _replicas_to_autoscaler,
    "lost-region": _lost_region,
    "migration-hook": _migration_hook,
}
