"""Clusters of many regions in one process: they take what is applied, and call each region ready at once."""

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
_SCALER = f"/horizontalpodautoscalers/{names.API_HPA}"


class Cluster:
    """One of them, by what its API server has."""

    def __init__(self) -> None:
        self.objects: dict[str, dict[str, Any]] = {}
        """By the path of each."""
        self.changed = asyncio.Condition()
        self.arrived: asyncio.Future[float] | None = None
        """Set to the time at which the API's autoscaler is applied next."""


class PlayedRegions:
    """Serves them under `/NAME` of one address."""

    def __init__(self) -> None:
        self.clusters: dict[str, Cluster] = {}
        self.writes = 0
        self.written_at = 0.0
        """When the last write came."""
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
        cluster = self.clusters.setdefault(request.match_info["cluster"], Cluster())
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
            found = cluster.objects.get(path)
            return web.json_response(found or {"message": "not found"}, status=200 if found else 404)
        items = [each for at, each in cluster.objects.items() if _is_in(at, path)]
        head = {"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": str(self._version)}}
        return web.json_response({**head, "items": items})

    async def _apply(self, cluster: Cluster, path: str, body: dict[str, Any]) -> web.Response:
        self.writes, self.written_at, self._version = self.writes + 1, time.monotonic(), self._version + 1
        before = cluster.objects.get(path, {"metadata": {"generation": 0}})
        digest = hashlib.blake2b(json.dumps(sorted(body)).encode(), digest_size=8).hexdigest()
        own = {"manager": names.DELIVERY, "operation": "Apply", "fieldsV1": {digest: {}}}
        metadata = {
            **body["metadata"],
            "uid": path,
            "generation": before["metadata"]["generation"] + 1,
            "resourceVersion": str(self._version),
            "managedFields": [own],
        }
        found = {"apiVersion": body["apiVersion"], "kind": body["kind"], "metadata": metadata}
        if body["kind"] == "NovaCronRegion":
            found |= {"spec": body["spec"], "status": _ready(metadata["generation"], body["spec"]["version"])}
        cluster.objects[path] = found
        if path.endswith(_SCALER) and cluster.arrived is not None and not cluster.arrived.done():
            cluster.arrived.set_result(time.monotonic())
        async with cluster.changed:
            cluster.changed.notify_all()
        return web.json_response(found)

    async def _watch(self, request: web.Request, cluster: Cluster, path: str) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        seen = int(request.query["resourceVersion"])
        while True:
            for at, found in list(cluster.objects.items()):
                version = int(found["metadata"]["resourceVersion"])
                if _is_in(at, path) and version > seen:
                    seen = version
                    await response.write(json.dumps({"type": "MODIFIED", "object": found}).encode() + b"\n")
            async with cluster.changed:
                await cluster.changed.wait()


def _is_in(path: str, of: str) -> bool:
    """Whether an object is in a list, be it of a namespace or of all."""
    listed = path.rpartition("/")[0]
    return of in (listed, _NAMESPACE.sub("", listed))


def _ready(generation: int, version: str) -> dict[str, Any]:
    condition = {"type": "Ready", "status": "True", "reason": "AllReady", "message": "played"}
    return {
        "observedGeneration": generation,
        "version": version,
        "conditions": [{**condition, "lastTransitionTime": "2026-01-01T00:00:00Z"}],
    }
