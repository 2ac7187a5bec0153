"""A region's Redis: masters that share the keys of a cache, each with a replica.

The redis-operator runs them. Clients connect to the Service `novacron-redis-leader`, with TLS and the
password of the Secret `novacron-redis`, and follow the cluster from there.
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
from charts_py.resources.mesh import sidecar
from charts_py.resources.network import policies as network_policies
from charts_py.resources.objects import MAY_BE_MISSING, disruption_budget, manifest

CONFIGURATION_FILE: Final = "redis-additional.conf"
"""What the operator's image includes at the end of its own configuration."""

PASSWORD_KEY: Final = "password"

SIDECAR_RESOURCES: Final[Resources] = compute("20m", "64Mi")
"""Of each of the small containers beside a server."""

_COMPONENT: Final = "cache"
_object: Final = partial(
    manifest, name=names.REDIS, namespace=names.NAMESPACE, app=names.REDIS, component=_COMPONENT
)
_TLS: Final = "/tls"
_TLS_FILES: Final = f"tls-cert-file {_TLS}/tls.crt tls-key-file {_TLS}/tls.key tls-ca-cert-file {_TLS}/ca.crt"

_CONFIG_SET: Final = f"redis-cli -h localhost --tls --cacert {_TLS}/ca.crt config set"

RELOAD: Final = f"{_CONFIG_SET} {_TLS_FILES}"
"""Redis reads its certificate once. This makes it read a renewed one, though the names of the files stay."""

ANNOUNCE: Final = (
    f"{_CONFIG_SET} cluster-announce-hostname "
    f"$HOSTNAME.$(echo $HOSTNAME | sed 's/-[0-9]*$//')-headless.{names.NAMESPACE}.svc"
)
"""Makes the server redirect clients to a name that resolves in every namespace and is in its certificate.

Some builds of the operator's image announce the bare pod name, which is neither. They write that directive
after the included configuration, so it can only be replaced at run time.
"""

_SIDECAR_SCRIPT: Final = (
    "trap exit TERM; "
    f"while sleep 3600; do {RELOAD}; done & "
    # Repeated, because the server's container can restart on its own and then forgets the name.
    f"while true; do {ANNOUNCE} >/dev/null; sleep 5 & wait $!; done"
)


def manifests(region: Region) -> list[Manifest]:
    settings = region.redis
    if settings is None:
        return []
    return [
        network_policies.client_ingress_policy([REDIS], ports.REDIS, labels.USES_REDIS),
        *certificates.for_app(region, names.REDIS, component=_COMPONENT),
        _object("v1", "ConfigMap", data={CONFIGURATION_FILE: configuration(settings)}),
        _cluster(region, settings),
        # One server at a time, master or replica: so no keys ever lose both of theirs to a drain.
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
        ExternalObject.secret(names.REDIS, "you, with a password of your choice", PASSWORD_KEY),
    )


def configuration(settings: Redis) -> str:
    """Of `redis.conf`, what makes a cache of it: it forgets instead of refusing, and writes nothing to disk.
    The fifth of the memory that is left is for the buffers of replicas and clients."""
    memory = parse(settings.resources.requests.memory).nano // 10**9
    directives = {
        "maxmemory": f"{memory * 4 // 5 // 1024**2}mb",
        "maxmemory-policy": "allkeys-lru",
        # Redis saves snapshots by default.
        "save": "",
        "appendonly": "no",
        # By default a replica receives the data set as a file, and keeps that file.
        "repl-diskless-load": "on-empty-db",
        "rdb-del-sync-files": "yes",
        **(settings.configuration or {}),
    }
    empty = '""'
    return "".join(f"{name} {value.strip() or empty}\n" for name, value in directives.items())


def _cluster(region: Region, settings: Redis) -> Manifest:
    """The operator gives the labels and annotations of this object to all that it makes. With `app` among
    them, its own disruption budgets would select nothing; ours stands for them."""
    role = {
        # Only here, not above both roles, the operator looks for it.
        "redisConfig": {"additionalRedisConfig": names.REDIS},
        # The image writes its configuration beside itself.
        "securityContext": {**pods.container_security(), "readOnlyRootFilesystem": False},
        "topologySpreadConstraints": [
            pods.spread_over_zones(region, names.REDIS),
            pods.spread_over_hosts(names.REDIS),
        ],
    }
    secret = {"name": names.REDIS, "key": PASSWORD_KEY}
    spec: dict[str, Any] = {
        "clusterSize": settings.masters,
        "clusterVersion": "v7",
        "persistenceEnabled": False,
        # No data, but who a server is: one that forgets it on a restart stays outside of its cluster.
        "storage": {
            "nodeConfVolume": True,
            "nodeConfVolumeClaimTemplate": {
                "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
            },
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
        # The image wants it under this name, and the operator gives it another one.
        "env": [{"name": "REDIS_TLS_CA_KEY", "value": f"{_TLS}/ca.crt"}],
        "redisLeader": role,
        "redisFollower": role,
        "sidecars": [_certificate_reloader(region.images.of_others(settings.image), secret)],
    }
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


def _certificate_reloader(image: str, secret: dict[str, str]) -> dict[str, Any]:
    return {
        "name": "certificate-reloader",
        "image": image,
        "command": ["sh", "-c", _SIDECAR_SCRIPT],
        "env": [{"name": "REDISCLI_AUTH", "valueFrom": {"secretKeyRef": secret}}],
        "mountPath": [{"name": "tls-certs", "mountPath": _TLS, "readOnly": True}],
        "resources": SIDECAR_RESOURCES.manifest(),
        "securityContext": pods.container_security(),
    }
