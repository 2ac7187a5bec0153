"""The risk of removing a Service or a port whose address is still in use."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Final, NamedTuple

from charts_py.contract.accessors import mappings, string_map, text
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.connections.addresses import Address, addresses_in, own_addresses
from charts_py.review.model import Effect, ObjectReview
from charts_py.review.pod_index import POD_KINDS
from charts_py.review.pod_references import references_to
from charts_py.review.rule_registry import on_apply, on_prune
from charts_py.validation.checks.pods import pod_template
lazy from charts_py.review.breakage.controllers import is_run_by_operator, may_create

_LISTED_USES: Final = 5


class _Use(NamedTuple):
    user: ObjectId
    address: Address


@on_apply
@on_prune
def address_no_longer_resolves(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a("Service") or review.old is None:
        return
    if review.new is not None and not any(review.changed("spec.ports")):
        return

    broken = set()
    for use in cluster.index(_uses_by_service).get(review.object, ()):
        if _serves(review.old, use.address) and not _serves(review.new, use.address):
            broken.add(f"{use.address} in {use.user}")
    if not broken:
        return

    consequence = f"these addresses stop working: {join_truncated(sorted(broken), _LISTED_USES)}"
    doubt = _doubt(review.object, cluster) if review.new is None else ""
    yield Finding(
        RiskRule.REFERENCE_BROKEN,
        f"{consequence}, unless {doubt}" if doubt else consequence,
        "update or remove the addresses in the same change",
        severity=Severity.WARNING if doubt else Severity.DANGER,
    )


def _serves(service: Manifest | None, address: Address) -> bool:
    if service is None:
        return False
    is_only_dns = (
        text(service, "spec", "clusterIP") == "None" or text(service, "spec", "type") == "ExternalName"
    )
    if is_only_dns or address.port is None:
        return True
    return any(entry.get("port") == address.port for entry in mappings(service, "spec", "ports"))


def _doubt(service: ObjectId, cluster: ClusterChange) -> str:
    """Return how a removed Service may still exist, or "" if nothing suggests that."""
    context = cluster.region_objects.validation_context()
    if context is not None and not context.is_whole_change_known:
        return "the Service moves to a source that was not evaluated"
    if context is not None and any(item.identity == service for item in context.external):
        return "its declared owner creates the Service again"
    for other in cluster.all_changed():
        if other.new is None or not is_run_by_operator(other.object):
            continue
        if may_create(other.object, other.new, service.namespace, [service.name]):
            return f"a controller creates the Service for {other.object}"
    return ""


def _uses_by_service(cluster: ClusterChange) -> dict[ObjectId, list[_Use]]:
    uses = defaultdict(list)
    for use in _uses(cluster):
        if cluster.effect(use.user) is not Effect.LEFT:
            uses[use.address.service(use.user.namespace)].append(use)
    return uses


def _uses(cluster: ClusterChange) -> Iterator[_Use]:
    read_by_pods: set[ObjectId] = set()
    for workload in cluster.remaining(*POD_KINDS):
        if pod := pod_template(ObjectId.of(workload), workload):
            read_by_pods.update(reference.target for reference in references_to("ConfigMap", pod))
            yield from (_Use(pod.owner, address) for address in own_addresses(pod))

    for config_map in cluster.remaining("ConfigMap"):
        identity = ObjectId.of(config_map)
        for key, value in string_map(config_map, "data").items():
            for address in addresses_in(key, value):
                # A name without a namespace resolves in the namespace of its reader.
                if "." in address.host or identity in read_by_pods:
                    yield _Use(identity, address)
