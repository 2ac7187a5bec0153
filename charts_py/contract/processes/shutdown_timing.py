"""The graceful shutdown timing of the DWCP agents, the replica store and the API server.

Kubernetes first runs the preStop sleep, then sends SIGTERM, and kills whatever is still running at the end of
the grace period. After SIGTERM, an agent drains: it lets its transfers continue for a limited time.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract.clouds import Cloud

AGENT_DRAIN_SECONDS: Final = 80
"""How long an agent's transfers may continue after SIGTERM. This is enough to hand them over to another
agent, where an interrupted transfer resumes.
"""

STORE_DRAIN_SECONDS: Final = 20
"""How long the replica store's transfers may continue after SIGTERM. It is shorter than an agent's drain,
because new transfers have to wait for the next pod. Interrupted transfers resume there.
"""

STORE_GRACE_SECONDS: Final = STORE_DRAIN_SECONDS + 10
"""The replica store has no preStop sleep, because no load balancer targets it."""

API_PRE_STOP_SECONDS: Final = 15
"""The preStop sleep of an API server. Proxies and load balancers can take this long to notice that an
endpoint was removed.
"""

API_LAME_DUCK_SECONDS: Final = 5
"""How long an API server keeps accepting connections after SIGTERM. Each response then closes its connection,
so that no client sends a request on a connection that is being closed.
"""

API_DRAIN_SECONDS: Final = 270
"""How long after SIGTERM an API server may take to finish the requests that it has accepted. Only
uploads and downloads take this long, and they delay a node drain meanwhile.
"""

API_GRACE_SECONDS: Final = API_PRE_STOP_SECONDS + API_DRAIN_SECONDS + 15


def agent_pre_stop_seconds(cloud: Cloud) -> int:
    """Return an agent's preStop sleep, in which it accepts what the gateway's load balancer still sends.

    A rollout spends this long on every node.
    """
    return max(API_PRE_STOP_SECONDS, cloud.load_balancer_drain_seconds)


def agent_grace_seconds(cloud: Cloud) -> int:
    """Return the time for an agent's preStop sleep, its drain, and 5 s to notify peers and close files."""
    return agent_pre_stop_seconds(cloud) + AGENT_DRAIN_SECONDS + 5
