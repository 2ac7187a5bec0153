"""How long an agent or an API server may take to end.

Kubernetes first runs the preStop sleep, then sends SIGTERM, and kills what still runs at the end of the grace
period. The agent drains in between: it lets its transfers run on for a while.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract.clouds import Cloud

AGENT_DRAIN_SECONDS: Final = 80
"""How long transfers may run on after SIGTERM: enough to hand them over to another agent. A transfer that is
cut short goes on where it stopped, with the next agent."""

STORE_DRAIN_SECONDS: Final = 20
"""How long transfers may run on in the store after SIGTERM. Shorter than an agent's: new ones wait for the
next pod, and those that are cut go on there where they stopped."""

STORE_GRACE_SECONDS: Final = STORE_DRAIN_SECONDS + 10
"""When Kubernetes kills the store's pod. It has no preStop sleep, since no load balancer leads to it."""

API_PRE_STOP_SECONDS: Final = 15
"""The preStop sleep of an API server. For so long proxies and load balancers may take to notice that an
endpoint has gone."""

API_LAME_DUCK_SECONDS: Final = 5
"""How long an API server goes on accepting after SIGTERM. Each answer then closes its connection, so that no
client sends a request into one that is being closed."""

API_DRAIN_SECONDS: Final = 30
"""How long the server may take from SIGTERM on to finish the requests that it has accepted."""

API_GRACE_SECONDS: Final = API_PRE_STOP_SECONDS + API_DRAIN_SECONDS + 15
"""When Kubernetes kills a pod of the API that still runs."""


def agent_pre_stop_seconds(cloud: Cloud) -> int:
    """The preStop sleep of an agent, which accepts what the gateway's load balancer still sends. Every node's
    turn in a roll-out takes that long."""
    return max(API_PRE_STOP_SECONDS, cloud.load_balancer_drain_seconds)


def agent_grace_seconds(cloud: Cloud) -> int:
    """When Kubernetes kills an agent's pod: after the sleep, the drain, and 5 s for telling the peers and
    closing files."""
    return agent_pre_stop_seconds(cloud) + AGENT_DRAIN_SECONDS + 5
