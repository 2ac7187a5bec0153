"""Stands in for the agent behind the HTTP API."""

from __future__ import annotations

from dwcp_runtime.consensus.api.request_context import RefusedError
from dwcp_runtime.consensus.decisions.membership import wanted_voters_refusal
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus_client.status import GroupStatus, Moment, SnapshotStatus
from tests.fakes.consensus_statuses import STEADY

SNAPSHOT = SnapshotStatus(name="s", taken_at=Moment(1_900_000_000), revision=4, size_bytes=1, sha256="00")


class Agent:
    """Stands in for the agent around a real etcd: its status is what a test says."""

    def __init__(self, client: EtcdClient) -> None:
        self.etcd = client
        self.now: GroupStatus = STEADY
        self.wanted_voters: list[int] = []

    def status(self) -> GroupStatus:
        return self.now

    async def want_voters(self, voters: int) -> None:
        if refusal := wanted_voters_refusal(voters):
            raise RefusedError(refusal, allowed="1, 3, 5, 7, 9, 11")
        self.wanted_voters.append(voters)

    async def snapshot(self) -> SnapshotStatus:
        return SNAPSHOT
