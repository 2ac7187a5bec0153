"""Other groups on the same network, with the same names, at addresses where members look for each other.

Each has one member, and is of a later epoch than the group under test: who takes it for the own group gives
up what it has. One stands before the group's first address, and looks for its peers where the group's members
are. The other one stands behind the last of them, where those look for theirs.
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
    """A neighbour isn't as it was."""


class Neighbor(Cluster):
    baseline: Any = None

    async def bootstrap(self) -> None:
        """Begin with a grant of a later epoch, which a disk of that name may use."""
        name = f"disk-of-{self.first}"
        (self.data(0) / "disk.json").write_text(json.dumps({"instance": name}))
        grant = {"holder": name, "epoch": EPOCH, "founded": False, "mark": name}
        (self.directory / "grant").write_text(json.dumps(grant))
        self.start(0)
        await self._read_state()
        await self.etcd.do(self.address(0), "put", KEY, name)
        self.baseline = await self._read_state()

    async def restart(self) -> None:
        """As after a power cut."""
        self.signal(signal.SIGKILL, 0)
        await asyncio.to_thread(self.processes[0].handle.wait)
        self.start(0)

    async def check(self) -> None:
        """Raises DisturbedError unless it has the members and the key that it had."""
        if (current := await self._read_state()) != self.baseline:
            raise NeighborChangedError(
                f"the neighbor at {self.address(0)} was {self.baseline}, and is {current}"
            )

    async def _read_state(self) -> Any:
        """Its group, members and key, once it answers."""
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
