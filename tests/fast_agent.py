"""`dwcp-runtime` whose consensus agent looks at its group ten times as often: a program for tests, which wait
for what it does."""

from dwcp_runtime.cli import runtime
from dwcp_runtime.consensus import agent, cluster_recorder, observe
from dwcp_runtime.consensus.decisions import maintenance

TIMES = 10

agent.RECONCILE_SECONDS /= TIMES  # type: ignore[misc]
agent.RETRY_SECONDS /= TIMES  # type: ignore[misc]
cluster_recorder.FENCE_SECONDS /= TIMES  # type: ignore[misc]
maintenance.FULL_HISTORY_SECONDS /= TIMES  # type: ignore[misc]
maintenance.NO_SPACE_RETRY_SECONDS /= TIMES  # type: ignore[misc]
observe.ASK_OTHERS_SECONDS /= TIMES  # type: ignore[misc]

if __name__ == "__main__":
    raise SystemExit(runtime.main())
