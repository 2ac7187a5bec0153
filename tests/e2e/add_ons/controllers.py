"""Simulate the kubelet, the add-ons' controllers and their webhooks, with the dependencies between them.

KWOK starts every pod, which would hide a pod that waits forever for a Secret or an image.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Callable
from contextlib import suppress
from typing import Final
from urllib.error import HTTPError

from charts_py.contract import names
from charts_py.contract.accessors import mapping
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object, is_ready

INJECTED: Final = "sidecar.istio.io/status"
PLACEHOLDER_IMAGE: Final = "auto"
"""The image of Istio's gateway, which only the sidecar injector can replace."""
SECRET_FLAG: Final = "--secret-name="
"""A pod with this argument creates the Secret, as the hook of kube-prometheus-stack does."""

AKS_EXPRESSIONS: Final = (
    {"key": "control-plane", "operator": "NotIn", "values": ["true"]},
    {"key": "kubernetes.azure.com/managedby", "operator": "NotIn", "values": ["aks"]},
)
_READY: Final = {
    "type": "Ready",
    "status": "True",
    "reason": "Ready",
    "message": "simulated",
    "lastTransitionTime": "2026-01-01T00:00:00Z",
}


def admit(body: bytes) -> Object:
    """Answer an AdmissionReview: accept the object and, if it is a pod, mark it as injected."""
    review = json.loads(body)
    request = review.pop("request")
    response = {"uid": request["uid"], "allowed": True}
    if request["kind"]["kind"] == "Pod":
        pod = request["object"]
        annotations = {**pod["metadata"].get("annotations", {}), INJECTED: "{}"}
        patch: list[Object] = [{"op": "add", "path": "/metadata/annotations", "value": annotations}]
        if pod["spec"]["containers"][0]["image"] == PLACEHOLDER_IMAGE:
            patch.append({"op": "replace", "path": "/spec/containers/0/image", "value": "proxy"})
        response |= {"patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()}
    return {**review, "response": response}


class Controllers:
    """The simulated controllers of one cluster. Each method makes one pass, so call it repeatedly."""

    def __init__(self, cluster: ControlPlane) -> None:
        self.cluster = cluster

    def items(self, api: str, plural: str) -> list[Object]:
        """List a kind in all namespaces. A kind that the cluster does not serve yet has no objects."""
        with suppress(HTTPError):
            return list(self.cluster.request(f"{api}/{plural}")["items"])
        return []

    def pods(self) -> list[Object]:
        return self.items("/api/v1", "pods")

    def start_pods(self, has_image: Callable[[Object], bool]) -> None:
        for pod in self.pods():
            if pod["status"]["phase"] != "Pending" or "nodeName" not in pod["spec"]:
                continue
            container = pod["spec"]["containers"][0]
            if container["image"] == PLACEHOLDER_IMAGE or not has_image(pod) or self.missing_secrets(pod):
                continue

            for argument in container.get("args", ()):
                if argument.startswith(SECRET_FLAG):
                    self.create_secret(pod["metadata"]["namespace"], argument.removeprefix(SECRET_FLAG))
            status = {"phase": "Running", "startTime": _READY["lastTransitionTime"], "conditions": [_READY]}
            self.set_status("/api/v1", "pods", pod, status)

    def missing_secrets(self, pod: Object) -> set[str]:
        required = set()
        for volume in pod["spec"].get("volumes", ()):
            if "secret" in volume and not volume["secret"].get("optional"):
                required.add(volume["secret"]["secretName"])
        secrets = self.items(f"/api/v1/namespaces/{pod['metadata']['namespace']}", "secrets")
        return required - {secret["metadata"]["name"] for secret in secrets}

    def issue_certificates(self) -> None:
        api = "/apis/cert-manager.io/v1"
        for certificate in self.items(api, "certificates"):
            if not is_ready(certificate):
                self.create_secret(certificate["metadata"]["namespace"], certificate["spec"]["secretName"])
                self.set_status(api, "certificates", certificate, {"conditions": [_READY]})

    def enable_schedules(self) -> None:
        """Velero skips a paused Schedule, whose status is not a subresource."""
        api = "/apis/velero.io/v1"
        for schedule in self.items(api, "schedules"):
            if not schedule["spec"].get("paused") and not mapping(schedule, "status").get("phase"):
                path = f"{api}/namespaces/{names.VELERO_NAMESPACE}/schedules/{schedule['metadata']['name']}"
                self.cluster.request(path, {"status": {"phase": "Enabled"}})

    def run_operator(self) -> None:
        api = "/apis/novacron.io/v1"
        for plural in ("novacronclusters", "novacronregions"):
            for item in self.items(api, plural):
                generation = item["metadata"]["generation"]
                if mapping(item, "status").get("observedGeneration") != generation:
                    self.create_secret(names.NAMESPACE, names.DWCP_TOKEN)
                    self.set_status(
                        api, plural, item, {"observedGeneration": generation, "conditions": [_READY]}
                    )

    def enforce_webhook_selectors(self) -> None:
        """Exclude the provider's namespaces from every webhook, as the admissions enforcer of AKS does."""
        api = "/apis/admissionregistration.k8s.io/v1"
        for plural in ("mutatingwebhookconfigurations", "validatingwebhookconfigurations"):
            for item in self.items(api, plural):
                for webhook in item["webhooks"]:
                    expressions = webhook["namespaceSelector"].setdefault("matchExpressions", [])
                    expressions += [each for each in AKS_EXPRESSIONS if each not in expressions]
                self.cluster.request(
                    f"{api}/{plural}/{item['metadata']['name']}", {"webhooks": item["webhooks"]}
                )

    def create_secret(self, namespace: str, name: str) -> None:
        metadata = {"name": name, "namespace": namespace}
        self.cluster.kubectl.apply([{"apiVersion": "v1", "kind": "Secret", "metadata": metadata}])

    def set_status(self, api: str, plural: str, item: Object, status: Object) -> None:
        path = f"{api}/namespaces/{item['metadata']['namespace']}/{plural}/{item['metadata']['name']}/status"
        with suppress(HTTPError):  # The object was just deleted.
            self.cluster.request(path, {"status": status})
