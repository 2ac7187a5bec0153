"""Lose a region and restore it, with the real Velero and Argo CD on real control planes."""

import argparse
import shlex
import signal
import sys
from contextlib import closing
from functools import partial

from tests.harness.control_plane import start_etcd
from tests.harness.crds import load_third_party_crds, mirror_directory
from tests.harness.processes import Supervisor
from tests.harness.report import Report
from tests.harness.runner import run_suite
from tests.harness.toolchain import MissingToolError, find_toolchain
from tests.recovery import node_agent, password_scenario
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import GUIDE_BACKUP, ensure_guide_backup
from tests.recovery.scenario import SCENARIOS, WITH_NEW_REGION
from tests.repository import GIT_ENVIRONMENT

_CRD_GROUPS = ("argoproj.io", "snapshot.storage.k8s.io", "cert-manager.io")

_SIMULATED = {
    "kubelets": "KWOK: pods are Ready at once; etcd members and `exec` run locally, without TLS",
    "storage": "disks and snapshots are local directories in one of three zones, and PVCs bind within 2 s",
    "Velero's installation": "local processes with shorter polling intervals and more parallel transfers",
    "Velero's restore helper": "the suite ends this init container when the downloads have finished",
    "stalled downloads": "their data movers do not start, and the suite confirms a cancel in their place",
    "third-party data mover": "Velero's node agents take over its uploads",
    "Argo CD's installation": "local processes that poll Git every 15 s",
    "Velero's clock": "backups are created from their Schedule on request, and one gets a past expiry date",
    "NovaCron's operator": "the suite scales etcd, records its volumes, and reports the region as Ready",
    "cert-manager": "only its CRDs and the status of Certificates",
}


def _run_scenario(name: str, lab: Lab, report: Report) -> bool:
    """Run the steps until one fails, and return whether all passed."""
    steps = SCENARIOS[name].items()
    return all(report.step(f"{name}: {title}", partial(action, lab)) for title, action in steps)


def _hold(lab: Lab, report: Report) -> None:
    """Deploy a region for manual tests, and keep it until the run is interrupted."""
    if not report.step("a region has the teams' data and a backup", partial(ensure_guide_backup, lab)):
        return
    print(f"Region:      {REGION}")
    print(f"Backup:      {GUIDE_BACKUP} (the data has changed since)")
    print(f"Kubeconfig:  {lab.environment['KUBECONFIG']}")
    print(f"Checkout:    {lab.git.work}")
    print(f"Disks:       {lab.site.storage.disks} (one directory for each PersistentVolume)")

    print("\nRun these commands in another terminal:\n")
    for name, value in {**lab.environment, **GIT_ENVIRONMENT}.items():
        print(f"export {name}={shlex.quote(value)}")
    print(f"cd {shlex.quote(str(lab.git.work))}")
    print("\nPress Ctrl-C to delete the region.", flush=True)
    while True:
        signal.pause()


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.recovery", description=__doc__)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument(
        "--hold", action="store_true", help="deploy a region with a backup, and wait for Ctrl-C"
    )
    mode.add_argument("--only", action="append", choices=SCENARIOS, help="run this scenario. Repeatable")
    parser.add_argument("--keep", action="store_true", help="keep the log directory")
    options = parser.parse_args()
    try:
        toolchain = find_toolchain("recovery")
        node_agent.check_prerequisites()
        password_scenario.check_prerequisites()
        crds = load_third_party_crds(_CRD_GROUPS, mirror=mirror_directory(None), go=toolchain.go)
    except (MissingToolError, LookupError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2

    def run_scenarios(supervisor: Supervisor, report: Report) -> None:
        report.simulated.update(_SIMULATED)
        etcd = start_etcd(supervisor)
        if options.hold:
            with closing(Lab(supervisor, etcd, crds, "manual")) as lab:
                _hold(lab, report)
            return

        selected = [name for name in SCENARIOS if name in (options.only or SCENARIOS)]
        while selected:
            # After a failure, the remaining scenarios get a new region.
            with supervisor.scope(), closing(Lab(supervisor, etcd, crds, selected[0])) as lab:
                has_passed = _run_scenario(selected.pop(0), lab, report)
                while selected and has_passed and selected[0] not in WITH_NEW_REGION:
                    has_passed = _run_scenario(selected.pop(0), lab, report)

    return run_suite(run_scenarios, toolchain.versions, keep=options.keep)


if __name__ == "__main__":
    sys.exit(main())
