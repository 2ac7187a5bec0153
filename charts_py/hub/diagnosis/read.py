"""Read an Application's objects from its region, and diagnose them. Secrets are never read."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Final

from charts_py import contexts
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.hub.application import LiveApplication
from charts_py.hub.diagnosis.causes import find_causes
from charts_py.hub.diagnosis.ownership import Resource, listed_resources, owned_objects
from charts_py.hub.diagnosis.pods import crashed_container, with_architecture
from charts_py.hub.diagnosis.result import Cause, Diagnosis
from charts_py.kubectl import ApiResponse

Get = Callable[[str], ApiResponse]

_CONCURRENT_REQUESTS: Final = 32
"""A region can be far away, so most Applications should need only one round of requests."""


@dataclass(frozen=True)
class _Query:
    api: str
    kind: str
    plural: str = ""
    """Empty for a custom resource, whose plural comes from API discovery."""
    namespace: str = ""
    selector: str = ""


_ALWAYS: Final = (
    _Query("/api/v1", "Pod", "pods"),
    _Query("/api/v1", "PersistentVolumeClaim", "persistentvolumeclaims"),
    _Query("/apis/apps/v1", "ReplicaSet", "replicasets"),
    _Query("/api/v1", "Event", "events", selector="type=Warning"),
    _Query("/api/v1", "Event", "events", selector="type=Normal,involvedObject.kind=PersistentVolumeClaim"),
)
_CREATED_BY_OPERATORS: Final = (
    _Query("/api/v1", "Service", "services"),
    _Query("/apis/apps/v1", "Deployment", "deployments"),
    _Query("/apis/apps/v1", "StatefulSet", "statefulsets"),
    _Query("/apis/apps/v1", "DaemonSet", "daemonsets"),
    _Query("/apis/batch/v1", "Job", "jobs"),
)
_OTHERS: Final = (
    _Query("/apis/networking.k8s.io/v1", "Ingress", "ingresses"),
    _Query("/apis/autoscaling/v2", "HorizontalPodAutoscaler", "horizontalpodautoscalers"),
)
_BUILT_IN: Final = {query.kind: query for query in (*_ALWAYS, *_CREATED_BY_OPERATORS, *_OTHERS)}

_WITHOUT_HEALTH: Final = ("PrometheusRule", "ServiceMonitor", "PodMonitor", "AnalysisTemplate")


def inspected_resources(application: LiveApplication) -> list[Resource]:
    """Return the Application's objects that can be unhealthy."""
    resources = listed_resources(application)
    return [each for each in resources if each.kind in _BUILT_IN or _is_custom_with_health(each)]


def _is_custom_with_health(resource: Resource) -> bool:
    if resource.kind in _WITHOUT_HEALTH or resource.group.endswith((".k8s.io", ".istio.io")):
        return False
    return "." in resource.group


def undiagnosed(application: LiveApplication, context: str, error: str | None) -> Diagnosis:
    """Return the commands with which the user can inspect the region instead."""
    commands = []
    by_namespace = group_by(inspected_resources(application), lambda each: each.namespace)
    for namespace, resources in sorted(by_namespace.items()):
        if namespace:
            kinds = "pods,pvc,services,events"
            if any(each.kind == "NovaCronRegion" for each in resources):
                kinds = f"novacronregions,{kinds}"
            commands.append(_kubectl(context, "get", kinds, "-n", namespace))
        elif len(by_namespace) == 1:
            names = [f"{each.kind}.{each.group}/{each.name}" for each in resources]
            commands.append(_kubectl(context, "describe", *names))
    return Diagnosis(region=application.region, context=context, error=error, commands=commands)


def diagnose(application: LiveApplication, context: str, get: Get) -> Iterator[Diagnosis]:
    """Yield a diagnosis, and then refine it from logs, which a broken node can take long to serve.

    A failed request becomes the `error` of the diagnosis.
    """
    resources = inspected_resources(application)
    objects: list[Manifest] = []
    error = None
    with ThreadPoolExecutor(_CONCURRENT_REQUESTS) as pool:
        for request in [pool.submit(_list, get, query) for query in _queries(resources)]:
            try:
                objects += request.result()
            except UserError as problem:
                error = error or " ".join(str(problem).split())

    owned = owned_objects(application, objects)
    if not owned and not error and any(each.is_synced for each in resources):
        error = f"context {context} has no objects of this Application; check that it is the region's cluster"
    causes = find_causes(owned, [each for each in objects if each["kind"] == "Event"])
    # The operator's conditions suggest commands such as `kubectl delete pvc`, and cannot know the context.
    causes = [replace(cause, message=contexts.in_advice(cause.message, context)) for cause in causes]

    diagnosis = undiagnosed(application, context, error)
    if causes and not error:
        diagnosis = replace(diagnosis, commands=[])
    # Only a health check knows what the status of a custom resource means.
    unhealthy = [] if causes else _unhealthy_custom_resources(application)
    diagnosis = replace(
        diagnosis,
        causes=[*causes, *map(_health_cause, unhealthy)],
        commands=[*(_describe(context, each) for each in unhealthy[:1]), *diagnosis.commands],
    )
    yield diagnosis
    yield _with_crash_logs(diagnosis, owned, get)


def _unhealthy_custom_resources(application: LiveApplication) -> list[Resource]:
    custom = (each for each in listed_resources(application) if each.group and each.kind not in _BUILT_IN)
    return [each for each in custom if each.health in ("Degraded", "Progressing", "Suspended", "Unknown")]


def _health_cause(resource: Resource) -> Cause:
    message = " ".join(resource.health_message.split()) or "Argo CD's health check does not pass"
    return Cause(
        kind=resource.kind,
        namespace=resource.namespace,
        name=resource.name,
        reason=resource.health,
        message=message,
    )


def _describe(context: str, resource: Resource) -> str:
    namespace = ("-n", resource.namespace) if resource.namespace else ()
    return _kubectl(context, "describe", f"{resource.kind}.{resource.group}/{resource.name}", *namespace)


def _queries(resources: Sequence[Resource]) -> list[_Query]:
    queries: list[_Query] = []
    for namespace, members in group_by(resources, lambda each: each.namespace).items():
        needed = list(_ALWAYS) if namespace else []
        for resource in members:
            if _is_custom_with_health(resource):
                needed.append(_Query(f"/apis/{resource.group}/{resource.version}", resource.kind))
                needed += _CREATED_BY_OPERATORS if namespace else ()
            else:
                needed.append(_BUILT_IN[resource.kind])
        queries += [replace(query, namespace=namespace) for query in dict.fromkeys(needed)]
    return queries


def _list(get: Get, query: _Query) -> list[Manifest]:
    plural = query.plural or _discover_plural(get, query)
    if not plural:
        return []
    scope = f"/namespaces/{query.namespace}" if query.namespace else ""
    body = _body(get(f"{query.api}{scope}/{plural}?fieldSelector={query.selector}"))
    return [{**item, "kind": query.kind} for item in mappings(body, "items")]


def _discover_plural(get: Get, query: _Query) -> str:
    for entry in mappings(_body(get(query.api)), "resources"):
        if entry.get("kind") == query.kind and "/" not in text(entry, "name"):
            return text(entry, "name")
    return ""


def _body(response: ApiResponse) -> object:
    if not response.ok and response.status != HTTPStatus.NOT_FOUND:
        raise UserError(text(response.body, "message") or f"the server responded with {response.status}")
    return response.body


def _with_crash_logs(diagnosis: Diagnosis, owned: Sequence[Manifest], get: Get) -> Diagnosis:
    """Add the command for each crashed container's log. Often only that log shows a wrong architecture."""
    pods = {}
    for item in owned:
        if item["kind"] == "Pod":
            pods[item["metadata"]["namespace"], item["metadata"]["name"]] = item

    causes = []
    commands = list(diagnosis.commands)
    for cause in diagnosis.causes:
        container = crashed_container(pods[cause.namespace, cause.name]) if cause.kind == "Pod" else {}
        if not container:
            causes.append(cause)
            continue
        name = text(container, "name")
        # While a container waits for its restart, the kubelet serves the log of its last run.
        log = "" if mapping(container, "state", "running") else _last_log_line(get, cause, name)
        causes.append(with_architecture(cause, container, log))
        commands.append(_kubectl(diagnosis.context, "logs", cause.name, "-c", name, "-n", cause.namespace))
    return replace(diagnosis, causes=causes, commands=commands)


def _last_log_line(get: Get, pod: Cause, container: str) -> str:
    path = f"/api/v1/namespaces/{pod.namespace}/pods/{pod.name}/log"
    try:
        return text(_body(get(f"{path}?container={container}&tailLines=1&limitBytes=1024")), "message")
    except UserError:
        return ""  # Many users may list pods but not read their logs.


def _kubectl(context: str, *arguments: str) -> str:
    return shlex.join(["kubectl", "--context", context, *arguments])
