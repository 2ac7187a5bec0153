"""Test whether the API server can reach the admission webhooks that the sync depends on.

For each webhook that rejects requests while it is unreachable, the probe creates one matching object with a
server-side dry run. Nothing in the cluster changes.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from typing import Final

from charts_py.contract import selectors
from charts_py.contract.accessors import entries, integer, mapping, mappings, string_map, string_set, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.scheduling import Object
from charts_py.contract.settings.compute import compute
from charts_py.doctor import results
from charts_py.doctor.served_kinds import ServedKinds
from charts_py.doctor.workloads import Workload
from charts_py.kubectl import MAX_CONCURRENT_REQUESTS, Kubectl, RequestFailedError
from charts_py.resources import pods
from charts_py.resources.prerequisites.prerequisites import AccessDenied, Prerequisite
from charts_py.review.fleet.dry_run import FALLBACK_NAMESPACE

_CONFIGURATION_PATHS: Final = (
    "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations",
    "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
)
_NAMESPACES_PATH: Final = "/api/v1/namespaces"
PATHS: Final = (*_CONFIGURATION_PATHS, _NAMESPACES_PATH)

NAME: Final = "admission webhooks"

_FAILED_CALL: Final = re.compile(r'failed calling webhook "([^"]+)": (.*)')


@dataclass(frozen=True, eq=False)
class _Sample:
    manifest: Manifest
    plural: str
    path: str
    namespace_labels: Mapping[str, str] | None
    """None for a cluster-scoped object other than a Namespace."""


def probe_webhooks(
    kubectl: Kubectl,
    kinds: ServedKinds,
    manifests: Sequence[Manifest],
    workloads: Sequence[Workload],
    responses: Mapping[str, object],
) -> Iterator[Prerequisite]:
    if any(isinstance(responses[path], AccessDenied) for path in PATHS):
        yield results.denied(NAME, "namespaces and webhook configurations")
        return
    samples = list(_samples([*manifests, *map(_sample_pod, workloads)], kinds, responses[_NAMESPACES_PATH]))
    webhooks: dict[str, Object] = {}
    chosen: dict[str, _Sample] = {}
    for path in _CONFIGURATION_PATHS:
        for _, webhook in entries(responses[path], "items[].webhooks[]"):
            webhooks[webhook["name"]] = webhook
            sample = next((each for each in samples if _intercepts(webhook, each)), None)
            if sample and webhook.get("failurePolicy") != "Ignore":
                chosen[webhook["name"]] = sample
    with ThreadPoolExecutor(MAX_CONCURRENT_REQUESTS) as pool:
        errors = dict(zip(chosen, pool.map(partial(_dry_run, kubectl), chosen.values()), strict=True))

    problems = {}
    for name, error in errors.items():
        # The request may have failed at an earlier webhook than the one that it was meant for.
        if failure := _FAILED_CALL.search(error):
            advice = _advice(kubectl, webhooks.get(failure[1], {}))
            problems[failure[1]] = results.failed(f"webhook {failure[1]}", failure[2], advice)
        elif error and f'"{name}" denied the request' not in error:
            advice = "run `novacron dry-run` with an account that may create the region's objects"
            problems.setdefault(name, results.unknown(f"webhook {name}", f"not tested: {error}", advice))
    yield from problems.values() or [results.passed(NAME, f"{len(chosen)} tested")]


def _sample_pod(workload: Workload) -> Manifest:
    """Return a pod with the workload's labels that needs no ServiceAccount or PriorityClass of the region."""
    container = pods.container("probe", "probe", resources=compute("10m", "64Mi").manifest())
    for real in mappings(workload.pod.spec, "containers")[:1]:
        container["image"] = real.get("image", container["image"])
    metadata = {
        "name": workload.owner.name,
        "namespace": workload.pod.namespace,
        "labels": workload.pod.labels,
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pods.spec(container)}


def _samples(manifests: Sequence[Manifest], kinds: ServedKinds, namespace_list: object) -> Iterator[_Sample]:
    """Yield the objects whose kind the cluster serves, each in a namespace that exists."""
    namespaces = {}
    for each in mappings(namespace_list, "items"):
        namespaces[text(each, "metadata", "name")] = string_map(each, "metadata", "labels")
    for manifest in manifests:
        resource = kinds.resource(manifest)
        if resource is None:
            continue
        metadata = dict(manifest["metadata"])
        if resource.namespaced and metadata.get("namespace") not in namespaces:
            metadata["namespace"] = FALLBACK_NAMESPACE
        namespace_labels = namespaces.get(text(metadata, "namespace"))
        if manifest["kind"] == "Namespace":
            namespace_labels = string_map(metadata, "labels")
        sample = {**manifest, "metadata": metadata}
        yield _Sample(sample, resource.plural, kinds.collection_path(sample), namespace_labels)


def _intercepts(webhook: Object, sample: _Sample) -> bool:
    if not selectors.matches(
        mapping(webhook, "objectSelector"), string_map(sample.manifest, "metadata", "labels")
    ):
        return False
    namespace_selector = mapping(webhook, "namespaceSelector")
    if sample.namespace_labels is not None and not selectors.matches(
        namespace_selector, sample.namespace_labels
    ):
        return False
    request = {
        "operations": "CREATE",
        "apiGroups": ObjectId.of(sample.manifest).group,
        "resources": sample.plural,
    }
    return any(
        all(string_set(rule, field) & {value, "*", "*/*"} for field, value in request.items())
        for rule in mappings(webhook, "rules")
    )


def _dry_run(kubectl: Kubectl, sample: _Sample) -> str:
    """Return the API server's error, or "" if the object passed admission."""
    try:
        kubectl.create(f"{sample.path}?dryRun=All", sample.manifest)
    except RequestFailedError as error:
        return "" if "(AlreadyExists)" in str(error) else str(error)
    return ""


def _advice(kubectl: Kubectl, webhook: Object) -> str:
    reference = mapping(webhook, "clientConfig", "service")
    if not reference:
        return "start the webhook's server, and let the control plane connect to it"
    namespace, name = reference["namespace"], reference["name"]
    port = integer(reference, "port", default=443)
    service = kubectl.get(f"{_NAMESPACES_PATH}/{namespace}/services/{name}")
    target = next(
        (each["targetPort"] for each in mappings(service, "spec", "ports") if each["port"] == port), port
    )
    return (
        f"check that `kubectl describe service {name} -n {namespace}` lists endpoints, and allow their port "
        f"{target} from the control plane in the nodes' firewall or security group"
    )
