"""`python -m tests.pods`: the whole run, from a bare Git repository to pods that do their work."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

from images.build import STATE
from tests.e2e.crds import Definitions, mirror_folder, third_party
from tests.e2e.existing_cluster import UnfitClusterError
from tests.harness.processes import Interrupted, Supervisor
from tests.harness.report import Report
from tests.harness.runner import whole_run
from tests.harness.toolchain import CHECKOUT, MissingToolError, look
from tests.pods import images, local_cluster, prerequisites
from tests.pods.consensus import run_consensus, run_quorum
from tests.pods.delivery import run_delivery
from tests.pods.existing_cluster import LEFT_OUT, user_site
from tests.pods.guide_scenario import run_guide
from tests.pods.incident_scenario import run_night
from tests.pods.policy_scenario import run_policies
from tests.pods.release_scenario import run_release
from tests.pods.sandbox import enclosed
from tests.pods.transfer_scenario import run_transfers
from tests.pods.tutorial_scenario import MONITORING, run_week
from tests.pods.upgrade_scenario import run_upgrade
from tests.pods.without_git_scenario import run_without_git

PARTS: Final = {
    "policies": run_policies,
    "consensus": run_consensus,
    "transfers": run_transfers,
    "release": run_release,
    "guide": run_guide,
    "night": run_night,
    "quorum": run_quorum,
}
"""What is done with the delivered pods, in this order."""

WITHOUT_GIT: Final = "without-git"
WEEK: Final = "week"
"""Parts with a cluster of their own, where nothing is delivered before."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run everything; exit 1 when a step failed, 2 when nothing could be started."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.pods",
        description="Real nodes and the real Argo CD: a push ends in pods that run.",
        epilog="With KUBECONFIG set, that cluster is used, and nothing but Argo CD is started here.",
    )
    parser.add_argument("--images", type=Path, default=STATE, metavar="DIR", help="archives of `make images`")
    parser.add_argument("--crds", metavar="DIR", help="folder of upstream CRD files (or NOVACRON_CRDS)")
    parser.add_argument(
        "--only",
        choices=[*PARTS, WITHOUT_GIT, WEEK],
        help="after the delivery only this part, on nodes of the run's own",
    )
    parser.add_argument(
        "--upgrade-from",
        type=Path,
        metavar="DIR",
        help="test only the upgrade from this checkout of an earlier release, in which `make images` has run",
    )
    parser.add_argument("--keep", action="store_true", help="keep the folder with logs and volumes")
    options = parser.parse_args(arguments)
    kubeconfig = os.environ.get("KUBECONFIG")
    try:
        if not kubeconfig:
            prerequisites.check()
        machine = look("delivery") if kubeconfig else look("pods", "kube-router")
        archives = [] if kubeconfig else images.find(options.images)
        previous = options.upgrade_from and options.upgrade_from.resolve()
        if previous:
            archives += images.find(previous / STATE.relative_to(CHECKOUT))
        definitions = third_party(
            {"argoproj.io", MONITORING}, mirror=mirror_folder(options.crds), go=machine.go
        )
        if kubeconfig:
            on_users = partial(_run_on_users, kubeconfig=kubeconfig, definitions=definitions)
            return whole_run(on_users, machine.versions, keep=options.keep)

        def run(name: str, part: str | None) -> int:
            here = partial(
                _run_here, name=name, archives=archives, definitions=definitions, only=part, previous=previous
            )
            return whole_run(here, machine.versions, keep=options.keep)

        parts = [options.only] if options.only or previous else [None, WITHOUT_GIT, WEEK]
        return max([enclosed(partial(run, part=part), keep=options.keep) for part in parts])
    except (MissingToolError, UnfitClusterError, LookupError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except (KeyboardInterrupt, Interrupted):
        print("interrupted; everything that ran was ended", file=sys.stderr)
        return 130


def _run_here(
    supervisor: Supervisor,
    report: Report,
    *,
    name: str,
    archives: Sequence[Path],
    definitions: Definitions,
    only: str | None,
    previous: Path | None,
) -> None:
    """On nodes of the run's own. `name` is the run's."""
    report.played.update(local_cluster.PLAYED)
    with ExitStack() as stack:
        up = f"a cluster with {local_cluster.NODES} real nodes is up"
        cluster = report.make(
            up, lambda: local_cluster.start(supervisor, name, archives, stack, enforce_policies=True)
        )
        if cluster and previous:
            run_upgrade(cluster, definitions, report, previous)
        elif cluster and only == WITHOUT_GIT:
            run_without_git(cluster, report)
        elif cluster and only == WEEK:
            run_week(cluster, definitions, report)
        elif cluster and (run := run_delivery(cluster, definitions, report)):
            for part, scenario in PARTS.items():
                if only in (None, part):
                    scenario(run, report)


def _run_on_users(
    supervisor: Supervisor, report: Report, *, kubeconfig: str, definitions: Definitions
) -> None:
    with user_site(supervisor, kubeconfig, definitions, report) as cluster:
        if run := run_delivery(cluster, definitions, report):
            run_consensus(run, report)
            run_guide(run, report)
        report.leave_out(LEFT_OUT)


if __name__ == "__main__":
    sys.exit(main())
