"""Run `dwcp-runtime` with the consensus agent's intervals divided by ten, so that tests wait less."""

from dwcp_runtime.cli import runtime
from dwcp_runtime.consensus import agent, cluster_recorder, observe
from dwcp_runtime.consensus.decisions import maintenance

SPEEDUP = 10

agent.RECONCILE_INTERVAL_SECONDS /= SPEEDUP  # type: ignore[misc]
agent.START_RETRY_SECONDS /= SPEEDUP  # type: ignore[misc]
cluster_recorder.FENCE_CHECK_INTERVAL_SECONDS /= SPEEDUP  # type: ignore[misc]
maintenance.FULL_RETENTION_SECONDS /= SPEEDUP  # type: ignore[misc]
maintenance.NO_SPACE_RETRY_SECONDS /= SPEEDUP  # type: ignore[misc]
observe.PEER_POLL_INTERVAL_SECONDS /= SPEEDUP  # type: ignore[misc]

if __name__ == "__main__":
    raise SystemExit(runtime.main())
