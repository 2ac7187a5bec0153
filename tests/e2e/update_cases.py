"""Updates of built-in kinds, each with what the API server does with it.

`charts_py/review/updates_test.py` compares them with the predictions of `novacron diff`, and
`update_scenario.py` compares them with a real API server.
"""

from __future__ import annotations

import copy
from dataclasses import dataclass, field
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from charts_py.inputs.yaml_loader import load_value

NAMESPACE: Final = "updates"

_POD: Final = "containers: [{name: main, image: 'example.com/a:1', readinessProbe: {httpGet: {port: 80}}}]"
_WORKLOAD: Final = (
    "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b, c: d}}, spec: {" + _POD + "}}"
)
_CLAIM: Final = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}"
_ROLE_REF: Final = "roleRef: {kind: ClusterRole, name: view}"
_DEVICES: Final = "{devices: {requests: [{name: gpu, exactly: {deviceClassName: a.example.com}}]}}"
_SCHEMA: Final = "served: true, schema: {openAPIV3Schema: {type: object}}"
_CERTIFICATE: Final = "(a certificate)"

_OBJECTS: Final = {
    "CSIDriver": "apiVersion: storage.k8s.io/v1, spec: {podInfoOnMount: false}",
    "CSIStorageCapacity": "apiVersion: storage.k8s.io/v1, storageClassName: a",
    "ClusterRoleBinding": "apiVersion: rbac.authorization.k8s.io/v1, " + _ROLE_REF,
    "ClusterTrustBundle": "apiVersion: certificates.k8s.io/v1, spec: {trustBundle: " + _CERTIFICATE + "}",
    "ConfigMap": "apiVersion: v1, data: {a: b}",
    "ControllerRevision": "apiVersion: apps/v1, revision: 1, data: {a: b}",
    "CustomResourceDefinition": "apiVersion: apiextensions.k8s.io/v1, spec: {scope: Namespaced, "
    "names: {kind: Widget, plural: widgets}, versions: [{name: v1, storage: true, " + _SCHEMA + "}]}",
    "DaemonSet": "apiVersion: apps/v1, spec: {" + _WORKLOAD + "}",
    "Deployment": "apiVersion: apps/v1, spec: {" + _WORKLOAD + "}",
    "EndpointSlice": "apiVersion: discovery.k8s.io/v1, addressType: IPv4, endpoints: []",
    "IPAddress": "apiVersion: networking.k8s.io/v1, spec: {parentRef: {resource: pods, name: a}}",
    "IngressClass": "apiVersion: networking.k8s.io/v1, spec: {controller: example.com/a}",
    "Job": "apiVersion: batch/v1, spec: {template: {spec: {restartPolicy: Never, " + _POD + "}}}",
    "Node": "apiVersion: v1, spec: {unschedulable: true}",
    "PersistentVolume": "apiVersion: v1, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, "
    "nfs: {server: a.example.com, path: /}}",
    "PersistentVolumeClaim": "apiVersion: v1, spec: " + _CLAIM,
    "Pod": "apiVersion: v1, spec: {automountServiceAccountToken: false, " + _POD + "}",
    "PriorityClass": "apiVersion: scheduling.k8s.io/v1, value: 1",
    "ReplicaSet": "apiVersion: apps/v1, spec: {" + _WORKLOAD + "}",
    "ReplicationController": "apiVersion: v1, spec: {"
    + _WORKLOAD.replace("{matchLabels: {a: b}}", "{a: b}")
    + "}",
    "ResourceClaim": "apiVersion: resource.k8s.io/v1, spec: " + _DEVICES,
    "ResourceClaimTemplate": "apiVersion: resource.k8s.io/v1, spec: {spec: " + _DEVICES + "}",
    "ResourceQuota": "apiVersion: v1, spec: {scopes: [Terminating, NotBestEffort]}",
    "ResourceSlice": "apiVersion: resource.k8s.io/v1, spec: {driver: a.example.com, nodeName: a, "
    "pool: {name: a, generation: 1, resourceSliceCount: 1}}",
    "RoleBinding": "apiVersion: rbac.authorization.k8s.io/v1, " + _ROLE_REF,
    "RuntimeClass": "apiVersion: node.k8s.io/v1, handler: runsc",
    "Secret": "apiVersion: v1, data: {a: YQ==}",
    "Service": "apiVersion: v1, spec: {ports: [{port: 80}]}",
    "ServiceCIDR": "apiVersion: networking.k8s.io/v1, spec: {cidrs: [192.0.2.0/24]}",
    "StatefulSet": "apiVersion: apps/v1, spec: {" + _WORKLOAD + ", "
    "volumeClaimTemplates: [{metadata: {name: data}, spec: " + _CLAIM + "}]}",
    "StorageClass": "apiVersion: storage.k8s.io/v1, provisioner: example.com/a",
    "StorageVersionMigration": "apiVersion: storagemigration.k8s.io/v1, spec: {resource: {resource: pods}}",
    "VolumeAttachment": "apiVersion: storage.k8s.io/v1, spec: {attacher: a, nodeName: a, "
    "source: {persistentVolumeName: a}}",
    "VolumeAttributesClass": "apiVersion: storage.k8s.io/v1, driverName: a, parameters: {iops: '3000'}",
}

_LOAD_BALANCER: Final = "spec.type: LoadBalancer"
_LOCAL: Final = f"{_LOAD_BALANCER}, spec.externalTrafficPolicy: Local"
_HEADLESS: Final = "spec.clusterIP: None"
_INDEXED: Final = "spec.completionMode: Indexed, spec.completions: 2, spec.parallelism: 2"
_AFFINITY: Final = "{required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}"
_SUBJECTS: Final = "subjects: [{kind: User, name: a}]"
_LABEL: Final = "metadata.labels.a: b"

# Each update is written as `FIELDS` or as `OLD FIELDS => FIELDS`. A null value removes a field.
_REFUSED: Final = {
    "CSIDriver": [
        "spec.attachRequired: true => spec.attachRequired: false",
        "spec.volumeLifecycleModes: [Ephemeral]",
    ],
    "CSIStorageCapacity": ["storageClassName: b", "nodeTopology.matchLabels.a: b"],
    "ClusterRoleBinding": ["roleRef.name: edit"],
    "ClusterTrustBundle": ["spec.signerName: example.com/a"],
    "ConfigMap": [
        "immutable: true => data.a: c",
        "immutable: true => data.value: ''",
        "immutable: true => binaryData.b: YQ==",
        "immutable: true => immutable: false",
    ],
    "ControllerRevision": ["data.a: c"],
    "CustomResourceDefinition": [
        "spec.scope: Cluster",
        "spec.group: example.org",
        "spec.names.kind: Gadget",
        "spec.names.plural: gadgets",
        "spec.versions.0.name: v2",
    ],
    "DaemonSet": ["spec.selector.matchLabels.c: d"],
    "Deployment": [
        "spec.selector.matchLabels.c: d",
        "spec.strategy.type: Recreate",
        "spec.strategy.type: RollingUpdate => spec.strategy.type: Recreate",
    ],
    "EndpointSlice": ["addressType: IPv6"],
    "IPAddress": ["spec.parentRef.name: b"],
    "IngressClass": ["spec.controller: example.com/b"],
    "Job": [
        "spec.completions: 1 => spec.completions: 3",
        "spec.completions: 1 => spec.completions: null",
        "spec.parallelism: 2 => spec.completions: 1",
        "spec.completions: 1 => spec.completionMode: Indexed",
        "spec.managedBy: example.com/a",
        "spec.podFailurePolicy.rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]",
        "spec.template.spec.containers.0.image: 'example.com/a:2'",
        "spec.template.spec.nodeSelector.a: b",
        "spec.suspend: true => spec.template.spec.containers.0.image: 'example.com/a:2'",
        "spec.manualSelector: true, "
        + _WORKLOAD.partition(" template")[0].replace("selector", "spec.selector")
        + " spec.template.metadata.labels: {a: b, c: d} => spec.selector.matchLabels.c: d",
        f"{_INDEXED} => spec.completions: 3",
        f"{_INDEXED} => spec.backoffLimitPerIndex: 1",
        f"{_INDEXED} => spec.successPolicy.rules: [{{succeededCount: 1}}]",
    ],
    "Node": [
        "spec.providerID: a => spec.providerID: b",
        "spec.podCIDR: 192.0.2.0/24, spec.podCIDRs: [192.0.2.0/24] => "
        "spec.podCIDR: 192.0.2.0/25, spec.podCIDRs: [192.0.2.0/25]",
    ],
    "PersistentVolume": [
        "spec.nfs.server: b.example.com",
        "spec.volumeMode: Block",
        f"spec.nodeAffinity: {_AFFINITY} => spec.nodeAffinity: null",
        "spec.nfs: null, spec.csi: {driver: a, volumeHandle: a}, spec.volumeAttributesClassName: a => "
        "spec.volumeAttributesClassName: null",
    ],
    "PersistentVolumeClaim": [
        "spec.resources.requests.storage: 1Gi",
        "spec.accessModes: [ReadWriteMany]",
        "spec.storageClassName: other",
        "spec.volumeAttributesClassName: a => spec.volumeAttributesClassName: null",
    ],
    "Pod": [
        "spec.containers.0.args: [a]",
        "spec.activeDeadlineSeconds: 9 => spec.activeDeadlineSeconds: 10",
        "spec.tolerations: [{key: a, operator: Exists}] => spec.tolerations.0.key: b",
        "spec.schedulingGates: [{name: a}]",
    ],
    "PriorityClass": ["value: 2", "preemptionPolicy: Never"],
    "ReplicaSet": ["spec.selector.matchLabels.c: d"],
    "ResourceClaim": ["spec.devices.requests.0.exactly.deviceClassName: b.example.com"],
    "ResourceClaimTemplate": ["spec.spec.devices.requests.0.exactly.deviceClassName: b.example.com"],
    "ResourceQuota": ["spec.scopes: [Terminating]"],
    "ResourceSlice": ["spec.driver: b.example.com", "spec.nodeName: b", "spec.pool.name: b"],
    "RoleBinding": ["roleRef.name: edit"],
    "RuntimeClass": ["handler: kata"],
    "Secret": [
        "type: example.com/a",
        "immutable: true => data.a: Yg==",
        "immutable: true => stringData.b: c",
        "immutable: true => immutable: null",
    ],
    "Service": [
        _HEADLESS,
        "spec.clusterIP: 10.96.0.77",
        "spec.clusterIPs: [None], spec.clusterIP: None",
        f"{_HEADLESS} => spec.clusterIP: null, {_LOAD_BALANCER}",
        f"{_HEADLESS} => spec.clusterIP: null, spec.type: NodePort",
        f"{_LOAD_BALANCER} => spec.loadBalancerClass: example.com/a",
        f"{_LOAD_BALANCER}, spec.loadBalancerClass: example.com/a => spec.loadBalancerClass: null",
        f"{_LOCAL} => spec.healthCheckNodePort: 30001",
    ],
    "ServiceCIDR": ["spec.cidrs: [192.0.2.0/25]"],
    "StatefulSet": [
        "spec.selector.matchLabels.c: d",
        "spec.serviceName: a",
        "spec.podManagementPolicy: Parallel",
        "spec.updateStrategy.type: OnDelete",
        "spec.volumeClaimTemplates.0.spec.resources.requests.storage: 3Gi",
    ],
    "StorageClass": [
        "parameters.type: gp2 => parameters.type: gp3",
        "provisioner: example.com/b",
        "reclaimPolicy: Retain",
        "volumeBindingMode: WaitForFirstConsumer",
    ],
    "StorageVersionMigration": ["spec.resource.resource: secrets"],
    "VolumeAttachment": ["spec.nodeName: b"],
    "VolumeAttributesClass": ["parameters.iops: '6000'", "driverName: b"],
}

_ACCEPTED: Final = {
    "CSIDriver": [
        "spec.podInfoOnMount: true",
        "spec.attachRequired: true",
        "spec.volumeLifecycleModes: [Persistent]",
    ],
    "CSIStorageCapacity": ["capacity: 1Gi"],
    "ClusterRoleBinding": [_SUBJECTS, "roleRef.apiGroup: rbac.authorization.k8s.io"],
    "ClusterTrustBundle": [_LABEL],
    "ConfigMap": ["data.a: c, immutable: true", f"immutable: true => {_LABEL}"],
    "ControllerRevision": ["revision: 2"],
    "CustomResourceDefinition": [
        f"spec.versions: [{{name: v1, storage: false, {_SCHEMA}}}, {{name: v2, storage: true, {_SCHEMA}}}]"
    ],
    "DaemonSet": ["spec.updateStrategy.type: OnDelete"],
    "Deployment": [
        "spec.template.spec.containers.0.readinessProbe: {tcpSocket: {port: 80}}",
        "spec.strategy.rollingUpdate.maxSurge: 1 => spec.strategy: {type: Recreate}",
        "spec.strategy.type: Recreate => spec.strategy: null",
    ],
    "EndpointSlice": ["ports: [{port: 80}]"],
    "IPAddress": [_LABEL],
    "IngressClass": ["spec.parameters: {kind: A, name: a}"],
    "Job": [
        "spec.parallelism: 2",
        "spec.completions: 1",
        f"{_INDEXED} => spec.completions: 3, spec.parallelism: 3",
        "spec.suspend: true => spec.template.spec.nodeSelector.a: b",
        "spec.suspend: true => spec.template.spec.containers.0.resources.requests.cpu: 1",
    ],
    "Node": ["spec.providerID: a"],
    "PersistentVolume": [
        "spec.capacity.storage: 2Gi, spec.persistentVolumeReclaimPolicy: Recycle, spec.mountOptions: [ro]",
        "spec.accessModes: [ReadWriteMany], spec.storageClassName: a, spec.claimRef: {name: a, namespace: a}",
        f"spec.nodeAffinity: {_AFFINITY}",
    ],
    "PersistentVolumeClaim": [
        "spec.resources.requests.storage: 3Gi",
        "spec.resources.requests.storage: 2048Mi",
        "spec.volumeAttributesClassName: a",
    ],
    "Pod": [
        "spec.containers.0.image: 'example.com/a:2'",
        "spec.activeDeadlineSeconds: 9 => spec.activeDeadlineSeconds: 8",
        "spec.tolerations: [{key: a, operator: Exists}]",
        "spec.schedulingGates: [{name: a}] => spec.schedulingGates: null",
    ],
    "PriorityClass": ["description: a", "preemptionPolicy: PreemptLowerPriority"],
    "ReplicaSet": ["spec.replicas: 2"],
    "ReplicationController": ["spec.selector.c: d"],
    "ResourceClaim": ["spec.devices.requests.0.exactly.allocationMode: ExactCount"],
    "ResourceClaimTemplate": ["spec.spec.devices.requests.0.exactly.count: 1"],
    "ResourceQuota": ["spec.scopes: [NotBestEffort, Terminating]"],
    "ResourceSlice": ["spec.pool.generation: 2"],
    "RoleBinding": [_SUBJECTS],
    "RuntimeClass": ["scheduling.nodeSelector.a: b"],
    "Secret": ["data.a: Yg==", "type: Opaque"],
    "Service": [
        f"{_HEADLESS} => spec.clusterIP: null",
        f"{_HEADLESS} => spec.clusterIPs: [None]",
        "spec.type: NodePort => spec.type: ClusterIP",
        "spec.type: ExternalName, spec.externalName: example.com",
        "spec.type: ExternalName, spec.externalName: example.com => spec: {clusterIP: None}",
        "spec.sessionAffinity: ClientIP => spec.sessionAffinity: None",
        f"{_LOAD_BALANCER}, spec.loadBalancerClass: example.com/a",
        f"{_LOAD_BALANCER} => {_LOCAL}, spec.healthCheckNodePort: 30002",
        f"{_LOCAL} => spec.type: ClusterIP, spec.externalTrafficPolicy: null",
    ],
    "ServiceCIDR": ["spec.cidrs: [192.0.2.0/24, '2001:db8::/112']"],
    "StatefulSet": [
        "spec.revisionHistoryLimit: 3",
        "spec.updateStrategy.type: RollingUpdate => spec.updateStrategy.type: OnDelete",
        "spec.updateStrategy.rollingUpdate.partition: 0 => spec.updateStrategy: {type: OnDelete}",
    ],
    "StorageClass": ["allowVolumeExpansion: true", "reclaimPolicy: Delete"],
    "StorageVersionMigration": [_LABEL],
    "VolumeAttachment": [_LABEL],
    "VolumeAttributesClass": [_LABEL],
}

WITHOUT_RESTRICTIONS: Final = frozenset(
    """
    APIService ClusterRole CronJob DeviceClass DeviceTaintRule Endpoints FlowSchema HorizontalPodAutoscaler
    Ingress Lease LimitRange MutatingAdmissionPolicy MutatingAdmissionPolicyBinding
    MutatingWebhookConfiguration Namespace NetworkPolicy PodDisruptionBudget PodTemplate
    PriorityLevelConfiguration Role ServiceAccount ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
    ValidatingWebhookConfiguration CertificateSigningRequest
    """.split()  # noqa: SIM905
)
"""The kinds whose update validation accepts any object that would be valid on its own."""

NOT_PREDICTED: Final = frozenset({"CSINode", "Event", "PodCertificateRequest"})
"""The kinds that have immutable fields, but that only the kubelet and controllers write."""


@dataclass(frozen=True, kw_only=True)
class Update:
    description: str
    old: Manifest = field(repr=False)
    new: Manifest = field(repr=False)
    is_refused: bool
    client_side_apply: bool = False


def updates(certificate: str = _CERTIFICATE) -> list[Update]:
    """Return all updates, each of its own object."""
    cases = [
        (kind, edit, table is _REFUSED, False)
        for table in (_REFUSED, _ACCEPTED)
        for kind, edits in table.items()
        for edit in edits
    ]
    cases.append(("Deployment", "spec.strategy.type: Recreate", False, True))
    cases.append(("StatefulSet", "spec.updateStrategy.type: OnDelete", True, True))
    result = []
    for number, (kind, edit, is_refused, client_side_apply) in enumerate(cases):
        before, _, after = edit.rpartition(" => ")
        old = _edited(_object(kind, number, certificate), before)
        description = f"{kind}: {edit}{' (client-side)' if client_side_apply else ''}"
        new = _edited(old, after)
        result.append(
            Update(
                description=description,
                old=old,
                new=new,
                is_refused=is_refused,
                client_side_apply=client_side_apply,
            )
        )
    return result


def _object(kind: str, number: int, certificate: str) -> Manifest:
    manifest: Manifest = {"kind": kind, **load_value(f"{{{_OBJECTS[kind]}}}")}
    name = f"case-{number}"
    if kind == "CustomResourceDefinition":
        manifest["spec"]["group"] = f"{name}.example.com"
        name = f"widgets.{name}.example.com"
    elif kind == "IPAddress":
        name = f"198.51.100.{number}"
    elif kind == "ClusterTrustBundle":
        manifest["spec"]["trustBundle"] = certificate
    # The API server ignores the namespace of a cluster-scoped object.
    return {**manifest, "metadata": {"name": name, "namespace": NAMESPACE}}


def _edited(manifest: Manifest, fields: str) -> Manifest:
    manifest = copy.deepcopy(manifest)
    for path, value in load_value(f"{{{fields}}}").items():
        *parents, key = path.split(".")
        parent: Any = manifest
        for step in parents:
            parent = parent[int(step)] if step.isdigit() else parent.setdefault(step, {})
        if value is None:
            del parent[key]
        else:
            parent[key] = value
    return manifest
