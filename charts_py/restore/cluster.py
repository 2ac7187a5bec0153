"""Send requests to the cluster that is being restored. Steps change it only through `ownership.Owner`."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import IO, Any, Final
from urllib.parse import quote

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.merge_patch import merge_patch
from charts_py.contract.program.user_error import UserError
from charts_py.kubectl import TIMED_OUT, Kubectl, run_kubectl
from charts_py.restore.decisions.errors import ConflictError, KubectlError, MissingApiError, NotFoundError
from charts_py.restore.decisions.inventory import Storage, by_name, qualified_name

_METHODS: Final = {"create": "POST", "replace": "PUT", "apply": "PATCH", "delete": "DELETE"}
_VERSIONS: Final = {"datadownloads.velero.io": "v2alpha1"}
"""The resources of a restore whose version is not v1."""


@dataclass(frozen=True, kw_only=True)
class Container:
    namespace: str
    pod: str
    name: str


class Cluster(Kubectl):
    """One kubeconfig context. `timeout` limits each wait and each command in a pod, in seconds."""

    def __init__(self, root: Path, context: str, timeout: float) -> None:
        super().__init__(root, context)
        self.timeout = timeout

    def now(self) -> float:
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def _request(self, title: str, method: str, path: str, body: Manifest | None = None) -> Manifest:
        prefix = f"cannot {title} in context {self.context}"
        try:
            response = self.connect()(method, path, body)
        except UserError as error:
            self.disconnect()
            raise KubectlError(prefix, reason=str(error)) from None
        if response.ok:
            return dict(response.body)

        if response.status == HTTPStatus.UNAUTHORIZED or response.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            # A new proxy reads the kubeconfig again, in which the user may have renewed the login.
            self.disconnect()
        error_type = ConflictError if response.status == HTTPStatus.CONFLICT else KubectlError
        if response.status == HTTPStatus.NOT_FOUND:
            error_type = NotFoundError if text(response.body, "details", "name") else MissingApiError
        raise error_type(prefix, reason=response.problem)

    def is_administrator(self) -> bool:
        review = {"spec": {"resourceAttributes": {"verb": "*", "resource": "*"}}}
        path = _path("selfsubjectaccessreviews.authorization.k8s.io", "")
        return bool(self._request("check the permissions", "POST", path, review)["status"]["allowed"])

    def find(self, resource: str, name: str, namespace: str = "") -> Manifest | None:
        """`resource` is a plural name with its group, such as `statefulsets.apps`."""
        try:
            return self._request(f"get {resource} {name}", "GET", f"{_path(resource, namespace)}/{name}")
        except NotFoundError:
            return None

    def items(
        self, resources: str, namespace: str = "", selector: str = "", version: str = ""
    ) -> list[Manifest]:
        """List the objects of one or more comma-separated resources."""
        objects = []
        for resource in resources.split(","):
            path = f"{_path(resource, namespace, version)}?labelSelector={quote(selector)}"
            listing = self._request(f"list {resource}", "GET", path)
            kind = {"apiVersion": listing["apiVersion"], "kind": listing["kind"].removesuffix("List")}
            objects += [kind | each for each in listing["items"]]
        return objects

    def items_in(self, resources: str, namespaces: Iterable[str], version: str = "") -> list[Manifest]:
        return [each for name in namespaces for each in self.items(resources, name, version=version)]

    def storage(self, namespaces: Iterable[str]) -> Storage:
        """Read the PersistentVolumes last, so that the volume of each bound PVC is among them."""
        objects = self.items_in("persistentvolumeclaims,pods", namespaces)
        return Storage(
            claims=by_name(each for each in objects if each["kind"] != "Pod"),
            pods=by_name(each for each in objects if each["kind"] == "Pod"),
            volumes=by_name(self.items("persistentvolumes")),
        )

    def storage_classes(self) -> dict[str, Manifest]:
        return by_name(self.items("storageclasses.storage.k8s.io"))

    def workloads(self, namespaces: Iterable[str]) -> list[Manifest]:
        return self.items_in("statefulsets.apps,deployments.apps,cronjobs.batch", namespaces)

    def create_object(self, manifest: Manifest, *, dry_run: bool = False) -> Manifest:
        return self._write("create", manifest, "?dryRun=All" if dry_run else "", manifest)

    def apply_object(self, manifest: Manifest) -> None:
        suffix = f"/{manifest['metadata']['name']}?fieldManager=novacron-restore&force=true"
        self._write("apply", manifest, suffix, manifest)

    def update_object(self, observed: Manifest, changes: Manifest) -> Manifest:
        """Apply a merge patch, unless the object's UID or resource version has changed."""
        name = observed["metadata"]["name"]
        return self._write("replace", observed, f"/{name}", merge_patch(observed, changes))

    def delete_object(self, observed: Manifest) -> None:
        """Start to delete an object, unless its UID or resource version has changed."""
        metadata = observed["metadata"]
        preconditions = {key: metadata[key] for key in ("uid", "resourceVersion")}
        options = {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": preconditions}
        self._write("delete", observed, f"/{metadata['name']}", options)

    def _write(self, verb: str, manifest: Manifest, suffix: str, body: Manifest) -> Manifest:
        path = _path(resource_of(manifest), text(manifest, "metadata", "namespace")) + suffix
        return self._request(
            f"{verb} {manifest['kind']} {qualified_name(manifest)}", _METHODS[verb], path, body
        )

    def execute(
        self,
        container: Container,
        *command: str,
        stdin: IO[bytes] | None = None,
        stdout: IO[bytes] | None = None,
    ) -> str:
        """Run a command in a container. Return its output, unless it goes to the file `stdout`."""
        argv = ["--context", self.context, "exec", container.pod]
        argv += [f"--namespace={container.namespace}", f"--container={container.name}"]
        if stdin is not None:
            argv.append("--stdin")
        description = f"`{' '.join(command[:2])}` in pod {container.namespace}/{container.pod}"
        result = run_kubectl(
            self.program, *argv, "--", *command, stdin=stdin or "", stdout=stdout, timeout=self.timeout
        )
        if result.returncode == TIMED_OUT:
            raise KubectlError(f"{description} took over {self.timeout:.0f} s; raise --timeout")
        if result.returncode != 0:
            raise KubectlError(f"{description} failed: {result.stderr.strip()}", result.stdout or "")
        return result.stdout or ""

    def execute_json(self, container: Container, *command: str) -> dict[str, Any]:
        output = self.execute(container, *command, "--json")
        try:
            return dict(json.loads(output))
        except ValueError:
            raise KubectlError(f"the output from pod {container.pod} is incomplete; try again") from None


def _path(resource: str, namespace: str, version: str = "") -> str:
    plural, _, group = resource.partition(".")
    version = version or _VERSIONS.get(resource, "v1")
    api = f"/apis/{group}/{version}" if group else f"/api/{version}"
    return f"{api}/namespaces/{namespace}/{plural}" if namespace else f"{api}/{plural}"


def resource_of(manifest: Manifest) -> str:
    """Return the plural name and group, such as `statefulsets.apps`, of a kind that a restore changes."""
    kind, group = manifest["kind"].lower(), manifest["apiVersion"].rpartition("/")[0]
    plural = f"{kind[:-1]}ies" if kind.endswith("y") else f"{kind}s"
    return f"{plural}.{group}" if group else plural
