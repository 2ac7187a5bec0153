"""Derive the pods and volume claims that a region's objects create. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from charts_py.contract import labels, names
from charts_py.contract.accessors import integer, mapping, mappings, string_map, text
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.node_filters import Pod
from charts_py.contract.region import Region
from charts_py.contract.scheduling import REQUIRED, Object
from charts_py.contract.workload_kinds import AUTOSCALER_KINDS, FINISHING, scale_target, template_owner
from charts_py.validation.checks.pods import PodTemplate, pod_template


@dataclass(frozen=True, kw_only=True, eq=False)
class Workload:
    """The identical pods of one object."""

    owner: ObjectId
    pod: Pod
    selector: Object
    """Selects the pods that the object already has in the cluster."""
    replicas: int
    """Ignored for a DaemonSet."""
    claims: Sequence[Object] = ()
    """The specs of each pod's own PersistentVolumeClaims."""

    @property
    def on_every_node(self) -> bool:
        return self.owner.kind == "DaemonSet"

    @property
    def is_temporary(self) -> bool:
        return qualified_kind(self.owner) in FINISHING


def of_kind(manifests: Sequence[Manifest], kind: str) -> list[Manifest]:
    return [each for each in manifests if each["kind"] == kind]


def region_workloads(
    region: Region, manifests: Sequence[Manifest], priority_classes: Sequence[Object] = ()
) -> list[Workload]:
    """Return the workloads at their minimum size. `priority_classes` are those of the cluster."""
    priorities = {}
    for each in (*priority_classes, *of_kind(manifests, "PriorityClass")):
        priorities[text(each, "metadata", "name")] = integer(each, "value", default=0)
    managed_replicas = _managed_replicas(region, manifests)

    result = []
    for manifest in manifests:
        for workload in _workloads_of(manifest, manifests):
            priority = priorities.get(text(workload.pod.spec, "priorityClassName"), 0)
            pod = replace(workload.pod, spec={**workload.pod.spec, "priority": priority})
            result.append(
                replace(workload, pod=pod, replicas=managed_replicas.get(workload.owner, workload.replicas))
            )
    return result


def _managed_replicas(region: Region, manifests: Sequence[Manifest]) -> dict[ObjectId, int]:
    """Return the replica counts that the operator, an autoscaler or a Rollout sets on another object."""
    consensus = ObjectId(group="apps", kind="StatefulSet", namespace=names.NAMESPACE, name=names.CONSENSUS)
    counts = {consensus: region.dwcp.acp.nodes}
    objects = {ObjectId.of(manifest): manifest for manifest in manifests}
    for identity, manifest in objects.items():
        if kind := AUTOSCALER_KINDS.get(qualified_kind(identity)):
            counts[scale_target(identity, manifest)] = kind.minimum.of(manifest)
    for identity, manifest in objects.items():
        if (owner := template_owner(identity, manifest)) != identity:
            counts[owner] = counts.get(identity, integer(manifest, "spec", "replicas", default=1))
    return counts


def _workloads_of(manifest: Manifest, manifests: Sequence[Manifest]) -> Iterator[Workload]:
    owner, spec = ObjectId.of(manifest), mapping(manifest, "spec")
    kind = qualified_kind(owner)
    if kind == "Cluster.postgresql.cnpg.io":
        yield _postgresql(owner, spec, of_kind(manifests, "ObjectStore"))
    elif kind == "Pooler.postgresql.cnpg.io":
        yield _operated(
            owner,
            mapping(spec, "template", "spec"),
            selector={"cnpg.io/poolerName": owner.name},
            pod_labels=string_map(spec, "template", "metadata", "labels"),
            replicas=integer(spec, "instances", default=1),
        )
    elif kind == "RedisCluster.redis.redis.opstreelabs.in":
        yield _redis(owner, manifest, "leader")
        yield _redis(owner, manifest, "follower")
    elif kind == "OpenTelemetryCollector.opentelemetry.io" and spec.get("mode") in (None, "deployment"):
        yield _operated(
            owner,
            {**spec, "containers": [spec]},
            selector={"app.kubernetes.io/instance": f"{owner.namespace}.{owner.name}"},
            pod_labels=string_map(manifest, "metadata", "labels"),
            replicas=integer(spec, "replicas", default=1),
        )
    elif kind != "PodTemplate" and (template := pod_template(owner, manifest)):
        yield _from_template(template, spec)


def _from_template(template: PodTemplate, spec: Object) -> Workload:
    proxy = {
        "cpu": template.annotations.get("sidecar.istio.io/proxyCPU"),
        "memory": template.annotations.get("sidecar.istio.io/proxyMemory"),
    }
    containers = [*mappings(template.spec, "containers"), {"resources": {"requests": proxy}}]
    claims = [mapping(each, "spec") for each in mappings(spec, "volumeClaimTemplates")]
    for volume in mappings(template.spec, "volumes"):
        if claim := mapping(volume, "ephemeral", "volumeClaimTemplate", "spec"):
            claims.append(claim)
    return Workload(
        owner=template.owner,
        pod=Pod(
            namespace=template.namespace,
            labels=template.labels,
            spec={**template.spec, "containers": containers},
        ),
        selector=mapping(spec, "selector") or {"matchLabels": template.labels},
        replicas=integer(spec, "replicas", default=1),
        claims=claims,
    )


def _operated(
    owner: ObjectId,
    pod_spec: Object,
    *,
    selector: Mapping[str, str],
    pod_labels: Mapping[str, str],
    replicas: int,
    claims: Sequence[Object] = (),
) -> Workload:
    """Return the pods that an operator creates for a custom resource. It adds the labels in `selector`."""
    pod = Pod(namespace=owner.namespace, labels={**pod_labels, **selector}, spec=pod_spec)
    return Workload(
        owner=owner, pod=pod, selector={"matchLabels": selector}, replicas=replicas, claims=claims
    )


def _postgresql(owner: ObjectId, spec: Object, object_stores: Sequence[Manifest]) -> Workload:
    containers = [spec]
    archives = {text(each, "parameters", "barmanObjectName") for each in mappings(spec, "plugins")}
    for store in object_stores:
        if ObjectId.of(store).namespace == owner.namespace and ObjectId.of(store).name in archives:
            containers.append(mapping(store, "spec", "instanceSidecarConfiguration"))

    selector = {"cnpg.io/cluster": owner.name, "cnpg.io/podRole": "instance"}
    placement = mapping(spec, "affinity")
    apart = mappings(placement, "additionalPodAntiAffinity", REQUIRED)
    if placement.get("podAntiAffinityType") == "required":
        key = placement.get("topologyKey", labels.HOSTNAME)
        apart.append({"topologyKey": key, "labelSelector": {"matchLabels": selector}})
    affinity = {
        "nodeAffinity": placement.get("nodeAffinity"),
        "podAffinity": placement.get("additionalPodAffinity"),
        "podAntiAffinity": {REQUIRED: apart},
    }

    claims = []
    for storage in filter(None, (mapping(spec, "storage"), mapping(spec, "walStorage"))):
        claim = dict(mapping(storage, "pvcTemplate"))
        if "size" in storage:
            claim["resources"] = {"requests": {"storage": storage["size"]}}
        if "storageClass" in storage:
            claim["storageClassName"] = storage["storageClass"]
        claims.append(claim)
    return _operated(
        owner,
        {**spec, **placement, "affinity": affinity, "containers": containers},
        selector=selector,
        pod_labels=string_map(spec, "inheritedMetadata", "labels"),
        replicas=integer(spec, "instances", default=1),
        claims=claims,
    )


def _redis(owner: ObjectId, manifest: Manifest, role: str) -> Workload:
    spec = mapping(manifest, "spec")
    of_role = mapping(spec, f"redis{role.title()}")
    server = of_role if "resources" in of_role else mapping(spec, "kubernetesConfig")
    containers = [server, *mappings(spec, "sidecars")]
    if mapping(spec, "redisExporter").get("enabled"):
        containers.append(spec["redisExporter"])
    claims = [
        mapping(spec, "storage", key, "spec")
        for key in ("nodeConfVolumeClaimTemplate", "volumeClaimTemplate")
    ]
    pod_labels = string_map(manifest, "metadata", "labels")
    return _operated(
        owner,
        {**spec, **of_role, "containers": containers},
        selector={labels.APP: pod_labels.get(labels.APP, f"{owner.name}-{role}"), "role": role},
        pod_labels=pod_labels,
        replicas=integer(of_role, "replicas", default=integer(spec, "clusterSize", default=0)),
        claims=list(filter(None, claims)),
    )
