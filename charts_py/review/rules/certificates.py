"""The risk that a region's certificates come from another CA."""

from __future__ import annotations

from collections.abc import Iterator

from charts_py.contract.accessors import mapping, text
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.review.model import REGION, ObjectReview
from charts_py.review.rule_registry import on_apply


@on_apply
def ca_replaced(review: ObjectReview) -> Iterator[Finding]:
    """The manifests do not show an issuer's CA, so two issuers may have the same one."""
    if not review.is_a(REGION) or not review.updated:
        return
    old, new = _signer(review.old), _signer(review.new)
    if old != new:
        yield Finding(
            RiskRule.CA_REPLACED,
            f"the region's certificates come from {new} instead of {old}; with another CA, all etcd members "
            "restart at once, and the regions, hosts and clients that use the old CA cannot connect",
            "enroll the hosts again, and give the regions that exchange data the same CA; see "
            "docs/guides/certificates.md#use-one-ca-for-all-regions",
        )


def _signer(region: Manifest | None) -> str:
    security = mapping(region, "spec", "security")
    if text(security, "certificates") != "cert-manager":
        return "the operator"
    return f"the {text(security, 'issuer', 'kind') or 'ClusterIssuer'} {text(security, 'issuer', 'name')}"
