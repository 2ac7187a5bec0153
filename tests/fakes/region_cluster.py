"""An in-memory Kubernetes API server of a region, for tests of the hub that applies objects to it.

It supports server-side apply with preconditions, merge patches, label selectors and deletion. It runs no
controllers.
"""

from __future__ import annotations

import hashlib
import json
import re
import ssl
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from copy import deepcopy
from pathlib import Path
from typing import Any

from aiohttp import web

from charts_py.contract import names
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.decisions.conditions import format_time
from tests.fakes.http_server import serve_app
from tests.fakes.kubernetes import error_response, merge_patch

GROUPS = (
    "apps",
    "rbac.authorization.k8s.io",
    "networking.k8s.io",
    "policy",
    "autoscaling",
    "scheduling.k8s.io",
    "apiextensions.k8s.io",
    "admissionregistration.k8s.io",
    names.API_GROUP,
)
_PATH = re.compile(
    r"/apis?/(?:[^/]+/)?v\d\w*(?:/namespaces/(?P<inside>[^/]+)(?=/))?/(?P<kind>[^/]+)(?:/(?P<name>.+))?"
)
_SERVER_FIELDS = ("resourceVersion", "uid")


class FakeRegionCluster:
    """Stores objects by their URL paths."""

    def __init__(self) -> None:
        self.objects: dict[str, dict[str, Any]] = {}
        self.changes: list[tuple[str, str, dict[str, Any]]] = []
        """For each update or deletion: the client's token, the object's path and its previous metadata."""
        self.clock = 1.8e9
        """The time that new objects get as their creation timestamp."""
        self._version = 100

    def put(self, path: str, obj: dict[str, Any]) -> dict[str, Any]:
        """Create or update an object, as another client would."""
        self._version += 1
        before = self.objects.get(path, {}).get("metadata", {})
        namespace = re.search("/namespaces/([^/]+)/", path)
        metadata = {
            **({"namespace": namespace[1]} if namespace else {}),
            "uid": f"uid-{self._version}",
            "creationTimestamp": format_time(self.clock),
            **{key: before[key] for key in ("uid", "creationTimestamp") if key in before},
            **{key: each for key, each in obj["metadata"].items() if key not in _SERVER_FIELDS},
            "resourceVersion": str(self._version),
            "generation": before.get("generation", 0) + 1,
        }
        self.objects[path] = {**deepcopy(obj), "metadata": metadata}
        return self.objects[path]

    def content(self) -> dict[str, str]:
        """Return every object serialized, for exact comparison."""
        return {path: json.dumps(obj, sort_keys=True) for path, obj in self.objects.items()}

    @asynccontextmanager
    async def served(self, directory: Path) -> AsyncIterator[dict[str, str]]:
        """Serve HTTPS on a free port, and yield the data of a Secret that gives access to it."""
        ca = certificate_issuer.create_ca("simulated", "simulated", time.time())
        leaf = certificate_issuer.issue_certificate(ca, ["127.0.0.1"], time.time())
        pair = directory / f"{id(self)}.pem"
        pair.write_bytes(leaf.certificate + leaf.key)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(pair)
        app = web.Application(client_max_size=1 << 24)
        app.router.add_route("*", "/{path:.*}", self._handle)
        async with serve_app(app, context=context) as port:
            url, ca_pem = f"https://127.0.0.1:{port}", ca.certificate.decode()
            yield {"server": url, "token": "t", "ca.crt": ca_pem}

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        if request.path == "/apis":
            return web.json_response({"groups": [{"name": each} for each in GROUPS]})
        parts = _PATH.fullmatch(request.path)
        assert parts is not None, request.path
        if request.method == "GET":
            return self._read(request, is_list=parts["name"] is None)
        obj = self.objects.get(request.path)
        body = await request.json()
        if request.method == "DELETE":
            response = self._delete(request.path, obj, body)
        elif "merge-patch" in request.content_type:
            response = self._merge(request.path, obj, body)
        else:
            response = self._apply(request.path, obj, body)
        if obj is not None and self.objects.get(request.path) is not obj:
            token = request.headers["Authorization"].removeprefix("Bearer ")
            self.changes.append((token, request.path, obj["metadata"]))
        return response

    def _read(self, request: web.Request, *, is_list: bool) -> web.Response:
        if not is_list:
            obj = self.objects.get(request.path)
            return web.json_response(obj) if obj else error_response(404, "not found")
        if request.query.get("watch"):
            # End the watch immediately, so that the client lists again.
            return web.Response()
        items = [each for each in self._listed(request.path) if _matches_selectors(request.query, each)]
        head = {"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": str(self._version)}}
        return web.json_response({**head, "items": items})

    def _listed(self, path: str) -> Iterable[dict[str, Any]]:
        """Yield the objects of a collection, in one namespace or in all."""
        for object_path, obj in self.objects.items():
            collection = object_path.rpartition("/")[0]
            if path in (collection, re.sub(r"/namespaces/[^/]+(?=/)", "", collection)):
                yield obj

    def _delete(self, path: str, obj: dict[str, Any] | None, options: dict[str, Any]) -> web.Response:
        if obj is None:
            return error_response(404, "not found")
        if any(obj["metadata"][key] != value for key, value in options["preconditions"].items()):
            return error_response(409, "another one is there")
        del self.objects[path]
        return web.json_response({"kind": "Status"})

    def _merge(self, path: str, obj: dict[str, Any] | None, patch: dict[str, Any]) -> web.Response:
        if obj is None:
            return error_response(404, "not found")
        if patch["metadata"].pop("resourceVersion") != obj["metadata"]["resourceVersion"]:
            return error_response(409, "a newer version exists")
        changed = merge_patch(obj, patch)
        # A single empty entry clears all field ownership.
        changed["metadata"]["managedFields"] = [
            each for each in changed["metadata"].get("managedFields") or () if each
        ]
        return web.json_response(self.put(path, changed))

    def _apply(self, path: str, obj: dict[str, Any] | None, body: dict[str, Any]) -> web.Response:
        """Apply an object server-side. There is only one field manager, and it owns all fields."""
        preconditions = {key: body["metadata"].pop(key) for key in _SERVER_FIELDS if key in body["metadata"]}
        current = obj["metadata"] if obj else {}
        if any(current.get(key) != value for key, value in preconditions.items() if obj or key == "uid"):
            return error_response(409, "another one is there")
        namespace = re.search("/namespaces/([^/]+)/", path)
        if namespace is not None and f"/api/v1/namespaces/{namespace[1]}" not in self.objects:
            return error_response(404, "no such namespace")
        digest = hashlib.sha256(json.dumps(body, sort_keys=True).encode()).hexdigest()
        applied = {"manager": names.DELIVERY, "operation": "Apply", "fieldsV1": {digest: {}}}
        if current.get("managedFields") == [applied]:
            return web.json_response(obj)
        metadata = {**body["metadata"], "managedFields": [applied]}
        stored = self.put(path, {**(obj or {}), **body, "metadata": metadata})
        if body["kind"] == "NovaCronRegion":
            stored["status"] = _ready_status(stored)
        return web.json_response(stored)


def _ready_status(region: dict[str, Any]) -> dict[str, Any]:
    """Return the status that the region's own operator would write."""
    condition = {"type": "Ready", "status": "True", "reason": "AllReady", "message": "simulated"}
    return {
        "observedGeneration": region["metadata"]["generation"],
        "version": region["spec"]["version"],
        "conditions": [{**condition, "lastTransitionTime": format_time(0)}],
    }


def _matches_selectors(query: Any, obj: dict[str, Any]) -> bool:
    labels = obj["metadata"].get("labels") or {}
    selector = query.get("labelSelector", "")
    if set_selector := re.fullmatch(r"(\S+) in \((.*)\)", selector):
        return labels.get(set_selector[1]) in set_selector[2].split(",")
    required = dict(each.split("=") for each in filter(None, selector.split(",")))
    name = query.get("fieldSelector", "").removeprefix("metadata.name=")
    return all(labels.get(key) == value for key, value in required.items()) and name in (
        "",
        obj["metadata"]["name"],
    )
