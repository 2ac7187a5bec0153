"""The commands of the pages that need pods which run, word for word."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from functools import partial

from charts_py.contract import names
from charts_py.resources.prerequisites.network_policy_probe import NAMESPACE, OPTION
from tests.guide_examples import example
from tests.harness.report import CheckError, Report
from tests.harness.toolchain import BINARIES
from tests.harness.wait import answers, until
from tests.pods.delivery import Delivery

WAIT = example("novacroncluster/production").replace("novacroncluster/production", "novacroncluster/example")
FORWARD = f"kubectl port-forward -n novacron svc/{names.API} 8080:80"
IN_A_POD = f"kubectl exec -n novacron deploy/{names.API} --"


def run_guide(run: Delivery, report: Report) -> None:
    for command in (
        WAIT,
        f"{IN_A_POD} /health-check.sh",
        f"{IN_A_POD} curl -f http://{names.CONSENSUS}-0.{names.CONSENSUS_HEADLESS}:9090/health",
        f"kubectl logs -l app={names.CONSENSUS} -n novacron --tail=100 | grep event",
        f"kubectl top pods -n novacron | grep {names.API}",
    ):
        report.step(f"guide: {command.strip()}", partial(run.kubectl.shell, command))
    report.step(f"guide: {FORWARD}", lambda: _forward(run))
    report.step("doctor confirms that NetworkPolicies are enforced", lambda: _try_policies(run))


def _try_policies(run: Delivery) -> None:
    """`novacron doctor` tries network policies. A user's cluster may not enforce them."""
    site = run.site
    done = subprocess.run(
        [sys.executable, "-m", "charts_py.cli", "doctor", "--cluster", "example/local", "--json", OPTION],
        cwd=run.fleet.copy.root,
        env={**os.environ, **site.kubectl.environment},
        capture_output=True,
        text=True,
        check=False,
    )
    if not done.stdout:
        raise CheckError(done.stderr)
    (found,) = (each for each in json.loads(done.stdout) if each["name"] == "network policies")
    if not found["known"] or (site.nodes and not found["ok"]):
        raise CheckError(f"{found['found']}: {found['advice']}")
    until("the trial's namespace is gone", lambda: not site.kubectl.find("namespace", NAMESPACE), seconds=60)


def _forward(run: Delivery) -> None:
    """The API's own health by way of the forwarded port."""
    command = [BINARIES / "kubectl", *FORWARD.split()[1:]]
    with run.site.supervisor.scope():
        run.site.supervisor.start("port-forward", command, environment=run.kubectl.environment)
        until("the forwarded port answers", partial(answers, "http://127.0.0.1:8080/ready"), seconds=20)
