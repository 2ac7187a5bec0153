"""An `Observer` of a real etcd, and the status that its own member reports."""

from contextlib import asynccontextmanager

from dwcp_runtime.consensus.decisions.peer_map import parse
from dwcp_runtime.consensus.etcd.client import no_tls
from dwcp_runtime.consensus.observe import Observer
from dwcp_runtime.consensus_client.status import ClusterStatus, Phase, TimingStatus

LOCAL_STATUS = ClusterStatus(
    name="lab-0",
    phase=Phase.RUNNING,
    timings_running=TimingStatus(heartbeat_ms=100, election_ms=1000),
    round_trips={"lab-1": 0.1},
    commit_seconds=0.01,
)
PEERS = parse("lab-{i}=127.0.0.{i+1}")


@asynccontextmanager
async def observing(url, **options):
    observer = Observer(url, PEERS, contexts=no_tls, **options)
    yield observer
    await observer.close()
