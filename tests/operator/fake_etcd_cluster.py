"""Consensus agents that are played. Each has the address of its pod; the group takes a step now and then."""

from __future__ import annotations

import hashlib

from aiohttp import web

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.consensus_client.status import (
    GroupStatus,
    Id,
    MemberStatus,
    Phase,
    Quorum,
    Role,
    as_json,
)
from tests import worker


class PlayedGroup:
    """One group. `pods` says how many there are; those below it answer."""

    def __init__(self) -> None:
        self.network = worker.network()
        self.pods = 1
        self.voters = [0]
        self.wanted: int | None = None
        self.orders: list[int] = []
        """Every number of voters that was asked for."""
        self.wants_certificate = False
        """Whether the next order is refused for lack of one."""
        self.trusts = ""
        self.epoch = 1
        self._runners: dict[int, web.AppRunner] = {}

    def address(self, ordinal: int) -> str:
        """Of a pod."""
        return f"{self.network}.{ordinal + 1}"

    def trust(self, authorities: bytes) -> None:
        """What all members trust from now on."""
        self.trusts = hashlib.sha256(authorities).hexdigest()

    async def turn(self) -> None:
        """Have an agent for each pod, and take one step towards the wanted voters."""
        for ordinal in range(self.pods):
            if ordinal not in self._runners:
                await self._serve(ordinal)
        for ordinal in [each for each in self._runners if each >= self.pods]:
            # A pod that goes while its member votes is what the operator must never bring about.
            assert ordinal not in self.voters, f"the pod of voter {ordinal} was taken away"
            await self._runners.pop(ordinal).cleanup()
        wanted = self.wanted or self.pods
        if len(self.voters) > wanted:
            self.voters.remove(max(self.voters))
        elif len(self.voters) < min(wanted, self.pods):
            self.voters.append(min(set(range(self.pods)) - set(self.voters)))

    async def close(self) -> None:
        """End all agents."""
        for runner in self._runners.values():
            await runner.cleanup()

    async def _serve(self, ordinal: int) -> None:
        async def status(_request: web.Request) -> web.Response:
            return web.json_response(as_json(self.status(ordinal)))

        async def want(request: web.Request) -> web.Response:
            if self.wants_certificate:
                self.wants_certificate = False
                return web.json_response({"error": "requires a client certificate"}, status=403)
            self.wanted = (await request.json())["voters"]
            self.orders.append(self.wanted)
            return web.json_response({"wanted_voters": self.wanted}, status=202)

        app = web.Application()
        app.add_routes([web.get("/status", status), web.post("/v1/members", want)])
        runner = self._runners[ordinal] = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
        await runner.setup()
        await web.TCPSite(runner, self.address(ordinal), ports.CONSENSUS_HTTP.number).start()

    def status(self, ordinal: int) -> GroupStatus:
        """What an agent says; as much of it as the operator reads."""
        voters, votes, leader = len(self.voters), ordinal in self.voters, min(self.voters)
        members = (
            MemberStatus(name=f"{names.CONSENSUS}-{each}", id=Id(each), learner=False, reachable=True)
            for each in self.voters
        )
        return GroupStatus(
            name=f"{names.CONSENSUS}-{ordinal}",
            phase=Phase.RUNNING,
            role=Role.LEADER if ordinal == leader else Role.FOLLOWER if votes else Role.NONE,
            leader=f"{names.CONSENSUS}-{leader}",
            quorum=Quorum(size=voters // 2 + 1, voters=voters, healthy=voters, held=True),
            members=tuple(members) if votes else (),
            wanted_voters=self.wanted,
            epoch=self.epoch,
            ca_digest=self.trusts or None,
        )
