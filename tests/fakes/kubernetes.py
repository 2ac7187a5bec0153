"""An in-memory Kubernetes API server with the features that the operator uses, and with fault injection."""

from __future__ import annotations

import asyncio
import json
import re
from collections import Counter, defaultdict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from typing import Any

from aiohttp import web

from charts_py.contract import names
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.process.api_server import ApiServer
from tests.fakes.http_server import serve_app
from tests.harness.rbac import ResourceAccess, access_of_request

KINDS = [each for each in vars(kind).values() if isinstance(each, kind.Kind)]
COLLECTION_PATHS = {path for each in KINDS for path in (each.path, replace(each, namespace=None).path)}
"""The collection paths of all kinds, both for one namespace and across namespaces."""

CREATED = "2026-01-01T00:00:00Z"


class FakeKubernetes:
    """Stores objects by collection path and name. `writes` counts the clients' writes by resource."""

    def __init__(self) -> None:
        system = {"metadata": {"name": names.KUBE_NAMESPACE, "uid": "the-cluster", "resourceVersion": "1"}}
        self.objects: dict[str, dict[str, Any]] = {kind.NAMESPACES.path: {names.KUBE_NAMESPACE: system}}
        self.writes: Counter[str] = Counter()
        self.uses: set[ResourceAccess] = set()
        """The API operations that clients have requested."""
        self.queued_responses: list[web.Response] = []
        """Responses that replace those of the next requests, except watches."""
        self.queued_responses_by_path: defaultdict[str, list[web.Response]] = defaultdict(list)
        """Like `queued_responses`, for the next requests to one path."""
        self.silent = False
        """If true, watches stay open but deliver no events."""
        self.closes_watches = False
        """If true, watches close without an error as soon as they start."""
        self.expires_watches = False
        """If true, watches fail with 410 because their resource version is too old."""
        self.forbidden: set[str] = set()
        """Paths that respond with 403."""
        self.requests_until_abort: int | None = None
        """How many more requests get a response. The next one is still applied, but its response is lost."""
        self._version = 100
        self._history: list[tuple[int, str, str, Any]] = []
        self._changed = asyncio.Condition()
        self._watch_generation = 0

    async def put(self, path: str, obj: dict[str, Any]) -> dict[str, Any]:
        """Create or update an object, as another client would."""
        name = obj["metadata"]["name"]
        before = self.objects.setdefault(path, {}).get(name)
        return await self._store(path, {**(before or {}), **deepcopy(obj)}, new=before is None)

    async def delete(self, path: str, name: str) -> None:
        """Delete an object, as another client would."""
        obj = self.objects[path].pop(name)
        self._version += 1
        obj["metadata"]["resourceVersion"] = str(self._version)
        await self._notify("DELETED", path, obj)

    async def end_watches(self) -> None:
        """Close all watches, as the API server does after a few minutes."""
        self._watch_generation += 1
        async with self._changed:
            self._changed.notify_all()

    @asynccontextmanager
    async def served(self, account: Path) -> AsyncIterator[ApiServer]:
        """Serve on a free port and yield the connection settings. The token is written to `account`."""
        (account / "token").write_text("token\n")
        app = web.Application()
        app.router.add_route("*", "/{path:.*}", self._handle)
        async with serve_app(app) as port:
            yield ApiServer(url=f"http://127.0.0.1:{port}", account=account)

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        if request.path == "/version":  # It needs no permission.
            return web.json_response({"gitVersion": "v1.37.0"})
        self.uses.add(access_of_request(request.method, request.path, request.query))
        if self.requests_until_abort is not None:
            self.requests_until_abort -= 1
            if self.requests_until_abort < 0:
                if self.requests_until_abort == -1 and request.method != "GET":
                    await self._write(request)
                assert request.transport is not None
                request.transport.abort()
                raise asyncio.CancelledError
        if request.path in self.forbidden:
            return error_response(403, "forbidden")
        if request.method == "GET" and request.query.get("watch"):
            return await self._watch(request)
        if queued := self.queued_responses_by_path[request.path] or self.queued_responses:
            return queued.pop(0)
        if request.method == "GET":
            return self._read(request)
        return await self._write(request)

    def _read(self, request: web.Request) -> web.Response:
        if request.path in COLLECTION_PATHS or request.path in self.objects:
            items = [
                each
                for path, match in self.objects.items()
                if _in_collection(request.path, path)
                for each in match.values()
                if _matches_selector(request, each)
            ]
            head = {"kind": "List", "apiVersion": "v1", "metadata": {"resourceVersion": str(self._version)}}
            return web.json_response({**head, "items": items})
        path, _, name = request.path.rpartition("/")
        match = self.objects.get(path, {}).get(name)
        return web.json_response(match) if match else error_response(404, "not found")

    async def _write(self, request: web.Request) -> web.Response:
        if request.method == "DELETE" or request.path.endswith("/eviction"):
            return await self._delete(request)
        body = json.loads(await request.read())
        path, name = request.path, body["metadata"].get("name")
        if request.method == "POST":
            if name in self.objects.setdefault(path, {}):
                return error_response(409, "exists", reason="AlreadyExists")
            self.writes[path.rpartition("/")[2]] += 1
            return web.json_response(await self._store(path, body, new=True), status=201)
        path, _, name = path.rpartition("/")
        subresource = ""
        if path not in COLLECTION_PATHS:
            (path, _, name), subresource = path.rpartition("/"), name
        obj = self.objects.get(path, {}).get(name)
        if "uid" in body["metadata"] and body["metadata"]["uid"] != (obj or {}).get("metadata", {}).get(
            "uid"
        ):
            return error_response(409, "another one is there")
        if obj is None and "apply-patch" in request.content_type:
            return web.json_response(await self._store(path, body, new=True), status=201)
        if obj is None:
            return error_response(404, "not found")
        version = body["metadata"].pop("resourceVersion", None)
        if version not in (None, obj["metadata"]["resourceVersion"]):
            return error_response(409, "a newer version exists")
        self.writes[path.rpartition("/")[2]] += 1
        changed = (
            {**obj, "status": _reordered(body["status"])}
            if subresource == "status"
            else merge_patch(obj, body)
        )
        return web.json_response(await self._store(path, changed, new=False))

    async def _delete(self, request: web.Request) -> web.Response:
        """Delete one object if its preconditions hold, or the objects of a collection that match a label."""
        path, _, name = request.path.removesuffix("/eviction").rpartition("/")
        body = await request.json() if request.can_read_body else {"preconditions": {}}
        preconditions = body.get("deleteOptions", body)["preconditions"]
        existing = self.objects.get(path, {}).get(name)
        if existing is not None and any(
            existing["metadata"][key] != value for key, value in preconditions.items()
        ):
            return error_response(409, "another one is there")
        key, _, value = request.query.get("labelSelector", "").partition("=")
        targets = [name] if request.path not in COLLECTION_PATHS else list(self.objects.get(request.path, {}))
        path = path if request.path not in COLLECTION_PATHS else request.path
        for target in targets:
            if target not in self.objects.get(path, {}):
                return error_response(404, "not found")
            if not key or self.objects[path][target]["metadata"].get("labels", {}).get(key) == value:
                await self.delete(path, target)
        return web.json_response({"kind": "Status", "status": "Success"})

    async def _store(self, path: str, obj: dict[str, Any], *, new: bool) -> dict[str, Any]:
        before = self.objects.setdefault(path, {}).get(obj["metadata"]["name"])
        if before is not None and _content(before) == _content(obj):
            return before
        self._version += 1
        old = (before or {}).get("metadata", {})
        generation = old.get("generation", 0) + ((before or {}).get("spec") != obj.get("spec"))
        obj["metadata"] = {
            "creationTimestamp": CREATED,
            "uid": f"uid-{self._version}",
            **old,
            **obj["metadata"],
            "generation": generation,
            "resourceVersion": str(self._version),
        }
        self.objects[path][obj["metadata"]["name"]] = obj
        await self._notify("ADDED" if new else "MODIFIED", path, obj)
        return obj

    async def _notify(self, event: str, path: str, obj: dict[str, Any]) -> None:
        self._history.append((self._version, event, path, deepcopy(obj)))
        async with self._changed:
            self._changed.notify_all()

    async def _watch(self, request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        if self.expires_watches:
            await response.write(_watch_event("ERROR", {"code": 410, "message": "too old resource version"}))
            return response
        last_version, generation = int(request.query["resourceVersion"]), self._watch_generation
        while generation == self._watch_generation and not self.closes_watches:
            for version, event, path, obj in list(self._history):
                matches = _in_collection(request.path, path) and _matches_selector(request, obj)
                if version > last_version and matches and not self.silent:
                    await response.write(_watch_event(event, obj))
                    last_version = version
            async with self._changed:
                await self._changed.wait()
        return response


def error_response(status: int, message: str, *, reason: str = "", **headers: str) -> web.Response:
    """Return an error response with a `Status` body."""
    body = {"kind": "Status", "message": message, "reason": reason}
    return web.json_response(body, status=status, headers=headers)


def _in_collection(collection: str, path: str) -> bool:
    """Return whether the objects stored under `path` belong to the requested collection."""
    return collection in (path, re.sub("/namespaces/[^/]+/", "/", path))


def _matches_selector(request: web.Request, obj: dict[str, Any]) -> bool:
    """Apply a field selector such as `involvedObject.name=a,type!=Warning`. Label selectors are ignored."""
    for requirement in filter(None, request.query.get("fieldSelector", "").split(",")):
        path, _, value = requirement.partition("=")
        field: Any = obj
        for key in path.rstrip("!").split("."):
            field = (field or {}).get(key)
        if (field != value) != path.endswith("!"):
            return False
    return True


def merge_patch(old: Any, patch: Any) -> Any:
    """Apply a JSON merge patch (RFC 7396)."""
    if not isinstance(patch, dict):
        return patch
    base = dict(old) if isinstance(old, dict) else {}
    changed = {key: merge_patch(base.get(key), value) for key, value in patch.items() if value is not None}
    return {key: value for key, value in base.items() if key not in patch} | changed


def _reordered(value: Any) -> Any:
    """Reorder keys and lists, so that they are returned in a different order than they were sent."""
    if isinstance(value, dict):
        return {key: _reordered(value[key]) for key in sorted(value)}
    return [_reordered(each) for each in reversed(value)] if isinstance(value, list) else value


def _content(obj: dict[str, Any]) -> dict[str, Any]:
    changing = ("resourceVersion", "generation", "uid", "creationTimestamp")
    metadata = {key: value for key, value in obj["metadata"].items() if key not in changing}
    return {**obj, "metadata": metadata}


def _watch_event(event: str, obj: dict[str, Any]) -> bytes:
    return json.dumps({"type": event, "object": obj}).encode() + b"\n"
