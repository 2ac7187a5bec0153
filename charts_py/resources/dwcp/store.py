"""Generate the replica store: the one agent per region that saves incoming data on a persistent volume.

The node agents forward connections to it without terminating TLS, so it uses the same certificate.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import host_certificates
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands, shutdown_timing
from charts_py.contract.region import Region
from charts_py.resources import certificates, pods, volumes
from charts_py.resources.dwcp import agent_pod
from charts_py.resources.monitoring import traces
from charts_py.resources.nodes import spot
from charts_py.resources.objects import manifest

COMPONENT: Final = "store"

_object: Final = partial(manifest, namespace=names.NAMESPACE, app=names.DWCP_STORE, component=COMPONENT)

ARGUMENTS: Final = (
    *commands.role_arguments("network"),
    "--token-file",
    f"{commands.AGENT_TOKEN_MOUNT}/{names.DWCP_TOKEN_KEY}",
    "--grace",
    str(shutdown_timing.STORE_DRAIN_SECONDS),
)


def manifests(region: Region) -> list[Manifest]:
    """Return the objects of the replica store.

    It has no disruption budget, because a budget for a single pod would block every drain of its node
    indefinitely. Transfers wait until the pod has been rescheduled.
    """
    # A headless Service includes the pod while it drains, so that the pod can tell senders to retry.
    service = pods.service_spec(names.DWCP_STORE, *ports.CONTAINER_PORTS[names.DWCP_STORE], headless=True)
    return [
        _object("v1", "ServiceAccount", names.DWCP_STORE, automountServiceAccountToken=False),
        *certificates.for_requests(region, *host_certificates(region), component=COMPONENT),
        _object("v1", "Service", names.DWCP_STORE, spec=service),
        _stateful_set(region),
    ]


def _stateful_set(region: Region) -> Manifest:
    """Return the StatefulSet. It omits `replicas`, which defaults to 1.

    Argo CD therefore leaves the replica store stopped while its volume is restored.
    """
    spec = volumes.stateful_set_spec(
        region,
        names.DWCP_STORE,
        _pod(region),
        region.store.volume,
        component=COMPONENT,
        service=names.DWCP_STORE,
        pvc_name=names.DWCP_DATA,
        file_system=region.store.file_system,
    )
    return _object("apps/v1", "StatefulSet", names.DWCP_STORE, version=region.version, spec=spec)


def _pod(region: Region) -> dict[str, Any]:
    hosts = _host_certificate_volumes(region)
    variable = {"name": commands.HOSTS_VARIABLE, "value": commands.HOSTS_MOUNT}
    # Mount the whole directory, so that the pod sees renewed certificates.
    mount = {"name": _HOSTS_VOLUME, "mountPath": commands.HOSTS_MOUNT, "readOnly": True}
    container = agent_pod.container(
        region,
        arguments=list(ARGUMENTS),
        ports=pods.container_ports(names.DWCP_STORE),
        resources=region.store.resources.manifest(),
        environment=(*([variable] if hosts else []), *traces.environment(region, names.DWCP_STORE)),
        mounts=(agent_pod.TOKEN_MOUNT, *([mount] if hosts else [])),
    )
    return pods.spec(
        container,
        account=names.DWCP_STORE,
        priority=names.PRIORITY_CRITICAL,
        grace_seconds=shutdown_timing.STORE_GRACE_SECONDS,
        security=agent_pod.security_fields(region),
        affinity=spot.excluding_affinity(region.cloud) or None,
        volumes=agent_pod.volumes(agent_pod.token_volume(optional=False), *hosts),
    )


_HOSTS_VOLUME: Final = "hosts"


def host_certificate_annotations(region: Region) -> dict[str, str]:
    """Return the annotation that has the operator issue the host certificates, or {} with cert-manager."""
    if region.security.certificates == "cert-manager":
        return {}
    return {labels.ISSUE_FOR_HOSTS: names.DWCP_HOSTS}


def _host_certificate_volumes(region: Region) -> list[dict[str, Any]]:
    """Return the optional volume from which the replica store gives each host its certificate.

    The operator keeps all host certificates in one Secret, so adding a host does not restart the pod.
    cert-manager creates one Secret per host.
    """
    if region.security.certificates != "cert-manager":
        return [pods.secret_volume(_HOSTS_VOLUME, names.DWCP_HOSTS, optional=True)]
    sources = [_host_secret_source(host.name) for host in region.store.hosts]
    return (
        [{"name": _HOSTS_VOLUME, "projected": {"defaultMode": 0o440, "sources": sources}}] if sources else []
    )


def _host_secret_source(host: str) -> dict[str, Any]:
    items = [{"key": file, "path": names.host_file(host, file)} for file in names.TLS_FILES]
    return {"secret": {"name": names.host_secret(host), "optional": True, "items": items}}
