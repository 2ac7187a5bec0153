"""Fields that name other objects: those have to exist."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract.manifest import ObjectId
from charts_py.tree.checks.accessors import text
from charts_py.tree.checks.cluster_view import POD, ClusterView, spelt_kind
from charts_py.tree.checks.rule import Problem, Rule
from charts_py.tree.checks.rules.backup import BACKUPS
from charts_py.tree.checks.rules.mesh import WORKLOADS
from charts_py.tree.checks.rules.rbac import BINDINGS
from charts_py.tree.checks.rules.rollouts import ROUTING

_OF_CLUSTER: Final = re.compile(r"Cluster.+|.+Class")
"""Kinds that fields name and whose objects lie in no namespace."""

_CLAIMS: Final = (
    ("PersistentVolumeClaim", "spec"),
    ("StatefulSet.apps", "spec.volumeClaimTemplates[].spec"),
    (POD, "volumes[].ephemeral.volumeClaimTemplate.spec"),
)
_STORAGE_CLASS: Final = "StorageClass.storage.k8s.io"
_POSTGRESQL, _ARCHIVE = "Cluster.postgresql.cnpg.io", "ObjectStore.barmancloud.cnpg.io"
_REDIS: Final = "RedisCluster.redis.redis.opstreelabs.in"
_ROLLOUT, _ANALYSIS = "Rollout.argoproj.io", "AnalysisTemplate.argoproj.io"
_MONITORS: Final = "PodMonitor.monitoring.coreos.com ServiceMonitor.monitoring.coreos.com"
_CREDENTIALS: Final = (
    "tlsConfig.ca|cert.secret",
    "tlsConfig.keySecret",
    "bearerTokenSecret",
    "authorization.credentials",
    "basicAuth.username|password",
)

_Row = tuple[str, str, str]
"""Kinds of the objects that refer to others, the path where they do (see `walk`), and the kind they mean."""


def _references(identity: str, doc: str, *rows: _Row, nameless: bool = False) -> Rule:
    """nameless: whether what says more than a name may leave that out."""

    def check(view: ClusterView) -> Iterator[Problem]:
        for kinds, path, meant in rows:
            for owner, field, value in view.fields(kinds, path):
                if value and isinstance(value, str | dict):
                    target = _target(owner, value, meant)
                    if target[-1] or not nameless:
                        yield from view.unresolved(owner, field, *target)

    return Rule(identity, doc, check)


def _target(owner: ObjectId, reference: str | Mapping[str, Any], meant: str) -> tuple[str, str, str]:
    """Kind, namespace and name of what a field means: it holds a name, or may say more than that."""
    if isinstance(reference, str):
        return meant, "" if _OF_CLUSTER.fullmatch(meant.partition(".")[0]) else owner.namespace, reference
    kind, _, group = meant.partition(".")
    kind = text(reference, "kind") or kind
    group = text(reference, "group") or text(reference, "apiVersion").rpartition("/")[0] or group
    namespace = "" if _OF_CLUSTER.fullmatch(kind) else text(reference, "namespace") or owner.namespace
    name = text(reference, "name") or text(reference, "templateName")
    return spelt_kind(group, kind), namespace, name


RULES: Final = (
    # What a workload needs to start
    _references(
        "priority-class-missing",
        "Every PriorityClass that a pod names exists.",
        (POD, "priorityClassName", "PriorityClass.scheduling.k8s.io"),
    ),
    _references(
        "runtime-class-missing",
        "Every RuntimeClass that a pod names exists.",
        (POD, "runtimeClassName", "RuntimeClass.node.k8s.io"),
    ),
    _references(
        "persistent-volume-claim-missing",
        "Every PersistentVolumeClaim that a pod mounts exists in its namespace.",
        (POD, "volumes[].persistentVolumeClaim.claimName", "PersistentVolumeClaim"),
    ),
    _references(
        "storage-class-missing",
        "Every StorageClass that a PVC names exists. A PVC that names none uses the cluster's default.",
        *((kind, f"{path}.storageClassName", _STORAGE_CLASS) for kind, path in _CLAIMS),
    ),
    _references(
        "volume-attributes-class-missing",
        "Every VolumeAttributesClass that a PVC names exists.",
        *(
            (kind, f"{path}.volumeAttributesClassName", "VolumeAttributesClass.storage.k8s.io")
            for kind, path in _CLAIMS
        ),
    ),
    _references(
        "volume-snapshot-class-missing",
        "Every VolumeSnapshotClass that a VolumeSnapshot names exists.",
        (
            "VolumeSnapshot.snapshot.storage.k8s.io",
            "spec.volumeSnapshotClassName",
            "VolumeSnapshotClass.snapshot.storage.k8s.io",
        ),
    ),
    _references(
        "node-class-missing",
        "Every node class that a Karpenter NodePool names exists.",
        ("NodePool.karpenter.sh", "spec.template.spec.nodeClassRef", ""),
    ),
    # Certificates, Secrets and rights
    _references(
        "issuer-missing",
        "Every Certificate names an existing ClusterIssuer, or an existing Issuer in its namespace.",
        ("Certificate.cert-manager.io", "spec.issuerRef", "Issuer.cert-manager.io"),
    ),
    _references(
        "secret-store-missing",
        "Every ExternalSecret names an existing ClusterSecretStore, or an existing SecretStore in its "
        "namespace.",
        ("ExternalSecret.external-secrets.io", "spec.secretStoreRef", "SecretStore.external-secrets.io"),
        nameless=True,
    ),
    _references(
        "role-missing",
        "Every role that a binding names exists. The `system:` roles and the default user-facing roles "
        "always exist.",
        (BINDINGS, "roleRef", "Role.rbac.authorization.k8s.io"),
    ),
    # Databases and backups
    _references(
        "postgresql-reference-missing",
        "Every object that a PostgreSQL Cluster, Pooler or ScheduledBackup names exists.",
        ("Pooler.postgresql.cnpg.io ScheduledBackup.postgresql.cnpg.io", "spec.cluster.name", _POSTGRESQL),
        (_POSTGRESQL, "spec.storage.storageClass", _STORAGE_CLASS),
        (_POSTGRESQL, "spec.plugins[].parameters.barmanObjectName", _ARCHIVE),
        (_POSTGRESQL, "spec.externalClusters[].plugin.parameters.barmanObjectName", _ARCHIVE),
    ),
    _references(
        "postgresql-archive-closed",
        "Every Secret with credentials for a PostgreSQL archive exists in the namespace of its ObjectStore.",
        (_ARCHIVE, "spec.configuration.s3Credentials|azureCredentials|googleCredentials*.name", "Secret"),
    ),
    _references(
        "redis-reference-missing",
        "Every ConfigMap, password Secret and TLS Secret that a RedisCluster names exists.",
        (_REDIS, "spec.redisLeader|redisFollower.redisConfig.additionalRedisConfig", "ConfigMap"),
        (_REDIS, "spec.kubernetesConfig.redisSecret.name", "Secret"),
        (_REDIS, "spec.TLS.secret.secretName", "Secret"),
    ),
    _references(
        "backup-location-missing",
        "Every backup's storage location and snapshot locations exist in Velero's namespace.",
        *(
            (kind, f"{path}.{field}", f"{location}.velero.io")
            for kind, path in BACKUPS.items()
            for field, location in (
                ("storageLocation", "BackupStorageLocation"),
                ("volumeSnapshotLocations[]", "VolumeSnapshotLocation"),
            )
        ),
    ),
    _references(
        "backup-credential-missing",
        "Every credential Secret of a storage or snapshot location exists in Velero's namespace.",
        (
            "BackupStorageLocation.velero.io VolumeSnapshotLocation.velero.io",
            "spec.credential.name",
            "Secret",
        ),
    ),
    # Istio, monitoring and rollouts
    _references(
        "mesh-target-missing",
        "Every targetRef of an Istio policy is an object that exists.",
        (" ".join(WORKLOADS), "spec.targetRef spec.targetRefs[]", ""),
        nameless=True,
    ),
    _references(
        "monitor-secret-missing",
        "Every Secret with which a monitor authenticates exists in the monitor's namespace.",
        *(
            (_MONITORS, f"spec.podMetricsEndpoints|endpoints[].{path}.name", "Secret")
            for path in _CREDENTIALS
        ),
    ),
    _references(
        "rollout-reference-missing",
        "Every workload, Service, VirtualService and AnalysisTemplate that a Rollout names exists.",
        (_ROLLOUT, "spec.workloadRef", ""),
        (_ROLLOUT, "spec.strategy.blueGreen.activeService|previewService", "Service"),
        (_ROLLOUT, "spec.strategy.canary.stableService|canaryService", "Service"),
        (_ROLLOUT, f"{ROUTING}.name", "VirtualService.networking.istio.io"),
        (
            _ROLLOUT,
            "spec.strategy.blueGreen.prePromotionAnalysis|postPromotionAnalysis.templates[]",
            _ANALYSIS,
        ),
        (_ROLLOUT, "spec.strategy.canary.analysis.templates[]", _ANALYSIS),
        (_ROLLOUT, "spec.strategy.canary.steps[].analysis.templates[]", _ANALYSIS),
    ),
)
