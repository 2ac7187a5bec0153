"""Take etcd members away: a node drain, a release while one is down, crashes, and a restart of all."""

from __future__ import annotations

from functools import partial
from typing import Final

from charts_py.contract import names
from tests.harness.argo import is_settled
from tests.harness.kubectl import Object, condition, is_ready
from tests.harness.report import check_contains, check_equal
from tests.platform import guides
from tests.platform.fleet import ENVIRONMENT, REGION
from tests.platform.platform import TIMEOUT_SECONDS, Platform, wait_for, wait_for_pods
from tests.production import placement, releases
from tests.production.add_ons import wait_for_rollout
from tests.production.clients import Clients
from tests.production.fleet import LEADER_NODE
from tests.production.pods import find_container, node_of, pod_uids, pods_of

_IN_NAMESPACE: Final = ("-n", names.NAMESPACE)


def prepare_drain(platform: Platform, clients: Clients) -> None:
    placement.move_leader(platform, clients.api, LEADER_NODE)


def drain(platform: Platform, _: Clients) -> None:
    for command in ("drain $NODE", "uncordon $NODE"):
        script = f"NODE={LEADER_NODE}\n{guides.command('nodes', command)}"
        platform.kubectl.shell(script, seconds=TIMEOUT_SECONDS)
    wait_for_pods(platform.kubectl)


def release_with_a_member_down(platform: Platform, _: Clients) -> None:
    """Keep member 0 down. Kubernetes itself would start an update by deleting member 2."""
    releases.use_strategy(platform, "rolling")
    kubectl = platform.kubectl
    down, *running = pods_of(platform, names.CONSENSUS)
    name = down["metadata"]["name"]
    # The member's volume is on this node, so its next pod stays Pending.
    kubectl("cordon", node_of(down))
    try:
        kubectl("delete", "pod", name, *_IN_NAMESPACE)
        version = releases.merge_release(platform)
        explanation = wait_for("the region says that its update waits", partial(_why_update_waits, platform))
        check_contains(name, explanation)
        # The operator that the release brings must wait too.
        wait_for_rollout(kubectl, names.OPERATOR, names.SYSTEM_NAMESPACE)
        wait_for_rollout(kubectl, names.API, names.NAMESPACE)
        restarted = {pod["metadata"]["uid"] for pod in running} - pod_uids(platform, names.CONSENSUS)
        check_equal("the running members that were restarted", set(), restarted)
        core = platform.argo.application(f"novacron-{ENVIRONMENT}-{REGION}-core")
        check_equal("Argo CD lets later regions start", False, is_settled(core))
    finally:
        kubectl("uncordon", node_of(down))
    releases.wait_for_release(platform, version)


def kill_members(platform: Platform, clients: Clients) -> None:
    """Kill each member in turn, while the writers leave no time between their requests."""
    think_seconds, clients.keys.think_seconds = clients.keys.think_seconds, 0
    try:
        for pod in pods_of(platform, names.CONSENSUS):
            find_container(platform, pod).kill()
            wait_for(f"{pod['metadata']['name']} has restarted", partial(_has_restarted, platform, pod))
    finally:
        clients.keys.think_seconds = think_seconds


def restart_all_members(platform: Platform, _: Clients) -> None:
    platform.kubectl("delete", "pods", "-l", f"app={names.CONSENSUS}", *_IN_NAMESPACE)
    wait_for_pods(platform.kubectl)
    platform.wait_until_synced(platform.fleet.head())


def _why_update_waits(platform: Platform) -> str | None:
    ready = condition(platform.kubectl.get("novacronregion", REGION, *_IN_NAMESPACE), "Ready")
    return ready["message"] if ready.get("reason") == "UpdateWaits" else None


def _has_restarted(platform: Platform, pod: Object) -> bool:
    current = platform.kubectl.get("pod", pod["metadata"]["name"], *_IN_NAMESPACE)
    return is_ready(current) and find_container(platform, current) != find_container(platform, pod)
