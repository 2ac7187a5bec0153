"""Rate a change of the ingress gateway's load balancer, which follows the Gateways of its cluster."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import text
from charts_py.contract.exposure import exposed_host
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.generated_files.destinations import Revision
from charts_py.resources.mesh import ingress
from charts_py.review.model import ManifestLookup, Verdict

_LOST: Final = Finding(
    RiskRule.LOAD_BALANCER_REPLACED,
    "the ingress gateway loses its load balancer and its address, although this change removes no Gateway",
    "if Gateways or Ingresses outside the fleet use it, set addOns.istio.values.gateway.service.type to "
    "LoadBalancer",
)


def with_gateway_balancers(
    verdicts: Sequence[Verdict], lookup: ManifestLookup, after: Revision
) -> list[Verdict]:
    """Report a load balancer that ends unexpectedly, and nothing that the changed routes already report."""
    gateways = [each for each in verdicts if ingress.is_gateway(each.object) and not each.kept_by_override]
    result = list(verdicts)
    repeated: dict[str, RiskRule] = {}
    for position, verdict in enumerate(verdicts):
        region = _region_of_gateway(verdict)
        if region is None:
            continue
        regions = _regions_in_cluster(region, verdict.new, after)
        changed = [each for each in gateways if not regions.isdisjoint(each.clusters)]
        existed, exists = ingress.has_load_balancer(verdict.old), ingress.has_load_balancer(verdict.new)

        if existed and not exists and not any(each.new is None for each in changed):
            result[position] = verdict.with_risks([_LOST])
        elif existed and not exists:
            repeated[region] = RiskRule.LESS_TIME_TO_END  # It has no clients to wait for.
        elif exists and not existed and _has_only_new_hosts(regions, changed, lookup):
            repeated[region] = RiskRule.SERVICE_EXPOSED

    return [_without_repeated_risk(each, repeated) for each in result]


def _region_of_gateway(verdict: Verdict) -> str | None:
    """Return the region of an updated Application that installs the ingress gateway."""
    if not (verdict.built_in and verdict.old and text(verdict.new, "spec", "source", "chart") == "gateway"):
        return None
    keys = (labels.ENVIRONMENT, labels.REGION)
    return "/".join(text(verdict.new, "metadata", "labels", key) for key in keys)


def _regions_in_cluster(region: str, application: Manifest | None, after: Revision) -> set[str]:
    cluster = text(application, "spec", "destination", "name")
    directories = [directory for directory, other in after.hub_clusters.items() if other == cluster]
    return {region, *("/".join(directory.split("/")[1:3]) for directory in directories)}


def _has_only_new_hosts(regions: Collection[str], changed: Sequence[Verdict], lookup: ManifestLookup) -> bool:
    """Return whether the cluster's Gateways are all new and from `expose`, whose routes report the risk."""
    new = {each.object for each in changed if each.old is None and exposed_host(each.new)}
    identities = (ObjectId.of(each) for region in regions for each in lookup.of_kind(region, "Gateway"))
    return bool(new) and all(each in new for each in identities if ingress.is_gateway(each))


def _without_repeated_risk(verdict: Verdict, by_region: Mapping[str, RiskRule]) -> Verdict:
    """Remove a risk from the gateway's Application, or from an object of its chart."""
    chart = text(verdict.new, "metadata", "labels", "helm.sh/chart")
    is_in_chart = verdict.object.namespace == names.ISTIO_NAMESPACE and chart.startswith("gateway-")
    regions = verdict.clusters if is_in_chart else [_region_of_gateway(verdict) or ""]
    rules = {by_region.get(region) for region in regions}
    return replace(verdict, risks=tuple(each for each in verdict.risks if {each.rule} != rules))
