"""`KUBECONFIG=...`: a cluster that somebody else runs, such as one of kind or k3d."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.access import ports
from tests.e2e import argo
from tests.e2e.crds import Definitions
from tests.e2e.existing_cluster import UnfitClusterError, UserCluster
from tests.e2e.kubectl import Kubectl
from tests.harness.processes import Supervisor
from tests.harness.report import CheckError, Report
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.pods.delivery import NAMESPACES
from tests.pods.fleet import ENVIRONMENT, REGION
from tests.pods.local_cluster import Site

MEMBERS = 3

LEFT_OUT = {
    "an image goes from region to region": "pods of your cluster can't reach an agent on this machine",
    "a new version rolls every role": "the images of your nodes have one version only",
}
"""What a run on a user's cluster leaves out, and why."""

_FORWARD = 'while :; do "$@"; sleep 0.3; done'
"""A forwarded port ends with its pod."""


@contextmanager
def user_site(
    supervisor: Supervisor, kubeconfig: str, definitions: Definitions, report: Report
) -> Iterator[Site]:
    """The cluster of KUBECONFIG; what a run brought there goes again.

    Raises:
        UnfitClusterError: It doesn't answer, has NovaCron or Argo CD already, or lacks what the region needs.
    """
    cluster = UserCluster.look(kubeconfig, supervisor.folder / "cache")
    if cluster.kubectl.find("namespace", argo.NAMESPACE):
        raise UnfitClusterError(
            f"namespace {argo.NAMESPACE} exists in the cluster of context {cluster.context}; the run brings "
            "an Argo CD of its own and would take it away again. Use a cluster without one"
        )
    report.real[f"the cluster of KUBECONFIG, context {cluster.context}"] = cluster.version
    # One file with one context, whatever the user's is made of.
    own = supervisor.folder / "kubeconfig"
    own.touch(mode=0o600)
    own.write_text(cluster.kubectl("config", "view", "--raw", "--flatten", "--minify"))
    kubectl = Kubectl(environment={"KUBECONFIG": str(own), "KUBECACHEDIR": str(supervisor.folder / "cache")})
    _examine(own)
    for member in range(MEMBERS):
        _forward(supervisor, kubectl, member)
    try:
        yield Site(
            kubectl=kubectl,
            member=_member,
            supervisor=supervisor,
        )
    finally:
        report.step("your cluster is as it was before", lambda: _clear(kubectl, definitions))


def _examine(kubeconfig: Path) -> None:
    """UnfitClusterError if the region lacks something there: Argo CD would wait for it in vain."""
    done = subprocess.run(
        [sys.executable, "-m", "charts_py.cli", "doctor", "--cluster", f"{ENVIRONMENT}/{REGION}"],
        cwd=CHECKOUT,
        env={
            **os.environ,
            "KUBECONFIG": str(kubeconfig),
            "PATH": os.pathsep.join((str(BINARIES), os.environ["PATH"])),
        },
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        raise UnfitClusterError(f"`novacron doctor --cluster` says:\n{done.stdout}{done.stderr}")


def _member(member: int) -> str:
    return f"127.0.9.{member + 1}"


def _forward(supervisor: Supervisor, kubectl: Kubectl, member: int) -> None:
    number = ports.CONSENSUS_HTTP.number
    pod = f"pod/{names.CONSENSUS}-{member}"
    command = [BINARIES / "kubectl", "port-forward", "-n", names.NAMESPACE, "--address", _member(member), pod]
    supervisor.start(
        f"forward-{member}",
        ["sh", "-c", _FORWARD, "sh", *command, f"{number}:{number}"],
        environment=kubectl.environment,
    )


def _clear(kubectl: Kubectl, definitions: Definitions) -> None:
    """Applications first, so that nobody brings back what is deleted."""
    own = f"app.kubernetes.io/part-of={names.PRODUCT}"
    if kubectl.find("namespace", argo.NAMESPACE):
        kubectl("delete", "namespace", argo.NAMESPACE, "--timeout=120s")
    kubectl("delete", "crd", "--ignore-not-found", *definitions.objects, "--timeout=120s")
    kubectl("delete", "namespace", "--ignore-not-found", *NAMESPACES, "--timeout=180s")
    listed = kubectl("api-resources", "--namespaced=false", "--verbs=list,delete", "--output=name")
    kinds = ",".join(listed.split())
    kubectl("delete", kinds, "-l", own, "--timeout=120s")
    if left := kubectl("get", kinds, "-l", own, "--output=name").split():
        raise CheckError(f"still there: {', '.join(left)}")
