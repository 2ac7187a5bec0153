"""Entry point of `python -m tests.platform`: deploy a production region and run the scenarios."""

from __future__ import annotations

import argparse
import os
import shutil
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from typing import Final

from tests.harness.crds import CrdSet, load_third_party_crds
from tests.harness.processes import Interrupted, Supervisor
from tests.harness.report import Report
from tests.harness.runner import run_suite
from tests.harness.toolchain import MissingToolError, find_toolchain
from tests.platform import add_ons, cluster, held_cluster, images
from tests.platform.bare import upstream
from tests.platform.bare.dns_scenario import run_dns
from tests.platform.bare.federation_scenario import run_federation
from tests.platform.bare.sso_scenario import run_sso
from tests.platform.bare.vpa_scenario import run_vpa
from tests.platform.certificate_scenario import run_certificates
from tests.platform.client_scenario import run_clients
from tests.platform.deployment import run_add_ons, run_deploy
from tests.platform.disaster import lab
from tests.platform.disaster.data import QEMU
from tests.platform.disaster.move import move_region
from tests.platform.disaster.scenarios import (
    cluster_loss,
    data_loss,
    lose_and_restore,
    namespace_loss,
    run_in_lab,
)
from tests.platform.failover_scenario import run_switchover, run_zone_loss
from tests.platform.monitoring_scenario import run_monitoring
from tests.platform.platform import Platform
from tests.platform.restore_scenario import run_restore
from tests.platform.standby_scenario import run_standby
from tests.platform.upgrade_scenario import run_upgrade
from tests.pods import local_cluster, prerequisites
from tests.pods.images import find_archives
from tests.pods.sandbox import run_sandboxed

Scenario = Callable[[Platform, Report], object]

SETUP: Final[Mapping[str, Scenario]] = {"add-ons": run_add_ons, "deploy": run_deploy}
"""These stages run on every new cluster, before the scenarios. Each returns whether it passed."""

SCENARIOS: Final[Mapping[str, Scenario]] = {
    "certificates": run_certificates,
    "monitoring": run_monitoring,
    "clients": run_clients,
    "switchover": run_switchover,
    "zone-loss": run_zone_loss,
    "restore": run_restore,
    "standby": run_standby,
}
"""The scenarios that run against the deployed region, in this order. Each can also run alone.

`certificates` is first, because the etcd members restart once, 15 minutes after their first certificate was
issued. `standby` is last, because it makes the database of the region read-only.
"""

DISASTERS: Final[Mapping[str, Callable[[lab.Lab, Report], None]]] = {
    "cluster-loss": partial(lose_and_restore, cluster_loss),
    "namespace-loss": partial(lose_and_restore, namespace_loss),
    "data-loss": partial(lose_and_restore, data_loss),
    "region-move": move_region,
}
"""The scenarios that destroy or move a region. Each deploys its own, before the shared region is deployed."""

UPGRADE: Final = "postgresql-upgrade"
"""This scenario also has its own cluster."""

BARE_SCENARIOS: Final[Mapping[str, Callable[[Supervisor, Report], None]]] = {
    "sso": run_sso,
    "dns": run_dns,
    "vpa": run_vpa,
    "karmada": run_federation,
}
"""The scenarios that need no pods. They start their own API servers, before the region is deployed."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the suite. Return 1 if a step failed, or 2 if the suite could not start."""
    parser = _parser()
    options = parser.parse_args(arguments)
    if options.attach and options.only and _selected(options, [*BARE_SCENARIOS, *DISASTERS, UPGRADE]):
        parser.error("a scenario in --only starts its own clusters; omit --attach")
    try:
        if options.exec:
            return held_cluster.enter(options.exec)
        if options.attach and held_cluster.STATE_VARIABLE not in os.environ:
            return held_cluster.enter([sys.executable, "-m", "tests.platform", *(arguments or sys.argv[1:])])
        prerequisites.check()
        _check_downloads(options)
        toolchain = find_toolchain(*_tool_groups(options))
        crd_groups = {"argoproj.io", *add_ons.CRD_GROUPS, *lab.CRD_GROUPS}
        crds = load_third_party_crds(crd_groups, mirror=None, go=toolchain.go)
        if _selected(options, BARE_SCENARIOS):
            upstream.download()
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
        prog="python -m tests.platform",
        description="Run a scaled-down production region with its real add-ons, and follow the guides.",
        epilog="example: python -m tests.platform --only certificates",
    )
    parser.add_argument(
        "--only",
        action="append",
        choices=[*BARE_SCENARIOS, *DISASTERS, UPGRADE, *SETUP, *SCENARIOS],
        help="run only this scenario; repeatable",
    )
    parser.add_argument("--keep", action="store_true", help="keep the logs and volumes")
    held_cluster.add_arguments(parser)
    return parser


def _selected(options: argparse.Namespace, scenarios: Iterable[str]) -> list[str]:
    if options.hold:
        return []
    return [name for name in scenarios if not options.only or name in options.only]


def _needs_region(options: argparse.Namespace) -> bool:
    return bool(options.hold or _selected(options, [*SETUP, *SCENARIOS]))


def _needs_pods(options: argparse.Namespace) -> bool:
    return _needs_region(options) or bool(_selected(options, [*DISASTERS, UPGRADE]))


def _tool_groups(options: argparse.Namespace) -> list[str]:
    groups = []
    if _selected(options, BARE_SCENARIOS):
        groups += ["e2e", "platform-bare"]
    if _needs_pods(options):
        groups += ["pods", "platform"]
    if _selected(options, ["monitoring"]):
        groups.append("monitoring")
    return groups


def _check_downloads(options: argparse.Namespace) -> None:
    if _needs_region(options) or _selected(options, DISASTERS):
        find_archives()
    if _needs_pods(options) and not images.is_downloaded():
        raise MissingToolError("PostgreSQL is not downloaded; run `python -m tests.platform.images`")
    if _selected(options, DISASTERS) and not shutil.which(QEMU):
        raise MissingToolError(f"{QEMU} is not on PATH; on Debian, run `apt-get install qemu-system-x86`")


def _run(
    options: argparse.Namespace, crds: CrdSet, name: str, supervisor: Supervisor, report: Report
) -> None:
    for scenario in _selected(options, BARE_SCENARIOS):
        with supervisor.scope():
            BARE_SCENARIOS[scenario](supervisor, report)
    for scenario in _selected(options, DISASTERS):
        run_in_lab(DISASTERS[scenario], name, crds, report)
    if _selected(options, [UPGRADE]):
        run_upgrade(name, crds, report)
    if _needs_region(options):
        _run_on_new_cluster(options, crds, name, supervisor, report)


def _run_on_new_cluster(
    options: argparse.Namespace, crds: CrdSet, name: str, supervisor: Supervisor, report: Report
) -> None:
    report.simulated.update({**local_cluster.SIMULATED, **add_ons.SIMULATED})
    report.simulated["Velero in the shared region"] = "only its CRDs, in which every Schedule is Enabled"
    with ExitStack() as stack:
        platform = report.step_with_result(
            "a cluster with three zones, an S3 server and Argo CD are up",
            lambda: cluster.start(supervisor, name, stack, crds),
        )
        if platform is None:
            return
        if options.hold:
            held_cluster.publish(platform)
        deployed = all(stage(platform, report) for stage in SETUP.values())
        if options.hold:
            held_cluster.wait_until_interrupted()
        if deployed:
            for scenario in _selected(options, SCENARIOS):
                SCENARIOS[scenario](platform, report)


def _run_attached(options: argparse.Namespace, crds: CrdSet, supervisor: Supervisor, report: Report) -> None:
    platform = held_cluster.attach(supervisor, crds)
    for name in options.only or SCENARIOS:
        {**SETUP, **SCENARIOS}[name](platform, report)


if __name__ == "__main__":
    sys.exit(main())
