"""Fake consensus agents that serve HTTP on their pods' addresses and change membership one step at a time."""

from __future__ import annotations

import hashlib

from aiohttp import web

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.consensus_client.status import (
    ClusterStatus,
    EtcdId,
    MemberStatus,
    Phase,
    Quorum,
    Role,
    as_json,
)
from tests import worker


class FakeEtcdCluster:
    """One etcd cluster. The agents with an ordinal below `pods` respond."""

    def __init__(self) -> None:
        self.network = worker.network()
        self.pods = 1
        self.voters = [0]
        self.desired_voters: int | None = None
        self.voter_requests: list[int] = []
        """Every number of voters that was requested, in order."""
        self.requires_certificate = False
        """Whether to reject the next request for lack of a client certificate."""
        self.ca_digest = ""
        self.epoch = 1
        self._runners: dict[int, web.AppRunner] = {}

    def address(self, ordinal: int) -> str:
        """Return the IP address of the pod with this ordinal."""
        return f"{self.network}.{ordinal + 1}"

    def trust(self, ca_bundle: bytes) -> None:
        """Make all members report that they trust this CA bundle."""
        self.ca_digest = hashlib.sha256(ca_bundle).hexdigest()

    async def step(self) -> None:
        """Start or stop agents to match `pods`, and add or remove one voter if necessary."""
        for ordinal in range(self.pods):
            if ordinal not in self._runners:
                await self._serve(ordinal)
        for ordinal in [each for each in self._runners if each >= self.pods]:
            # The operator must never remove the pod of a member that still votes.
            assert ordinal not in self.voters, f"the pod of voter {ordinal} was taken away"
            await self._runners.pop(ordinal).cleanup()
        desired = self.desired_voters or self.pods
        if len(self.voters) > desired:
            self.voters.remove(max(self.voters))
        elif len(self.voters) < min(desired, self.pods):
            self.voters.append(min(set(range(self.pods)) - set(self.voters)))

    async def close(self) -> None:
        """Stop all agents."""
        for runner in self._runners.values():
            await runner.cleanup()

    async def _serve(self, ordinal: int) -> None:
        async def status(_request: web.Request) -> web.Response:
            return web.json_response(as_json(self.status(ordinal)))

        async def set_voters(request: web.Request) -> web.Response:
            if self.requires_certificate:
                self.requires_certificate = False
                return web.json_response({"error": "requires a client certificate"}, status=403)
            self.desired_voters = (await request.json())["voters"]
            self.voter_requests.append(self.desired_voters)
            return web.json_response({"wanted_voters": self.desired_voters}, status=202)

        app = web.Application()
        app.add_routes([web.get("/status", status), web.post("/v1/members", set_voters)])
        runner = self._runners[ordinal] = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
        await runner.setup()
        await web.TCPSite(runner, self.address(ordinal), ports.CONSENSUS_HTTP.number).start()

    def status(self, ordinal: int) -> ClusterStatus:
        """Return the fields of an agent's status that the operator reads."""
        voters, is_voter, leader = len(self.voters), ordinal in self.voters, min(self.voters)
        members = (
            MemberStatus(name=f"{names.CONSENSUS}-{each}", id=EtcdId(each), learner=False, reachable=True)
            for each in self.voters
        )
        return ClusterStatus(
            name=f"{names.CONSENSUS}-{ordinal}",
            phase=Phase.RUNNING,
            role=Role.LEADER if ordinal == leader else Role.FOLLOWER if is_voter else Role.NONE,
            leader=f"{names.CONSENSUS}-{leader}",
            quorum=Quorum(size=voters // 2 + 1, voters=voters, healthy=voters, held=True),
            members=tuple(members) if is_voter else (),
            wanted_voters=self.desired_voters,
            epoch=self.epoch,
            ca_digest=self.ca_digest or None,
        )
