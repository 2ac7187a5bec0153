"""Rules for workload health: probes, image tags, updates, shutdown, requests, limits and quotas."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.contract import names, selectors
from charts_py.contract.accessors import integer, mapping, number, text, texts
from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import ObjectId, object_id, qualified_kind
from charts_py.contract.scheduling import pod_resources
from charts_py.contract.schema.quantity import Quantity, is_smaller, parse_quantity
from charts_py.contract.workload_kinds import REPLICATED, SURGING, autoscaler_kind
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import Container, PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, violation
from charts_py.validation.checks.rules.consensus import is_consensus, voter_count
from charts_py.validation.checks.rules.network import service_selector
from charts_py.validation.checks.rules.scaling import HORIZONTAL, scaled_template

DEFAULT_GRACE_SECONDS: Final = 30
"""The default time that Kubernetes waits between SIGTERM and SIGKILL."""

SLEEP: Final = re.compile(r"\bsleep\s+(\d{1,6})\b")


def _missing_probes(view: ClusterView, probe: str, impact: str) -> Iterator[Finding]:
    for pod, container in view.containers():
        # A headroom placeholder pod does no work that could hang, and it serves no requests.
        needs_probes = pod.long_running and text(pod.spec, "priorityClassName") != names.SPARE_ROOM
        if needs_probes and container.role == "main" and not mapping(container.spec, probe):
            problem = f"container {container.name} has no {probe}, so {impact}"
            yield violation(pod.owner, f"{container.field}.{probe}", problem, "add the probe")


@rule("liveness-probe-missing", RuleSeverity.STYLE, per_object=True)
def liveness_probe_missing(view: ClusterView) -> Iterator[Finding]:
    """Every container of a long-running workload has a livenessProbe."""
    return _missing_probes(view, "livenessProbe", "a hung process would never be restarted")


@rule("readiness-probe-missing", RuleSeverity.STYLE, per_object=True)
def readiness_probe_missing(view: ClusterView) -> Iterator[Finding]:
    """Every container of a long-running workload has a readinessProbe."""
    return _missing_probes(view, "readinessProbe", "it would receive requests before it is ready")


@rule("image-untagged", RuleSeverity.STYLE, per_object=True)
def image_untagged(view: ClusterView) -> Iterator[Finding]:
    """Every container image has a tag or a digest."""
    for pod, container in view.containers():
        image = text(container.spec, "image")
        if not Image.parse(image).tag and not Image.parse(image).digest:
            problem = f"{image!r} has no tag, which means latest"
            yield violation(pod.owner, f"{container.field}.image", problem, "pin the version that you tested")


@rule("image-latest", RuleSeverity.STYLE, per_object=True)
def image_latest(view: ClusterView) -> Iterator[Finding]:
    """No container image uses the tag `latest`, which can refer to a different image on every pull."""
    for pod, container in view.containers():
        image = text(container.spec, "image")
        if Image.parse(image).tag == "latest":
            problem = f"{image!r} can refer to a different image on every pull"
            yield violation(pod.owner, f"{container.field}.image", problem, "pin the version that you tested")


@rule("update-loses-capacity", RuleSeverity.ERROR)
def update_loses_capacity(view: ClusterView) -> Iterator[Finding]:
    """The API's rolling update starts a new pod before it stops an old one.

    Its maxUnavailable is 0 and maxSurge is at least 1.
    """
    owner = object_id("Deployment.apps", names.NAMESPACE, names.API)
    manifest = view.by_id.get(owner)
    if manifest is None:
        return
    strategy = mapping(manifest, "spec", "strategy")
    if strategy.get("type", "RollingUpdate") != "RollingUpdate":
        problem = f"strategy {strategy.get('type')} stops every pod first"
        yield violation(owner, "spec.strategy.type", problem, "use RollingUpdate")
        return
    rolling = mapping(strategy, "rollingUpdate")
    for key, must_be_zero in (("maxUnavailable", True), ("maxSurge", False)):
        value = rolling.get(key, "25%")
        if (value in (0, "0%")) is not must_be_zero:
            expected = "0" if must_be_zero else "at least 1"
            problem = f"{key} is {value}, so an update would reduce capacity"
            yield violation(owner, f"spec.strategy.rollingUpdate.{key}", problem, f"it must be {expected}")


@rule("pre-stop-missing", RuleSeverity.STYLE)
def pre_stop_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Deployment behind a Service has a preStop hook.

    The hook keeps a pod serving until its endpoint is removed.
    """
    behind_service: set[ObjectId] = set()
    for identity, service in view.of_kinds("Service"):
        selector = service_selector(service)
        if not selectors.is_empty(selector):
            behind_service.update(pod.owner for pod in view.matching_pods(selector, [identity.namespace]))
    for pod in view.pods:
        if qualified_kind(pod.owner) not in SURGING or pod.owner not in behind_service:
            continue
        for container in pod.containers:
            pre_stop = mapping(container.spec, "lifecycle", "preStop")
            if container.role == "main" and container.ports and not pre_stop:
                problem = (
                    "the container has no preStop hook, but requests keep arriving after SIGTERM until every "
                    "node has removed the endpoint"
                )
                fix = "add a preStop sleep of a few seconds"
                yield violation(pod.owner, f"{container.field}.lifecycle.preStop", problem, fix)


def pre_stop_seconds(container: Container) -> int | None:
    """Return how long the preStop hook sleeps, or None if there is no hook or its duration is unknown."""
    hook = mapping(container.spec, "lifecycle", "preStop")
    native = number(hook, "sleep", "seconds")
    if native is not None:
        return native
    command = " ".join(texts(hook, "exec", "command"))
    durations = [int(seconds) for seconds in SLEEP.findall(command)]
    return sum(durations) if durations else None


@rule("grace-shorter-than-pre-stop", RuleSeverity.STYLE, per_object=True)
def grace_shorter_than_pre_stop(view: ClusterView) -> Iterator[Finding]:
    """Every pod's termination grace period is longer than its preStop sleep, which is part of it."""
    for pod in view.pods:
        grace = integer(pod.spec, "terminationGracePeriodSeconds", default=DEFAULT_GRACE_SECONDS)
        for container in pod.containers:
            seconds = pre_stop_seconds(container)
            if seconds is not None and seconds >= grace:
                problem = (
                    f"the preStop hook of {container.name} sleeps for {seconds} s, which uses up the grace "
                    f"period of {grace} s, so the process would be killed during a request"
                )
                fix = "raise the grace period to cover the sleep and the time to finish requests"
                yield violation(pod.owner, f"{pod.spec_field}.terminationGracePeriodSeconds", problem, fix)


REQUIRED_RESOURCES: Final = ("cpu", "memory")
NANO: Final = 10**9


@rule("requests-missing", RuleSeverity.STYLE, per_object=True)
def requests_missing(view: ClusterView) -> Iterator[Finding]:
    """Every container requests CPU and memory, which the scheduler and the HPA depend on."""
    for pod, container in view.containers():
        requests = mapping(container.spec, "resources", "requests")
        for resource in REQUIRED_RESOURCES:
            if resource not in requests and container.role != "ephemeral":
                problem = f"container {container.name} has no {resource} request"
                fix = "set one"
                yield violation(pod.owner, f"{container.field}.resources.requests.{resource}", problem, fix)


@rule("memory-limit-missing", RuleSeverity.STYLE, per_object=True)
def memory_limit_missing(view: ClusterView) -> Iterator[Finding]:
    """Every container has a memory limit, so that a leak kills only that container and not its node."""
    for pod, container in view.containers():
        limits = mapping(container.spec, "resources", "limits")
        if "memory" not in limits and container.role != "ephemeral":
            problem = f"container {container.name} has no memory limit"
            fix = "set one above its peak usage"
            yield violation(pod.owner, f"{container.field}.resources.limits.memory", problem, fix)


@rule("limit-below-request", RuleSeverity.ERROR, refused=True, per_object=True)
def limit_below_request(view: ClusterView) -> Iterator[Finding]:
    """No container's limit is less than its request."""
    for pod, container in view.containers():
        limits = mapping(container.spec, "resources", "limits")
        for resource, requested in mapping(container.spec, "resources", "requests").items():
            if is_smaller(limits.get(resource), requested):
                problem = f"the limit {limits[resource]} is below the request {requested}"
                fix = "raise the limit"
                yield violation(pod.owner, f"{container.field}.resources.limits.{resource}", problem, fix)


@rule("quota-too-small", RuleSeverity.STYLE)
def quota_too_small(view: ClusterView) -> Iterator[Finding]:
    """Every ResourceQuota has capacity for its namespace's pods.

    The pods are counted at their autoscalers' maximum, plus one pod for each rolling update.
    """
    counts = _max_pod_counts(view)
    for identity, manifest in view.of_kinds("ResourceQuota"):
        hard = mapping(manifest, "spec", "hard")
        if mapping(manifest, "spec", "scopeSelector") or "scopes" in mapping(manifest, "spec"):
            continue
        pods = view.pods_in(identity.namespace)
        for name, allowed in hard.items():
            quota_nano = parse_quantity(allowed)
            demand_nano = _quota_demand(name, pods, counts)
            if quota_nano is not None and demand_nano is not None and demand_nano > quota_nano:
                demand = Quantity(nano=demand_nano, binary=name.endswith("memory")).rounded_up()
                problem = (
                    f"the quota of {allowed} is less than the {demand} that the namespace's workloads need "
                    "at their maximum scale, so some pods would be rejected"
                )
                fix = "raise the quota, or lower the autoscaler's maximum"
                yield violation(identity, f"spec.hard[{name}]", problem, fix)


def _max_pod_counts(view: ClusterView) -> dict[ObjectId, int]:
    counts: dict[ObjectId, int] = {}
    for pod in view.pods:
        if qualified_kind(pod.owner) in REPLICATED:
            counts[pod.owner] = integer(view.by_id[pod.owner], "spec", "replicas", default=1)
        elif not pod.long_running:
            counts[pod.owner] = 1
        if is_consensus(pod):
            counts[pod.owner] = voter_count(view) or counts[pod.owner]
    for identity, manifest in view.of_kinds(HORIZONTAL):
        target = scaled_template(view, identity, manifest)
        if target in counts:
            counts[target] = autoscaler_kind(manifest).maximum.of(manifest)
    for owner in counts:
        if qualified_kind(owner) in SURGING:
            counts[owner] += 1
    return counts


def _quota_demand(name: str, pods: Sequence[PodTemplate], counts: dict[ObjectId, int]) -> int | None:
    if name in ("pods", "count/pods"):
        return NANO * sum(counts.get(pod.owner, 0) for pod in pods)
    section, _, resource = name.rpartition(".")
    section = section or "requests"
    if section not in ("requests", "limits") or resource not in REQUIRED_RESOURCES:
        return None
    return sum(counts.get(pod.owner, 0) * pod_resources(pod.spec, section)[resource] for pod in pods)
