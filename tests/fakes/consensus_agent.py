"""A fake of the consensus agent behind the member's HTTP API."""

from __future__ import annotations

from dwcp_runtime.consensus.api.request_context import RequestRejectedError
from dwcp_runtime.consensus.decisions.membership import voter_count_refusal
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus_client.status import ClusterStatus, SnapshotStatus, Timestamp
from tests.fakes.consensus_statuses import HEALTHY

SNAPSHOT = SnapshotStatus(name="s", taken_at=Timestamp(1_900_000_000), revision=4, size_bytes=1, sha256="00")


class FakeAgent:
    """A consensus agent that uses a real etcd client, and reports the status that the test sets."""

    def __init__(self, client: EtcdClient) -> None:
        self.etcd = client
        self.current_status: ClusterStatus = HEALTHY
        self.requested_voters: list[int] = []

    def status(self) -> ClusterStatus:
        return self.current_status

    async def set_desired_voters(self, voters: int) -> None:
        if refusal := voter_count_refusal(voters):
            raise RequestRejectedError(refusal, allowed="1, 3, 5, 7, 9, 11")
        self.requested_voters.append(voters)

    async def snapshot(self) -> SnapshotStatus:
        return SNAPSHOT
