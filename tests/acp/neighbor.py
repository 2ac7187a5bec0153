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
from tests.acp.cluster import Group

EPOCH = 7
READY_S = 60.0
KEY = "neighbour"


class DisturbedError(Exception):
    """A neighbour isn't as it was."""


class Neighbour(Group):
    was: Any = None

    async def found(self) -> None:
        """Begin with a grant of a later epoch, which a disk of that name may use."""
        name = f"disk-of-{self.first}"
        (self.data(0) / "disk.json").write_text(json.dumps({"instance": name}))
        grant = {"holder": name, "epoch": EPOCH, "founded": False, "mark": name}
        (self.folder / "grant").write_text(json.dumps(grant))
        self.start(0)
        await self._seen()
        await self.etcd.do(self.address(0), "put", KEY, name)
        self.was = await self._seen()

    async def restart(self) -> None:
        """As after a power cut."""
        self.signal(signal.SIGKILL, 0)
        await asyncio.to_thread(self.processes[0].handle.wait)
        self.start(0)

    async def check(self) -> None:
        """Raises DisturbedError unless it has the members and the key that it had."""
        if (now := await self._seen()) != self.was:
            raise DisturbedError(f"the neighbour at {self.address(0)} was {self.was}, and is {now}")

    async def _seen(self) -> Any:
        """Its group, members and key, once it answers."""
        end = time.monotonic() + READY_S
        while True:
            try:
                listed = await self.etcd.at(self.address(0)).group()
                key = await self.etcd.do(self.address(0), "get", KEY)
                return listed.header.cluster_id, [(each.id, each.peer_urls) for each in listed.members], key
            except EtcdError as error:
                if time.monotonic() > end:
                    said = self.processes[0].log_end()
                    raise DisturbedError(f"the neighbour at {self.address(0)}: {error}\n{said}") from error
            await asyncio.sleep(0.1)
