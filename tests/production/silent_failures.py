"""Failures that close no connection: a dead node, a frozen container and a network partition."""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Final

from charts_py.contract import names
from tests.harness.kubectl import is_ready, run
from tests.harness.report import check_equal
from tests.istio.mesh import GATEWAY
from tests.platform.monitoring_scenario import PROMETHEUS
from tests.platform.platform import Platform, wait_for, wait_for_pods
from tests.production import failover, members, placement, store_outage
from tests.production.clients import Clients
from tests.production.fleet import LEADER_NODE, STORE_NODE
from tests.production.pods import find_container, find_node, node_of, pod_on, pods_of
from tests.production.verdicts import Period, Timing
from tests.production.zone_clients import Zone, clients_in_every_zone, wait_until_all_succeed

RESUME_GOAL_SECONDS: Final = 15
HEAL_GOAL_SECONDS: Final = 20

_FREEZE_SECONDS: Final = 40
"""Longer than the clients' leases, and too short for the liveness probe to restart a container."""

_PARTITION_SECONDS: Final = 120

_ZONE_OUTAGE_SECONDS: Final = 170
"""Long enough for the zone's Prometheus to fire an alert, and too short for Kubernetes to evict it."""

_LATE_PAGE_SECONDS: Final = 90
"""The time in which an Alertmanager that has reconnected delivers its notifications."""


def prepare_leader_node(platform: Platform, clients: Clients) -> None:
    failover.ensure_recovery_point(platform, clients.api, clients.second_region.tls)
    placement.ensure_pod_on(platform, LEADER_NODE, names.NAMESPACE, f"app={names.API}")
    placement.move_leader(platform, clients.api, LEADER_NODE)


def silence_leader_node(platform: Platform, clients: Clients) -> None:
    """Lose the etcd leader together with the API pod through which a failover downloads its disk."""
    with (
        _watched_from_every_zone(platform, clients, LEADER_NODE) as zones,
        failover.running_failover(platform, zones[LEADER_NODE].api) as running,
        _node_lost(platform, LEADER_NODE, zones),
    ):
        running.wait_until_finished()


def freeze_leader(platform: Platform, clients: Clients) -> None:
    container = find_container(platform, pod_on(platform, names.CONSENSUS, LEADER_NODE))
    with _watched_from_every_zone(platform, clients, LEADER_NODE) as zones, container.frozen():
        thaw_at = time.monotonic() + _FREEZE_SECONDS
        wait_until_all_succeed(list(zones.values()), seconds=_FREEZE_SECONDS)
        time.sleep(max(0, thaw_at - time.monotonic()))


def freeze_api_pod(platform: Platform, clients: Clients) -> None:
    container = find_container(platform, pod_on(platform, names.API, LEADER_NODE))
    with (
        _watched_from_every_zone(platform, clients, LEADER_NODE) as zones,
        failover.running_failover(platform, zones[LEADER_NODE].api) as running,
        container.frozen(),
    ):
        wait_until_all_succeed(list(zones.values()))
        running.wait_until_finished()


def silence_store_node(platform: Platform, clients: Clients) -> None:
    with _watched_from_every_zone(platform, clients, STORE_NODE) as zones, ExitStack() as outage:
        lost_at = time.monotonic()
        outage.enter_context(_node_lost(platform, STORE_NODE, zones))
        store_outage.check_routes(clients)
        store_outage.wait_for_page(platform, clients, lost_at)
        # By now, Kubernetes has removed the pod from its Service, so the requests fail in another way.
        store_outage.check_routes(clients)
        store_outage.follow_runbook(platform, reconnect=outage.close)
    store_outage.wait_for_resolution()


def prepare_five_members(platform: Platform, clients: Clients) -> None:
    members.grow_to_five(platform)
    for namespace, selector in (
        (names.NAMESPACE, f"app={names.API}"),
        (names.MONITORING_NAMESPACE, "app.kubernetes.io/name=prometheus"),
    ):
        placement.ensure_pod_on(platform, LEADER_NODE, namespace, selector)
    wait_for("Prometheus reaches the API server", lambda: PROMETHEUS.query('up{job="apiserver"} == 1'))
    placement.move_leader(platform, clients.api, LEADER_NODE)


def lose_zone_of_five_members(platform: Platform, clients: Clients) -> None:
    """Lose the zone with the leader, a second member and a Prometheus. Then return to three members."""
    lost = [
        pod["metadata"]["name"] for pod in pods_of(platform, names.CONSENSUS) if node_of(pod) == LEADER_NODE
    ]
    check_equal("the number of members in the lost zone", 2, len(lost))
    clients.webhook.pagerduty.clear()

    def degraded() -> str:
        return str(members.region_condition(platform, "Degraded")["message"])

    with _watched_from_every_zone(platform, clients, LEADER_NODE) as zones, ExitStack() as outage:
        returns_at = time.monotonic() + _ZONE_OUTAGE_SECONDS
        outage.enter_context(_node_lost(platform, LEADER_NODE, zones))
        wait_for(f"the region reports {lost}", lambda: all(name in degraded() for name in lost), degraded)
        time.sleep(max(0, returns_at - time.monotonic()))
    time.sleep(_LATE_PAGE_SECONDS)
    for alert in ("NovaCronConsensusQuorumLost", "NovaCronConsensusQuorumUnknown"):
        check_equal(f"the page for {alert}", None, clients.webhook.incident(alert))
    members.resize(platform, 3)


def partition(platform: Platform, clients: Clients) -> None:
    """Drop all packets between the etcd members. The clients can still reach each of them."""
    addresses = [pod["status"]["podIP"] for pod in pods_of(platform, names.CONSENSUS)]
    with ExitStack() as rules:
        # All packets between two nodes pass through the network of this process.
        for source, destination in itertools.permutations(addresses, 2):
            rule = ("PREROUTING", "-s", source, "-d", destination, "-j", "DROP")
            run(["iptables", "--wait", "-t", "raw", "-A", *rule])
            rules.callback(run, ["iptables", "--wait", "-t", "raw", "-D", *rule])
        cut_at = time.monotonic()
        time.sleep(_PARTITION_SECONDS)
        check_equal("writes succeed without a majority", False, clients.keys.succeeded_since(cut_at))
    healed_at = time.monotonic()
    wait_for("writes resume", lambda: clients.keys.succeeded_since(healed_at))
    pause = clients.keys.longest_pause(Period(start=healed_at, end=time.monotonic()))
    clients.timings.append(Timing(name="Writes resume after its end", seconds=pause, goal=HEAL_GOAL_SECONDS))
    wait_for_pods(platform.kubectl)


@contextmanager
def _watched_from_every_zone(platform: Platform, clients: Clients, node: str) -> Iterator[Mapping[str, Zone]]:
    """Check that the zones keep their locks and correct histories until a failure on `node` has passed."""
    gateways = platform.kubectl.items("pods", "-n", names.ISTIO_NAMESPACE, "-l", f"app={GATEWAY}")
    survivor = next(pod["status"]["podIP"] for pod in gateways if node_of(pod) != node)
    with clients.api.using_gateway(survivor), clients_in_every_zone(platform) as by_node:
        zones, start = list(by_node.values()), time.monotonic()
        try:
            yield by_node
            platform.kubectl("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=3m", seconds=200)
            wait_for_pods(platform.kubectl)
            wait_until_all_succeed(zones)
        finally:
            period = Period(start=start, end=time.monotonic())
            for name, pause in (("Reads", Zone.read_pause), ("Writes", Zone.write_pause)):
                seconds = max(pause(zone, period) for zone in zones)
                timing = Timing(
                    name=f"{name} resume in every zone", seconds=seconds, goal=RESUME_GOAL_SECONDS
                )
                clients.timings.append(timing)
            clients.api.requests += [request for zone in zones for request in zone.api.requests]
        for zone in zones:
            zone.keys.check_history(platform.supervisor.directory)


@contextmanager
def _node_lost(platform: Platform, name: str, zones: Mapping[str, Zone]) -> Iterator[None]:
    """Disconnect a node, and enter the block when its zone's clients have recovered without Kubernetes."""

    def seems_ready() -> bool:
        return is_ready(platform.kubectl.get("node", name))

    with platform.zone_lost(find_node(platform, name)):
        wait_until_all_succeed(list(zones.values()))
        check_equal("the clients recovered before Kubernetes noticed the failure", True, seems_ready())
        yield
        wait_for(f"Kubernetes has noticed the loss of {name}", lambda: not seems_ready())
