"""Risks that NetworkPolicies block a connection to or from a workload."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.connections.addresses import own_addresses
from charts_py.review.connections.needs import Block, ClosedPort, Need, Network
from charts_py.review.connections.other_policies import UNANALYZED_KINDS, unanalyzed_policy
from charts_py.review.connections.routes import routed_paths
from charts_py.review.model import BINDINGS, NETWORK_POLICY, ObjectReview
from charts_py.review.pod_index import POD_KINDS
from charts_py.review.pod_references import references_to
from charts_py.review.rule_registry import on_apply, on_prune
from charts_py.validation.checks.pods import PodTemplate, pod_template
from charts_py.validation.checks.route_backends import ISTIO_GATEWAY, LISTENER_SETS, ROUTE_KINDS
from charts_py.validation.network_policies import Direction, may_allow

_RELEVANT_FIELDS: Final = {
    NETWORK_POLICY: "spec",
    "Service": "spec",
    "ConfigMap": "data",
    "Namespace": "metadata.labels",
    ISTIO_GATEWAY: "spec.selector",
    **dict.fromkeys(BINDINGS, "subjects"),
    **dict.fromkeys(LISTENER_SETS, "spec.parentRef"),
    **dict.fromkeys(ROUTE_KINDS, "spec"),
}
_POD_SETTINGS: Final = ("hostNetwork", "dnsPolicy", "automountServiceAccountToken")
_LISTED_CLIENTS: Final = 5


class _Outage(NamedTuple):
    """The facts that several clients can share, so that the report lists those clients in one risk."""

    cause: ObjectId | None
    destination: str
    direction: Direction
    namespace: str
    """The namespace whose policies block the connection."""
    was_open: bool
    is_proven: bool
    doubt: str
    """Why a policy that was not evaluated may allow the connection."""


@on_apply
@on_prune
def policy_not_analyzed(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a(*UNANALYZED_KINDS):
        yield Finding(
            RiskRule.POLICY_NOT_ANALYZED,
            "this policy was not analyzed, because NovaCron evaluates only Kubernetes NetworkPolicies",
            "check that its pods can still reach DNS, the API server and the Services that they use",
        )


@on_apply
@on_prune
def connection_blocked(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if can_affect_connections(review):
        yield from cluster.index(_risks_by_cause).get(review.object, ())


def can_affect_connections(review: ObjectReview) -> bool:
    """Return whether the cluster has to be analyzed. Most changes, such as a new image, stop here."""
    # NovaCron generates its own policies from the connections that its components need.
    if review.built_in and (review.old is None or not review.is_a(NETWORK_POLICY)):
        return False
    if review.new is None:
        return review.is_a(NETWORK_POLICY)
    if review.is_a(*POD_KINDS):
        return _network_settings(review.object, review.old) != _network_settings(review.object, review.new)
    for kind, path in _RELEVANT_FIELDS.items():
        if review.is_a(kind):
            old, new = review.old_and_new(path)
            return bool(old != new)
    return False


def _network_settings(identity: ObjectId, workload: Manifest | None) -> object:
    pod = pod_template(identity, workload or {})
    if pod is None:
        return None
    settings = [pod.spec.get(name) for name in _POD_SETTINGS]
    configuration = set(own_addresses(pod)), references_to("ConfigMap", pod)
    return pod.labels, pod.ports, pod.service_account, settings, configuration


def _risks_by_cause(cluster: ClusterChange) -> dict[ObjectId | None, list[Finding]]:
    if not any(cluster.remaining(NETWORK_POLICY)):
        return {}
    return _Comparison(cluster).risks_by_cause()


class _Comparison:
    def __init__(self, cluster: ClusterChange) -> None:
        self._cluster = cluster
        self._before, self._after = Network(cluster.previous), Network(cluster.remaining)
        self._changed = {each.object for each in cluster.all_changed() if can_affect_connections(each)}

    def risks_by_cause(self) -> dict[ObjectId | None, list[Finding]]:
        clients: dict[_Outage, list[str]] = defaultdict(list)
        reported: set[ObjectId] = set()
        for client in self._after.clients.values():
            for need in self._after.needs(client).values():
                blocks = self._after.blocks(client, need)
                if blocks and (outage := self._new_outage(client, need, blocks)):
                    clients[outage].append(str(client.owner))
                    reported.update(need.sources)
        for route, service, outage in self._route_outages():
            clients[outage].append(f"the proxy of {route}")
            reported.add(service)

        risks = defaultdict(list)
        for outage, names in clients.items():
            risks[outage.cause].append(_risk(outage, sorted(names)))

        already_closed = self._before.closed_ports()
        for closed, block in self._after.closed_ports().items():
            # A rule for the Service's own port shows that the target port was meant to be open.
            is_mistake = not self._after.policies.close(block.pods, [closed.port])
            if is_mistake and closed not in already_closed and closed.service not in reported:
                risks[self._cause([block], closed.service, closed.server)].append(_port_risk(closed, block))
        return risks

    def _new_outage(self, client: PodTemplate, need: Need, blocks: Sequence[Block]) -> _Outage | None:
        was_open = False
        old_client = self._before.clients.get(client.owner)
        if old_client is not None and (old_need := self._before.needs(old_client).get(need.destination)):
            was_open = not self._before.blocks(old_client, old_need)
            if not was_open and not old_need.is_assumed:
                return None
        if need.is_assumed and not was_open:
            return None
        return _Outage(
            cause=self._cause(blocks, client.owner, *need.sources),
            destination=need.destination,
            direction=blocks[0].direction,
            namespace=blocks[0].pods.namespace,
            was_open=was_open,
            is_proven=need.is_proven,
            doubt=self._doubt({block.pods.namespace for block in blocks}),
        )

    def _route_outages(self) -> Iterator[tuple[ObjectId, ObjectId, _Outage]]:
        """Yield the route, the Service and the outage for each path that is newly blocked."""
        blocked = {key: path for key, path in routed_paths(self._after).items() if path.blocks}
        old_paths = routed_paths(self._before) if blocked else {}
        # A route that is renamed, or replaced by another kind, does not make its backend's block new.
        already_blocked = {backend for (_, backend), path in old_paths.items() if path.blocks}
        for (route, backend), path in blocked.items():
            was_open = (route, backend) in old_paths and not old_paths[route, backend].blocks
            if not was_open and backend in already_blocked:
                continue
            service, first = backend.service, path.blocks[0]
            port = f":{backend.port}" if backend.port else ""
            outage = _Outage(
                cause=self._cause(path.blocks, *path.participants),
                destination=f"the Service {service.namespace}/{service.name}{port}",
                direction=first.direction,
                namespace=first.pods.namespace,
                was_open=was_open,
                is_proven=path.is_proven,
                doubt=self._doubt({block.pods.namespace for block in path.blocks}),
            )
            yield route, service, outage

    def _doubt(self, namespaces: set[str]) -> str:
        for namespace in sorted(namespaces):
            if policy := unanalyzed_policy(namespace, self._cluster):
                return f"{policy} was not analyzed"
        return "" if self._cluster.is_complete else "another Application was not rendered"

    def _cause(self, blocks: Sequence[Block], *participants: ObjectId) -> ObjectId | None:
        """Return the changed object that most likely explains the blocks."""
        suspects = []
        for block in blocks:
            for policy in self._before.policies.selecting(block.pods, block.direction):
                if block.is_total or may_allow(policy, block.direction, block.other_end, block.ports):
                    suspects.append(ObjectId.of(policy))
        for block in blocks:
            suspects += map(ObjectId.of, self._after.policies.selecting(block.pods, block.direction))
        suspects += participants
        for peer in filter(None, (block.other_end for block in blocks)):
            suspects.append(ObjectId(group="", kind="Namespace", namespace="", name=peer.namespace))
        return next((each for each in suspects if each in self._changed), None)


def _port_risk(closed: ClosedPort, block: Block) -> Finding:
    target = block.ports[0].number or block.ports[0].name
    return Finding(
        RiskRule.CONNECTION_BLOCKED,
        f"no NetworkPolicy lets a client reach the target port {target} of the {closed.service}",
        f"allow port {target} instead of {closed.port.number}, because policies match the port of the pod",
        severity=Severity.WARNING,
    )


def _risk(outage: _Outage, clients: Sequence[str]) -> Finding:
    verb = "can no longer" if outage.was_open else "cannot"
    direction = outage.direction.lower()
    consequence = (
        f"{join_truncated(clients, _LISTED_CLIENTS)} {verb} reach {outage.destination}, because no "
        f"NetworkPolicy in {outage.namespace or 'the namespace'} allows this {direction} traffic"
    )
    if outage.doubt:
        consequence += f"; {outage.doubt}, and may allow it"
    is_danger = outage.was_open and outage.is_proven and not outage.doubt
    return Finding(
        RiskRule.CONNECTION_BLOCKED,
        consequence,
        f"if the connection is needed, add an {direction} rule for it",
        severity=Severity.DANGER if is_danger else Severity.WARNING,
    )
