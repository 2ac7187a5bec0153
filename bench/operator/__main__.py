"""`python -m bench.operator`: edit to applied, idle writes, memory and cold start, with up to 300 regions."""

from __future__ import annotations

import argparse
import asyncio
import random
import ssl
import sys
import time
from collections.abc import Iterator
from typing import Any, Final

from bench.cli import Benchmark, count
from bench.measure import resident, say
from bench.operator.argocd_comparison import beside, platform, remove, start_operator
from bench.operator.fake_regions import Cluster, PlayedRegions
from bench.operator.report import Cell, page
from bench.system_info import Start, versions
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.kube.kind import CLUSTERS, OWN_SECRETS
from tests.e2e.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.e2e.delivery_clusters import delete, installed, kube, registration
from tests.e2e.kubectl import condition
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import look

REGIONS: Final = (3, 30, 300)
OF_ONE_CLUSTER: Final = 100
IDLE_SECONDS: Final = 20.0
BESIDE_EDITS: Final = 10
"""Beside Argo CD, which takes seconds for each."""

QUIET_SECONDS: Final = 4.0
"""After so long without a write everything is applied."""


def _measure(options: argparse.Namespace) -> Iterator[str]:
    start, found = Start(), look("e2e")
    used = versions(**{name: found.versions[name] for name in ("kube-apiserver", "argocd")})
    cells: list[Cell] = []
    with Supervisor() as supervisor:
        hub = start_control_plane(supervisor, start_etcd(supervisor), "bench", controllers=False)
        for part in ("definitions", "deployment"):
            hub.kubectl("apply", "-f", "-", stdin=installed(part))
        for regions in options.regions or REGIONS:
            say(f"{regions} regions")
            cells.append(asyncio.run(Bench(supervisor, hub, regions, options.edits).run()))
            yield page(cells, [], start.told(used))
        say("beside Argo CD")
        try:
            both = asyncio.run(beside(supervisor, found, hub, min(options.edits, BESIDE_EDITS)))
        except LookupError as error:
            say(str(error))
        else:
            yield page(cells, both, start.told(used))


class Bench:
    def __init__(self, supervisor: Supervisor, hub: ControlPlane, regions: int, edits: int) -> None:
        self._supervisor = supervisor
        self._hub = hub
        self._names = [f"r{number:03}" for number in range(regions)]
        self._edits = edits
        self._played = PlayedRegions()
        self._pods: dict[str, int] = dict.fromkeys(self._names, 3)

    async def run(self) -> Cell:
        self._speaks = kube(self._hub)
        try:
            await self._register()
            for first in range(0, len(self._names), OF_ONE_CLUSTER):
                await self._apply(first // OF_ONE_CLUSTER)
            with self._supervisor.scope():
                operator = self._start("first")
                await self._steady()
                edits = [await self._edit() for _ in range(self._edits)]
                await self._steady()
                idle = await self._idle()
                memory = resident(operator.handle.pid)
            begun, self._played.writes = time.monotonic(), 0
            with self._supervisor.scope():
                self._start("second")
                await self._steady()
            steady = self._played.written_at - begun
            await self._clean()
        finally:
            await self._speaks.close()
            await self._played.close()
        return Cell(
            regions=len(self._names),
            edits_s=tuple(edits),
            idle_writes=round(idle * 60 / IDLE_SECONDS),
            memory_bytes=memory,
            steady_s=steady,
        )

    async def _register(self) -> None:
        now, folder = time.time(), self._supervisor.folder
        authority = certificate_issuer.authority("bench", "played", now)
        pair = certificate_issuer.certificate(authority, ["127.0.0.1"], now)
        (folder / "played.pem").write_bytes(pair.certificate + pair.key)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(folder / "played.pem")
        address = await self._played.serve(context)
        for name in self._names:
            secret = registration(name, f"{address}/{name}", "t", authority.certificate.decode())
            await self._speaks.apply(OWN_SECRETS.one(name), secret)

    async def _apply(self, number: int) -> None:
        listed = self._names[number * OF_ONE_CLUSTER :][:OF_ONE_CLUSTER]
        regions = [{"name": name, "replicas": self._pods[name]} for name in listed]
        name = f"bench-{number}"
        await self._speaks.apply(CLUSTERS.one(name), platform(name, *regions))

    def _start(self, name: str) -> Process:
        return start_operator(self._supervisor, self._hub, f"{name}-{len(self._names)}")

    async def _steady(self) -> None:
        """Wait until all platforms are ready and nothing was written for a while."""
        while True:
            quiet = time.monotonic() - self._played.written_at >= QUIET_SECONDS and self._played.writes
            if quiet and all(map(_is_ready, await self._platforms())):
                return
            await asyncio.sleep(0.2)

    async def _platforms(self) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = (await self._speaks.get(CLUSTERS.path))["items"]
        return found

    async def _edit(self) -> float:
        position = random.randrange(len(self._names))
        name = self._names[position]
        self._pods[name] = self._pods[name] % 90 + 1
        cluster: Cluster = self._played.clusters[name]
        cluster.arrived = asyncio.get_running_loop().create_future()
        begun = time.monotonic()
        await self._apply(position // OF_ONE_CLUSTER)
        async with asyncio.timeout(60):
            return await cluster.arrived - begun

    async def _idle(self) -> int:
        async def versions() -> list[str]:
            return [each["metadata"]["resourceVersion"] for each in await self._platforms()]

        before = self._played.writes, await versions()
        await asyncio.sleep(IDLE_SECONDS)
        changed = sum(old != new for old, new in zip(before[1], await versions(), strict=True))
        return self._played.writes - before[0] + changed

    async def _clean(self) -> None:
        for each in await self._platforms():
            await remove(self._speaks, each["metadata"]["name"])
        for name in self._names:
            await delete(self._speaks, OWN_SECRETS.one(name))


def _is_ready(cluster: dict[str, Any]) -> bool:
    ready = condition(cluster, "Ready")
    return ready.get("status") == "True" and ready["observedGeneration"] == cluster["metadata"]["generation"]


if __name__ == "__main__":
    benchmark = Benchmark(__file__, __doc__)
    benchmark.only("--regions", "so many", type=count, metavar="N")
    benchmark.option("--edits", type=count, default=100, metavar="N", help="of each (default: 100)")
    sys.exit(benchmark.main(_measure))
