"""Generate the DWCP node agents: their DaemonSet, their configuration, and the gateway for other regions.

The agents forward incoming connections to the region's replica store, which `store.py` generates.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Any, Final

import yaml

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.accessors import mapping
from charts_py.contract.clouds import NO_SOURCE
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.processes import commands, shutdown_timing
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.additions import patch_keys
from charts_py.contract.settings.dwcp import AgentConfig, History, Host, HostQuota, Peer, Recovery
from charts_py.contract.settings.workloads import AgentVolume, Store
from charts_py.resources import certificates, pods
from charts_py.resources.dwcp import agent_pod, host_network, peers
from charts_py.resources.dwcp import store as dwcp_store
from charts_py.resources.monitoring import traces
from charts_py.resources.network import dns
from charts_py.resources.network.load_balancers import load_balancer_class
from charts_py.resources.nodes.spot import excluding_nodes
from charts_py.resources.objects import manifest
from charts_py.resources.volumes import pvc_spec

COMPONENT: Final = "network"

STORE_ADDRESS: Final = f"{names.DWCP_STORE}:{ports.DWCP_TRANSPORT.number}"
"""The address to which agents forward incoming connections."""

_object: Final = partial(manifest, namespace=names.NAMESPACE, app=names.DWCP, component=COMPONENT)

_Dumper: Any = getattr(yaml, "CSafeDumper", yaml.SafeDumper)


def manifests(region: Region) -> list[Manifest]:
    if not region.dwcp.enabled:
        return []
    # The API follows a transfer on a specific node through this Service. It includes agents that are not
    # ready: draining agents still run transfers, and the API reports agents that fail to become ready.
    admin_service = pods.service_spec(names.DWCP, ports.DWCP_ADMIN, headless=True)
    return [
        _object("v1", "ServiceAccount", names.DWCP, automountServiceAccountToken=False),
        *certificates.for_app(region, names.DWCP, component=COMPONENT),
        _object("v1", "ConfigMap", names.DWCP_CONFIG, data={names.DWCP_CONFIG_FILE: _config_text(region)}),
        _daemon_set(region),
        _object("v1", "Service", names.DWCP, spec=admin_service),
        _gateway(region),
        *dwcp_store.manifests(region),
    ]


def agent_config(region: Region) -> AgentConfig:
    return AgentConfig(
        environment=region.environment,
        region=region.name,
        amst=region.dwcp.amst,
        hde=region.dwcp.hde,
        networking=region.dwcp.networking,
        peers=region.peers,
        hosts=tuple(host.name for host in (*region.store.hosts, *region.vm_hosts)) or None,
        together=_host_groups(region.store.hosts) or None,
        quotas=_host_quotas(region.store) or None,
        history=region.store.history if region.store.history != History() else None,
        scrub=region.store.scrub,
        recovery=region.store.recovery if region.store.recovery != Recovery() else None,
    )


def _host_groups(hosts: Sequence[Host]) -> tuple[tuple[str, ...], ...]:
    groups = group_by((host for host in hosts if host.group is not None), lambda host: host.group)
    return tuple(tuple(host.name for host in group) for group in groups.values() if len(group) > 1)


def _host_quotas(store: Store) -> tuple[HostQuota, ...]:
    quotas = []
    for quota in store.quotas or ():
        hosts = tuple(host.name for host in store.hosts if host.group == quota.group)
        quotas.append(HostQuota(hosts=hosts, size=quota.size))
    return tuple(quotas)


def _config_text(region: Region) -> str:
    """Return the agent configuration as YAML. Peers are cached, because each region lists all others."""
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
                # The template has no configuration hash. Agents reload the file by themselves, and a restart
                # would delete the files in the pod's ephemeral volume.
                "metadata": pods.metadata(region, names.DWCP, component=COMPONENT),
                "spec": _pod(region),
            },
        },
    )


def _pod(region: Region) -> dict[str, Any]:
    """Return a pod spec that tolerates all taints, because each node needs an agent for its own VMs."""
    resources, volume = region.agent.resources, region.agent.volume
    with_node_disk = pods.with_ephemeral_storage(resources, volume.capacity)
    container = agent_pod.container(
        region,
        arguments=commands.role_arguments("network"),
        ports=host_network.container_ports(region, names.DWCP),
        resources=resources.manifest() if volume.size else with_node_disk,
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
        **_eligible_nodes(region),
        volumes=agent_pod.volumes(_data_volume(volume)),
    )


def _eligible_nodes(region: Region) -> dict[str, Any]:
    """Avoid the nodes where an agent cannot start, because it would keep the region from becoming Ready."""
    virtual_nodes = region.cloud.virtual_nodes
    return {
        "nodeSelector": {labels.OS: "linux"},
        "affinity": excluding_nodes([virtual_nodes]) if virtual_nodes else None,
    }


def _data_volume(volume: AgentVolume) -> dict[str, Any]:
    """Return the volume from which files are sent. It survives container restarts, but not its pod.

    Pod Security `restricted` forbids volumes that would stay on the node. The PVCs are excluded from backups,
    because their files are only copies and one disk per node would be backed up every hour.
    """
    if volume.size is None:
        return {"name": names.DWCP_DATA, "emptyDir": {"sizeLimit": canonical(volume.capacity)}}
    pvc = {
        "metadata": {
            "labels": {**labels.standard(names.DWCP, component=COMPONENT), labels.NO_BACKUP: "true"}
        },
        "spec": pvc_spec(size=volume.capacity, storage_class=volume.storage_class),
    }
    return {"name": names.DWCP_DATA, "ephemeral": {"volumeClaimTemplate": pvc}}


def _gateway(region: Region) -> Manifest:
    """Return the Service that other regions connect to. It is exposed only if `network.dwcpEndpoint` is set.

    All connections from one sender must reach the same agent, because only that agent knows the transfer and
    has the data that arrived before an interruption. On AWS, a load balancer annotation configures this.

    The `Local` traffic policy preserves the sender's address, which network policies match on. Every node has
    an agent to receive the traffic.
    """
    endpoint = region.network.dwcp_endpoint
    port = ports.DWCP_TRANSPORT
    if endpoint is None:
        spec: dict[str, Any] = {"type": "ClusterIP"}
        number = port.number
    else:
        spec = {"type": "LoadBalancer", "externalTrafficPolicy": "Local"}
        if class_name := load_balancer_class(region, region.network.dwcp_balancer_class):
            spec["loadBalancerClass"] = class_name
        if source_ranges := _source_ranges(region):
            spec["loadBalancerSourceRanges"] = source_ranges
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


def _source_ranges(region: Region) -> list[str] | None:
    """Return the networks that the gateway's load balancer admits, or None for no restriction."""
    if region.senders:
        return peers.sender_cidrs(region)

    # A patch can turn the gateway into a NodePort, for which Kubernetes refuses source ranges.
    service_type = "LoadBalancer"
    gateway = ObjectId(group="", kind="Service", namespace=names.NAMESPACE, name=names.DWCP_GATEWAY)
    for key in patch_keys(region.patches, gateway):
        service_type = mapping(region.patches[key].get("spec")).get("type", service_type)
    return [NO_SOURCE] if service_type == "LoadBalancer" else None


def _balancer_annotations(region: Region) -> dict[str, str]:
    return {
        **region.cloud.load_balancer_annotations,
        **dns.service_annotations(region),
        **region.cloud.load_balancer_scope_annotations.get(region.network.dwcp_balancer, {}),
    }
