"""Confirm with the real Argo CD that a sync is stuck exactly if `novacron diff` predicts it.

Argo CD finds the commit by polling. KWOK would start every pod and bind every PVC at once, so this scenario
has static volumes, and simulates only the decision of a kubelet or an operator to report an object as ready.
"""

from __future__ import annotations

import re
from contextlib import suppress
from functools import partial
from typing import Final
from urllib.error import HTTPError

from charts_py.contract.accessors import text
from tests.e2e.region_scenario import Suite
from tests.e2e.stuck_sync_cases import (
    APPLICATIONS,
    BINDING_MODES,
    CASES,
    Case,
    open_crd,
    predictions,
    write_revision,
)
from tests.harness.apply import apply_crds
from tests.harness.argo import Argo, describe, is_settled, operation_revision, start_argo
from tests.harness.control_plane import ControlPlane
from tests.harness.git_repository import GitRepository
from tests.harness.kubectl import Object, as_list
from tests.harness.kwok import nodes
from tests.harness.report import CheckError, Report, check_equal
from tests.harness.wait import WaitTimeoutError, wait_until

_OPERATOR_KINDS: Final = {
    "Certificate": "cert-manager.io",
    "Issuer": "cert-manager.io",
    "ExternalSecret": "external-secrets.io",
    "SecretStore": "external-secrets.io",
}
_READY: Final = [{"type": "Ready", "status": "True", "message": "ready"}]
_VOLUMES_PER_CLASS: Final = 8
_TIMEOUT_SECONDS: Final = 150


def run_stuck_syncs(suite: Suite, report: Report) -> None:
    directory = suite.supervisor.directory / "stuck-syncs-git"
    directory.mkdir()
    report.simulated["Pod, Certificate and ExternalSecret status"] = (
        "ready once the objects that they name exist"
    )
    with suite.supervisor.scope():
        cluster = suite.start_cluster("stuck-syncs")
        _prepare(cluster)
        crds = suite.load_crds({"argoproj.io"}).in_groups({"argoproj.io"})
        polling = {"ARGOCD_RECONCILIATION_TIMEOUT": "8s"}
        argo = start_argo(suite.supervisor, cluster.kubectl, crds, name="stuck-argo", variables=polling)
        git = GitRepository(directory)

        write_revision(git.work, git.url, is_changed=False)
        base = git.push("Add the Applications")
        cluster.kubectl("apply", "-f", git.work / "argocd")
        synced = dict.fromkeys(APPLICATIONS, "")
        if not report.step("stuck syncs: the base commit syncs", partial(_wait, cluster, argo, base, synced)):
            return

        write_revision(git.work, git.url, is_changed=True)
        predicted = predictions(git.work)
        cluster.kubectl("apply", "-f", git.work / "argocd")
        commit = git.push("Change every Application")
        with suppress(WaitTimeoutError):  # Each case reports its own state below.
            _wait(cluster, argo, commit, {name: case.message for name, case in CASES.items()})
        applications = argo.applications()
        report.step(
            "stuck syncs: a later commit syncs elsewhere", partial(_sync_later_commit, cluster, argo, git)
        )

        for name, case in CASES.items():
            report.step(
                f"stuck syncs: {name} {'is stuck' if case.risk else 'finishes'}, as predicted",
                partial(_check, cluster, case, predicted[name], applications[name]),
            )


def _prepare(cluster: ControlPlane) -> None:
    apply_crds(cluster.kubectl, [open_crd(kind, group) for kind, group in _OPERATOR_KINDS.items()])
    node = nodes("one", ["a"])[0]
    node["status"]["conditions"] = _READY
    objects = [node]
    for storage_class in BINDING_MODES:
        for number in range(_VOLUMES_PER_CLASS):
            name = f"{storage_class}-{number}"
            spec = {
                "storageClassName": storage_class,
                "accessModes": ["ReadWriteOncePod" if number % 2 else "ReadWriteOnce"],
                "capacity": {"storage": "1Gi"},
                "hostPath": {"path": f"/volumes/{name}"},
            }
            objects.append(
                {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}
            )
    cluster.kubectl("create", "-f", "-", stdin=as_list(objects))


def _sync_later_commit(cluster: ControlPlane, argo: Argo, git: GitRepository) -> None:
    """Complete a rollout that starts after the others have stalled, to distinguish stuck from slow."""
    path = git.work / "apps/config-with-pod/objects.yaml"
    path.write_text(path.read_text().replace("web:1.0", "web:1.1"))
    _wait(cluster, argo, git.push("Update one image"), {"config-with-pod": ""})


def _wait(cluster: ControlPlane, argo: Argo, commit: str, messages: dict[str, str]) -> None:
    """Wait until the sync of each Application has finished, or has its expected message."""

    def pending() -> str:
        _report_readiness(cluster)
        applications = argo.applications()
        states = []
        for name, message in messages.items():
            application = applications[name]
            is_reached = is_settled(application, commit) or (
                message and re.search(message, _messages(application))
            )
            if not is_reached or operation_revision(application) != commit:
                states.append(describe(application, name))
        return "\n".join(states)

    wait_until(
        "the expected syncs", lambda: not pending(), seconds=_TIMEOUT_SECONDS, details=pending, interval=3
    )


def _messages(application: Object) -> str:
    return str(application.get("status", {}).get("operationState"))


def _check(cluster: ControlPlane, case: Case, predicted: str, application: Object) -> None:
    name = application["metadata"]["name"]
    check_equal("the prediction", case.risk, predicted)
    marker = cluster.request(f"/api/v1/namespaces/{name}/configmaps/marker")
    has_finished = marker["data"]["changed"] == "True"
    if has_finished == bool(predicted) or not re.search(case.message, _messages(application)):
        raise CheckError(describe(application, name))


def _report_readiness(cluster: ControlPlane) -> None:
    """Act once as the kubelet, cert-manager and External Secrets."""
    for pod in cluster.request("/api/v1/pods")["items"]:
        namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
        if "deletionTimestamp" in pod["metadata"]:
            cluster.kubectl(
                "delete", "pod", name, "-n", namespace, "--force", "--ignore-not-found", "--wait=false"
            )
        elif "nodeName" in pod["spec"] and pod["status"]["phase"] == "Pending":
            with suppress(HTTPError):  # A mounted object does not exist.
                _start_pod(cluster, f"/api/v1/namespaces/{namespace}", pod)

    for kind, group in _OPERATOR_KINDS.items():
        # The API server answers 429 until it has cached a new kind, and kubectl waits for that.
        for item in cluster.kubectl.items(f"{kind.lower()}s.{group}", "--all-namespaces"):
            prefix = f"/apis/{group}/v1/namespaces/{item['metadata']['namespace']}"
            with suppress(HTTPError):  # The issuer or the store does not exist.
                if issuer := text(item, "spec", "issuerRef", "name"):
                    cluster.request(f"{prefix}/issuers/{issuer}")
                if store := text(item, "spec", "secretStoreRef", "name"):
                    cluster.request(f"{prefix}/secretstores/{store}")
                cluster.request(
                    f"{prefix}/{kind.lower()}s/{item['metadata']['name']}", {"status": {"conditions": _READY}}
                )


def _start_pod(cluster: ControlPlane, prefix: str, pod: Object) -> None:
    for volume in pod["spec"].get("volumes", ()):
        if name := text(volume, "configMap", "name"):
            cluster.request(f"{prefix}/configmaps/{name}")
        if name := text(volume, "secret", "secretName"):
            cluster.request(f"{prefix}/secrets/{name}")
    is_job = pod["spec"]["restartPolicy"] == "Never"
    status = {"phase": "Succeeded"} if is_job else {"phase": "Running", "conditions": _READY}
    cluster.request(f"{prefix}/pods/{pod['metadata']['name']}/status", {"status": status})
