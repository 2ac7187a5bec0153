"""A table of rules that require the object named by a field to exist."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, string_map, text, texts
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId, object_id
from charts_py.validation.checks.cluster_view import POD, REFERRING_POD, ClusterView
from charts_py.validation.checks.rule import Rule, RuleSeverity, rule, violation
from charts_py.validation.checks.rules.backup import BACKUPS
from charts_py.validation.checks.rules.mesh import WORKLOAD_SELECTOR_PATHS
from charts_py.validation.checks.rules.rbac import BINDINGS
from charts_py.validation.checks.rules.rollouts import ROUTING
lazy from charts_py.validation.schemas.check import matches_regex

_CLUSTER_SCOPED_KIND: Final = re.compile(r"Cluster.+|.+Cluster.*Issuer|.+Class")
"""Includes the external issuers of cert-manager, such as AWSPCAClusterIssuer and ClusterOriginIssuer."""

_PVC_SPECS: Final = (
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
_ISSUER_ANNOTATIONS: Final = {
    "cert-manager.io/issuer": "Issuer",
    "cert-manager.io/cluster-issuer": "ClusterIssuer",
}

_Row = tuple[str, str, str]
"""The referring kinds, the path of the reference (see `walk`), and the referenced kind."""


def _reference_rule(
    rule_id: str, severity: RuleSeverity, doc: str, *rows: _Row, name_optional: bool = False
) -> Rule:
    """Build a rule that checks the references in `rows`.

    If `name_optional` is true, a structured reference without a name is skipped.
    """

    def check(view: ClusterView) -> Iterator[Finding]:
        for kinds, path, target_kind in rows:
            for owner, field, value in view.fields(kinds, path):
                if value and isinstance(value, str | dict):
                    target = _resolve_target(owner, value, target_kind)
                    if target[-1] or not name_optional:
                        yield from view.check_reference(owner, field, *target)

    return Rule(rule_id, severity, doc, check)


def _resolve_target(
    owner: ObjectId, reference: str | Mapping[str, Any], target_kind: str
) -> tuple[str, str, str]:
    """Return the kind, namespace and name of a reference, which is either a name or a mapping."""
    if isinstance(reference, str):
        reference = {"name": reference}
    kind, _, group = target_kind.partition(".")
    kind = text(reference, "kind") or kind
    group = text(reference, "group") or text(reference, "apiVersion").rpartition("/")[0] or group
    namespace = (
        "" if _CLUSTER_SCOPED_KIND.fullmatch(kind) else text(reference, "namespace") or owner.namespace
    )
    name = text(reference, "name") or text(reference, "templateName")
    return f"{kind}.{group}" if group else kind, namespace, name


@rule("annotation-issuer-missing", RuleSeverity.ADVICE)
def annotation_issuer_missing(view: ClusterView) -> Iterator[Finding]:
    """Every issuer that a cert-manager annotation of an Ingress or a Gateway API Gateway names exists."""
    for owner, manifest in view.of_kinds("Ingress.networking.k8s.io Gateway.gateway.networking.k8s.io"):
        annotations = string_map(manifest, "metadata", "annotations")
        for key, default_kind in _ISSUER_ANNOTATIONS.items():
            name = annotations.get(key)
            if not name:
                continue

            kind = annotations.get("cert-manager.io/issuer-kind") or default_kind
            group = annotations.get("cert-manager.io/issuer-group") or "cert-manager.io"
            namespace = "" if _CLUSTER_SCOPED_KIND.fullmatch(kind) else owner.namespace
            field = f"metadata.annotations.{key}"
            yield from view.check_reference(owner, field, f"{kind}.{group}", namespace, name)


@rule("secret-store-missing", RuleSeverity.REFERENCE)
def secret_store_missing(view: ClusterView) -> Iterator[Finding]:
    """Every ExternalSecret names a SecretStore in its namespace, or a ClusterSecretStore that admits it."""
    for owner, field, reference in view.fields("ExternalSecret.external-secrets.io", "spec.secretStoreRef"):
        if not text(reference, "name"):
            continue
        store = _resolve_target(owner, reference, "SecretStore.external-secrets.io")
        yield from view.check_reference(owner, field, *store)

        target, namespace = object_id(*store), owner.namespace
        conditions = mappings(view.get(*store), "spec", "conditions")
        is_restricted = conditions and namespace and not target.namespace
        if is_restricted and not any(_admits(view, condition, namespace) for condition in conditions):
            problem = f"the conditions of {target} do not admit the namespace {namespace}"
            fix = "use a SecretStore in that namespace, or add the namespace to the conditions"
            if target.name == names.SECRET_STORE:
                fix = view.fleet_advice("call app.core.secrets.add_secret, ") + fix
            yield violation(owner, field, problem, fix, target=target, missing=namespace)


def _admits(view: ClusterView, condition: Mapping[str, Any], namespace: str) -> bool:
    """Follow `shouldProcessSecret` of the External Secrets Operator, where any one field is enough."""
    has_selector = condition.get("namespaceSelector") is not None
    return (
        namespace in texts(condition, "namespaces")
        or (has_selector and view.may_select_namespace(mapping(condition, "namespaceSelector"), namespace))
        or any(matches_regex(pattern, namespace) for pattern in texts(condition, "namespaceRegexes"))
    )


RULES: Final = (
    # Dependencies of workloads
    _reference_rule(
        "priority-class-missing",
        RuleSeverity.ERROR,
        "Every PriorityClass that a pod names exists.",
        (POD, "priorityClassName", "PriorityClass.scheduling.k8s.io"),
    ),
    _reference_rule(
        "runtime-class-missing",
        RuleSeverity.ERROR,
        "Every RuntimeClass that a pod names exists.",
        (POD, "runtimeClassName", "RuntimeClass.node.k8s.io"),
    ),
    _reference_rule(
        "persistent-volume-claim-missing",
        RuleSeverity.REFERENCE,
        "Every PersistentVolumeClaim that a pod mounts exists in its namespace.",
        (REFERRING_POD, "volumes[].persistentVolumeClaim.claimName", "PersistentVolumeClaim"),
    ),
    _reference_rule(
        "storage-class-missing",
        RuleSeverity.REFERENCE,
        "Every StorageClass that a PVC names exists. A PVC that names none uses the cluster's default.",
        *((kind, f"{path}.storageClassName", _STORAGE_CLASS) for kind, path in _PVC_SPECS),
    ),
    _reference_rule(
        "volume-attributes-class-missing",
        RuleSeverity.REFERENCE,
        "Every VolumeAttributesClass that a PVC names exists.",
        *(
            (kind, f"{path}.volumeAttributesClassName", "VolumeAttributesClass.storage.k8s.io")
            for kind, path in _PVC_SPECS
        ),
    ),
    _reference_rule(
        "volume-snapshot-class-missing",
        RuleSeverity.REFERENCE,
        "Every VolumeSnapshotClass that a VolumeSnapshot names exists.",
        (
            "VolumeSnapshot.snapshot.storage.k8s.io",
            "spec.volumeSnapshotClassName",
            "VolumeSnapshotClass.snapshot.storage.k8s.io",
        ),
    ),
    _reference_rule(
        "node-class-missing",
        RuleSeverity.REFERENCE,
        "Every node class that a Karpenter NodePool names exists.",
        ("NodePool.karpenter.sh", "spec.template.spec.nodeClassRef", ""),
    ),
    # Certificates, Secrets and RBAC
    _reference_rule(
        "issuer-missing",
        RuleSeverity.REFERENCE,
        "Every Certificate names an existing ClusterIssuer, or an existing Issuer in its namespace.",
        ("Certificate.cert-manager.io", "spec.issuerRef", "Issuer.cert-manager.io"),
    ),
    annotation_issuer_missing,
    secret_store_missing,
    _reference_rule(
        "role-missing",
        RuleSeverity.REFERENCE,
        "Every role that a binding names exists. The `system:` roles and the default user-facing roles "
        "always exist.",
        (BINDINGS, "roleRef", "Role.rbac.authorization.k8s.io"),
    ),
    # Databases and backups
    _reference_rule(
        "postgresql-reference-missing",
        RuleSeverity.REFERENCE,
        "Every object that a PostgreSQL Cluster, Pooler or ScheduledBackup names exists.",
        ("Pooler.postgresql.cnpg.io ScheduledBackup.postgresql.cnpg.io", "spec.cluster.name", _POSTGRESQL),
        (_POSTGRESQL, "spec.storage.storageClass", _STORAGE_CLASS),
        (_POSTGRESQL, "spec.plugins[].parameters.barmanObjectName", _ARCHIVE),
        (_POSTGRESQL, "spec.externalClusters[].plugin.parameters.barmanObjectName", _ARCHIVE),
    ),
    _reference_rule(
        "postgresql-archive-closed",
        RuleSeverity.REFERENCE,
        "Every Secret with credentials for a PostgreSQL archive exists in the namespace of its ObjectStore.",
        (_ARCHIVE, "spec.configuration.s3Credentials|azureCredentials|googleCredentials*.name", "Secret"),
    ),
    _reference_rule(
        "redis-reference-missing",
        RuleSeverity.REFERENCE,
        "Every ConfigMap, password Secret and TLS Secret that a RedisCluster names exists.",
        (_REDIS, "spec.redisLeader|redisFollower.redisConfig.additionalRedisConfig", "ConfigMap"),
        (_REDIS, "spec.kubernetesConfig.redisSecret.name", "Secret"),
        (_REDIS, "spec.TLS.secret.secretName", "Secret"),
    ),
    _reference_rule(
        "backup-location-missing",
        RuleSeverity.REFERENCE,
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
    _reference_rule(
        "backup-credential-missing",
        RuleSeverity.REFERENCE,
        "Every credential Secret of a storage or snapshot location exists in Velero's namespace.",
        (
            "BackupStorageLocation.velero.io VolumeSnapshotLocation.velero.io",
            "spec.credential.name",
            "Secret",
        ),
    ),
    # Istio, monitoring and rollouts
    _reference_rule(
        "mesh-target-missing",
        RuleSeverity.REFERENCE,
        "Every targetRef of an Istio policy is an object that exists.",
        (" ".join(WORKLOAD_SELECTOR_PATHS), "spec.targetRef spec.targetRefs[]", ""),
        name_optional=True,
    ),
    _reference_rule(
        "monitor-secret-missing",
        RuleSeverity.REFERENCE,
        "Every Secret with which a monitor authenticates exists in the monitor's namespace.",
        *(
            (_MONITORS, f"spec.podMetricsEndpoints|endpoints[].{path}.name", "Secret")
            for path in _CREDENTIALS
        ),
    ),
    _reference_rule(
        "rollout-reference-missing",
        RuleSeverity.REFERENCE,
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
