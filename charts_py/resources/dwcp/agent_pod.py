"""What the pods of the node agents and that of the store have in common: they run the same program."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import Resources
from charts_py.resources import pods

CONFIG_VOLUME: Final = "config"

SYSCTLS: Final = (
    ("net.ipv4.tcp_rmem", "4096 131072 16777216"),
    ("net.ipv4.tcp_wmem", "4096 65536 16777216"),
)
"""Minimum, default and maximum size of a stream's buffers, in bytes. 16 MiB are enough for 1 Gbit/s with a
round trip of 134 ms. Both are safe sysctls since Kubernetes 1.32 and Linux 4.15, so Pod Security `restricted`
admits them."""


def security_fields(region: Region) -> dict[str, Any]:
    """The pod's, as `pods.spec` takes it. In host mode no pod of the namespace may have sysctls."""
    context = pods.pod_security()
    if not region.dwcp.networking.host_network:
        context["sysctls"] = [{"name": name, "value": value} for name, value in SYSCTLS]
    return {"securityContext": context}


def container(
    region: Region,
    *,
    arguments: list[str],
    ports: list[dict[str, Any]],
    resources: Resources,
    node_disk: str | None = None,
    lifecycle: dict[str, Any] | None = None,
    environment: tuple[dict[str, Any], ...] = (),
    mounts: tuple[dict[str, Any], ...] = (),
) -> dict[str, Any]:
    """The container with the agent. node_disk: how much of it the data may take. mounts: in addition to those
    of `volumes`."""
    return pods.container(
        names.DWCP_CONTAINER,
        region.image("dwcp-network"),
        args=arguments,
        env=[
            {"name": commands.CONFIG_VARIABLE, "value": f"{commands.CONFIG_MOUNT}/{names.DWCP_CONFIG_FILE}"},
            *environment,
        ],
        ports=ports,
        resources=resources.manifest()
        if node_disk is None
        else pods.with_ephemeral_storage(resources, node_disk),
        **pods.probes(names.DWCP, startup_seconds=60),
        **({"lifecycle": lifecycle} if lifecycle else {}),
        mounts=[
            {"name": CONFIG_VOLUME, "mountPath": commands.CONFIG_MOUNT, "readOnly": True},
            pods.tls_mount(),
            {"name": names.DWCP_DATA, "mountPath": commands.DATA_MOUNT},
            pods.tmp_mount(),
            *mounts,
        ],
    )


def volumes(*extra: dict[str, Any]) -> list[dict[str, Any]]:
    """Configuration, certificate and scratch space, with `more` between them. All agents of a region have one
    certificate, because other regions know the region by it, whichever of them answers."""
    return [
        {"name": CONFIG_VOLUME, "configMap": {"name": names.DWCP_CONFIG}},
        pods.tls_volume(names.DWCP),
        *extra,
        pods.tmp_volume(),
    ]


_TOKEN_VOLUME: Final = "agent-token"


def token_mount() -> dict[str, Any]:
    return {"name": _TOKEN_VOLUME, "mountPath": commands.AGENT_TOKEN_MOUNT, "readOnly": True}


def token_volume(*, optional: bool) -> dict[str, Any]:
    """Has the token by which the API gives orders to the store. A whole folder, so that changes arrive.
    optional: whether the pod starts without the Secret."""
    secret = {"secretName": names.DWCP_TOKEN, "optional": optional, "defaultMode": 0o440}
    return {"name": _TOKEN_VOLUME, "secret": secret}
