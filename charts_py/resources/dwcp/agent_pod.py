"""Build the pod settings that the node agents and the replica store share. Both run the same program."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.resources import pods

CONFIG_VOLUME: Final = "config"

SYSCTLS: Final = (
    ("net.ipv4.tcp_rmem", "4096 131072 16777216"),
    ("net.ipv4.tcp_wmem", "4096 65536 16777216"),
)
"""The minimum, default and maximum TCP buffer sizes, in bytes. 16 MiB is enough for 1 Gbit/s at an RTT of 134
ms. Both sysctls are classified as safe since Kubernetes 1.32 and Linux 4.15, so Pod Security `restricted`
allows them.
"""


def security_fields(region: Region) -> dict[str, Any]:
    """Return the `security` argument for `pods.spec`. In host network mode, no sysctls are allowed."""
    context = pods.pod_security()
    if not region.dwcp.networking.host_network:
        context["sysctls"] = [{"name": name, "value": value} for name, value in SYSCTLS]
    return {"securityContext": context}


def container(
    region: Region,
    *,
    arguments: list[str],
    ports: list[dict[str, Any]],
    resources: dict[str, dict[str, str]],
    lifecycle: dict[str, Any] | None = None,
    environment: tuple[dict[str, Any], ...] = (),
    mounts: tuple[dict[str, Any], ...] = (),
) -> dict[str, Any]:
    """Return the agent container. `mounts` are added to the mounts for the standard `volumes`."""
    return pods.container(
        names.DWCP_CONTAINER,
        region.image("dwcp-network"),
        args=arguments,
        env=[
            {"name": commands.CONFIG_VARIABLE, "value": f"{commands.CONFIG_MOUNT}/{names.DWCP_CONFIG_FILE}"},
            *environment,
        ],
        ports=ports,
        resources=resources,
        **pods.probes(names.DWCP, startup_seconds=60),
        **({"lifecycle": lifecycle} if lifecycle else {}),
        mounts=[
            {"name": CONFIG_VOLUME, "mountPath": commands.CONFIG_MOUNT, "readOnly": True},
            pods.TLS_MOUNT,
            {"name": names.DWCP_DATA, "mountPath": commands.DATA_MOUNT},
            pods.TMP_MOUNT,
            *mounts,
        ],
    )


def volumes(*extra: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the configuration, TLS and scratch volumes, together with `extra`.

    All agents of a region share one certificate, because other regions identify the region by it, whichever
    agent responds.
    """
    return [
        {"name": CONFIG_VOLUME, "configMap": {"name": names.DWCP_CONFIG}},
        pods.tls_volume(names.DWCP),
        *extra,
        pods.TMP_VOLUME,
    ]


_TOKEN_VOLUME: Final = "agent-token"
TOKEN_MOUNT: Final = {"name": _TOKEN_VOLUME, "mountPath": commands.AGENT_TOKEN_MOUNT, "readOnly": True}


def token_volume(*, optional: bool) -> dict[str, Any]:
    """Return the volume with the token that authorizes the API's requests to the replica store."""
    return pods.secret_volume(_TOKEN_VOLUME, names.DWCP_TOKEN, optional=optional)
