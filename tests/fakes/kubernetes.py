"""The part of a Kubernetes API server that the operator speaks with, in memory, with faults on demand."""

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
from tests.e2e.rbac import Use, use_of
from tests.fakes.http_server import served

KINDS = [each for each in vars(kind).values() if isinstance(each, kind.Kind)]
LISTS = {path for each in KINDS for path in (each.path, replace(each, namespace=None).path)}
"""Of one namespace, and of all."""

CREATED = "2026-01-01T00:00:00Z"


class Kubernetes:
    """Objects by the path of their list. Everything a program does to them is counted in `writes`."""

    def __init__(self) -> None:
        system = {"metadata": {"name": names.KUBE_NAMESPACE, "uid": "the-cluster", "resourceVersion": "1"}}
        self.objects: dict[str, dict[str, Any]] = {kind.NAMESPACES.path: {names.KUBE_NAMESPACE: system}}
        self.writes: Counter[str] = Counter()
        self.uses: set[Use] = set()
        """What its clients have asked for."""
        self.answers: list[web.Response] = []
        """The next requests that are no watches get these instead of what they ask for."""
        self.answers_to: defaultdict[str, list[web.Response]] = defaultdict(list)
        """The same for the next requests of one path."""
        self.silent = False
        """Watches stay open and say nothing."""
        self.curt = False
        """Watches end as soon as they have begun, in peace."""
        self.forgets = False
        """Watches learn that their version is too old."""
        self.forbidden: set[str] = set()
        """Paths that are answered 403."""
        self.left: int | None = None
        """So many requests are still answered. The one after them is done, too, but its answer gets lost."""
        self._version = 100
        self._history: list[tuple[int, str, str, Any]] = []
        self._changed = asyncio.Condition()
        self._round = 0

    async def put(self, path: str, found: dict[str, Any]) -> dict[str, Any]:
        """Make or change an object, as others do."""
        name = found["metadata"]["name"]
        before = self.objects.setdefault(path, {}).get(name)
        return await self._store(path, {**(before or {}), **deepcopy(found)}, new=before is None)

    async def delete(self, path: str, name: str) -> None:
        """Take an object away."""
        found = self.objects[path].pop(name)
        self._version += 1
        found["metadata"]["resourceVersion"] = str(self._version)
        await self._tell("DELETED", path, found)

    async def end_watches(self) -> None:
        """As the API server does after some minutes."""
        self._round += 1
        async with self._changed:
            self._changed.notify_all()

    @asynccontextmanager
    async def served(self, account: Path) -> AsyncIterator[ApiServer]:
        """Where it answers."""
        (account / "token").write_text("token\n")
        app = web.Application()
        app.router.add_route("*", "/{path:.*}", self._handle)
        async with served(app) as port:
            yield ApiServer(url=f"http://127.0.0.1:{port}", account=account)

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        self.uses.add(use_of(request.method, request.path, request.query))
        if self.left is not None:
            self.left -= 1
            if self.left < 0:
                if self.left == -1 and request.method != "GET":
                    await self._write(request)
                assert request.transport is not None
                request.transport.abort()
                raise asyncio.CancelledError
        if request.path in self.forbidden:
            return refusal(403, "forbidden")
        if request.method == "GET" and request.query.get("watch"):
            return await self._watch(request)
        if answers := self.answers_to[request.path] or self.answers:
            return answers.pop(0)
        if request.method == "GET":
            return self._read(request)
        return await self._write(request)

    def _read(self, request: web.Request) -> web.Response:
        if request.path in LISTS:
            items = [
                each
                for path, found in self.objects.items()
                if _lists(request.path, path)
                for each in found.values()
                if _selected(request, each)
            ]
            head = {"kind": "List", "apiVersion": "v1", "metadata": {"resourceVersion": str(self._version)}}
            return web.json_response({**head, "items": items})
        path, _, name = request.path.rpartition("/")
        found = self.objects.get(path, {}).get(name)
        return web.json_response(found) if found else refusal(404, "not found")

    async def _write(self, request: web.Request) -> web.Response:
        if request.method == "DELETE":
            return await self._delete(request)
        body = json.loads(await request.read())
        path, name = request.path, body["metadata"].get("name")
        if request.method == "POST":
            if name in self.objects.setdefault(path, {}):
                return refusal(409, "exists", reason="AlreadyExists")
            self.writes[path.rpartition("/")[2]] += 1
            return web.json_response(await self._store(path, body, new=True), status=201)
        path, _, name = path.rpartition("/")
        part = ""
        if path not in LISTS:
            (path, _, name), part = path.rpartition("/"), name
        found = self.objects.get(path, {}).get(name)
        if "uid" in body["metadata"] and body["metadata"]["uid"] != (found or {}).get("metadata", {}).get(
            "uid"
        ):
            return refusal(409, "another one is there")
        if found is None and "apply-patch" in request.content_type:
            return web.json_response(await self._store(path, body, new=True), status=201)
        if found is None:
            return refusal(404, "not found")
        version = body["metadata"].pop("resourceVersion", None)
        if version not in (None, found["metadata"]["resourceVersion"]):
            return refusal(409, "a newer version exists")
        self.writes[path.rpartition("/")[2]] += 1
        changed = {**found, "status": _sorted(body["status"])} if part == "status" else merged(found, body)
        return web.json_response(await self._store(path, changed, new=False))

    async def _delete(self, request: web.Request) -> web.Response:
        """One object, if it is the one that is meant, or all of a list that a label selects."""
        path, _, name = request.path.rpartition("/")
        meant = (await request.json())["preconditions"] if request.can_read_body else {}
        there = self.objects.get(path, {}).get(name)
        if there is not None and any(there["metadata"][key] != value for key, value in meant.items()):
            return refusal(409, "another one is there")
        key, _, value = request.query.get("labelSelector", "").partition("=")
        found = [name] if request.path not in LISTS else list(self.objects.get(request.path, {}))
        path = path if request.path not in LISTS else request.path
        for each in found:
            if each not in self.objects.get(path, {}):
                return refusal(404, "not found")
            if not key or self.objects[path][each]["metadata"].get("labels", {}).get(key) == value:
                await self.delete(path, each)
        return web.json_response({"kind": "Status", "status": "Success"})

    async def _store(self, path: str, found: dict[str, Any], *, new: bool) -> dict[str, Any]:
        before = self.objects.setdefault(path, {}).get(found["metadata"]["name"])
        if before is not None and _content(before) == _content(found):
            return before
        self._version += 1
        old = (before or {}).get("metadata", {})
        generation = old.get("generation", 0) + ((before or {}).get("spec") != found.get("spec"))
        found["metadata"] = {
            "creationTimestamp": CREATED,
            "uid": f"uid-{self._version}",
            **old,
            **found["metadata"],
            "generation": generation,
            "resourceVersion": str(self._version),
        }
        self.objects[path][found["metadata"]["name"]] = found
        await self._tell("ADDED" if new else "MODIFIED", path, found)
        return found

    async def _tell(self, event: str, path: str, found: dict[str, Any]) -> None:
        self._history.append((self._version, event, path, deepcopy(found)))
        async with self._changed:
            self._changed.notify_all()

    async def _watch(self, request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        if self.forgets:
            await response.write(_line("ERROR", {"code": 410, "message": "too old resource version"}))
            return response
        seen, begun = int(request.query["resourceVersion"]), self._round
        while begun == self._round and not self.curt:
            for version, event, path, found in list(self._history):
                wanted = _lists(request.path, path) and _selected(request, found)
                if version > seen and wanted and not self.silent:
                    await response.write(_line(event, found))
                    seen = version
            async with self._changed:
                await self._changed.wait()
        return response


def refusal(status: int, message: str, *, reason: str = "", **headers: str) -> web.Response:
    """An answer of the API server that is no object."""
    told = {"kind": "Status", "message": message, "reason": reason}
    return web.json_response(told, status=status, headers=headers)


def _lists(asked: str, path: str) -> bool:
    """Whether the objects of `path` are in the list that is asked for."""
    return asked in (path, re.sub("/namespaces/[^/]+/", "/", path))


def _selected(request: web.Request, found: dict[str, Any]) -> bool:
    """By its fields, as `involvedObject.name=a,type!=Warning`. Labels are not looked at."""
    for wanted in filter(None, request.query.get("fieldSelector", "").split(",")):
        path, _, value = wanted.partition("=")
        field: Any = found
        for key in path.rstrip("!").split("."):
            field = (field or {}).get(key)
        if (field != value) != path.endswith("!"):
            return False
    return True


def merged(old: Any, patch: Any) -> Any:
    """As a merge patch does it: RFC 7396."""
    if not isinstance(patch, dict):
        return patch
    kept = dict(old) if isinstance(old, dict) else {}
    changed = {key: merged(kept.get(key), value) for key, value in patch.items() if value is not None}
    return {key: value for key, value in kept.items() if key not in patch} | changed


def _sorted(value: Any) -> Any:
    """Keys and lists come back in another order than they were sent in."""
    if isinstance(value, dict):
        return {key: _sorted(value[key]) for key in sorted(value)}
    return [_sorted(each) for each in reversed(value)] if isinstance(value, list) else value


def _content(found: dict[str, Any]) -> dict[str, Any]:
    changing = ("resourceVersion", "generation", "uid", "creationTimestamp")
    metadata = {key: value for key, value in found["metadata"].items() if key not in changing}
    return {**found, "metadata": metadata}


def _line(event: str, found: dict[str, Any]) -> bytes:
    return json.dumps({"type": event, "object": found}).encode() + b"\n"
