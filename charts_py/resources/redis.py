"""Generate a region's Redis cache: a sharded cluster of masters, each with one replica.

The Opstree redis-operator runs the servers. Clients connect to the Service `novacron-redis-leader` with TLS
and the password in the Secret `novacron-redis`, and discover the shards from there.

While a restarted server copies its data, the master buffers new writes, up to 10% of the memory request and
at least 256 MiB. If the buffer overflows, the sync starts over.
"""

from __future__ import annotations

import hashlib
from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names, third_party
from charts_py.contract.access import ports
from charts_py.contract.access.flows import REDIS
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import parse
from charts_py.contract.settings.compute import Resources, compute
from charts_py.contract.settings.databases import Redis
from charts_py.resources import certificates, pods
from charts_py.resources.credentials import redis as accounts
from charts_py.resources.credentials import redis_password
from charts_py.resources.mesh import sidecar
from charts_py.resources.network import policies as network_policies
from charts_py.resources.objects import MAY_BE_MISSING, disruption_budget, manifest

CONFIGURATION_FILE: Final = "redis-additional.conf"
"""The file that the operator's image includes at the end of its own configuration."""

SIDECAR_RESOURCES: Final[Resources] = compute("20m", "64Mi")

_COMPONENT: Final = "cache"
_object: Final = partial(
    manifest, name=names.REDIS, namespace=names.NAMESPACE, app=names.REDIS, component=_COMPONENT
)
_TLS: Final = "/tls"
_TLS_FILES: Final = f"tls-cert-file {_TLS}/tls.crt tls-key-file {_TLS}/tls.key tls-ca-cert-file {_TLS}/ca.crt"

_REDIS_CLI: Final = f"redis-cli -h localhost --tls --cacert {_TLS}/ca.crt"
_CONFIG_SET: Final = f"{_REDIS_CLI} config set"

RELOAD: Final = f"{_CONFIG_SET} {_TLS_FILES}"
"""Redis reads its certificate only once. Setting the same file names again makes it load a renewed one."""

ANNOUNCE: Final = (
    f"{_CONFIG_SET} cluster-announce-hostname "
    f"$HOSTNAME.$(echo $HOSTNAME | sed 's/-[0-9]*$//')-headless.{names.NAMESPACE}.svc"
)
"""Makes the server redirect clients to a name that resolves in every namespace and is in its certificate.

Some builds of the operator's image announce the bare pod name, which is neither. They write that directive
after the included configuration, so it can only be replaced at run time.
"""


def manifests(region: Region) -> list[Manifest]:
    settings = region.redis
    if settings is None:
        return []
    return [
        network_policies.client_ingress_policy([REDIS], ports.REDIS, labels.USES_REDIS),
        *certificates.for_app(region, names.REDIS, component=_COMPONENT),
        _object("v1", "ConfigMap", data={CONFIGURATION_FILE: configuration(settings)}),
        _cluster(region, settings),
        *(accounts.user_list_manifests() if settings.users else ()),
        # Evict one server at a time, so that a drain never takes down both the master and replica of a shard.
        disruption_budget(names.REDIS, component=_COMPONENT, unhealthy_eviction=None, maxUnavailable=1),
    ]


def externals(region: Region) -> tuple[ExternalObject, ...]:
    if region.redis is None:
        return ()
    return (
        ExternalObject.create(
            "StatefulSet.apps",
            f"{names.REDIS}-leader",
            "the Opstree Redis operator",
            namespace=names.NAMESPACE,
            labels=labels.selector(names.REDIS),
        ),
        ExternalObject.secret(names.REDIS, "you, with a password of your choice", redis_password.KEY),
    )


def configuration(settings: Redis) -> str:
    """Return the `redis.conf` directives for a cache, which evicts keys when full and writes nothing to disk.

    A fifth of the memory is reserved for replication and client buffers.
    """
    memory = parse(settings.resources.requests.memory).units
    directives = {
        "maxmemory": f"{memory * 4 // 5 // 1024**2}mb",
        "maxmemory-policy": "allkeys-lru",
        # Redis saves snapshots by default.
        "save": "",
        "appendonly": "no",
        # By default a replica receives the data set as a file, and keeps that file.
        "repl-diskless-load": "on-empty-db",
        "rdb-del-sync-files": "yes",
        # A master buffers the writes during a full sync, which starts over if they exceed this limit. The
        # default is 256 MiB, or only 64 MiB for longer than a minute.
        "client-output-buffer-limit": f"replica {max(memory // 10 // 1024**2, 256)}mb 0 0",
        **(settings.configuration or {}),
    }
    empty = '""'
    return "".join(f"{name} {value.strip() or empty}\n" for name, value in directives.items())


def _cluster(region: Region, settings: Redis) -> Manifest:
    """Return the RedisCluster.

    The operator copies its labels and annotations to everything that it creates. Because they include `app`,
    the operator's own disruption budgets would select no pods, so NovaCron generates one instead.
    """
    role = {
        # The operator reads this setting only per role, not at the top level.
        "redisConfig": {"additionalRedisConfig": names.REDIS},
        # The image writes its configuration to the root file system.
        "securityContext": {**pods.container_security(), "readOnlyRootFilesystem": False},
        # The operator makes `follower-N` the replica of `leader-N`. Their separation cannot be required,
        # because the volumes of an existing pair may already be bound to the same zone.
        "affinity": pods.prefer_apart(labels.match_labels(names.REDIS), "apps.kubernetes.io/pod-index"),
        "livenessProbe": _liveness_probe(),
        # The operator adds its check for PONG. A restarted replica passes that check in the seconds before
        # its full sync begins, which would let a drain or an update stop its master.
        "readinessProbe": {"initialDelaySeconds": 15},
    }
    zones, hosts = pods.spread_over_zones(region, names.REDIS), pods.spread_over_hosts(names.REDIS)
    leaders = {"matchLabels": {**zones["labelSelector"]["matchLabels"], "role": "leader"}}
    secret = {"name": names.REDIS, "key": redis_password.KEY}
    spec: dict[str, Any] = {
        "clusterSize": settings.masters,
        "clusterVersion": "v7",
        "persistenceEnabled": False,
        # This volume holds only the server's identity. A server that lost it on a restart could not rejoin.
        "storage": {
            "nodeConfVolume": True,
            "nodeConfVolumeClaimTemplate": {
                "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
            },
            "volumeMount": {"volume": [*redis_password.VOLUMES], "mountPath": [redis_password.HISTORY_MOUNT]},
        },
        "priorityClassName": names.PRIORITY_SERVING,
        "podSecurityContext": {
            "runAsNonRoot": True,
            "runAsUser": 1000,
            "fsGroup": 1000,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "kubernetesConfig": {
            "image": region.images.of_others(settings.image),
            "resources": settings.resources.manifest(),
            "redisSecret": secret,
        },
        "TLS": {
            "ca": "ca.crt",
            "cert": "tls.crt",
            "key": "tls.key",
            "secret": {"secretName": names.tls_secret(names.REDIS)},
        },
        # The image expects this variable name, but the operator sets a different one.
        "env": [{"name": "REDIS_TLS_CA_KEY", "value": f"{_TLS}/ca.crt"}],
        # The leaders alone are spread evenly, so that a majority of the masters survives a zone failure.
        "redisLeader": {**role, "topologySpreadConstraints": [{**zones, "labelSelector": leaders}, hosts]},
        # With a skew of 1, the only zone left for the last follower can be that of its leader.
        "redisFollower": {**role, "topologySpreadConstraints": [{**zones, "maxSkew": 2}, hosts]},
        "sidecars": [_sidecar(region, settings, secret)],
    }
    if settings.users:
        spec["storage"]["volumeMount"]["volume"].append(accounts.VOLUME)
    if region.monitoring.prometheus:
        spec["redisExporter"] = {
            "enabled": True,
            "image": region.images.of_others(third_party.REDIS_EXPORTER),
            "resources": SIDECAR_RESOURCES.manifest(),
            "securityContext": pods.container_security(),
        }
    config_hash = hashlib.sha256(configuration(settings).encode()).hexdigest()[:16]
    return _object(
        "redis.redis.opstreelabs.in/v1beta2",
        "RedisCluster",
        labels={labels.NO_BACKUP: "true", **sidecar.pod_labels(region, names.REDIS)},
        annotations={**MAY_BE_MISSING, labels.CONFIGURATION: config_hash},
        spec=spec,
    )


def _liveness_probe() -> dict[str, Any]:
    """Return a probe that, unlike the operator's, does not kill a replica during a full sync."""
    # A replica responds with MASTERDOWN if `replica-serve-stale-data` is off.
    ping = f"REDISCLI_AUTH=\"$REDIS_PASSWORD\" {_REDIS_CLI} ping | grep -E '^(PONG|LOADING|MASTERDOWN)'"
    return {
        "exec": {"command": ["sh", "-c", f"{redis_password.SHARE_STARTUP_PASSWORD}; {ping}"]},
        "periodSeconds": 5,
        "timeoutSeconds": 5,
        # Allow two minutes, because a replica does not respond while it frees its previous data set.
        "failureThreshold": 24,
    }


def _sidecar(region: Region, settings: Redis, secret: dict[str, str]) -> dict[str, Any]:
    """Return the container that reloads the certificate, and sets the server's passwords, name and users."""
    mounts = [
        {"name": "tls-certs", "mountPath": _TLS, "readOnly": True},
        redis_password.SECRET_MOUNT,
        redis_password.HISTORY_MOUNT,
    ]
    # Repeated, because the server's container can restart on its own and then forgets these settings.
    repeated = f"{redis_password.apply_script(_REDIS_CLI)}; {ANNOUNCE}"
    if settings.users:
        mounts.append(accounts.VOLUME_MOUNT)
        repeated += f"; {accounts.apply_users_script(_REDIS_CLI)}"
    script = (
        f"trap exit TERM; while sleep 3600; do {RELOAD}; done & "
        f"while true; do {repeated}; sleep 5 & wait $!; done >/dev/null"
    )
    return {
        "name": "certificate-reloader",
        "image": region.images.of_others(settings.image),
        "command": ["sh", "-c", script],
        "env": [{"name": "REDISCLI_AUTH", "valueFrom": {"secretKeyRef": secret}}],
        "mountPath": mounts,
        "resources": SIDECAR_RESOURCES.manifest(),
        "securityContext": pods.container_security(),
    }
