"""Access the cluster in which Argo CD runs. Only `novacron approve` writes through this client."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http import HTTPStatus
from urllib.parse import quote

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, sequence
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.kubectl import ApiResponse, Kubectl, RequestSender
from charts_py.resources.argocd.projects import API_VERSION, applications_path
from charts_py.resources.prerequisites.prerequisites import AccessDenied, LookupResult


@dataclass(frozen=True, kw_only=True)
class HubClient:
    context: str
    namespace: str
    send: RequestSender

    def get(self, path: str) -> LookupResult:
        return self.send("GET", path).lookup_result(self.context)

    def applications(self) -> list[Manifest]:
        """Return NovaCron's Applications. They come from one request, so they show one point in time."""
        response = self.get(f"{applications_path(self.namespace)}?labelSelector={labels.PART}")
        if response is None:
            raise UserError(
                f"the cluster of context {self.context} has no Argo CD. Install it, or select its cluster "
                "with --context"
            )
        if isinstance(response, AccessDenied):
            raise UserError(
                f"context {self.context} may not list applications.argoproj.io in namespace "
                f"{self.namespace}; ask an administrator for that permission"
            )
        return sequence(response, "items")

    def application(self, name: str) -> Manifest | None:
        response = self.send("GET", f"{applications_path(self.namespace)}/{name}")
        return None if response.status == HTTPStatus.NOT_FOUND else self._body(response, "get", name)

    def create_application(self, application: Manifest) -> None:
        path = f"{applications_path(self.namespace)}?fieldManager={names.PRODUCT}"
        self._body(self.send("POST", path, application), "create", application["metadata"]["name"])

    def annotate(self, application: Manifest, key: str, value: str) -> None:
        """Use no server-side apply, because the order policy takes its time for that of the rollout."""
        patch = {"op": "add", "path": "/metadata/annotations", "value": {key: value}}
        if mapping(application, "metadata", "annotations"):
            patch = {"op": "add", "path": f"/metadata/annotations/{key.replace('/', '~1')}", "value": value}
        name = application["metadata"]["name"]
        path = f"{applications_path(self.namespace)}/{name}?fieldManager={names.PRODUCT}"
        self._body(self.send("PATCH", path, [patch]), "patch", name)

    def _body(self, response: ApiResponse, verb: str, name: str) -> Manifest:
        if response.ok:
            return dict(response.body)
        is_forbidden = response.status == HTTPStatus.FORBIDDEN
        advice = "ask an administrator for that permission" if is_forbidden else "try again"
        raise UserError(
            f"context {self.context} cannot {verb} the Application {name}: {response.problem}; {advice}"
        )

    def project(self, name: str) -> LookupResult:
        return self.get(f"/apis/{API_VERSION}/namespaces/{self.namespace}/appprojects/{quote(name, safe='')}")

    def events(self, uid: str) -> list[Manifest] | None:
        """Return the events of one Application, or None without the permission to list them."""
        response = self.get(
            f"/api/v1/namespaces/{self.namespace}/events?fieldSelector=involvedObject.uid={uid}"
        )
        return None if isinstance(response, AccessDenied) else sequence(response, "items")


@contextmanager
def open_hub(kubectl: Kubectl, namespace: str) -> Iterator[HubClient]:
    try:
        yield HubClient(context=kubectl.context, namespace=namespace, send=kubectl.connect())
    finally:
        kubectl.disconnect()
