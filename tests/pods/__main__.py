"""Entry point of `python -m tests.pods`: start a cluster, deploy a region from Git and run the scenarios."""

from __future__ import annotations

import argparse
import os
import shutil
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

from images.build import STATE_DIR
from tests.e2e.existing_cluster import UnusableClusterError
from tests.harness.crds import CrdSet, load_third_party_crds, mirror_directory
from tests.harness.kubectl import CommandError
from tests.harness.processes import Interrupted, Supervisor
from tests.harness.report import Report
from tests.harness.runner import run_suite
from tests.harness.toolchain import CHECKOUT, MissingToolError, find_toolchain
from tests.platform import held_cluster
from tests.platform import images as platform_images
from tests.pods import images, local_cluster, prerequisites, tutorial_lab
from tests.pods.consensus import run_consensus, run_quorum
from tests.pods.delivery import deploy_example
from tests.pods.existing_cluster import SKIPPED_STEPS, use_existing_cluster
from tests.pods.guide_scenario import run_guide
from tests.pods.incident_scenario import run_incidents
from tests.pods.installation import installed_novacron
from tests.pods.journey_scenario import CRD_GROUPS, run_journey
from tests.pods.policy_scenario import run_policies
from tests.pods.release_scenario import run_release
from tests.pods.sandbox import run_sandboxed
from tests.pods.transfer_scenario import run_transfers
from tests.pods.tutorial_scenario import run_tutorial
from tests.pods.upgrade_scenario import QEMU, run_upgrade
from tests.pods.without_git_scenario import run_without_git
from tests.repository import SYSTEM_PATH

SCENARIOS: Final = {
    "policies": run_policies,
    "consensus": run_consensus,
    "transfers": run_transfers,
    "release": run_release,
    "guide": run_guide,
    "night": run_incidents,
    "quorum": run_quorum,
}
"""Scenarios that run against the deployed region, in this order."""

WITHOUT_GIT: Final = "without-git"
TUTORIAL: Final = "tutorial"
WEEK: Final = "week"
"""Scenarios that start from their own empty cluster. `week` runs `tutorial` and then continues it."""


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m tests.pods",
        description="Real nodes and the real Argo CD: from a Git push to running pods.",
        epilog="With KUBECONFIG set, that cluster is used, and nothing but Argo CD is started here.",
    )
    parser.add_argument(
        "--images", type=Path, default=STATE_DIR, metavar="DIR", help="archives of `make images`"
    )
    parser.add_argument("--crds", metavar="DIR", help="directory of upstream CRDs (or NOVACRON_CRDS)")
    parser.add_argument(
        "--only",
        choices=[*SCENARIOS, WITHOUT_GIT, TUTORIAL, WEEK],
        help="run only this scenario (requires local nodes)",
    )
    parser.add_argument(
        "--upgrade-from",
        type=Path,
        metavar="DIR",
        help="test only the upgrade from this checkout of an earlier release, in which `make images` has run",
    )
    parser.add_argument("--keep", action="store_true", help="keep the logs and volumes")
    held_cluster.add_arguments(parser)
    return parser


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the suite. Return 1 if a step failed, or 2 if the suite could not start."""
    parser = _parser()
    options = parser.parse_args(arguments)
    if options.hold and options.only not in (TUTORIAL, WEEK):
        parser.error(f"--hold requires --only {TUTORIAL} or --only {WEEK}")
    kubeconfig = os.environ.get("KUBECONFIG")
    try:
        if options.exec:
            return held_cluster.enter(options.exec)
        if options.attach and held_cluster.STATE_VARIABLE not in os.environ:
            return held_cluster.enter([sys.executable, "-m", "tests.pods", *(arguments or sys.argv[1:])])
        if not kubeconfig:
            prerequisites.check()
        toolchain = find_toolchain("delivery") if kubeconfig else find_toolchain("pods", "kube-router")
        archives = [] if kubeconfig else images.find_archives(options.images.resolve())
        previous = options.upgrade_from and options.upgrade_from.resolve()
        if previous:
            if not shutil.which(QEMU):
                raise MissingToolError(
                    "the upgrade needs QEMU; on Debian and Ubuntu, run `apt-get install qemu-system-x86`"
                )
            archives += images.find_archives(previous / STATE_DIR.relative_to(CHECKOUT))
        crds = load_third_party_crds(
            {"argoproj.io", *CRD_GROUPS},
            mirror=mirror_directory(options.crds),
            go=toolchain.go,
        )
        if options.attach:
            return run_suite(partial(_run_attached, crds), {}, keep=options.keep)
        if kubeconfig:
            on_existing = partial(_run_on_existing_cluster, kubeconfig=kubeconfig, crds=crds)
            return run_suite(on_existing, toolchain.versions, keep=options.keep)

        def run(name: str, part: str | None) -> int:
            on_local = partial(
                _run_on_local_cluster, name=name, archives=archives, crds=crds, only=part, previous=previous
            )
            return run_suite(on_local, toolchain.versions, keep=options.keep)

        selections = [options.only] if options.only or previous else [None, WITHOUT_GIT, WEEK]
        codes = []
        for part in selections:
            if part in (TUTORIAL, WEEK):
                codes.append(_install_and_run_tutorial(options, crds))
            else:
                codes.append(run_sandboxed(partial(run, part=part), keep=options.keep))
        return max(codes)
    except (CommandError, MissingToolError, UnusableClusterError, LookupError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except (KeyboardInterrupt, Interrupted):
        print("interrupted; every process was stopped", file=sys.stderr)
        return 130


def _run_on_local_cluster(
    supervisor: Supervisor,
    report: Report,
    *,
    name: str,
    archives: Sequence[Path],
    crds: CrdSet,
    only: str | None,
    previous: Path | None,
) -> None:
    """Start local nodes and run the selected scenarios on them. `name` is the name of the run."""
    with ExitStack() as stack:
        cluster = _start_cluster(supervisor, report, name, stack, archives)
        if cluster and previous:
            run_upgrade(cluster, crds, report, previous)
        elif cluster and only == WITHOUT_GIT:
            run_without_git(cluster, report)
        elif cluster and (region := deploy_example(cluster, crds, report)):
            for scenario_name, scenario in SCENARIOS.items():
                if only in (None, scenario_name):
                    scenario(region, report)


def _start_cluster(
    supervisor: Supervisor, report: Report, name: str, stack: ExitStack, archives: Sequence[Path]
) -> local_cluster.Cluster | None:
    report.simulated.update(local_cluster.SIMULATED)
    return report.step_with_result(
        f"a cluster with {local_cluster.NODES} real nodes is up",
        lambda: local_cluster.start(supervisor, name, archives, stack, enforce_policies=True),
    )


def _install_and_run_tutorial(options: argparse.Namespace, crds: CrdSet) -> int:
    versions = find_toolchain("pods", "kube-router", "registry").versions
    if options.only != TUTORIAL:
        versions |= find_toolchain("journey").versions
        if not platform_images.is_downloaded():
            raise MissingToolError("Velero's base image is missing; run `python -m tests.platform.images`")
    if not shutil.which("skopeo", path=SYSTEM_PATH):
        raise MissingToolError(
            "the tutorial needs skopeo; on Debian and Ubuntu, run `apt-get install skopeo`"
        )

    print("installing NovaCron as the manual describes", flush=True)
    with installed_novacron() as installation:

        def run(name: str) -> int:
            scenario = partial(
                _run_tutorial, name=name, options=options, crds=crds, installation=installation
            )
            return run_suite(scenario, versions, keep=options.keep)

        return run_sandboxed(run, keep=options.keep)


def _run_tutorial(
    supervisor: Supervisor,
    report: Report,
    *,
    name: str,
    options: argparse.Namespace,
    crds: CrdSet,
    installation: Path,
) -> None:
    with ExitStack() as stack:
        cluster = _start_cluster(supervisor, report, name, stack, archives=())
        if cluster is None:
            return
        report.simulated.update(tutorial_lab.SIMULATED)
        lab = report.step_with_result(
            "Argo CD, a private registry and an empty private repository are ready",
            partial(tutorial_lab.start, cluster, crds, installation, stack),
        )
        if lab is None:
            return

        if options.hold:
            tutorial_lab.publish(lab)
        if run_tutorial(lab, report) and options.only != TUTORIAL:
            run_journey(lab, report)
        if options.hold:
            held_cluster.wait_until_interrupted()


def _run_attached(crds: CrdSet, supervisor: Supervisor, report: Report) -> None:
    run_journey(tutorial_lab.attach(supervisor, crds), report)


def _run_on_existing_cluster(
    supervisor: Supervisor, report: Report, *, kubeconfig: str, crds: CrdSet
) -> None:
    with use_existing_cluster(supervisor, kubeconfig, crds, report) as cluster:
        if region := deploy_example(cluster, crds, report):
            run_consensus(region, report)
            run_guide(region, report)
        report.skip(SKIPPED_STEPS)


if __name__ == "__main__":
    sys.exit(main())
