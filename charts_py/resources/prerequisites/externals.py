"""List the objects that a region's manifests refer to but do not contain, each with its owner."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import certificates
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Issuer
from charts_py.resources import redis, volumes
from charts_py.resources.api import api
from charts_py.resources.certificates import ISSUER_GROUP
from charts_py.resources.monitoring import monitoring, traces
from charts_py.resources.network import dns
from charts_py.resources.network import policies as network_policies
from charts_py.resources.nodes import cluster_autoscaler, nodes
from charts_py.resources.postgresql import postgresql
from charts_py.resources.vms import vms


def externals(region: Region) -> tuple[ExternalObject, ...]:
    """Return the objects that the region's manifests depend on, and those that `existing` lists.

    The result is sorted and has no duplicates. It omits the Secrets that the External Secrets Operator
    fetches.
    """
    dependencies = tuple(sorted(_with_existing(region, _all_dependencies(region))))
    if region.secrets is None:
        return dependencies
    others = [each for each in dependencies if each.content is None]
    if (store := region.secrets.store) is not None:
        kind = "ClusterSecretStore.external-secrets.io"
        others.append(ExternalObject.create(kind, store, "the administrator of your secret store"))
    return tuple(sorted(others))


def user_provided_secrets(region: Region) -> tuple[ExternalObject, ...]:
    if not region.runtime:
        return ()
    dependencies = _with_existing(region, (*_all_dependencies(region), _API_TOKENS))
    return tuple(each for each in dependencies if each.content is not None)


def _with_existing(region: Region, dependencies: Iterable[ExternalObject]) -> Iterator[ExternalObject]:
    """Yield `dependencies` and the objects in `existing`, whose owners also provide their content."""
    owners = {ObjectId.read(text): owner for text, owner in region.existing.items()}
    for dependency in dependencies:
        owner = owners.pop(dependency.identity, None)
        yield dependency if owner is None else replace(dependency, owner=owner, content=None)
    for identity, owner in owners.items():
        if identity is not None:
            yield ExternalObject(**vars(identity), owner=owner, needed=False)


_API_TOKENS: Final = ExternalObject.secret(names.API_TOKENS, "you, with the API's tokens")
"""Without this Secret, the API runs but authenticates no client."""


def _all_dependencies(region: Region) -> tuple[ExternalObject, ...]:
    if not region.runtime:
        return ()
    dependencies = {
        *network_policies.externals(region),
        *volumes.externals(region),
        *certificates.operator_issued_secrets(region),
        *monitoring.externals(region),
        *postgresql.externals(region),
        *redis.externals(region),
        *nodes.externals(region),
        *vms.externals(region),
        *required_issuers(region),
        *_platform_dependencies(region),
        *_pull_secrets(region),
    }
    return tuple(sorted(dependencies))


def _platform_dependencies(region: Region) -> Iterator[ExternalObject]:
    host, mesh = region.api.host, region.service_mesh
    if region.dwcp.enabled:
        yield ExternalObject.create(
            "Secret", names.DWCP_TOKEN, certificates.OPERATOR, namespace=names.NAMESPACE
        )
    if region.backup.enabled:
        yield ExternalObject.create("Namespace", names.VELERO_NAMESPACE, "Velero")
    if mesh.enabled:
        yield ExternalObject.create("Namespace", names.ISTIO_NAMESPACE, "Istio")
    if mesh.enabled and host is not None and (region.dns is None or region.dns.issuer is None):
        # A gateway reads its certificate from the namespace of its pods, not that of the Gateway object.
        yield ExternalObject.secret(
            mesh.gateway_secret,
            f"you, with the certificate for {' and '.join(dns.api_hosts(region).values())}",
            *("tls.crt", "tls.key"),
            namespace=names.ISTIO_NAMESPACE,
            type="kubernetes.io/tls",
        )
    # Karmada collects its own metrics
    if api.scales_by_requests(region) and region.federation is None:
        yield ExternalObject.create(
            "APIService.apiregistration.k8s.io",
            "v1beta1.custom.metrics.k8s.io",
            f"the Prometheus Adapter, with a rule for {api.REQUESTS_METRIC}",
        )
    if region.api.is_judged:  # Argo Rollouts queries Prometheus
        namespace = region.monitoring.namespace
        yield ExternalObject.create(
            "Service", names.PROMETHEUS_SERVICE, "the monitoring stack", namespace=namespace
        )


def _pull_secrets(region: Region) -> Iterator[ExternalObject]:
    pods = region.pods
    in_namespace = {
        names.NAMESPACE: (pods, pods.api, pods.consensus, pods.agent, pods.store),
        names.SYSTEM_NAMESPACE: (pods, pods.operator),
        **({names.KUBE_NAMESPACE: (pods,)} if cluster_autoscaler.manifests(region) else {}),
        **({region.monitoring.namespace: (pods,)} if traces.runs_jaeger(region) else {}),
        **({names.DRILL_NAMESPACE: (pods, pods.operator)} if region.drill is not None else {}),
        **{each.select.namespace: (pods,) for each in region.vms or ()},
    }
    owner, kind = "you, with the image registry's credentials", "kubernetes.io/dockerconfigjson"
    for namespace, additions in in_namespace.items():
        for name in {name for each in additions for name in each.image_pull_secrets}:
            yield ExternalObject.secret(name, owner, ".dockerconfigjson", namespace=namespace, type=kind)


def required_issuers(region: Region) -> Iterator[ExternalObject]:
    internal = region.security.issuer if region.security.certificates == "cert-manager" else None
    public = region.dns.issuer if region.dns is not None and region.service_mesh.enabled else None
    if internal is not None:
        yield _issuer(internal, names.NAMESPACE, "the administrator of the platform's CA")
    if public is not None:
        issuer = _issuer(public, names.ISTIO_NAMESPACE, "the administrator of your public certificates")
        # Without `api.host`, only the app's calls of `expose` refer to it.
        yield replace(issuer, needed=region.api.host is not None)


def _issuer(issuer: Issuer, namespace: str, owner: str) -> ExternalObject:
    issuer_namespace = namespace if issuer.kind == "Issuer" else ""
    return ExternalObject.create(
        f"{issuer.kind}.{ISSUER_GROUP}", issuer.name, owner, namespace=issuer_namespace
    )
