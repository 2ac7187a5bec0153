"""Check whether a cluster meets a region's prerequisites, given responses from the Kubernetes API. No I/O.

The caller fetches `required_paths` and passes the responses to `check_prerequisites`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Any, Final
from urllib.parse import quote, unquote

from charts_py.contract import labels, names
from charts_py.contract.access.certificates import OPERATOR
from charts_py.contract.accessors import mapping, mappings, text, walk
from charts_py.contract.external import ExternalObject
from charts_py.contract.region import Region
from charts_py.resources.prerequisites import cluster_traits
from charts_py.resources.prerequisites.add_ons import PROVIDER, YOU
from charts_py.resources.prerequisites.cluster_traits import NODES_PATH as NODES_PATH
from charts_py.resources.prerequisites.cluster_traits import VERSION_PATH as VERSION_PATH
from charts_py.resources.prerequisites.externals import externals
from charts_py.resources.prerequisites.region_add_ons import region_add_ons

CILIUM_PATH: Final = f"/api/v1/namespaces/{names.DNS_NAMESPACE}/configmaps/cilium-config"
API_SERVERS_PATH: Final = (
    "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
    "?labelSelector=kubernetes.io%2Fservice-name%3Dkubernetes"
)

REGIONS_PATH: Final = f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}/novacronregions"


CILIUM_MODE: Final = "policyCIDRMatchMode: nodes"
"""The value of the Cilium chart that makes CIDR rules match node addresses."""


@dataclass(frozen=True, kw_only=True)
class AccessDenied:
    """The API server refused to let the caller read a path."""

    reason: str


_V1_GROUPS: Final = frozenset(
    [
        "apps",
        "batch",
        "cert-manager.io",
        "external-secrets.io",
        "networking.k8s.io",
        "policy",
        "rbac.authorization.k8s.io",
        "scheduling.k8s.io",
        "storage.k8s.io",
        "velero.io",
    ]
)

UNAVAILABLE_API: Final = {"status": {"conditions": [{"type": "Available", "status": "False"}]}}
"""The placeholder response for an API that is registered but whose server does not respond."""

LookupResult = Mapping[str, Any] | AccessDenied | None
"""The result of reading one API path. None means that it was not found."""


@dataclass(frozen=True, kw_only=True)
class Prerequisite:
    """The result of one check. The field names are part of the JSON output of `novacron doctor`."""

    name: str
    found: str
    """`yes`, or a description of the problem."""
    ok: bool
    known: bool = True
    """False if the check could not be completed, for example because access was denied."""
    warning: bool = False
    """Whether the problem may resolve itself, as when an autoscaler adds a node. `known` is then false."""
    owner: str
    advice: str


def required_paths(region: Region) -> tuple[str, ...]:
    """Return the API paths whose responses `check_prerequisites` needs."""
    add_on_paths = [path for each in region_add_ons(region) for path in each.paths(region)]
    objects = [api_path(each) for each in required_externals(region)]
    paths = (*cluster_traits.PATHS, CILIUM_PATH, API_SERVERS_PATH, REGIONS_PATH, *add_on_paths, *objects)
    return tuple(dict.fromkeys(paths))


def check_prerequisites(
    region: Region, responses: Mapping[str, LookupResult], managed: Collection[str] = ()
) -> Iterator[Prerequisite]:
    """Yield the result of every check.

    Args:
        responses: The response for each path in `required_paths`.
        managed: The keys of the add-ons that Argo CD installs.
    """
    yield _check_version(region, responses[VERSION_PATH])
    cilium_config = responses[CILIUM_PATH]
    if region.runtime and isinstance(cilium_config, Mapping):
        yield _check_cilium(cilium_config, responses[API_SERVERS_PATH], responses[NODES_PATH])
    if region.add_ons is not None and "istio" in managed and cluster_traits.is_k3s(responses):
        yield _check_istio_on_k3s(region.add_ons.istio.values.get("cni", {}))
    live_regions = mappings(responses[REGIONS_PATH], "items")
    yield from _check_other_regions(region, live_regions)

    # Argo CD installs the add-ons with the first sync. A deployed region, or a restore, needs them now.
    upcoming = () if live_regions or region.backup.recovering else managed
    yield from _check_add_ons(region, responses, upcoming)
    yield from _check_externals(region, responses, upcoming)


def _check_add_ons(
    region: Region, responses: Mapping[str, LookupResult], upcoming: Collection[str]
) -> Iterator[Prerequisite]:
    is_auto_mode = cluster_traits.is_eks_auto_mode(responses)
    for add_on in region_add_ons(region):
        if is_auto_mode and add_on.in_eks_auto_mode:
            continue
        advice = "install it, or let Argo CD sync the add-ons"
        if add_on.is_needed_by_runtime(region):
            by_argocd = ", or set `addOns: {}`" if add_on.key and region.add_ons is None else ""
            advice = f"install it ({add_on.install}){by_argocd}. {add_on.if_missing}"
        of_add_on = {path: responses[path] for path in add_on.paths(region)}
        is_upcoming = (add_on.key or add_on.part_of) in upcoming
        yield _check_responses(add_on.name, of_add_on, add_on.owner, advice, is_upcoming=is_upcoming)


def _check_externals(
    region: Region, responses: Mapping[str, LookupResult], upcoming: Collection[str]
) -> Iterator[Prerequisite]:
    charts = [chart for add_on in region_add_ons(region) if add_on.key in upcoming for chart in add_on.charts]
    chart_namespaces = {chart.namespace for chart in charts} - {names.KUBE_NAMESPACE}
    for item in required_externals(region):
        is_coredns = (item.namespace, item.name) == (names.DNS_NAMESPACE, "coredns")
        if is_coredns and cluster_traits.is_eks_auto_mode(responses):
            continue
        display_name = f"{item.namespace}/{item.name}" if item.namespace else item.name
        advice = "create it before you deploy the region"
        if item.labels:
            pods = ",".join(f"{key}={value}" for key, value in item.labels)
            advice += f". Its pods must have the labels {pods}"
        if item.content is not None:
            advice += f". `novacron secrets {region.path}` lists its keys"
        path = api_path(item)

        is_from_chart = item.kind in _CHART_KINDS and (item.namespace or item.name) in chart_namespaces
        if item.kind == "APIService":
            is_from_chart = "prometheusAdapter" in upcoming
        name = f"{item.kind} {display_name}"
        yield _check_responses(name, {path: responses[path]}, item.owner, advice, is_upcoming=is_from_chart)


_CHART_KINDS: Final = ("DaemonSet", "Deployment", "Namespace", "Service")


def api_path(item: ExternalObject) -> str:
    """Return an external object's API path. A workload is found by its pod labels, as its name can vary."""
    group = f"/apis/{item.group}/v1" if item.group else "/api/v1"
    kind = item.kind.lower()
    plural = f"{kind[:-1]}ies" if kind.endswith("y") else f"{kind}es" if kind.endswith("s") else f"{kind}s"
    namespace = f"/namespaces/{item.namespace}" if item.namespace else ""
    if item.labels and item.kind != "Namespace":
        selector = quote(",".join(f"{key}={value}" for key, value in item.labels), safe="")
        return f"/api/v1{namespace}/pods?labelSelector={selector}"
    return f"{group}{namespace}/{plural}/{item.name}"


def required_externals(region: Region) -> list[ExternalObject]:
    """Return the objects that must exist before the region is deployed.

    This excludes the objects that operators create during the sync, and those whose API version is unknown.
    """
    return [each for each in externals(region) if not _results_from_sync(each) and _is_required(each)]


def _is_required(item: ExternalObject) -> bool:
    if item.needed:
        return True
    # A workload that is only scraped may run in another namespace.
    return not item.labels and (item.group == "" or item.group in _V1_GROUPS)


def _results_from_sync(item: ExternalObject) -> bool:
    is_region_workload = item.namespace == names.NAMESPACE or item.name == names.TRACES_SERVICE
    return item.owner == OPERATOR or (is_region_workload and bool(item.labels))


class _Problem(StrEnum):
    MISSING = "missing"
    NOT_READY = "not ready"


def _check_responses(
    name: str, responses: Mapping[str, LookupResult], owner: str, advice: str, *, is_upcoming: bool
) -> Prerequisite:
    """`is_upcoming` means that Argo CD installs what is missing with the add-ons."""
    for path, response in responses.items():
        if not isinstance(response, AccessDenied) and (problem := _problem(response)):
            found = f"{problem}: {unquote(path)}"
            result = Prerequisite(name=name, found=found, ok=False, owner=owner, advice=advice)
            if is_upcoming and problem is _Problem.MISSING:
                advice = "installs it with the add-ons; run this command again afterwards"
                return replace(result, known=False, warning=True, owner="Argo CD", advice=advice)
            return result

    if denied := [each for each in responses.values() if isinstance(each, AccessDenied)]:
        advice = "check it manually, or use an account that has permission to read it"
        return Prerequisite(
            name=name, found=denied[0].reason, ok=False, known=False, owner=owner, advice=advice
        )
    return Prerequisite(name=name, found="yes", ok=True, owner=owner, advice=advice)


def _problem(response: Mapping[str, Any] | None) -> _Problem | None:
    if response is None:
        return _Problem.MISSING
    objects = response.get("items", [response])
    if not objects:
        return _Problem.MISSING
    return None if any(map(_is_healthy, objects)) else _Problem.NOT_READY


def _is_healthy(obj: Mapping[str, Any]) -> bool:
    """Return whether an object's Ready and Available conditions are true, if it has any."""
    conditions = mappings(obj, "status", "conditions")
    return all(each["status"] == "True" for each in conditions if each["type"] in ("Ready", "Available"))


def _check_version(region: Region, response: LookupResult) -> Prerequisite:
    version_info = response if isinstance(response, Mapping) else {}
    # Cloud providers append a + to the minor version.
    version = f"{version_info.get('major', '?')}.{str(version_info.get('minor', '?')).rstrip('+')}"
    return Prerequisite(
        name="Kubernetes",
        found=version,
        ok=version == region.kubernetes,
        owner=PROVIDER,
        advice=f'the fleet file specifies {region.kubernetes}: set `kubernetes: "{version}"`, or '
        "upgrade the cluster",
    )


def _check_other_regions(region: Region, live_regions: Sequence[Mapping[str, Any]]) -> Iterator[Prerequisite]:
    """Yield a failure for each other region in the cluster, because regions use the same object names."""
    # In a shared cluster, the runtime can belong to another environment.
    owner = next((neighbor for neighbor in region.neighbors if neighbor.runtime), region)
    expected = names.region_application(owner.environment, owner.name, "core")
    for live_region in live_regions:
        name = text(live_region, "metadata", "name") or owner.name
        application = text(live_region, "metadata", "annotations", labels.TRACKING_ID).partition(":")[0]
        if name == owner.name and application in ("", expected):
            continue
        synced_by = f", synced by Application {application}" if application else ""
        yield Prerequisite(
            name="a cluster of its own",
            found=f"the cluster runs region {name}{synced_by}",
            ok=False,
            owner=YOU,
            advice=f"{region.path} would take over that region's objects. This is expected if you renamed "
            "the region; otherwise set a different `cluster` in the fleet file",
        )


def _check_istio_on_k3s(cni_values: Mapping[str, Any]) -> Prerequisite:
    """k3s reads CNI plugins from its own directories."""
    has_directories = any("cniBinDir" in each for each in (cni_values, mapping(cni_values, "cni")))
    ok = has_directories or bool(text(cni_values, "global", "platform"))
    return Prerequisite(
        name="Istio on k3s",
        found="yes" if ok else "the CNI plugin would be installed where k3s does not read it",
        ok=ok,
        owner=YOU,
        advice="set `addOns: {istio: {values: {cni: {global: {platform: k3s}}}}}`",
    )


def _check_cilium(config: Mapping[str, Any], slices: LookupResult, nodes: LookupResult) -> Prerequisite:
    """Check that Cilium lets NovaCron's pods reach API servers that run on the cluster's nodes."""
    servers = {address for _, address in walk(slices, "items[].endpoints[].addresses[]")}
    node_addresses = {address for _, address in walk(nodes, "items[].status.addresses[].address")}
    matches = "nodes" in text(config, "data", "policy-cidr-match-mode")
    known = matches or not any(isinstance(each, AccessDenied) for each in (slices, nodes))
    ok = matches or (known and servers.isdisjoint(node_addresses))
    return Prerequisite(
        name="Cilium",
        found="yes" if ok else f"without {CILIUM_MODE}",
        ok=ok,
        known=known,
        owner=YOU,
        advice=f"set {CILIUM_MODE} in the Cilium chart and restart the Cilium agents. Otherwise Cilium "
        "does not match API servers on nodes by address, and blocks the etcd members and the "
        "operator",
    )
