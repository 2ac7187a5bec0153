"""Risks of an outage or of reduced capacity when an object is updated."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract.accessors import integer, mapping, mappings, value_at
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, qualified_kind
from charts_py.contract.risks import RiskRule
from charts_py.contract.schema.quantity import is_smaller, parse_quantity
from charts_py.contract.workload_kinds import AUTOSCALER_KINDS, REPLICATED
from charts_py.review.ignored_differences import covers, matching_rules
from charts_py.review.model import POSTGRESQL, REDIS, ObjectReview
from charts_py.review.restart import format_pod_count, rollout_of
from charts_py.review.rule_registry import on_apply

_REPLICAS: Final = {
    **dict.fromkeys((*REPLICATED, "OpenTelemetryCollector.opentelemetry.io"), "spec.replicas"),
    **dict.fromkeys((POSTGRESQL, "Pooler.postgresql.cnpg.io"), "spec.instances"),
    REDIS: "spec.clusterSize",
}
_PAUSED: Final[Mapping[str, tuple[tuple[str, ...], Any]]] = {
    "CronJob.batch": (("spec", "suspend"), True),
    POSTGRESQL: (("metadata", "annotations", "cnpg.io/hibernation"), "on"),
    "Pooler.postgresql.cnpg.io": (("spec", "pgbouncer", "paused"), True),
    "VirtualMachine.kubevirt.io": (("spec", "runStrategy"), "Halted"),
}
_LIMITS: Final = {"ResourceQuota": "spec.hard", "NodePool.karpenter.sh": "spec.limits"}
_PROBES: Final = {
    "readinessProbe": "requests reach pods that are not ready",
    "livenessProbe": "a container that hangs is no longer restarted",
    "startupProbe": "the liveness probe can restart a container that starts slowly",
    "lifecycle.preStop": "requests reach pods that are shutting down",
}
_PEAK_LOAD_ADVICE: Final = "make sure that the new limit covers the peak load"
_DEFAULT_GRACE_SECONDS: Final = 30
_LARGE_GROWTH_FACTOR: Final = 2


@on_apply
def scaled_down_or_paused(review: ObjectReview) -> Iterator[Finding]:
    if not review.updated:
        return
    kind = qualified_kind(review.object)
    if path := _REPLICAS.get(kind):
        # A workload without `replicas` leaves the number to an autoscaler or an operator.
        old, new = (integer(side, *path.split("."), default=-1) for side in (review.old, review.new))
        if new == 0 != old and not rollout_of(review, review.object):
            yield Finding(
                RiskRule.SCALED_TO_ZERO, "all of its pods stop", "make sure that nothing depends on them"
            )
        elif 0 < new < old:
            yield _fewer_pods(path, old, new)
    if kind in _PAUSED:
        field, value = _PAUSED[kind]
        before, after = review.old_and_new(field)
        if after == value != before:
            yield Finding(
                RiskRule.SCALED_TO_ZERO,
                f"setting {field[-1]} to {json.dumps(value)} stops it",
                "make sure that nothing depends on it",
                severity=Severity.WARNING if review.is_a("CronJob.batch") else Severity.DANGER,
            )


def _fewer_pods(path: str, old: int, new: int) -> Finding:
    fix = f"make sure that {format_pod_count(new)} can carry the load"
    if new == 0:
        fix = "make sure that its work can wait for the first pod to start"
    return Finding(RiskRule.FEWER_PODS_AT_LEAST, f"{path} drops from {old} to {new}", fix)


@on_apply
def autoscaler_range_lowered(review: ObjectReview) -> Iterator[Finding]:
    kind = AUTOSCALER_KINDS.get(qualified_kind(review.object))
    if kind is None or not review.updated:
        return
    old, new = kind.minimum.of(review.old), kind.minimum.of(review.new)
    if new < old:
        yield _fewer_pods(f"spec.{kind.minimum.field}", old, new)
    old, new = kind.maximum.of(review.old), kind.maximum.of(review.new)
    if new < old:
        consequence = f"spec.{kind.maximum.field} drops from {old} to {new}"
        yield Finding(RiskRule.CAPACITY_REDUCED, consequence, _PEAK_LOAD_ADVICE)


@on_apply
def capacity_reduced(review: ObjectReview) -> Iterator[Finding]:
    if path := _LIMITS.get(qualified_kind(review.object)):
        # NovaCron derives its quotas from the workloads, so they shrink only when the workloads do.
        is_derived = review.built_in and review.is_a("ResourceQuota")
        old_limits, new_limits = map(mapping, review.old_and_new(path))
        for name, old in old_limits.items():
            if is_smaller(new := new_limits.get(name), old) and not is_derived:
                consequence = f"the limit for {name} drops from {old} to {new}"
                yield Finding(RiskRule.CAPACITY_REDUCED, consequence, _PEAK_LOAD_ADVICE)


@on_apply
def alerts_removed(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a("PrometheusRule.monitoring.coreos.com"):
        before, after = (
            {str(each["alert"]) for each in side.values() if "alert" in each}
            for side in review.changed_configurations
        )
        if before - after:
            consequence = f"these alerts are removed: {', '.join(sorted(before - after))}"
            yield Finding(RiskRule.MONITORING_REMOVED, consequence, "make sure that you do not need them")


@on_apply
def update_stops_all_pods(review: ObjectReview) -> Iterator[Finding]:
    if not review.updated:
        return
    old, new = review.old_and_new("spec.strategy.type")
    # NovaCron uses Recreate only for pods that serve no requests.
    is_restarted = not review.built_in and any(review.changed("spec.template"))
    if not review.is_a("Deployment.apps") or new != "Recreate":
        return
    if (old != new or is_restarted) and _may_have_pods(review) and not rollout_of(review, review.object):
        yield Finding(
            RiskRule.DOWNTIME_ON_UPDATE,
            "with the Recreate strategy, all pods stop before new ones start",
            _downtime_advice(review.new),
            severity=Severity.NOTICE if old == new else Severity.DANGER,
        )


def _may_have_pods(review: ObjectReview) -> bool:
    """Return False for zero replicas, unless the Application leaves their number to something else."""
    if value_at(review.new, "spec", "replicas") != 0:
        return True
    application = review.region_objects.application(review.application)
    if application is None:
        return False
    rules = matching_rules(application.definition, review.object)
    return any("managedFieldsManagers" in rule or covers(rule, ("spec", "replicas")) for rule in rules)


def _downtime_advice(deployment: Manifest | None) -> str:
    advice = "merge when a short outage is acceptable"
    for volume in mappings(deployment, "spec", "template", "spec", "volumes"):
        if "persistentVolumeClaim" in volume or "hostPath" in volume:
            return f"{advice}, and keep Recreate so that two pods never use the volume at once"
    return f"{advice}, or use RollingUpdate if the old and the new version can run at the same time"


@on_apply
def budget_allows_full_eviction(review: ObjectReview) -> Iterator[Finding]:
    if (
        review.is_a("PodDisruptionBudget.policy")
        and review.updated
        and _allows_full_eviction(review.new)
        and not _allows_full_eviction(review.old)
    ):
        yield Finding(
            RiskRule.BUDGET_REMOVED, "a node drain can evict all of its pods at once", "keep the old budget"
        )


def _allows_full_eviction(budget: Manifest | None) -> bool:
    return (
        value_at(budget, "spec", "minAvailable") in (0, "0%")
        or value_at(budget, "spec", "maxUnavailable") == "100%"
    )


@on_apply
def container_safeguards_reduced(review: ObjectReview) -> Iterator[Finding]:
    before, after = review.changed_configurations
    for path in (path for path in before if path in after):
        old, new = before[path], after[path]
        if old == new:
            continue
        for probe, consequence in _PROBES.items():
            if value_at(old, probe) and not value_at(new, probe):
                yield Finding(RiskRule.PROBE_REMOVED, consequence, f"keep {probe}")
        old_grace, new_grace = (
            integer(side, "terminationGracePeriodSeconds", default=_DEFAULT_GRACE_SECONDS)
            for side in (old, new)
        )
        if new_grace < old_grace:
            consequence = f"a terminating pod is killed after {new_grace} s instead of {old_grace} s"
            yield Finding(
                RiskRule.LESS_TIME_TO_END, consequence, "make sure that the containers shut down in time"
            )
        yield from _resources(mapping(old, "resources"), mapping(new, "resources"))


def _resources(old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[Finding]:
    old_value, new_value = value_at(old, "limits", "memory"), value_at(new, "limits", "memory")
    if is_smaller(new_value, old_value):
        consequence = (
            f"the memory limit drops from {old_value} to {new_value}, "
            "and a container that uses more is killed"
        )
        yield Finding(RiskRule.LESS_MEMORY, consequence, "check the peak memory usage")
    for name, old_value in mapping(old, "requests").items():
        new_value = value_at(new, "requests", name)
        before, after = parse_quantity(old_value), parse_quantity(new_value)
        if name != "storage" and before and after and after >= _LARGE_GROWTH_FACTOR * before:
            consequence = (
                f"the {name} request grows from {old_value} to {new_value}, "
                "and pods stay Pending if no node has room"
            )
            yield Finding(
                RiskRule.LARGER_PODS, consequence, "make sure that old and new pods fit during the rollout"
            )
