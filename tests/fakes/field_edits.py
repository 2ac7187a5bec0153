"""Edits of common objects that random mutations rarely reach. The scenario `refusals` confirms them."""

from __future__ import annotations

import copy
from typing import NamedTuple

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.validation.checks import registry
from charts_py.validation.checks.conftest import set_field
from charts_py.validation.checks.refusals import is_refusal
from charts_py.validation.schemas.check import SchemaCheck
from tests.fakes.mutated_objects import common_objects


class Edit(NamedTuple):
    kind: str
    field: str
    accepted: object
    refused: object

    def apply(self, value: object) -> Manifest:
        manifest = copy.deepcopy(next(each for each in common_objects() if each["kind"] == self.kind))
        set_field(manifest, self.field, value)
        return manifest


def predicted_refusals(manifest: Manifest, schemas: SchemaCheck) -> list[Finding]:
    findings = [*schemas.run("", Region.kubernetes, [manifest]), *registry.run("", [manifest])]
    return [finding for finding in findings if is_refusal(finding, client_side_apply=False)]


_POD = "spec.template.spec"
_CONTAINER = f"{_POD}.containers[0]"
_GPU = {"example.com/gpu": 1}
_TO_ZERO = {
    "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
    "minReplicas": 0,
    "maxReplicas": 3,
}
_QUEUE = {
    "type": "External",
    "external": {"metric": {"name": "jobs"}, "target": {"type": "Value", "value": 5}},
}

EDITS = (
    Edit("Deployment", f"{_CONTAINER}.securityContext.privileged", False, True),
    Edit("Deployment", f"{_CONTAINER}.securityContext.capabilities.add", ["SYS_ADMIN"], ["CAP_SYS_ADMIN"]),
    Edit("Deployment", f"{_CONTAINER}.env[1].value", "", "a"),
    Edit(
        "Deployment", f"{_CONTAINER}.env[2].valueFrom.fieldRef.fieldPath", "metadata.labels['a']", "spec.ip"
    ),
    Edit("Deployment", f"{_CONTAINER}.resources", {"requests": _GPU, "limits": _GPU}, {"requests": _GPU}),
    Edit("Deployment", f"{_CONTAINER}.lifecycle.preStop.sleep", {}, {"seconds": 31}),
    Edit(
        "Deployment", f"{_CONTAINER}.readinessProbe.httpGet.httpHeaders", [{"name": "A"}], [{"name": "A B"}]
    ),
    Edit("Deployment", f"{_CONTAINER}.volumeMounts[0].subPathExpr", "", "$(POD)"),
    Edit("Deployment", f"{_POD}.securityContext.sysctls", [{"name": "net.core.somaxconn"}], [{"value": "1"}]),
    Edit("Deployment", "spec.strategy.type", "", "Recreate"),
    Edit("Deployment", "spec.strategy.rollingUpdate.maxSurge", "1%", "0%"),
    Edit("DaemonSet", "spec.updateStrategy.rollingUpdate.maxSurge", 0, 1),
    Edit("DaemonSet", f"{_CONTAINER}.ports[0].hostPort", 0, 80),
    Edit("StatefulSet", "spec.volumeClaimTemplates[0].metadata.labels", {"a": "b c"}, {"a": 1}),
    Edit("CronJob", "metadata.name", "a" * 52, "a" * 53),
    Edit("CronJob", "spec.schedule", "*/5 1-5/2,23 ? JAN-dec sun", "0 0 * * 7"),
    Edit("CronJob", "spec.schedule", "@every 1h", "TZ=UTC 0 0 * * *"),
    Edit("CronJob", "spec.timeZone", "Etc/GMT+1", "Local"),
    Edit("Service", "spec", {"clusterIP": "None"}, {"type": "ClusterIP"}),
    Edit("Service", "spec.ports[0].nodePort", 0, 30080),
    Edit("Service", "spec.ports[0].targetPort", "", "a--b"),
    Edit("Ingress", "spec.rules[0].host", "*.example.com", "example.com:443"),
    Edit("NetworkPolicy", "spec.egress[0].to[0].ipBlock.except", ["10.0.0.0/9"], ["192.0.2.0/24"]),
    Edit("ConfigMap", "data.mode", "a" * 2**19, "a" * (2**20 + 1)),
    Edit("Secret", "type", "Opaque", "kubernetes.io/dockerconfigjson"),
    Edit("HorizontalPodAutoscaler", "spec", {**_TO_ZERO, "metrics": [_QUEUE]}, _TO_ZERO),
    Edit("RoleBinding", "subjects[0].apiGroup", "", "rbac.authorization.k8s.io"),
)
