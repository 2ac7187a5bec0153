"""The commands, mount paths and environment variables with which NovaCron's containers are started."""

from __future__ import annotations

from typing import Final, Literal

Role = Literal["api", "consensus", "network", "operator"]

RUNTIME: Final = "dwcp-runtime"
CONFIG_MOUNT: Final = "/etc/novacron"
TLS_MOUNT: Final = "/etc/novacron-tls"
DATA_MOUNT: Final = "/var/lib/novacron"
TOKENS_MOUNT: Final = "/etc/novacron-tokens"
AGENT_TOKEN_MOUNT: Final = "/etc/novacron-dwcp-token"
"""Where the replica store and the API mount the Secret `names.DWCP_TOKEN`, with one file per key."""
HOSTS_MOUNT: Final = "/etc/novacron-hosts"
"""Where the replica store mounts the host certificates. `names.host_file` gives the file names."""
HEALTH_SCRIPT: Final = "/health-check.sh"
HEALTH_VARIABLE: Final = "NOVACRON_HEALTH_URL"
"""The URL that `HEALTH_SCRIPT` requests."""

SAVE_COMMAND: Final = (RUNTIME, "consensus", "save")
"""Saves a verified etcd snapshot in `DATA_MOUNT`. Velero runs it before it backs up that directory."""

REHEARSE_COMMAND: Final = (RUNTIME, "consensus", "rehearse")
"""Starts an etcd cluster from the snapshot in `DATA_MOUNT`, reads it and stops it. Restore tests run it after
the restore.
"""

BACKUP_CONTAINER_ARGUMENTS: Final = ("consensus", "save", "--stay")
"""Arguments of the idle container in which Velero runs `SAVE_COMMAND`."""

DRILL_ARGUMENTS: Final = ("operator", "drill")

SEND_VM_ARGUMENTS: Final = ("operator", "send-vm")
"""Arguments of the container that sends a recovery point of a KubeVirt VM."""

VM_COPY_VARIABLE: Final = "NOVACRON_VM_COPY"
"""Tells that container which disks to send and which VM they belong to."""

DRILL_VARIABLE: Final = "NOVACRON_DRILL"
"""Tells the operator that its region has restore tests, so that it reports the latest result."""

USER_ID: Final = 65532
"""The UID and GID that all NovaCron images run as. Volumes are made readable for it."""

CONFIG_VARIABLE: Final = "NOVACRON_CONFIG"
"""Path of the configuration file, for roles that have one."""

REGION_VARIABLE: Final = "NOVACRON_REGION"
ENVIRONMENT_VARIABLE: Final = "NOVACRON_ENVIRONMENT"
POD_NAME_VARIABLE: Final = "POD_NAME"
POD_NAMESPACE_VARIABLE: Final = "POD_NAMESPACE"

CORES_VARIABLE: Final = "NOVACRON_CORES"
"""The container's CPU request in cores, rounded up."""

PLAIN_HOST_VARIABLE: Final = "NOVACRON_PLAIN_HOST"
"""The listen address of ports without TLS, unless an option sets one.

The container images set it to `ANY_HOST`, because a container has its own network and NetworkPolicies protect
the pod. Outside a container, these ports listen on loopback.
"""

ANY_HOST: Final = "*"

STORE_VARIABLE: Final = "NOVACRON_STORE"
"""The `host:port` of the region's replica store, for an agent. It is not a configuration key, because older
agents read the same configuration and reject unknown keys.
"""

HOSTS_VARIABLE: Final = "NOVACRON_HOSTS"
"""The replica store's `HOSTS_MOUNT`. It is not an option, because older versions would reject it."""

PLAIN_KEYS_VARIABLE: Final = "NOVACRON_PLAIN_KEYS"
"""`true` stands for a consensus member's `--plain-keys` option, which older versions would reject."""

KEY_PERMISSIONS_VARIABLE: Final = "NOVACRON_KEY_RIGHTS"
"""The values of a consensus member's `--right` options, separated by spaces. The manifests set it even if it
is empty, because without it a 3.7 member gives every certificate full access.
"""

MESH_RIGHTS_OPTION: Final = "--mesh-rights"
"""Makes a consensus member identify clients through its sidecar."""

KEY_STORE_VARIABLE: Final = "NOVACRON_KEY_STORE"
"""The value of a consensus member's `--store-limit` option. The default is `KEY_STORE_LIMIT`."""

KEY_STORE_LIMIT: Final = "2Gi"
"""etcd's default database quota."""

AGENTS_VARIABLE: Final = "NOVACRON_AGENTS"
"""Set to `NO_AGENTS` for the API of a region without DWCP agents. Unset otherwise."""

NO_AGENTS: Final = "none"

REGISTRY_VARIABLE: Final = "NOVACRON_REGISTRY"
"""The `images.registry` of the delivery operator, which its regions also use."""

FLAT_IMAGES_VARIABLE: Final = "NOVACRON_FLAT_IMAGES"
"""`true` stands for `images.flat` in that registry."""

SIGN_ON_VARIABLE: Final = "NOVACRON_SIGN_ON"
"""The fleet file's `api.signOn` as JSON. If it is unset, API clients authenticate with tokens only."""


def role_arguments(role: Role) -> list[str]:
    """Return the container arguments of a role. The image's entry point is `RUNTIME`."""
    return [role]
