"""Convert the agent's status into the Prometheus metrics that the contract declares for `/metrics`."""

from __future__ import annotations

from collections import Counter
from typing import Final

import prometheus_client
from prometheus_client import Histogram

from charts_py.contract.processes import metrics as contract
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.process.metrics import MetricSamples, Samples

COMMIT_BUCKETS: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0)
"""Upper bounds in seconds, from the latency of a fast disk to the write timeout."""

# The contract does not declare `_created` series.
prometheus_client.disable_created_metrics()  # type: ignore[no-untyped-call]


def commit_histogram() -> Histogram:
    """Return a new histogram of write durations, in seconds."""
    metric = contract.COMMIT_DURATION
    return Histogram(metric.name, metric.help, buckets=COMMIT_BUCKETS, registry=None)


def from_status(status: ClusterStatus) -> MetricSamples:
    timings, snapshot, quorum = status.timings_running, status.last_snapshot, status.quorum
    members = Counter(
        ("learner" if each.learner else "voter", "yes" if each.reachable else "no") for each in status.members
    )
    kinds = [(role, reachable) for role in ("voter", "learner") for reachable in ("yes", "no")]
    return {
        contract.HAS_LEADER: _single_sample(float(status.leader is not None)),
        contract.LEADER_CHANGES: _single_sample(status.leader_changes),
        contract.QUORUM_HELD: _single_sample(float(quorum is not None and quorum.held)),
        contract.MEMBERS: [(kind, members[kind]) for kind in kinds],
        contract.LAG: [
            ((each.name or f"{each.id:x}",), each.lag) for each in status.members if each.lag is not None
        ],
        contract.DATABASE_SIZE: _single_sample(status.db_size),
        contract.DATABASE_IN_USE: _single_sample(status.db_in_use),
        contract.DATABASE_LIMIT: _single_sample(status.db_limit),
        contract.LAST_SNAPSHOT: _single_sample(None if snapshot is None else snapshot.taken_at),
        contract.MEMORY_KILLS: _single_sample(status.memory_kills),
        contract.CONSENSUS_CERTIFICATE_EXPIRY: _single_sample(status.certificate_end),
        contract.HEARTBEAT: _single_sample(None if timings is None else timings.heartbeat_ms / 1000),
        contract.ELECTION: _single_sample(None if timings is None else timings.election_ms / 1000),
        contract.PEER_RTT: [((name,), seconds) for name, seconds in status.round_trips.items()],
    }


def _single_sample(value: float | None) -> Samples:
    return [] if value is None else [((), value)]
