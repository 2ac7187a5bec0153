"""A stand-in for the Opstree Redis operator, whose module and images are unavailable.

It runs real servers with the sidecar, volumes and configuration of the generated RedisCluster. Like
the operator, it updates the leaders before the followers, and a master hands over before its pod stops.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.resources.redis import CONFIGURATION_FILE
from tests.harness.kubectl import CommandError, Kubectl, Object
from tests.platform import images

CRD: Final = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "redisclusters.redis.redis.opstreelabs.in"},
    "spec": {
        "group": "redis.redis.opstreelabs.in",
        "scope": "Namespaced",
        "names": {"kind": "RedisCluster", "plural": "redisclusters"},
        "versions": [
            {
                "name": "v1beta2",
                "served": True,
                "storage": True,
                "subresources": {"status": {}},
                "schema": {
                    "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
                },
            }
        ],
    },
}

_RESOURCE: Final = ("rediscluster", names.REDIS, "-n", names.NAMESPACE)
_ROLES: Final = ("leader", "follower")
_PORT: Final = ports.REDIS.number
_CLI: Final = "redis-cli --tls --cacert /tls/ca.crt"

_SERVER: Final = f"""
exec redis-server /configuration/{CONFIGURATION_FILE} --dir /node-conf \\
  --requirepass "$REDIS_PASSWORD" --masterauth "$REDIS_PASSWORD" --port 0 --tls-port {_PORT} \\
  --tls-cert-file /tls/tls.crt --tls-key-file /tls/tls.key --tls-ca-cert-file /tls/ca.crt \\
  --tls-auth-clients optional --tls-replication yes --tls-cluster yes \\
  --cluster-enabled yes --cluster-node-timeout 5000 --cluster-require-full-coverage no \\
  --cluster-announce-ip "$POD_IP" --cluster-announce-hostname "$HOSTNAME" \\
  --cluster-preferred-endpoint-type hostname
"""

_HAND_OVER: Final = f"""
replica=$({_CLI} info replication | sed -n 's/^slave0:ip=\\([^,]*\\),.*/\\1/p')
[ -n "$replica" ] && {_CLI} -h "$replica" cluster failover || exit 0
for _ in $(seq 20); do {_CLI} info replication | grep -q role:master && sleep 1 || break; done
"""


def run(kubectl: Kubectl, stop: threading.Event) -> None:
    while not stop.wait(10):
        # Like a real controller, try again if an object is missing or a pod is starting.
        with suppress(CommandError):
            _reconcile(kubectl, kubectl.get(*_RESOURCE))


def is_rolled_out(kubectl: Kubectl) -> bool:
    """Return whether all pods are Ready and have the current RedisCluster."""
    return _is_reconciled(kubectl.get(*_RESOURCE))


def _is_reconciled(cluster: Object) -> bool:
    return bool(cluster.get("status", {}).get("observedGeneration") == cluster["metadata"]["generation"])


def _reconcile(kubectl: Kubectl, cluster: Object) -> None:
    if _is_reconciled(cluster):
        return
    for role in _ROLES:
        kubectl.apply([*_services(cluster, role), _stateful_set(cluster, role)])
        kubectl("rollout", "status", f"sts/{names.REDIS}-{role}", "-n", names.NAMESPACE, "--timeout=30s")
    if "status" not in cluster:
        _create_cluster(kubectl, cluster["spec"]["clusterSize"])
    status = f'{{"status": {{"state": "Ready", "observedGeneration": {cluster["metadata"]["generation"]}}}}}'
    kubectl("patch", *_RESOURCE, "--subresource=status", "--type=merge", "-p", status)


def _create_cluster(kubectl: Kubectl, size: int) -> None:
    """Make each `leader-N` a master, and `follower-N` its replica."""

    def address(role: str, number: int) -> str:
        pod = kubectl.get("pod", f"{names.REDIS}-{role}-{number}", "-n", names.NAMESPACE)
        return f"{pod['status']['podIP']}:{_PORT}"

    def cli(number: int, arguments: str) -> str:
        pod = (f"{names.REDIS}-leader-{number}", "-n", names.NAMESPACE)
        return kubectl("exec", *pod, "--", "sh", "-c", f"{_CLI} {arguments}").strip()

    leaders = [address("leader", number) for number in range(size)]
    cli(0, f"--cluster create {' '.join(leaders)} --cluster-yes")
    for number, leader in enumerate(leaders):
        replica_of = f"--cluster-slave --cluster-master-id {cli(number, 'cluster myid')}"
        cli(number, f"--cluster add-node {address('follower', number)} {leader} {replica_of}")


def _selector(role: str) -> dict[str, str]:
    return {"app": names.REDIS, "role": role}


def _metadata(cluster: Object, role: str, suffix: str = "") -> Object:
    return {
        "name": f"{names.REDIS}-{role}{suffix}",
        "namespace": names.NAMESPACE,
        "labels": {**cluster["metadata"]["labels"], **_selector(role)},
    }


def _services(cluster: Object, role: str) -> list[Object]:
    spec = {"selector": _selector(role), "ports": [{"name": "redis-client", "port": _PORT}]}
    service = {"apiVersion": "v1", "kind": "Service"}
    return [
        {**service, "metadata": _metadata(cluster, role), "spec": spec},
        {**service, "metadata": _metadata(cluster, role, "-headless"), "spec": {**spec, "clusterIP": "None"}},
    ]


def _stateful_set(cluster: Object, role: str) -> Object:
    spec, metadata = cluster["spec"], _metadata(cluster, role)
    of_role = spec[f"redis{role.title()}"]
    sidecars = []
    for sidecar in spec["sidecars"]:
        container = {**sidecar, "image": images.POSTGRESQL}
        container["volumeMounts"] = container.pop("mountPath")
        sidecars.append(container)
    pod = {
        "containers": [_server(spec, of_role), *sidecars],
        "volumes": [
            {"name": "tls-certs", "secret": spec["TLS"]["secret"]},
            {"name": "configuration", "configMap": {"name": of_role["redisConfig"]["additionalRedisConfig"]}},
            *spec["storage"]["volumeMount"]["volume"],
        ],
        "securityContext": spec["podSecurityContext"],
        "priorityClassName": spec["priorityClassName"],
        "affinity": of_role["affinity"],
        "topologySpreadConstraints": of_role["topologySpreadConstraints"],
    }
    claim = {
        **spec["storage"]["nodeConfVolumeClaimTemplate"],
        "metadata": {"name": "node-conf", "labels": metadata["labels"]},
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": metadata,
        "spec": {
            "replicas": spec["clusterSize"],
            "serviceName": f"{metadata['name']}-headless",
            "selector": {"matchLabels": _selector(role)},
            "template": {"metadata": {"labels": metadata["labels"]}, "spec": pod},
            "volumeClaimTemplates": [claim],
        },
    }


def _server(spec: Object, of_role: Object) -> Object:
    """Return the server's container. The suite's PostgreSQL image also has Redis."""
    password = {"secretKeyRef": spec["kubernetesConfig"]["redisSecret"]}
    return {
        "name": "redis",
        "image": images.POSTGRESQL,
        "command": ["sh", "-c", _SERVER],
        "env": [
            {"name": "REDIS_PASSWORD", "valueFrom": password},
            {"name": "REDISCLI_AUTH", "valueFrom": password},
            {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
        ],
        "resources": spec["kubernetesConfig"]["resources"],
        "securityContext": of_role["securityContext"],
        # Probes that start a process in each of the six pods would overload two cores.
        "readinessProbe": {**of_role["readinessProbe"], "tcpSocket": {"port": _PORT}, "periodSeconds": 3},
        "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", _HAND_OVER]}}},
        "volumeMounts": [
            {"name": "tls-certs", "mountPath": "/tls"},
            {"name": "configuration", "mountPath": "/configuration"},
            {"name": "node-conf", "mountPath": "/node-conf"},
            *spec["storage"]["volumeMount"]["mountPath"],
        ],
    }
