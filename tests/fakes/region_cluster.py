"""The API server of a region's cluster, in memory, as whoever applies objects there sees it: server-side
apply with its preconditions, merge patches, lists by labels, deletion. It has no controllers."""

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
from dwcp_runtime.operator.decisions.conditions import stamp
from tests.fakes.http_server import served
from tests.fakes.kubernetes import merged, refusal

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
_NOT_OF_THE_OBJECT = ("resourceVersion", "uid")


class RegionCluster:
    """Objects by their paths."""

    def __init__(self) -> None:
        self.objects: dict[str, dict[str, Any]] = {}
        self.changes: list[tuple[str, str, dict[str, Any]]] = []
        """Who has changed or deleted an object, by his token, its path, and its metadata until then."""
        self.clock = 1.8e9
        """By which objects are made."""
        self._version = 100

    def put(self, path: str, found: dict[str, Any]) -> dict[str, Any]:
        """Make or change an object, as others do."""
        self._version += 1
        before = self.objects.get(path, {}).get("metadata", {})
        inside = re.search("/namespaces/([^/]+)/", path)
        metadata = {
            **({"namespace": inside[1]} if inside else {}),
            "uid": f"uid-{self._version}",
            "creationTimestamp": stamp(self.clock),
            **{key: before[key] for key in ("uid", "creationTimestamp") if key in before},
            **{key: each for key, each in found["metadata"].items() if key not in _NOT_OF_THE_OBJECT},
            "resourceVersion": str(self._version),
            "generation": before.get("generation", 0) + 1,
        }
        self.objects[path] = {**deepcopy(found), "metadata": metadata}
        return self.objects[path]

    def content(self) -> dict[str, str]:
        """Every byte of it."""
        return {path: json.dumps(found, sort_keys=True) for path, found in self.objects.items()}

    @asynccontextmanager
    async def served(self, folder: Path) -> AsyncIterator[dict[str, str]]:
        """What a Secret says that leads here."""
        authority = certificate_issuer.authority("played", "played", time.time())
        own = certificate_issuer.certificate(authority, ["127.0.0.1"], time.time())
        pair = folder / f"{id(self)}.pem"
        pair.write_bytes(own.certificate + own.key)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(pair)
        app = web.Application(client_max_size=1 << 24)
        app.router.add_route("*", "/{path:.*}", self._handle)
        async with served(app, context=context) as port:
            url, trusted = f"https://127.0.0.1:{port}", authority.certificate.decode()
            yield {"server": url, "token": "t", "ca.crt": trusted}

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        if request.path == "/apis":
            return web.json_response({"groups": [{"name": each} for each in GROUPS]})
        parts = _PATH.fullmatch(request.path)
        assert parts is not None, request.path
        if request.method == "GET":
            return self._read(request, is_list=parts["name"] is None)
        found = self.objects.get(request.path)
        body = await request.json()
        if request.method == "DELETE":
            answer = self._delete(request.path, found, body)
        elif "merge-patch" in request.content_type:
            answer = self._merge(request.path, found, body)
        else:
            answer = self._apply(request.path, found, body)
        if found is not None and self.objects.get(request.path) is not found:
            who = request.headers["Authorization"].removeprefix("Bearer ")
            self.changes.append((who, request.path, found["metadata"]))
        return answer

    def _read(self, request: web.Request, *, is_list: bool) -> web.Response:
        if not is_list:
            found = self.objects.get(request.path)
            return web.json_response(found) if found else refusal(404, "not found")
        if request.query.get("watch"):
            # It ends at once, and whoever watches reads the list.
            return web.Response()
        items = [each for each in self._listed(request.path) if _selected(request.query, each)]
        head = {"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": str(self._version)}}
        return web.json_response({**head, "items": items})

    def _listed(self, path: str) -> Iterable[dict[str, Any]]:
        """Of one namespace or of all."""
        for at, found in self.objects.items():
            above = at.rpartition("/")[0]
            if path in (above, re.sub(r"/namespaces/[^/]+(?=/)", "", above)):
                yield found

    def _delete(self, path: str, found: dict[str, Any] | None, options: dict[str, Any]) -> web.Response:
        if found is None:
            return refusal(404, "not found")
        if any(found["metadata"][key] != value for key, value in options["preconditions"].items()):
            return refusal(409, "another one is there")
        del self.objects[path]
        return web.json_response({"kind": "Status"})

    def _merge(self, path: str, found: dict[str, Any] | None, patch: dict[str, Any]) -> web.Response:
        if found is None:
            return refusal(404, "not found")
        if patch["metadata"].pop("resourceVersion") != found["metadata"]["resourceVersion"]:
            return refusal(409, "a newer version exists")
        changed = merged(found, patch)
        # One empty entry means that nobody has any field.
        changed["metadata"]["managedFields"] = [
            each for each in changed["metadata"].get("managedFields") or () if each
        ]
        return web.json_response(self.put(path, changed))

    def _apply(self, path: str, found: dict[str, Any] | None, body: dict[str, Any]) -> web.Response:
        """All fields of an object are those of the one applier that there is here."""
        known = {key: body["metadata"].pop(key) for key in _NOT_OF_THE_OBJECT if key in body["metadata"]}
        own = found["metadata"] if found else {}
        if any(own.get(key) != value for key, value in known.items() if found or key == "uid"):
            return refusal(409, "another one is there")
        namespace = re.search("/namespaces/([^/]+)/", path)
        if namespace is not None and f"/api/v1/namespaces/{namespace[1]}" not in self.objects:
            return refusal(404, "no such namespace")
        digest = hashlib.sha256(json.dumps(body, sort_keys=True).encode()).hexdigest()
        applied = {"manager": names.DELIVERY, "operation": "Apply", "fieldsV1": {digest: {}}}
        if own.get("managedFields") == [applied]:
            return web.json_response(found)
        metadata = {**body["metadata"], "managedFields": [applied]}
        made = self.put(path, {**(found or {}), **body, "metadata": metadata})
        if body["kind"] == "NovaCronRegion":
            made["status"] = _ready(made)
        return web.json_response(made)


def _ready(region: dict[str, Any]) -> dict[str, Any]:
    """What the region's own operator would say."""
    condition = {"type": "Ready", "status": "True", "reason": "AllReady", "message": "played"}
    return {
        "observedGeneration": region["metadata"]["generation"],
        "version": region["spec"]["version"],
        "conditions": [{**condition, "lastTransitionTime": stamp(0)}],
    }


def _selected(query: Any, found: dict[str, Any]) -> bool:
    own = found["metadata"].get("labels") or {}
    selector = query.get("labelSelector", "")
    if within := re.fullmatch(r"(\S+) in \((.*)\)", selector):
        return own.get(within[1]) in within[2].split(",")
    wanted = dict(each.split("=") for each in filter(None, selector.split(",")))
    name = query.get("fieldSelector", "").removeprefix("metadata.name=")
    return all(own.get(key) == value for key, value in wanted.items()) and name in (
        "",
        found["metadata"]["name"],
    )
