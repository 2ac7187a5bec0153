"""Risks of making something reachable for more clients, in a manifest or in Helm values."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import mapping, value_at
from charts_py.contract.clouds import NO_SOURCE
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.entry_points import (
    FUNNEL,
    EntryPoint,
    EntryPointChange,
    entry_point_changes,
    entry_points,
    is_dwcp_gateway,
)
from charts_py.review.helm_values import VALUES_PATH
from charts_py.review.model import ObjectReview
from charts_py.review.rule_registry import on_apply

_ROUTE_VALUES: Final = re.compile(r"\.(ingress|httproute|route(\.main)?)$", re.IGNORECASE)
_SENDER_SETTINGS: Final = "network.dwcpCIDRs in every other region and the cidrs of every host"

AUTHENTICATE_ADVICE: Final = "make sure that the backend authenticates its clients"


@on_apply
def entry_point_exposed(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    old_annotations, new_annotations = review.old_and_new("metadata.annotations")
    if review.changes_only_metadata and old_annotations == new_annotations:
        return

    for change in entry_point_changes(review):
        yield from _new_exposure(review, cluster, change)
        if review.updated and change.may_stay_external:
            yield from _lifted_restrictions(review, change)


def _restriction_advice(review: ObjectReview, point: EntryPoint) -> str:
    """Suggest only the restrictions that the Service does not have yet."""
    if point.is_restricted:
        return "make sure that the allowed source ranges contain only your clients"

    setting = "loadBalancerSourceRanges"
    if is_dwcp_gateway(review):
        setting = _SENDER_SETTINGS
        if not point.is_private:
            setting += ", or with network.dwcpBalancer: private"
    return f"restrict the clients, for example with {setting}"


def _new_exposure(
    review: ObjectReview, cluster: ClusterChange, change: EntryPointChange
) -> Iterator[Finding]:
    path, old, new = change
    where = change.where

    findings = []
    if new.is_external and old.type not in (new.type, "LoadBalancer"):
        consequence = f"a Service of type {new.type}{where} is reachable from outside the cluster"
        findings.append((consequence, _restriction_advice(review, new)))
    if new.is_enabled and not old.is_enabled and _ROUTE_VALUES.search(path):
        subject = "the chart" if VALUES_PATH in path else "it"
        findings.append((f"{subject} accepts requests from outside the cluster{where}", AUTHENTICATE_ADVICE))
    if new.external_ips - old.external_ips:
        consequence = f"the Service{where} receives the traffic for new external IP addresses"
        findings.append((consequence, "make sure that the addresses are yours"))

    for consequence, fix in findings:
        is_limited = new.is_private or is_expected(review) or _replaces_exposed_service(review, cluster)
        severity = Severity.WARNING if is_limited else Severity.DANGER
        yield Finding(RiskRule.SERVICE_EXPOSED, consequence, fix, severity=severity)


def is_private(review: ObjectReview) -> list[bool]:
    """Return whether the old and the new object are internal or admit only some addresses."""
    return [points.get("", EntryPoint()).is_private for points in entry_points(review)]


def is_expected(review: ObjectReview) -> bool:
    """Return whether a new object is one that the fleet file asks for, or that another region already has."""
    return review.old is None and (review.built_in or review.exists_in_other_region())


def _replaces_exposed_service(review: ObjectReview, cluster: ClusterChange) -> bool:
    return review.old is None and _service_key(review.new) in cluster.index(_deleted_service_keys)


def _deleted_service_keys(cluster: ClusterChange) -> set[str]:
    return {_service_key(service) for service in cluster.deleted("Service")}


def _service_key(service: Manifest | None) -> str:
    metadata = mapping(service, "metadata")
    return repr((metadata.get("namespace"), metadata.get("annotations"), value_at(service, "spec")))


def _lifted_restrictions(review: ObjectReview, change: EntryPointChange) -> Iterator[Finding]:
    _, old, new = change
    where = change.where

    keep_internal, keep_ranges = "set the annotation that makes it internal", "keep the source ranges"
    if is_dwcp_gateway(review):
        keep_internal = "set network.dwcpBalancer: private"
        keep_ranges = f"set {_SENDER_SETTINGS}"

    if (old.is_internal and not new.is_internal) or (old.is_internal is None and new.is_internal is False):
        consequence = f"the internal load balancer{where} becomes internet-facing"
        yield Finding(RiskRule.SERVICE_OPEN_TO_ALL, consequence, keep_internal)
    if old.has_internal_class and not new.has_internal_class:
        consequence = f"it leaves an internal ingress class, gateway class or Gateway{where}"
        yield Finding(RiskRule.SERVICE_OPEN_TO_ALL, consequence, "make sure that the new one is internal too")
    if new.has_funnel and not old.has_funnel:
        consequence = f"Tailscale Funnel serves it to the internet{where}"
        yield Finding(RiskRule.SERVICE_OPEN_TO_ALL, consequence, f"remove the annotation {FUNNEL}")
    if not old.is_restricted:
        return
    if not new.is_restricted:
        yield Finding(RiskRule.SERVICE_OPEN_TO_ALL, f"every address can connect{where}", keep_ranges)
        return
    added = sorted(new.ranges_outside(old))
    if added:
        consequence = f"more addresses can connect{where}: {', '.join(added)}"
        # The first senders are rated like a new load balancer that admits only them.
        severity = Severity.WARNING if old.source_ranges == {NO_SOURCE} else Severity.DANGER
        yield Finding(
            RiskRule.SERVICE_EXPOSED,
            consequence,
            "make sure that you trust these networks",
            severity=severity,
        )
