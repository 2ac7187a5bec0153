"""What keeps a workload well: probes, updates, shutdown, requests, limits and quotas."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId
from charts_py.contract.schema import quantity
from charts_py.tree.checks import selectors
from charts_py.tree.checks.accessors import mapping, number, text, texts
from charts_py.tree.checks.cluster_view import ClusterView, called
from charts_py.tree.checks.pods import Container, PodTemplate
from charts_py.tree.checks.rule import Problem, rule
from charts_py.tree.checks.rules.consensus import is_consensus, voters
from charts_py.tree.checks.rules.network import service_selector
from charts_py.tree.checks.rules.scaling import HPA, scale_target, template_owner

DEFAULT_GRACE_SECONDS: Final = 30
"""How long Kubernetes waits between SIGTERM and SIGKILL if the pod doesn't say it."""

SLEEP: Final = re.compile(r"\bsleep\s+(\d{1,6})\b")


def _probeless(view: ClusterView, probe: str, why: str) -> Iterator[Problem]:
    for pod in view.pods:
        if text(pod.spec, "priorityClassName") == names.SPARE_ROOM:
            # It does nothing that could hang or be asked.
            continue
        for container in pod.containers if pod.long_running else ():
            if container.role == "main" and not mapping(container.spec, probe):
                message = f"container {container.name} has no {probe}, so {why}. Add the probe."
                yield pod.owner, f"{container.field}.{probe}", message


@rule("liveness-probe-missing")
def liveness_probe_missing(view: ClusterView) -> Iterator[Problem]:
    """Every container of a long-running workload has a livenessProbe."""
    return _probeless(view, "livenessProbe", "a hung process would never be restarted")


@rule("readiness-probe-missing")
def readiness_probe_missing(view: ClusterView) -> Iterator[Problem]:
    """Every container of a long-running workload has a readinessProbe."""
    return _probeless(view, "readinessProbe", "it would receive requests before it is ready")


def image_tag(image: str) -> str:
    """The tag of an image reference, "" for none; a registry's port is no tag."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[2]


@rule("image-untagged")
def image_untagged(view: ClusterView) -> Iterator[Problem]:
    """Every container image has a tag or a digest."""
    for pod, container in view.containers():
        image = text(container.spec, "image")
        if not image_tag(image) and "@" not in image:
            message = f"{image!r} has no tag, which means latest. Pin the version that you tested."
            yield pod.owner, f"{container.field}.image", message


@rule("image-latest")
def image_latest(view: ClusterView) -> Iterator[Problem]:
    """No container image uses the tag `latest`, which can refer to a different image on every pull."""
    for pod, container in view.containers():
        image = text(container.spec, "image")
        if image_tag(image) == "latest":
            message = (
                f"{image!r} can refer to a different image on every pull. Pin the version that you tested."
            )
            yield pod.owner, f"{container.field}.image", message


@rule("update-loses-capacity")
def update_loses_capacity(view: ClusterView) -> Iterator[Problem]:
    """The API's rolling update starts a new pod before it stops an old one: maxUnavailable is 0 and maxSurge
    is at least 1."""
    owner = called("Deployment.apps", names.NAMESPACE, names.API)
    manifest = view.by_id.get(owner)
    if manifest is None:
        return
    strategy = mapping(manifest, "spec", "strategy")
    if strategy.get("type", "RollingUpdate") != "RollingUpdate":
        message = f"strategy {strategy.get('type')} stops every pod first. Use RollingUpdate."
        yield owner, "spec.strategy.type", message
        return
    rolling = mapping(strategy, "rollingUpdate")
    for side, zero_wanted in (("maxUnavailable", True), ("maxSurge", False)):
        value = rolling.get(side, "25%")
        if (value in (0, "0%")) is not zero_wanted:
            wanted = "0" if zero_wanted else "at least 1"
            message = f"{side} is {value}, so an update would reduce capacity. It must be {wanted}."
            yield owner, f"spec.strategy.rollingUpdate.{side}", message


@rule("pre-stop-missing")
def pre_stop_missing(view: ClusterView) -> Iterator[Problem]:
    """Every Deployment behind a Service has a preStop hook, so that a pod keeps serving until its endpoint is
    removed."""
    chosen = [(item.namespace, service_selector(found)) for item, found in view.of("Service")]
    for pod in view.pods:
        if pod.owner.kind not in ("Deployment", "Rollout") or not _served(pod, chosen):
            continue
        for container in pod.containers:
            waits = mapping(container.spec, "lifecycle", "preStop")
            if container.role == "main" and container.ports and not waits:
                message = (
                    "the container has no preStop hook, but requests keep arriving after SIGTERM until "
                    "every node has removed the endpoint. Add a preStop sleep of a few seconds."
                )
                yield pod.owner, f"{container.field}.lifecycle.preStop", message


def _served(pod: PodTemplate, chosen: list[tuple[str, selectors.Selector]]) -> bool:
    return any(
        namespace == pod.namespace
        and not selectors.is_empty(selector)
        and selectors.matches(selector, pod.labels)
        for namespace, selector in chosen
    )


def pre_stop_seconds(container: Container) -> int | None:
    """How long a preStop hook sleeps, None when there is none or it doesn't say."""
    hook = mapping(container.spec, "lifecycle", "preStop")
    native = number(hook, "sleep", "seconds")
    if native is not None:
        return native
    command = " ".join(part for part in texts(hook, "exec", "command"))
    slept = [int(seconds) for seconds in SLEEP.findall(command)]
    return sum(slept) if slept else None


@rule("grace-shorter-than-pre-stop")
def grace_shorter_than_pre_stop(view: ClusterView) -> Iterator[Problem]:
    """Every pod's termination grace period is longer than its preStop sleep, which counts against that
    period."""
    for pod in view.pods:
        grace = number(pod.spec, "terminationGracePeriodSeconds")
        grace = DEFAULT_GRACE_SECONDS if grace is None else grace
        for container in pod.containers:
            slept = pre_stop_seconds(container)
            if slept is not None and slept >= grace:
                message = (
                    f"the preStop hook of {container.name} sleeps for {slept} s, which uses up the grace "
                    f"period of {grace} s, so the process would be killed during a request. Raise the "
                    "grace period to cover the sleep and the time to finish requests."
                )
                yield pod.owner, f"{pod.spec_field}.terminationGracePeriodSeconds", message


NEEDED: Final = ("cpu", "memory")
NANO: Final = 10**9


@rule("requests-missing")
def requests_missing(view: ClusterView) -> Iterator[Problem]:
    """Every container requests CPU and memory, which the scheduler and the HPA depend on."""
    for pod, container in view.containers():
        requests = mapping(container.spec, "resources", "requests")
        for resource in NEEDED:
            if resource not in requests and container.role != "ephemeral":
                message = f"container {container.name} has no {resource} request. Set one."
                yield pod.owner, f"{container.field}.resources.requests.{resource}", message


@rule("memory-limit-missing")
def memory_limit_missing(view: ClusterView) -> Iterator[Problem]:
    """Every container has a memory limit, so that a leak kills only that container and not its node."""
    for pod, container in view.containers():
        limits = mapping(container.spec, "resources", "limits")
        if "memory" not in limits and container.role != "ephemeral":
            message = f"container {container.name} has no memory limit. Set one."
            yield pod.owner, f"{container.field}.resources.limits.memory", message


@rule("limit-below-request")
def limit_below_request(view: ClusterView) -> Iterator[Problem]:
    """No container's limit is less than its request."""
    for pod, container in view.containers():
        limits = mapping(container.spec, "resources", "limits")
        for resource, wanted in mapping(container.spec, "resources", "requests").items():
            low, high = _nano(wanted), _nano(limits.get(resource))
            if low is not None and high is not None and high < low:
                message = f"the limit {limits[resource]} is below the request {wanted}. Raise the limit."
                yield pod.owner, f"{container.field}.resources.limits.{resource}", message


@rule("quota-too-small")
def quota_too_small(view: ClusterView) -> Iterator[Problem]:
    """Every ResourceQuota has capacity for its namespace's pods at their HPAs' maxReplicas, plus one pod for
    each rolling update."""
    counts = _counts(view)
    for identity, manifest in view.of("ResourceQuota"):
        hard = mapping(manifest, "spec", "hard")
        if mapping(manifest, "spec", "scopeSelector") or "scopes" in mapping(manifest, "spec"):
            continue
        pods = [pod for pod in view.pods if pod.namespace == identity.namespace]
        for name, allowed in hard.items():
            most = _nano(allowed)
            needed = _needed(name, pods, counts)
            if most is not None and needed is not None and needed > most:
                wanted = quantity.Quantity(nano=needed, binary=name.endswith("memory")).rounded_up()
                message = (
                    f"the quota of {allowed} is less than the {wanted} that the namespace's workloads need "
                    "at their maximum scale, so some pods would be rejected. Raise the quota, or lower the "
                    "HPA's maxReplicas."
                )
                yield identity, f"spec.hard[{name}]", message


def _counts(view: ClusterView) -> dict[ObjectId, int]:
    counts: dict[ObjectId, int] = {}
    for pod in view.pods:
        if pod.owner.kind in ("Deployment", "StatefulSet", "ReplicaSet", "Rollout"):
            replicas = number(view.by_id[pod.owner], "spec", "replicas")
            counts[pod.owner] = 1 if replicas is None else replicas
        elif not pod.long_running:
            counts[pod.owner] = 1
        if is_consensus(pod):
            counts[pod.owner] = voters(view) or counts[pod.owner]
    for identity, manifest in view.of(HPA):
        target = template_owner(view, scale_target(identity, manifest))
        if target in counts:
            counts[target] = number(manifest, "spec", "maxReplicas") or counts[target]
    for owner in counts:
        if owner.kind in ("Deployment", "Rollout"):
            counts[owner] += 1
    return counts


def _needed(name: str, pods: list[PodTemplate], counts: dict[ObjectId, int]) -> int | None:
    if name in ("pods", "count/pods"):
        return NANO * sum(counts.get(pod.owner, 0) for pod in pods)
    side, _, resource = name.rpartition(".")
    side = side or "requests"
    if side not in ("requests", "limits") or resource not in NEEDED:
        return None
    return sum(counts.get(pod.owner, 0) * _of_pod(pod, side, resource) for pod in pods)


def _of_pod(pod: PodTemplate, side: str, resource: str) -> int:
    running = started = 0
    for container in pod.containers:
        amount = _nano(mapping(container.spec, "resources", side).get(resource)) or 0
        if container.role in ("main", "sidecar"):
            running += amount
        elif container.role == "init":
            started = max(started, amount)
    return max(running, started)


def _nano(value: object) -> int | None:
    """The amount in billionths, None if it is no quantity."""
    try:
        return quantity.parse(str(value)).nano
    except ValueError:
        return None
