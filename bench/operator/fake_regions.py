"""Fake the Kubernetes API servers of many regions in one process.

They accept every apply, and immediately report each NovaCronRegion as ready.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import json
import re
import ssl
import time
from typing import Any

from aiohttp import web

from charts_py.contract import names
from tests.fakes.region_cluster import GROUPS

_NAMESPACE = re.compile(r"/namespaces/[^/]+(?=/)")
_HPA_PATH = f"/horizontalpodautoscalers/{names.API_HPA}"


class FakeCluster:
    """The objects on one region's API server."""

    def __init__(self) -> None:
        self.objects: dict[str, dict[str, Any]] = {}
        """Keyed by URL path."""
        self.changed = asyncio.Condition()
        self.hpa_applied: asyncio.Future[float] | None = None
        """Resolves to the time at which the API's HorizontalPodAutoscaler is next applied."""


class FakeRegions:
    """Serves all fake clusters on one address, each under `/NAME`."""

    def __init__(self) -> None:
        self.clusters: dict[str, FakeCluster] = {}
        self.writes = 0
        self.written_at = 0.0
        """The monotonic time of the last write."""
        self._version = 1

    async def serve(self, context: ssl.SSLContext) -> str:
        app = web.Application(client_max_size=1 << 24)
        app.router.add_route("*", "/{cluster}/{path:.*}", self._handle)
        self._runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
        await self._runner.setup()
        await web.TCPSite(self._runner, "127.0.0.1", 0, ssl_context=context).start()
        return f"https://127.0.0.1:{self._runner.addresses[0][1]}"

    async def close(self) -> None:
        await self._runner.cleanup()

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        cluster = self.clusters.setdefault(request.match_info["cluster"], FakeCluster())
        path = f"/{request.match_info['path']}"
        if request.method == "PATCH":
            return await self._apply(cluster, path, json.loads(await request.read()))
        if path == "/apis":
            return web.json_response({"groups": [{"name": each} for each in GROUPS]})
        if request.query.get("watch"):
            with contextlib.suppress(ConnectionError):
                return await self._watch(request, cluster, path)
            return web.Response()
        if not request.query:
            stored = cluster.objects.get(path)
            return web.json_response(stored or {"message": "not found"}, status=200 if stored else 404)
        items = [
            each for object_path, each in cluster.objects.items() if _is_in_collection(object_path, path)
        ]
        envelope = {"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": str(self._version)}}
        return web.json_response({**envelope, "items": items})

    async def _apply(self, cluster: FakeCluster, path: str, body: dict[str, Any]) -> web.Response:
        self.writes, self.written_at, self._version = self.writes + 1, time.monotonic(), self._version + 1
        previous = cluster.objects.get(path, {"metadata": {"generation": 0}})
        digest = hashlib.blake2b(json.dumps(sorted(body)).encode(), digest_size=8).hexdigest()
        managed_fields = {"manager": names.DELIVERY, "operation": "Apply", "fieldsV1": {digest: {}}}
        metadata = {
            **body["metadata"],
            "uid": path,
            "generation": previous["metadata"]["generation"] + 1,
            "resourceVersion": str(self._version),
            "managedFields": [managed_fields],
        }
        stored = {"apiVersion": body["apiVersion"], "kind": body["kind"], "metadata": metadata}
        if body["kind"] == "NovaCronRegion":
            stored |= {
                "spec": body["spec"],
                "status": _ready_status(metadata["generation"], body["spec"]["version"]),
            }
        cluster.objects[path] = stored
        if path.endswith(_HPA_PATH) and cluster.hpa_applied is not None and not cluster.hpa_applied.done():
            cluster.hpa_applied.set_result(time.monotonic())
        async with cluster.changed:
            cluster.changed.notify_all()
        return web.json_response(stored)

    async def _watch(self, request: web.Request, cluster: FakeCluster, path: str) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        last_version = int(request.query["resourceVersion"])
        while True:
            for object_path, stored in list(cluster.objects.items()):
                version = int(stored["metadata"]["resourceVersion"])
                if _is_in_collection(object_path, path) and version > last_version:
                    last_version = version
                    await response.write(json.dumps({"type": "MODIFIED", "object": stored}).encode() + b"\n")
            async with cluster.changed:
                await cluster.changed.wait()


def _is_in_collection(path: str, collection: str) -> bool:
    """Return whether the object at `path` belongs to a namespaced or cluster-wide collection."""
    parent = path.rpartition("/")[0]
    return collection in (parent, _NAMESPACE.sub("", parent))


def _ready_status(generation: int, version: str) -> dict[str, Any]:
    condition = {"type": "Ready", "status": "True", "reason": "AllReady", "message": "simulated"}
    return {
        "observedGeneration": generation,
        "version": version,
        "conditions": [{**condition, "lastTransitionTime": "2026-01-01T00:00:00Z"}],
    }
