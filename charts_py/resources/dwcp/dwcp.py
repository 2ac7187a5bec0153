"""The DWCP agents: one on every node, their configuration, and the gateway that other regions dial.

They pass on what arrives there to the region's store, which `dwcp_store` makes.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Any, Final

import yaml

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands, shutdown_timing
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.dwcp import AgentConfig, History, Host, Peer, Recovery, Scrub
from charts_py.contract.settings.workloads import AgentVolume
from charts_py.resources import certificates, pods
from charts_py.resources.dwcp import agent_pod, host_network, peers
from charts_py.resources.dwcp import store as dwcp_store
from charts_py.resources.monitoring import traces
from charts_py.resources.network import dns
from charts_py.resources.objects import manifest
from charts_py.resources.volumes import pvc_spec

COMPONENT: Final = "network"

STORE_ADDRESS: Final = f"{names.DWCP_STORE}:{ports.DWCP_TRANSPORT.number}"
"""Where agents pass connections on to."""

_object: Final = partial(manifest, namespace=names.NAMESPACE, app=names.DWCP, component=COMPONENT)

_Dumper: Any = getattr(yaml, "CSafeDumper", yaml.SafeDumper)


def manifests(region: Region) -> list[Manifest]:
    if not region.dwcp.enabled:
        return []
    return [
        _object("v1", "ServiceAccount", names.DWCP, automountServiceAccountToken=False),
        *certificates.for_app(region, names.DWCP, component=COMPONENT),
        _config_map(_config_text(region)),
        _daemon_set(region),
        _admin_service(),
        _gateway(region),
        *dwcp_store.manifests(region),
    ]


def agent_config(region: Region) -> AgentConfig:
    """What the region's agents are told, the store too."""
    return AgentConfig(
        environment=region.environment,
        region=region.name,
        amst=region.dwcp.amst,
        hde=region.dwcp.hde,
        networking=region.dwcp.networking,
        peers=region.peers,
        hosts=tuple(host.name for host in (*region.store.hosts, *region.vm_hosts)) or None,
        together=_host_groups(region.store.hosts) or None,
        history=region.store.history if region.store.history != History() else None,
        scrub=region.store.scrub if region.store.scrub != Scrub() else None,
        recovery=region.store.recovery if region.store.recovery != Recovery() else None,
    )


def _host_groups(hosts: Sequence[Host]) -> tuple[tuple[str, ...], ...]:
    groups: dict[str, list[str]] = {}
    for host in hosts:
        if host.group is not None:
            groups.setdefault(host.group, []).append(host.name)
    return tuple(tuple(names) for names in groups.values() if len(names) > 1)


def _config_text(region: Region) -> str:
    """Each region is a peer of all others: its lines are made once."""
    config = agent_config(region)
    if not config.peers:
        return _yaml(config)
    before, _, after = _yaml(replace(config, peers=())).partition("\npeers: []\n")
    return f"{before}\npeers:\n{''.join(map(_peer_yaml, config.peers))}{after}"


@cache
def _peer_yaml(peer: Peer) -> str:
    return _yaml([peer])


def _yaml(settings: object) -> str:
    return str(yaml.dump(to_plain_data(settings), Dumper=_Dumper, sort_keys=False, default_flow_style=False))


def _config_map(config: str) -> Manifest:
    return _object("v1", "ConfigMap", names.DWCP_CONFIG, data={names.DWCP_CONFIG_FILE: config})


def _daemon_set(region: Region) -> Manifest:
    return _object(
        "apps/v1",
        "DaemonSet",
        names.DWCP,
        version=region.version,
        annotations={
            **pods.certificate_annotations(region, names.DWCP),
            **dwcp_store.host_certificate_annotations(region),
            labels.CREATE_TOKEN: names.DWCP_TOKEN,
            **host_network.explanation_annotation(region),
        },
        spec={
            "revisionHistoryLimit": 5,
            "minReadySeconds": 10,
            "updateStrategy": {
                "type": "RollingUpdate",
                "rollingUpdate": {"maxSurge": 0, "maxUnavailable": "10%"},
            },
            "selector": labels.match_labels(names.DWCP),
            "template": {
                # No hash of the configuration: agents read it again by themselves, and the files of a pod's
                # own volume would go with the pod.
                "metadata": pods.metadata(region, names.DWCP, component=COMPONENT),
                "spec": _pod(region),
            },
        },
    )


def _pod(region: Region) -> dict[str, Any]:
    """On every node, whatever its taints: an agent moves the data of the machines on its own node."""
    container = agent_pod.container(
        region,
        arguments=commands.role_arguments("network"),
        ports=host_network.container_ports(region, names.DWCP),
        resources=region.agent.resources,
        node_disk=region.agent.volume.capacity if region.agent.volume.size is None else None,
        environment=(
            {"name": commands.STORE_VARIABLE, "value": STORE_ADDRESS},
            *traces.environment(region, names.DWCP),
        ),
        lifecycle=pods.pre_stop_sleep(shutdown_timing.agent_pre_stop_seconds(region.cloud)),
    )
    return pods.spec(
        container,
        account=names.DWCP,
        priority=names.PRIORITY_CRITICAL,
        grace_seconds=shutdown_timing.agent_grace_seconds(region.cloud),
        security={**host_network.pod_fields(region), **agent_pod.security_fields(region)},
        tolerations=[{"operator": "Exists"}],
        volumes=agent_pod.volumes(_data_volume(region.agent.volume)),
    )


def _data_volume(volume: AgentVolume) -> dict[str, Any]:
    """Where files are sent from. It outlives the container and goes with the pod: what would stay on the node
    is refused by Pod Security `restricted`. Claims are left out of backups: their files are
    copies, and as many disks as there are nodes would be copied every hour."""
    if volume.size is None:
        return {"name": names.DWCP_DATA, "emptyDir": {"sizeLimit": canonical(volume.capacity)}}
    pvc = {
        "metadata": {
            "labels": {**labels.standard(names.DWCP, component=COMPONENT), labels.NO_BACKUP: "true"}
        },
        "spec": pvc_spec(size=volume.capacity, storage_class=volume.storage_class),
    }
    return {"name": names.DWCP_DATA, "ephemeral": {"volumeClaimTemplate": pvc}}


def _admin_service() -> Manifest:
    """Each agent by itself: a transfer is started and followed on one certain node. Also those that drain,
    whose transfers still run, and those that don't get ready: the API tells of them."""
    spec = pods.service_spec(names.DWCP, ports.DWCP_ADMIN, headless=True)
    return _object("v1", "Service", names.DWCP, spec=spec)


def _gateway(region: Region) -> Manifest:
    """Where other regions connect. It is exposed only if the fleet says at which endpoint.

    All connections of a sender go to one agent: only that one knows the transfer, and has what had arrived
    when it was cut. AWS's balancer is told so by an annotation.

    `Local` keeps the sender's address, by which network policies admit it; every node has an agent anyway.
    """
    endpoint = region.network.dwcp_endpoint
    port = ports.DWCP_TRANSPORT
    if endpoint is None:
        spec: dict[str, Any] = {"type": "ClusterIP"}
        number = port.number
    else:
        spec = {"type": "LoadBalancer", "externalTrafficPolicy": "Local"}
        senders = peers.sender_cidrs(region)
        if senders:
            spec["loadBalancerSourceRanges"] = senders
        number = int(endpoint.rpartition(":")[2])
    if endpoint is None or not region.cloud.load_balancer_is_sticky:
        spec["sessionAffinity"] = "ClientIP"
    return _object(
        "v1",
        "Service",
        names.DWCP_GATEWAY,
        annotations=_balancer_annotations(region) if endpoint is not None else None,
        spec={
            **spec,
            "selector": labels.selector(names.DWCP),
            "ports": [pods.service_port(port, number=number)],
        },
    )


def _balancer_annotations(region: Region) -> dict[str, str]:
    return {
        **region.cloud.load_balancer_annotations,
        **dns.service_annotations(region),
        **region.cloud.load_balancer_scope_annotations.get(region.network.dwcp_balancer, {}),
    }
