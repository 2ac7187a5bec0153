"""Entry point of `python -m tests.production`: deploy the region, start the clients and run the events."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

from tests.harness.crds import CrdSet, load_third_party_crds
from tests.harness.processes import Interrupted, Supervisor
from tests.harness.report import Report
from tests.harness.runner import run_suite
from tests.harness.toolchain import MissingToolError, find_toolchain
from tests.platform import held_cluster
from tests.platform.platform import Platform
from tests.pods import prerequisites
from tests.pods.images import find_archives
from tests.pods.sandbox import run_sandboxed
from tests.production import (
    add_ons,
    cluster,
    deployment,
    downloads,
    fleet,
    releases,
    team_service,
    zone_clients,
)
from tests.production.deployment import Stage
from tests.production.events import EVENTS, run_events
from tests.production.maintenance import revoke_last_token
from tests.production.redis_users import check_last_user_is_revoked
from tests.production.upgrade import previous_release
from tests.production.upgrade.scenario import run_upgrade

SETUP: Final = [
    Stage("the fleet is synthesized and pushed", deployment.write_fleet),
    Stage("cert-manager is installed", add_ons.install_cert_manager),
    Stage("metrics-server is installed", add_ons.install_metrics_server),
    Stage("Istio is installed", add_ons.install_istio),
    Stage("Prometheus, Alertmanager and kube-state-metrics are installed", add_ons.install_monitoring),
    Stage("Argo Rollouts is installed", add_ons.install_argo_rollouts),
    Stage("External Secrets is installed", add_ons.install_external_secrets),
    Stage("the region is Synced and Healthy, and all pods are Ready", deployment.deploy),
    Stage(
        "a request passes the gateway and the sidecars, and plaintext does not",
        deployment.check_first_request,
    ),
]


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the suite. Return 1 if a step failed, or 2 if the suite could not start."""
    options = _parser().parse_args(arguments)
    try:
        if options.exec:
            return held_cluster.enter(options.exec)
        if options.attach and held_cluster.STATE_VARIABLE not in os.environ:
            return held_cluster.enter(
                [sys.executable, "-m", "tests.production", *(arguments or sys.argv[1:])]
            )
        prerequisites.check()
        downloads.check()
        find_archives()
        tools, crd_groups = ["pods", "production"], {"argoproj.io", *add_ons.CRD_GROUPS}
        if options.upgrade_from:
            previous_release.check(options.upgrade_from)
            tools += previous_release.TOOLS
            crd_groups |= previous_release.CRD_GROUPS
        toolchain = find_toolchain(*tools)
        crds = load_third_party_crds(crd_groups, mirror=None, go=toolchain.go)
        if options.attach:
            return run_suite(partial(_run_attached, options, crds), {}, keep=options.keep)

        def run(name: str) -> int:
            return run_suite(partial(_run, options, crds, name), toolchain.versions, keep=options.keep)

        return run_sandboxed(run, keep=options.keep)
    except (MissingToolError, LookupError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except (KeyboardInterrupt, Interrupted):
        print("interrupted; every process was stopped", file=sys.stderr)
        return 130


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m tests.production",
        description="Change a production region behind Istio while clients use it.",
        epilog="example: python -m tests.production --only bad-canary",
    )
    selection = parser.add_mutually_exclusive_group()
    selection.add_argument(
        "--upgrade-from",
        type=lambda text: Path(text).resolve(),
        metavar="DIRECTORY",
        help="test only the upgrade from this checkout of an earlier release, in which `make images` has run",
    )
    selection.add_argument(
        "--only",
        action="append",
        choices=[*EVENTS, team_service.NAME],
        help="run only this event or scenario; repeatable",
    )
    parser.add_argument("--keep", action="store_true", help="keep the logs and volumes")
    held_cluster.add_arguments(parser)
    return parser


def _run(
    options: argparse.Namespace, crds: CrdSet, name: str, supervisor: Supervisor, report: Report
) -> None:
    report.real["Vault"] = downloads.VAULT_VERSION
    for module in (cluster, add_ons, deployment, releases, team_service, zone_clients):
        report.simulated.update(module.SIMULATED)
    report.simulated.update(fleet.differences())
    setup = SETUP
    if options.upgrade_from:
        report.simulated.update(previous_release.SIMULATED)
        setup = previous_release.setup(options.upgrade_from)
    start = partial(cluster.start, supervisor, name, crds)
    platform = report.step_with_result("a cluster with three zones, Vault and Argo CD are up", start)
    if platform is None:
        return
    held_cluster.publish(platform)
    deployed = all(report.step(stage.result, partial(stage.run, platform)) for stage in setup)
    if options.hold:
        held_cluster.wait_until_interrupted()
    if deployed:
        _run_scenarios(options, platform, report)


def _run_attached(options: argparse.Namespace, crds: CrdSet, supervisor: Supervisor, report: Report) -> None:
    _run_scenarios(options, held_cluster.attach(supervisor, crds), report)


def _run_scenarios(options: argparse.Namespace, platform: Platform, report: Report) -> None:
    if options.upgrade_from:
        run_upgrade(platform, report)
        return
    if options.only:
        if events := [name for name in options.only if name in EVENTS]:
            run_events(platform, report, events)
        if team_service.NAME in options.only:
            team_service.run(platform, report)
        return
    # This check mostly waits for refresh intervals, and does not affect the clients.
    with ThreadPoolExecutor() as pool:
        revocation = pool.submit(check_last_user_is_revoked, platform.kubectl)
        run_events(platform, report, list(EVENTS))
        report.step("External Secrets removes the last Redis user from the list", revocation.result)
    team_service.run(platform, report)
    report.step("the last API token is revoked in Vault", partial(revoke_last_token, platform))


if __name__ == "__main__":
    sys.exit(main())
