"""Constraints that Kubernetes enforces but omits from its OpenAPI: enums, ranges and exclusive fields.

They come from Kubernetes 1.37: the types marked `+enum` in k8s.io/api, and pkg/apis/*/validation. Definition
names omit the prefix `io.k8s.api.`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.schema.exclusive_fields import EXCLUSIVE_PDB_FIELDS, EXCLUSIVE_POD_FIELDS
from charts_py.contract.schema.patterns import DNS_LABEL, LABEL_VALUE

_PREFIX: Final = "io.k8s.api."


@dataclass(frozen=True, kw_only=True)
class _ExclusiveGroup:
    fields: frozenset[str]
    required: bool = True
    """Whether one of the fields must be set."""


def _one_of(*fields: str) -> _ExclusiveGroup:
    return _ExclusiveGroup(fields=frozenset(fields))


EXCLUSIVE_GROUPS: Final[Mapping[str, _ExclusiveGroup]] = {
    "admissionregistration.v1.WebhookClientConfig": _one_of("service", "url"),
    "autoscaling.v2.MetricSpec": _one_of("containerResource", "external", "object", "pods", "resource"),
    "core.v1.EnvFromSource": _one_of("configMapRef", "secretRef"),
    "core.v1.EnvVar": _ExclusiveGroup(fields=EXCLUSIVE_POD_FIELDS["env"], required=False),
    "core.v1.EnvVarSource": _ExclusiveGroup(fields=EXCLUSIVE_POD_FIELDS["valueFrom"]),
    "core.v1.LifecycleHandler": _ExclusiveGroup(fields=EXCLUSIVE_POD_FIELDS["preStop"]),
    "core.v1.PodResourceClaim": _one_of("resourceClaimName", "resourceClaimTemplateName"),
    "core.v1.Probe": _ExclusiveGroup(fields=EXCLUSIVE_POD_FIELDS["livenessProbe"]),
    "core.v1.VolumeMount": _ExclusiveGroup(fields=frozenset(["subPath", "subPathExpr"]), required=False),
    "networking.v1.IngressBackend": _one_of("resource", "service"),
    "networking.v1.ServiceBackendPort": _one_of("name", "number"),
    "policy.v1.PodDisruptionBudgetSpec": _ExclusiveGroup(fields=EXCLUSIVE_PDB_FIELDS, required=False),
}

_UNSET_IF_EMPTY: Final = ("name", "number", "subPath", "subPathExpr", "value")
"""The fields of these groups in which Kubernetes cannot tell an empty string or zero from no value."""

ONE_SOURCE: Final[Mapping[str, frozenset[str]]] = {
    "core.v1.Volume": frozenset(["name"]),
    "core.v1.VolumeProjection": frozenset(),
}
"""Definitions that allow at most one field in addition to those listed. A volume with none is an emptyDir."""

ENUM_FIELDS: Final[Mapping[str, tuple[str, ...]]] = {
    "Allow Deny": ("admissionregistration.v1.ParamRef.parameterNotFoundAction",),
    "Allow Forbid Replace": ("batch.v1.CronJobSpec.concurrencyPolicy",),
    "Always IfNotPresent Never": (
        "core.v1.Container.imagePullPolicy",
        "core.v1.ImageVolumeSource.pullPolicy",
    ),
    "Always Never OnFailure": ("core.v1.Container.restartPolicy", "core.v1.PodSpec.restartPolicy"),
    "Always OnRootMismatch": ("core.v1.PodSecurityContext.fsGroupChangePolicy",),
    "AlwaysAllow IfHealthyBudget": ("policy.v1.PodDisruptionBudgetSpec.unhealthyPodEvictionPolicy",),
    "ApplyConfiguration JSONPatch": ("admissionregistration.v1.Mutation.patchType",),
    "Audit Deny Warn": ("admissionregistration.v1.ValidatingAdmissionPolicyBindingSpec.validationActions",),
    "AverageValue Utilization Value": ("autoscaling.v2.MetricTarget.type",),
    "Bidirectional HostToContainer None": ("core.v1.VolumeMount.mountPropagation",),
    "Block Filesystem": (
        "core.v1.PersistentVolumeClaimSpec.volumeMode",
        "core.v1.PersistentVolumeSpec.volumeMode",
    ),
    "ClientIP None": ("core.v1.ServiceSpec.sessionAffinity",),
    "Cluster Local": (
        "core.v1.ServiceSpec.externalTrafficPolicy",
        "core.v1.ServiceSpec.internalTrafficPolicy",
    ),
    "ClusterFirst ClusterFirstWithHostNet Default None": ("core.v1.PodSpec.dnsPolicy",),
    "ClusterIP ExternalName LoadBalancer NodePort": ("core.v1.ServiceSpec.type",),
    "ContainerResource External Object Pods Resource": ("autoscaling.v2.MetricSpec.type",),
    "Delete Recycle Retain": ("core.v1.PersistentVolumeSpec.persistentVolumeReclaimPolicy",),
    "Delete Retain": (
        "apps.v1.StatefulSetPersistentVolumeClaimRetentionPolicy.whenDeleted",
        "apps.v1.StatefulSetPersistentVolumeClaimRetentionPolicy.whenScaled",
        "storage.v1.StorageClass.reclaimPolicy",
    ),
    "Disabled Max Min": ("autoscaling.v2.HPAScalingRules.selectPolicy",),
    "DoNotSchedule ScheduleAnyway": ("core.v1.TopologySpreadConstraint.whenUnsatisfiable",),
    "DoesNotExist Exists Gt In Lt NotIn": ("core.v1.NodeSelectorRequirement.operator",),
    "DoesNotExist Exists In NotIn": (
        "apimachinery.pkg.apis.meta.v1.LabelSelectorRequirement.operator",
        "core.v1.ScopedResourceSelectorRequirement.operator",
    ),
    "Egress Ingress": ("networking.v1.NetworkPolicySpec.policyTypes",),
    "Equal Exists Gt Lt": ("core.v1.Toleration.operator",),
    "Equivalent Exact": (
        "admissionregistration.v1.MatchResources.matchPolicy",
        "admissionregistration.v1.MutatingWebhook.matchPolicy",
        "admissionregistration.v1.ValidatingWebhook.matchPolicy",
    ),
    "Exact ImplementationSpecific Prefix": ("networking.v1.HTTPIngressPath.pathType",),
    "Fail Ignore": (
        "admissionregistration.v1.MutatingAdmissionPolicySpec.failurePolicy",
        "admissionregistration.v1.MutatingWebhook.failurePolicy",
        "admissionregistration.v1.ValidatingAdmissionPolicySpec.failurePolicy",
        "admissionregistration.v1.ValidatingWebhook.failurePolicy",
    ),
    "FallbackToLogsOnError File": ("core.v1.Container.terminationMessagePolicy",),
    "Group ServiceAccount User": ("rbac.v1.Subject.kind",),
    "HTTP HTTPS": ("core.v1.HTTPGetAction.scheme",),
    "Honor Ignore": (
        "core.v1.TopologySpreadConstraint.nodeAffinityPolicy",
        "core.v1.TopologySpreadConstraint.nodeTaintsPolicy",
    ),
    "IfNeeded Never": (
        "admissionregistration.v1.MutatingAdmissionPolicySpec.reinvocationPolicy",
        "admissionregistration.v1.MutatingWebhook.reinvocationPolicy",
    ),
    "Immediate WaitForFirstConsumer": ("storage.v1.StorageClass.volumeBindingMode",),
    "Indexed NonIndexed": ("batch.v1.JobSpec.completionMode",),
    "Localhost RuntimeDefault Unconfined": ("core.v1.AppArmorProfile.type", "core.v1.SeccompProfile.type"),
    "Never PreemptLowerPriority": (
        "core.v1.PodSpec.preemptionPolicy",
        "scheduling.v1.PriorityClass.preemptionPolicy",
    ),
    "NoExecute NoSchedule PreferNoSchedule": ("core.v1.Taint.effect", "core.v1.Toleration.effect"),
    "None NoneOnDryRun": (
        "admissionregistration.v1.MutatingWebhook.sideEffects",
        "admissionregistration.v1.ValidatingWebhook.sideEffects",
    ),
    "OnDelete RollingUpdate": ("apps.v1.DaemonSetUpdateStrategy.type",),
    "OrderedReady Parallel": ("apps.v1.StatefulSetSpec.podManagementPolicy",),
    "Percent Pods": ("autoscaling.v2.HPAScalingPolicy.type",),
    "PreferDualStack RequireDualStack SingleStack": ("core.v1.ServiceSpec.ipFamilyPolicy",),
    "ReadOnlyMany ReadWriteMany ReadWriteOnce ReadWriteOncePod": (
        "core.v1.PersistentVolumeClaimSpec.accessModes",
        "core.v1.PersistentVolumeSpec.accessModes",
    ),
    "Recreate RollingUpdate": ("apps.v1.DeploymentStrategy.type",),
    "SCTP TCP UDP": (
        "core.v1.ContainerPort.protocol",
        "core.v1.ServicePort.protocol",
        "networking.v1.NetworkPolicyPort.protocol",
    ),
}
"""Maps allowed values to the fields (or list entries) that take them. An empty string counts as unset."""

_PORT: Final = {"minimum": 1, "maximum": 65535}
_PORT_OR_NONE: Final = {"minimum": 0, "maximum": 65535}
_WEIGHT: Final = {"minimum": 1, "maximum": 100}
_COUNT_OR_PERCENT: Final = {"type": ["integer", "string"], "minimum": 0, "pattern": "^([1-9]?[0-9]|100)%$"}
_SURGE: Final = {**_COUNT_OR_PERCENT, "pattern": "^[0-9]+%$"}
_NOT_NEGATIVE: Final = {"minimum": 0}
_MODE: Final = {"minimum": 0, "maximum": 0o777}
QUANTITY_PATTERN: Final = r"^[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$"
"""The syntax of a Kubernetes quantity. The upstream schema accepts any string."""
_QUANTITY: Final = {"$ref": "#/definitions/io.k8s.apimachinery.pkg.api.resource.Quantity"}
_RESOURCE_LIST: Final = {
    "patternProperties": {
        "^(cpu|memory|ephemeral-storage|hugepages-.+|[^/]+/.+)$": {
            "allOf": [_QUANTITY, {"minimum": 0, "pattern": "^[^-]"}]
        }
    },
    "additionalProperties": False,
}
_PORT_OR_NAME: Final = {
    "type": ["integer", "string"],
    **_PORT_OR_NONE,
    "pattern": "^[a-z0-9-]*[a-z][a-z0-9-]*$",
    "maxLength": 15,
}
_KEY: Final = r"^([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$"
_LABELS: Final = {
    "patternProperties": {_KEY: {"type": "string", "pattern": LABEL_VALUE}},
    "additionalProperties": False,
}
_ANNOTATIONS: Final = {"patternProperties": {_KEY: {"type": "string"}}, "additionalProperties": False}

FIELD_CONSTRAINTS: Final[Mapping[str, Mapping[str, Any]]] = {
    "apimachinery.pkg.apis.meta.v1.LabelSelector.matchLabels": _LABELS,
    "apimachinery.pkg.apis.meta.v1.ObjectMeta.annotations": _ANNOTATIONS,
    "apimachinery.pkg.apis.meta.v1.ObjectMeta.labels": _LABELS,
    "apps.v1.RollingUpdateDaemonSet.maxSurge": _SURGE,
    "apps.v1.RollingUpdateDaemonSet.maxUnavailable": _COUNT_OR_PERCENT,
    "apps.v1.RollingUpdateDeployment.maxSurge": _SURGE,
    "apps.v1.RollingUpdateDeployment.maxUnavailable": _COUNT_OR_PERCENT,
    "apps.v1.RollingUpdateStatefulSetStrategy.maxUnavailable": _COUNT_OR_PERCENT,
    "autoscaling.v2.HPAScalingPolicy.periodSeconds": {"minimum": 1, "maximum": 1800},
    "autoscaling.v2.HPAScalingPolicy.value": {"minimum": 1},
    "autoscaling.v2.HPAScalingRules.stabilizationWindowSeconds": {"minimum": 0, "maximum": 3600},
    "autoscaling.v2.HorizontalPodAutoscalerSpec.maxReplicas": {"minimum": 1},
    "core.v1.ConfigMapVolumeSource.defaultMode": _MODE,
    "core.v1.Container.name": {"pattern": DNS_LABEL},
    "core.v1.ContainerPort.containerPort": _PORT,
    "core.v1.ContainerPort.hostPort": _PORT_OR_NONE,
    "core.v1.ContainerPort.name": {"pattern": "^([a-z0-9]+(-[a-z0-9]+)*)?$", "maxLength": 15},
    "core.v1.EnvVar.name": {"pattern": "^[ -<>-~]+$"},
    "core.v1.HTTPGetAction.port": _PORT_OR_NAME,
    "core.v1.NodeSelector.nodeSelectorTerms": {"minItems": 1},
    "core.v1.PodAffinityTerm.topologyKey": {"minLength": 1},
    "core.v1.PodSpec.containers": {"minItems": 1},
    "core.v1.PodSpec.nodeSelector": _LABELS,
    "core.v1.PreferredSchedulingTerm.weight": _WEIGHT,
    "core.v1.Probe.failureThreshold": _NOT_NEGATIVE,
    "core.v1.Probe.initialDelaySeconds": _NOT_NEGATIVE,
    "core.v1.Probe.periodSeconds": _NOT_NEGATIVE,
    "core.v1.Probe.successThreshold": _NOT_NEGATIVE,
    "core.v1.Probe.timeoutSeconds": _NOT_NEGATIVE,
    "core.v1.ProjectedVolumeSource.defaultMode": _MODE,
    "core.v1.ResourceRequirements.limits": _RESOURCE_LIST,
    "core.v1.ResourceRequirements.requests": _RESOURCE_LIST,
    "core.v1.SecretVolumeSource.defaultMode": _MODE,
    "core.v1.ServicePort.name": {"pattern": f"^$|{DNS_LABEL}"},
    "core.v1.ServicePort.nodePort": _PORT_OR_NONE,
    "core.v1.ServicePort.port": _PORT,
    "core.v1.ServicePort.targetPort": {**_PORT_OR_NAME, "pattern": f"^$|{_PORT_OR_NAME['pattern']}"},
    "core.v1.TCPSocketAction.port": _PORT_OR_NAME,
    "core.v1.Volume.name": {"pattern": DNS_LABEL},
    "core.v1.WeightedPodAffinityTerm.weight": _WEIGHT,
    "networking.v1.NetworkPolicyPort.port": _PORT_OR_NAME,
    "policy.v1.PodDisruptionBudgetSpec.maxUnavailable": _COUNT_OR_PERCENT,
    "policy.v1.PodDisruptionBudgetSpec.minAvailable": _COUNT_OR_PERCENT,
}
"""Additions to a field's schema. An entry with a type replaces the whole schema.

For example, the string `"80"` is not a valid port, and `"1"` is not a valid count.
"""

MAPS_WITH_RESTRICTED_KEYS: Final = frozenset(
    path.rpartition(".")[2] for path, schema in FIELD_CONSTRAINTS.items() if "patternProperties" in schema
)


_CONSTRAINTS_BY_PATH: Final[Mapping[str, Mapping[str, Any]]] = {
    **{path: {"enum": values.split()} for values, paths in ENUM_FIELDS.items() for path in paths},
    **FIELD_CONSTRAINTS,
}


def add_constraints(name: str, schema: dict[str, Any]) -> dict[str, Any]:
    """Return the schema of the definition `name` with the additional constraints that Kubernetes enforces."""
    short_name = name.removeprefix(_PREFIX).removeprefix("io.k8s.")
    properties = dict(schema.get("properties", {}))
    for field in properties:
        if constraints := _CONSTRAINTS_BY_PATH.get(f"{short_name}.{field}"):
            required = field in schema.get("required", ())
            properties[field] = _constrain_field(properties[field], constraints, required=required)
    result = {**schema, "properties": properties} if properties else schema
    if group := EXCLUSIVE_GROUPS.get(short_name):
        alternatives = [_is_set(field) for field in sorted(group.fields & properties.keys())]
        result["oneOf"] = (
            alternatives if group.required else [*alternatives, {"not": {"anyOf": alternatives}}]
        )
    if (common := ONE_SOURCE.get(short_name)) is not None:
        result["maxProperties"] = len(common) + 1
    return result


def _is_set(field: str) -> dict[str, Any]:
    if field in _UNSET_IF_EMPTY:
        return {"required": [field], "properties": {field: {"not": {"enum": ["", 0]}}}}
    return {"required": [field]}


def _constrain_field(
    field: dict[str, Any], constraints: Mapping[str, Any], *, required: bool
) -> dict[str, Any]:
    if "type" in constraints:
        return dict(constraints)
    if "enum" not in constraints:
        return {**field, **constraints}
    if "items" in field:
        return {**field, "items": {**field["items"], **constraints}}
    return {**field, "enum": constraints["enum"] if required else [*constraints["enum"], ""]}
