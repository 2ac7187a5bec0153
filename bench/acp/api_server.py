"""`python -m bench.acp.api_server CLIENT_URL HOST PORT`: serve the consensus API for a running etcd member.

Membership is fixed during a benchmark, so nothing here bootstraps a cluster, joins one or moves members.
Requests go through the same code as in a real agent.
"""

from __future__ import annotations

import asyncio
import signal
import sys
from contextlib import suppress
from dataclasses import dataclass, replace

import uvloop

from dwcp_runtime.consensus.api.request_context import RequestRejectedError
from dwcp_runtime.consensus.api.routes import HttpApi
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus_client.status import ClusterStatus, Phase, Quorum, Role, SnapshotStatus

_STATUS = ClusterStatus(
    name="bench",
    phase=Phase.RUNNING,
    role=Role.LEADER,
    leader="bench",
    quorum=Quorum(size=1, voters=1, healthy=1, held=True),
)


@dataclass(kw_only=True)
class StaticAgent:
    """Stands in for the agent behind the API. It always reports itself as the leader."""

    etcd: EtcdClient
    current_status: ClusterStatus = _STATUS

    def status(self) -> ClusterStatus:
        return self.current_status

    async def poll_database_size(self) -> None:
        """Refresh the size of the etcd database every second, because a real agent also tracks it."""
        while True:
            with suppress(EtcdError):
                self.current_status = replace(_STATUS, db_in_use=(await self.etcd.status()).db_in_use)
            await asyncio.sleep(1)

    async def set_desired_voters(self, voters: int) -> None:
        raise RequestRejectedError("the group is fixed while it is measured", allowed="nothing")

    async def snapshot(self) -> SnapshotStatus:
        raise RequestRejectedError("the group is fixed while it is measured", allowed="nothing")


async def _serve(url: str, host: str, port: int) -> None:
    async with EtcdClient(url) as etcd:
        agent = StaticAgent(etcd=etcd)
        poller = asyncio.create_task(agent.poll_database_size())
        api = HttpApi(agent)
        await api.open(host, port, 0)
        stop = asyncio.Event()
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
        await stop.wait()
        poller.cancel()
        await api.close()


if __name__ == "__main__":
    uvloop.run(_serve(sys.argv[1], sys.argv[2], int(sys.argv[3])))
