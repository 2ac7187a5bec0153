"""PostgreSQL gets a new primary, by a switchover or after a zone failure, and loses no confirmed row."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from charts_py.contract import names
from charts_py.contract.settings.databases import Postgresql
from tests.harness.kubectl import CommandError, Kubectl
from tests.harness.report import CheckError, Report, check_equal
from tests.harness.wait import wait_until
from tests.platform import database
from tests.platform.database import Client, Writes
from tests.platform.platform import Platform, wait_for, wait_for_pods

_OPERATORS = f"--namespace={names.POSTGRESQL_OPERATOR_NAMESPACE}"
_READS_AFTER_RETURN = 20
_REPLACEMENT_SECONDS = 240


def run_switchover(platform: Platform, report: Report) -> None:
    name = "the guide's command switches the primary over, and no confirmed row is lost"
    report.step(name, lambda: _switch_over(platform.kubectl, report))


def run_zone_loss(platform: Platform, report: Report) -> None:
    with platform.fleet.edit() as settings:
        replicas = settings["defaults"]["postgresql"].pop("replicas")
    grown = "PostgreSQL grows to its default size, and the primary shares its zone with a replica"
    report.step(grown, lambda: _grow_to_default_size(platform))

    lost = "the zone of the primary, the operator's leader and the plugin is lost, but no confirmed row"
    report.step(lost, lambda: _lose_zone(platform, report), needs=grown)
    report.step(
        "the zone returns, and the operator replaces the replica that followed the former primary",
        lambda: _wait_for_replacement(platform.kubectl),
        needs=lost,
    )
    report.step(
        "every instance has the same rows", lambda: _check_replicas_agree(platform.kubectl), needs=lost
    )
    report.step(
        "the operator cannot change an instance's image", lambda: _check_image_is_fixed(platform.kubectl)
    )

    # The later scenarios run two regions, which do not fit on one computer at the default size.
    with platform.fleet.edit() as settings:
        settings["defaults"]["postgresql"]["replicas"] = replicas
    report.step("PostgreSQL shrinks again", lambda: _resize(platform, 1 + replicas))


@contextmanager
def cordoned(kubectl: Kubectl, nodes: Sequence[str]) -> Iterator[None]:
    kubectl("cordon", *nodes)
    try:
        yield
    finally:
        kubectl("uncordon", *nodes)


def _switch_over(kubectl: Kubectl, report: Report) -> None:
    database.wait_until_healthy(kubectl)
    client = Client.connect(kubectl)
    old_primary, node = database.primary(kubectl), database.primary_node(kubectl)
    with database.writing(client) as writes:
        try:
            database.run_guide(kubectl, "cordon")
            _wait_for_new_primary(kubectl, old_primary, writes)
        finally:
            kubectl("uncordon", node)
        database.wait_until_healthy(kubectl)
    writes.check_none_lost(client)
    _log(report, "switchover time", writes)


def _resize(platform: Platform, instances: int) -> None:
    kubectl = platform.kubectl
    platform.wait_until_synced(platform.fleet.synth_and_push(f"Run {instances} PostgreSQL instances"))
    wait_for(f"PostgreSQL has {instances} pods", lambda: len(database.instances(kubectl)) == instances)
    database.wait_until_healthy(kubectl)


def _grow_to_default_size(platform: Platform) -> None:
    """Also move the primary to one of the fullest zones, which is the worst case. Each node is a zone."""
    kubectl = platform.kubectl
    _resize(platform, 1 + Postgresql().replicas)
    per_node = Counter(pod["spec"]["nodeName"] for pod in database.instances(kubectl))
    check_equal("the instances per zone", [1, 2, 2], sorted(per_node.values()))

    old_primary, node = database.primary(kubectl), database.primary_node(kubectl)
    if per_node[node] == 1:
        with cordoned(kubectl, [node]):
            wait_for("a replica is promoted", lambda: database.primary(kubectl) != old_primary)
        database.wait_until_healthy(kubectl)
    check_equal("the instances in the primary's zone", 2, per_node[database.primary_node(kubectl)])


def _lose_zone(platform: Platform, report: Report) -> None:
    kubectl = platform.kubectl
    database.wait_until_healthy(kubectl)
    old_primary, node_name = database.primary(kubectl), database.primary_node(kubectl)
    (node,) = (node for node in platform.nodes if node.name == node_name)
    _move_operators(platform, node_name)
    client = Client.connect(kubectl, avoid_node=node_name)
    with database.writing(client) as writes, platform.zone_lost(node):
        _wait_for_new_primary(kubectl, old_primary, writes)
    # The poolers may have kept connections to the former primary, which lacks the newer rows.
    for _ in range(_READS_AFTER_RETURN):
        writes.check_none_lost(client)
    _log(report, "failover time", writes)


def _move_operators(platform: Platform, node: str) -> None:
    """Put the operator's leader and the Barman Cloud plugin on a node, which is the worst case."""
    kubectl = platform.kubectl

    def leader() -> str | None:
        pods = {pod["metadata"]["name"] for pod in kubectl.items("pods", _OPERATORS)}
        for lease in kubectl.items("leases", _OPERATORS):
            holder = lease["spec"].get("holderIdentity", "").partition("_")[0]
            if holder.startswith("cnpg-controller-manager") and holder in pods:
                return holder
        return None

    with cordoned(kubectl, [other.name for other in platform.nodes if other.name != node]):
        kubectl("delete", "pods", "--all", _OPERATORS)
        wait_for_pods(kubectl, _OPERATORS)
        leader_name = wait_for("the operator has a leader", leader)
    # The replacement of the other operator pod goes to another zone, because of the add-on's anti-affinity.
    follower = (
        "-l",
        "app.kubernetes.io/name=cloudnative-pg",
        f"--field-selector=metadata.name!={leader_name}",
    )
    kubectl("delete", "pods", *follower, _OPERATORS)
    wait_for_pods(kubectl, _OPERATORS)
    database.wait_until_healthy(kubectl)
    if kubectl.items("pods", *follower, _OPERATORS)[0]["spec"]["nodeName"] == node:
        raise CheckError("both pods of the operator are in the same zone")


def _wait_for_new_primary(kubectl: Kubectl, old_primary: str, writes: Writes) -> None:
    wait_for(
        "a replica is promoted",
        lambda: database.primary(kubectl) != old_primary,
        lambda: kubectl("get", *database.CLUSTER),
    )
    writes.wait_for_more()


def _wait_for_replacement(kubectl: Kubectl) -> None:
    """The isolated primary shuts down, and only the replica in its zone receives that checkpoint."""
    events = wait_until(
        "the operator replaces a replica",
        lambda: (
            kubectl.items("events", "-n", names.NAMESPACE, "--field-selector=reason=ReplicaReplaced") or None
        ),
        seconds=_REPLACEMENT_SECONDS,
        details=lambda: kubectl(
            "get", *database.CLUSTER, "--output=jsonpath={.status.instancesReportedState}"
        ),
        interval=2,
    )
    check_equal("the number of replaced replicas", 1, len(events))


def _check_image_is_fixed(kubectl: Kubectl) -> None:
    as_operator = f"--as=system:serviceaccount:{names.SYSTEM_NAMESPACE}:{names.OPERATOR}"
    pod = (f"pod/{database.primary(kubectl)}", "-n", names.NAMESPACE)
    try:
        kubectl("set", "image", *pod, "postgres=registry.example.com/other", "--dry-run=server", as_operator)
    except CommandError as error:
        if "may only annotate" not in str(error):
            raise
    else:
        raise CheckError("the API server accepted the image")


def _check_replicas_agree(kubectl: Kubectl) -> None:
    wait_for("all nodes are Ready", lambda: "NotReady" not in kubectl("get", "nodes"))
    database.wait_until_healthy(kubectl)
    client = Client.connect(kubectl)
    client.insert()
    rows = client.rows()

    def agree() -> bool:
        pods = [pod["metadata"]["name"] for pod in database.instances(kubectl)]
        return all(database.stored_rows(kubectl, pod) == rows for pod in pods)

    wait_for("every instance has the same rows", agree)


def _log(report: Report, measurement: str, writes: Writes) -> None:
    rows = len(writes.confirmed)
    report.log(f"          {measurement}: {writes.longest_pause():.0f} s; 0 of {rows} confirmed rows lost")
