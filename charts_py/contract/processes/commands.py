"""How the images' processes are started."""

from __future__ import annotations

from typing import Final, Literal

Role = Literal["api", "consensus", "network", "operator"]

RUNTIME: Final = "dwcp-runtime"
CONFIG_MOUNT: Final = "/etc/novacron"
TLS_MOUNT: Final = "/etc/novacron-tls"
DATA_MOUNT: Final = "/var/lib/novacron"
TOKENS_MOUNT: Final = "/etc/novacron-tokens"
AGENT_TOKEN_MOUNT: Final = "/etc/novacron-dwcp-token"
"""Where the store and the API find the Secret `names.DWCP_TOKEN`, a file for each of its keys."""
HOSTS_MOUNT: Final = "/etc/novacron-hosts"
"""Where the store finds the certificates of hosts, each file called by `names.host_file`."""
HEALTH_SCRIPT: Final = "/health-check.sh"
HEALTH_VARIABLE: Final = "NOVACRON_HEALTH_URL"
"""What `HEALTH_SCRIPT` asks."""

SAVE_COMMAND: Final = (RUNTIME, "consensus", "save")
"""Saves one verified snapshot of the group in `DATA_MOUNT`; backups run it before they copy that folder."""

REHEARSE_COMMAND: Final = (RUNTIME, "consensus", "rehearse")
"""Makes a group of the snapshot in `DATA_MOUNT`, reads it and ends it; drills run it after a restore."""

BACKUP_CONTAINER_ARGUMENTS: Final = ("consensus", "save", "--stay")
"""Of the container in which backups run `SAVE_COMMAND`."""

DRILL_ARGUMENTS: Final = ("operator", "drill")
"""Of the container that runs a recovery drill."""

SEND_VM_ARGUMENTS: Final = ("operator", "send-vm")
"""Of the container that sends a copy of one of KubeVirt's machines."""

VM_COPY_VARIABLE: Final = "NOVACRON_VM_COPY"
"""Tells it which disks it has, and of what they are."""

DRILL_VARIABLE: Final = "NOVACRON_DRILL"
"""Tells the operator that its region has drills, so that it tells how the last one went."""

USER_ID: Final = 65532
"""User and group that every image of ours runs as; volumes are made readable for it."""

CONFIG_VARIABLE: Final = "NOVACRON_CONFIG"
"""Path of the configuration file, for roles that have one."""

REGION_VARIABLE: Final = "NOVACRON_REGION"
ENVIRONMENT_VARIABLE: Final = "NOVACRON_ENVIRONMENT"
POD_NAME_VARIABLE: Final = "POD_NAME"
POD_NAMESPACE_VARIABLE: Final = "POD_NAMESPACE"

CORES_VARIABLE: Final = "NOVACRON_CORES"
"""How many cores the container asks for, rounded up."""

PLAIN_HOST_VARIABLE: Final = "NOVACRON_PLAIN_HOST"
"""On which address ports without certificates listen where no option names one. The images say `ANY_HOST`: a
container has a network of its own, and a pod's policies guard it. Elsewhere they stay on loopback."""

ANY_HOST: Final = "*"

STORE_VARIABLE: Final = "NOVACRON_STORE"
"""Tells an agent the `host:port` of the region's store. No key of the configuration: agents of older versions
read the same one, and refuse what they don't know."""

HOSTS_VARIABLE: Final = "NOVACRON_HOSTS"
"""Tells the store where `HOSTS_MOUNT` is. Older versions would refuse an option."""

PLAIN_KEYS_VARIABLE: Final = "NOVACRON_PLAIN_KEYS"
"""`true` does what the option `--plain-keys` of a consensus member does. Older versions would refuse the
option."""

KEY_PERMISSIONS_VARIABLE: Final = "NOVACRON_KEY_RIGHTS"
"""What the options `--right` of a consensus member say, with a space between each two. Empty: no certificate
but a member's may do anything. Not set: each may everything."""

KEY_STORE_VARIABLE: Final = "NOVACRON_KEY_STORE"
"""What the option `--store-limit` of a consensus member says. Not set: `KEY_STORE_LIMIT`."""

KEY_STORE_LIMIT: Final = "2Gi"
"""etcd's own default."""

AGENTS_VARIABLE: Final = "NOVACRON_AGENTS"
"""`NO_AGENTS` tells the API that its region has none; elsewhere it isn't set."""

NO_AGENTS: Final = "none"

SIGN_ON_VARIABLE: Final = "NOVACRON_SIGN_ON"
"""`api.signOn` of the fleet file as JSON, for the API. Not set: tokens alone let in."""


def role_arguments(role: Role) -> list[str]:
    """The container arguments of a role; the image's entry point is `RUNTIME`."""
    return [role]
