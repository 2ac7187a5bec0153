"""Check routine updates of the etcd members, and change their number."""

from __future__ import annotations

import json
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from charts_py.contract import names
from tests.harness.kubectl import Object, condition
from tests.harness.report import CheckError, check_equal
from tests.platform.cluster import local_volume
from tests.platform.fleet import REGION
from tests.platform.monitoring_scenario import PROMETHEUS
from tests.platform.platform import Platform, wait_for, wait_for_pods
from tests.production.fleet import LEADER_NODE, STORE_NODE
from tests.production.pods import find_node, node_of, pods_of

_MAX_LEADER_CHANGES: Final = 2

_ALERTS: Final = (
    'ALERTS{alertstate="firing", alertname=~"NovaCron(Consensus|Region|Operator).*", '
    # The latency depends on the computer's load.
    'alertname!="NovaCronConsensusCommitLatency"}'
)


def region_condition(platform: Platform, name: str) -> Object:
    return condition(platform.kubectl.get("novacronregion", REGION, "-n", names.NAMESPACE), name)


@contextmanager
def routine_update(platform: Platform) -> Iterator[None]:
    """Check that the block causes no Degraded condition, no alert, and at most two leader elections."""
    degraded, term = region_condition(platform, "Degraded"), _raft_term(platform)
    check_equal("the region is degraded before the update", "False", degraded["status"])
    # An earlier event can be the cause of an alert that is already pending.
    start, earlier_alerts = time.monotonic(), _alert_names("ALERTS")
    yield
    check_equal(
        "the last change of the Degraded condition",
        degraded["lastTransitionTime"],
        region_condition(platform, "Degraded")["lastTransitionTime"],
    )
    if (changes := _raft_term(platform) - term) > _MAX_LEADER_CHANGES:
        raise CheckError(f"the update caused {changes} leader elections")
    fired = _alert_names(f"max_over_time({_ALERTS}[{time.monotonic() - start:.0f}s])")
    check_equal("the alerts of the update", set(), fired - earlier_alerts)


def _alert_names(query: str) -> set[str]:
    return {series["metric"]["alertname"] for series in PROMETHEUS.query(query)}


def _raft_term(platform: Platform) -> int:
    member = (f"{names.CONSENSUS}-0", "-n", names.NAMESPACE, "-c", names.CONSENSUS_CONTAINER)
    status = platform.kubectl("exec", *member, "--", "dwcp-runtime", "consensus", "status", "--json")
    return int(json.loads(status)["term"])


def grow_to_five(platform: Platform) -> None:
    """Add a second member to the zones of `LEADER_NODE` and `STORE_NODE`."""
    # Each zone has only one node. This restarts the members, so it precedes the scale-up.
    with platform.fleet.edit_region() as region:
        region["patches"][f"StatefulSet/{names.CONSENSUS}"] = {
            "spec": {"template": {"spec": {"affinity": None}}}
        }
        region["consensus"]["resources"]["requests"]["cpu"] = "150m"
    platform.push("Let the etcd members share a node")

    for member, node in zip(names.consensus_members(5)[3:], (LEADER_NODE, STORE_NODE), strict=True):
        path = platform.fleet.root.parents[1] / "volumes" / f"{node}-{member}"
        if not path.is_dir():
            volume = local_volume(path, find_node(platform, node), storage_class=names.CONSENSUS)
            # The scheduler would otherwise wait for the StorageClass's provisioner, which does not run.
            volume["spec"]["claimRef"] = {"name": names.consensus_claim(member), "namespace": names.NAMESPACE}
            platform.kubectl.apply([volume])
    resize(platform, 5)


def resize(platform: Platform, size: int) -> None:
    """Merge a new number of members, and check that they end up balanced."""
    with platform.fleet.edit_region() as region:
        region["dwcp"]["acp"]["nodes"] = size
    platform.push(f"Run {size} etcd members")
    wait_for("the surplus pods are gone", lambda: len(pods_of(platform, names.CONSENSUS)) == size)
    wait_for_pods(platform.kubectl)
    counts = Counter(map(node_of, pods_of(platform, names.CONSENSUS)))
    check_equal(f"the most members in one zone, of {counts}", size // 2, max(counts.values()))
