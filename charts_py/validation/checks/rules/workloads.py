"""Rules for the dependencies of a workload: its ServiceAccount, volumes, ports, selectors and Service."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract import labels, selectors
from charts_py.contract.access.ports import CONTAINER_PORTS
from charts_py.contract.accessors import mapping, text, texts, value_at, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import object_id
from charts_py.contract.workload_kinds import ROLLED_OUT
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import CONTAINERS
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation
from charts_py.validation.checks.rules.network import service_selector


@rule("service-account-missing", RuleSeverity.ERROR)
def service_account_missing(view: ClusterView) -> Iterator[Finding]:
    """Every pod runs as a ServiceAccount that exists in its namespace."""
    for pod in view.referring_pods:
        field = f"{pod.spec_field}.serviceAccountName"
        yield from view.check_reference(
            pod.owner, field, "ServiceAccount", pod.namespace, pod.service_account
        )


@rule("volume-missing", RuleSeverity.ERROR, refused=True, per_object=True)
def volume_missing(view: ClusterView) -> Iterator[Finding]:
    """Every volume mount names a volume of the pod or a volumeClaimTemplate of its StatefulSet."""
    for pod in view.pods:
        volumes = [text(name) for _, name in walk(pod.spec, "volumes[].name")]
        if pod.owner.kind == "StatefulSet":
            pvc_templates = walk(view.by_id[pod.owner], "spec.volumeClaimTemplates[].metadata.name")
            volumes += [text(name) for _, name in pvc_templates]
        for field, name in walk(pod.spec, f"{CONTAINERS}.volumeMounts|volumeDevices[].name", pod.spec_field):
            if text(name) not in volumes:
                problem = f"the pod has no volume {text(name)!r}{suggest(text(name), volumes)}"
                fix = "add the volume or correct the name"
                yield violation(pod.owner, field, problem, fix, missing=text(name), candidates=volumes)


_ACTION: Final = "httpGet|tcpSocket|grpc.port"
HANDLERS: Final = f"livenessProbe|readinessProbe|startupProbe.{_ACTION} lifecycle.postStart|preStop.{_ACTION}"


@rule("probe-port-missing", RuleSeverity.STYLE, per_object=True)
def probe_port_missing(view: ClusterView) -> Iterator[Finding]:
    """Every probe and lifecycle handler uses a port that its container declares."""
    for pod, container in view.containers():
        for field, port in walk(container.spec, HANDLERS, container.field):
            if port is None or any(port in declared[:2] for declared in container.ports):
                continue
            ports = ", ".join(f"{n} ({number})" for n, number, _ in container.ports) or "none"
            problem = f"container {container.name} declares no port {port}; it declares {ports}"
            fix = "use one of these or declare the port"
            yield violation(pod.owner, field, problem, fix, missing=port)


@rule("workload-selector-mismatch", RuleSeverity.ERROR, refused=True, per_object=True)
def workload_selector_mismatch(view: ClusterView) -> Iterator[Finding]:
    """Every workload's selector matches the labels of its own pod template."""
    for identity, manifest in view.of_kinds(" ".join(ROLLED_OUT)):
        selector = mapping(manifest, "spec", "selector")
        pod = view.template_of(identity)
        if pod is not None and (selectors.is_empty(selector) or not selectors.matches(selector, pod.labels)):
            problem = (
                f"the selector is {selectors.render(selector)}, but the template's labels are "
                f"{selectors.render(selectors.from_labels(pod.labels))}, so the API server rejects the object"
            )
            fix = "add every label of the selector to the template"
            rejected = selectors.render(selector), *pod.labels.values()
            yield violation(identity, "spec.selector", problem, fix, rejected=rejected)


@rule("affinity-selects-nothing", RuleSeverity.REFERENCE)
def affinity_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every pod affinity or anti-affinity term matches existing pods."""
    for pod in view.pods:
        for field, term in walk(pod.spec, AFFINITIES, pod.spec_field):
            selector = mapping(term, "labelSelector")
            namespaces = _term_namespaces(view, term, pod.namespace)
            if not view.selects(selector, namespaces):
                query = selectors.render(selector)
                scope = "any namespace" if namespaces is None else ", ".join(namespaces)
                problem = f"no pod in {scope} matches {query}"
                fix = "correct the selector, or remove the affinity term"
                others = [other.owner for other in view.matching_pods({}, namespaces) if other is not pod]
                field = f"{field}.labelSelector"
                yield violation(pod.owner, field, problem, fix, missing=query, candidates=others)


def _term_namespaces(view: ClusterView, term: object, own_namespace: str) -> list[str] | None:
    """Return the namespaces in which an affinity term looks for pods, or None for all."""
    listed = texts(term, "namespaces")
    if value_at(term, "namespaceSelector") is None:
        return listed or [own_namespace]
    selector = mapping(term, "namespaceSelector")
    return None if selectors.is_empty(selector) else sorted({*listed, *view.namespaces_matching(selector)})


_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution[]"
_PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution[].podAffinityTerm"
_AFFINITY_TYPES: Final = "affinity.podAffinity|podAntiAffinity"
AFFINITIES: Final = f"{_AFFINITY_TYPES}.{_REQUIRED} {_AFFINITY_TYPES}.{_PREFERRED}"
REQUIRED_AFFINITY: Final = f"affinity.podAffinity.{_REQUIRED}"
"""Only such a term leaves a pod unschedulable if it matches nothing."""


@rule("topology-spread-selects-nothing", RuleSeverity.REFERENCE, per_object=True)
def topology_spread_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every topology spread constraint selects the pods of its own template."""
    for pod in view.pods:
        path = "topologySpreadConstraints[].labelSelector"
        for field, value in walk(pod.spec, path, pod.spec_field):
            selector = mapping(value)
            if selectors.is_empty(selector) or not selectors.matches(selector, pod.labels):
                problem = (
                    f"the selector {selectors.render(selector)} does not match this workload's pods, so they "
                    "are not spread"
                )
                fix = "select the template's own labels"
                yield violation(pod.owner, field, problem, fix, missing=selectors.render(selector))


@rule("stateful-set-service-missing", RuleSeverity.REFERENCE)
def stateful_set_service_missing(view: ClusterView) -> Iterator[Finding]:
    """Every StatefulSet's serviceName is a headless Service in its namespace that selects its pods."""
    for identity, manifest in view.of_kinds("StatefulSet.apps"):
        name = text(manifest, "spec", "serviceName")
        if not name:
            continue
        service_id = object_id("Service", identity.namespace, name)
        service = view.by_id.get(service_id)
        pod = view.template_of(identity)
        if service is None:
            yield view.missing_object(identity, "spec.serviceName", service_id)
            continue
        if value_at(service, "spec", "clusterIP") != "None":
            message = (
                f"Service {name} is not headless, so the pods get no DNS names. "
                "Recreate the Service with clusterIP None, because that field is immutable."
            )
        elif pod and not selectors.matches(service_selector(service), pod.labels):
            message = f"Service {name} does not select the StatefulSet's pods, so they get no DNS names."
        else:
            continue
        yield violation(identity, "spec.serviceName", message)


@rule("runtime-port-unknown", RuleSeverity.STYLE, per_object=True)
def runtime_port_unknown(view: ClusterView) -> Iterator[Finding]:
    """Project policy: NovaCron's workloads declare only the ports in NovaCron's port table.

    The name, number and protocol must match.
    """
    for pod in view.pods:
        table = CONTAINER_PORTS.get(pod.labels.get(labels.APP, ""))
        if table is None:
            continue
        allowed_ports = {(port.name, port.number, port.protocol) for port in table}
        for container in pod.containers:
            for index, (name, number, protocol) in enumerate(container.ports):
                if (name, number, protocol) not in allowed_ports:
                    allowed = ", ".join(f"{port.name} {port.number}/{port.protocol}" for port in table)
                    problem = f"{name} {number}/{protocol} is not a port of {pod.labels[labels.APP]}"
                    fix = f"use one of {allowed}, as defined in charts_py/contract/access/ports.py"
                    yield violation(pod.owner, f"{container.field}.ports[{index}]", problem, fix)


@rule("runtime-port-missing", RuleSeverity.STYLE, per_object=True)
def runtime_port_missing(view: ClusterView) -> Iterator[Finding]:
    """Project policy: every NovaCron workload declares all of its ports from NovaCron's port table."""
    for pod in view.pods:
        if not pod.long_running:
            continue
        for port in CONTAINER_PORTS.get(pod.labels.get(labels.APP, ""), ()):
            if (port.name, port.number, port.protocol) not in pod.ports:
                problem = (
                    f"no container declares {port.name} {port.number}/{port.protocol}, which other "
                    "components connect to"
                )
                yield violation(pod.owner, f"{pod.spec_field}.containers", problem, "declare the port")
