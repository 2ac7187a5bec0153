"""Unrelated clusters with the same member names, at addresses where the tested members look for peers.

Each neighbor has one member and a later epoch than the cluster under test, so a member that mistook it for
its own cluster would give up its data. One neighbor is just before the cluster's first address, and looks for
its peers at the cluster's addresses. The other is just after the last address, where the cluster's members
look for theirs.
"""

from __future__ import annotations

import asyncio
import json
import signal
import time
from typing import Any

from dwcp_runtime.consensus.etcd.errors import EtcdError
from tests.acp.cluster import Cluster

EPOCH = 7
READY_TIMEOUT_SECONDS = 60.0
KEY = "neighbour"


class NeighborChangedError(Exception):
    """A neighbor's members or data changed, or it stopped responding."""


class Neighbor(Cluster):
    baseline: Any = None

    async def bootstrap(self) -> None:
        """Bootstrap the neighbor from a grant that has a later epoch and names its disk."""
        name = f"disk-of-{self.first}"
        (self.data(0) / "disk.json").write_text(json.dumps({"instance": name}))
        grant = {"holder": name, "epoch": EPOCH, "founded": False, "mark": name}
        (self.directory / "grant").write_text(json.dumps(grant))
        self.start(0)
        await self._read_state()
        await self.etcd.do(self.address(0), "put", KEY, name)
        self.baseline = await self._read_state()

    async def restart(self) -> None:
        """Kill and restart the neighbor, as after a power failure."""
        self.signal(signal.SIGKILL, 0)
        await asyncio.to_thread(self.processes[0].handle.wait)
        self.start(0)

    async def check(self) -> None:
        """Raise NeighborChangedError unless the neighbor still has its original members and key."""
        if (current := await self._read_state()) != self.baseline:
            raise NeighborChangedError(
                f"the neighbor at {self.address(0)} was {self.baseline}, and is {current}"
            )

    async def _read_state(self) -> Any:
        """Wait until the neighbor responds, and return its cluster ID, members and key."""
        deadline = time.monotonic() + READY_TIMEOUT_SECONDS
        while True:
            try:
                member_list = await self.etcd.client_for(self.address(0)).member_list()
                key = await self.etcd.do(self.address(0), "get", KEY)
                return (
                    member_list.header.cluster_id,
                    [(each.id, each.peer_urls) for each in member_list.members],
                    key,
                )
            except EtcdError as error:
                if time.monotonic() > deadline:
                    log_tail = self.processes[0].log_tail()
                    raise NeighborChangedError(
                        f"the neighbor at {self.address(0)}: {error}\n{log_tail}"
                    ) from error
            await asyncio.sleep(0.1)
