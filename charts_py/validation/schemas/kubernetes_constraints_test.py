"""Tests with mutated objects that pass the Kubernetes OpenAPI schema but that the API server rejects."""

import copy
from pathlib import Path

import pytest

from charts_py.validation.schemas.catalog import CoreSchemas
from charts_py.validation.schemas.check import SchemaCheck
from charts_py.validation.schemas.kubernetes_constraints import (
    ENUM_FIELDS,
    EXCLUSIVE_GROUPS,
    FIELD_CONSTRAINTS,
    ONE_SOURCE,
)

ROOT = Path(__file__).parents[3]

CONTAINER = {
    "name": "api",
    "ports": [{"name": "http", "containerPort": 80, "protocol": "TCP"}],
    "env": [
        {"name": "A", "value": "1"},
        {"name": "B", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
    ],
    "envFrom": [{"configMapRef": {"name": "x"}}],
    "resources": {"requests": {"cpu": 1, "memory": "1Gi", "example.com/gpu": "1"}},
    "livenessProbe": {"tcpSocket": {"port": "http"}, "periodSeconds": 5},
    "lifecycle": {"preStop": {"sleep": {"seconds": 5}}},
}
OBJECTS = {
    "pod": {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "x", "labels": {"team": "platform"}},
        "spec": {
            "containers": [CONTAINER],
            "nodeSelector": {"pool": "x"},
            "tolerations": [{"key": "a", "operator": "Exists", "effect": ""}],
            "volumes": [{"name": "tmp"}, {"name": "tls", "secret": {"secretName": "x"}}],
        },
    },
    "service": {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "x"},
        "spec": {"ports": [{"port": 443}, {"name": "quic", "port": 443, "protocol": "UDP"}]},
    },
    "budget": {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "x"},
        "spec": {"maxUnavailable": 1},
    },
    "scaler": {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "x"},
        "spec": {
            "scaleTargetRef": {"kind": "Deployment", "name": "x"},
            "maxReplicas": 3,
            "metrics": [
                {
                    "type": "Resource",
                    "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 70}},
                }
            ],
        },
    },
}


PODS = {"metric": {"name": "x"}, "target": {"type": "AverageValue", "averageValue": "5"}}
REJECTED = [
    ("pod", "spec/containers/0/env/1/value", "x", "value and valueFrom are mutually exclusive; set only one"),
    ("pod", "spec/containers/0/env/1/valueFrom", {}, "needs one of configMapKeyRef, fieldRef,"),
    (
        "pod", "spec/containers/0/envFrom/0/secretRef", {"name": "x"},
        "configMapRef and secretRef are mutually",
    ),
    ("pod", "spec/containers/0/livenessProbe/exec", {"command": ["x"]}, "exec and tcpSocket are mutually"),
    ("pod", "spec/containers/0/livenessProbe", {"periodSeconds": 5}, "needs one of exec, grpc, httpGet,"),
    ("pod", "spec/containers/0/lifecycle/preStop", {}, "needs one of exec, httpGet, sleep, tcpSocket"),
    ("pod", "spec/containers/0/ports/0/protocol", "tcp", "must be one of 'SCTP', 'TCP', 'UDP'"),
    ("pod", "spec/containers/0/ports/0/name", "a-very-long-name", "maxLength"),
    ("pod", "spec/containers/0/ports/0/containerPort", 0, "minimum"),
    ("pod", "spec/volumes/1/emptyDir", {}, "emptyDir and secret are mutually exclusive"),
    ("pod", "spec/tolerations/0/effect", "noschedule", "must be one of"),
    ("pod", "spec/containers/0/resources/requests/cpu", "-1", "does not match pattern"),
    ("pod", "spec/containers/0/resources/requests/memory", "1GiB", "is not a valid quantity"),
    ("pod", "spec/containers/0/resources/requests/cpus", "1", "unknown fields: 'cpus'"),
    ("pod", "spec/containers/0/env/0/name", "A=B", "does not match pattern"),
    ("pod", "spec/nodeSelector/pool", "a b", "does not match pattern"),
    ("pod", "spec/volumes/1/secret/defaultMode", 1000, "maximum"),
    ("pod", "spec/restartPolicy", "always", "must be one of 'Always', 'Never', 'OnFailure'"),
    ("pod", "metadata/labels/the team", "x", "unknown fields: 'the team'"),
    ("pod", "metadata/labels/team", "the platform", "does not match pattern"),
    ("service", "spec/ports/0/port", 65536, "maximum"),
    ("service", "spec/ports/0/targetPort", "443", "does not match pattern"),
    ("service", "spec/type", "Nodeport", "must be one of"),
    ("budget", "spec/maxUnavailable", "1", "does not match pattern"),
    ("budget", "spec/minAvailable", 1, "maxUnavailable and minAvailable are mutually exclusive"),
    ("scaler", "spec/metrics/0/pods", PODS, "pods and resource are mutually exclusive"),
    ("scaler", "spec/metrics/0/resource/target/type", "utilization", "must be one of"),
]  # fmt: skip


def mutated_object(number):
    """Return the mutated object of a test case, named after the case's number."""
    name, path, value, _ = REJECTED[number]
    manifest = copy.deepcopy(OBJECTS[name])
    manifest["metadata"]["name"] = f"case-{number}"
    parent = manifest
    *steps, last = (int(step) if step.isdecimal() else step for step in path.split("/"))
    for step in steps:
        parent = parent[step]
    parent[last] = value
    return manifest


@pytest.fixture(scope="module")
def findings():
    """Validate all objects in one run, and return the findings by object name."""
    manifests = [*OBJECTS.values(), *map(mutated_object, range(len(REJECTED)))]
    by_name = {}
    for finding in SchemaCheck(ROOT / "schemas").run("a/b", "1.37", manifests):
        by_name.setdefault(finding.object.name, []).append((finding.field, finding.message))
    return by_name


def test_valid_objects_have_no_findings(findings):
    assert "x" not in findings


@pytest.mark.parametrize("number", range(len(REJECTED)), ids=[case[1] for case in REJECTED])
def test_constraint_violation_is_reported_at_the_right_field(findings, number):
    _, path, _, message = REJECTED[number]
    ((field, actual),) = findings[f"case-{number}"]
    assert message in actual, actual
    assert path.replace("/", ".").startswith(field.replace("[", ".").replace("]", ""))


def test_every_constraint_refers_to_an_existing_kubernetes_field():
    definitions = CoreSchemas.load("1.37").definitions
    fields = {path for paths in ENUM_FIELDS.values() for path in paths} | FIELD_CONSTRAINTS.keys()
    fields_by_definition = {name: group.fields for name, group in EXCLUSIVE_GROUPS.items()}
    fields_by_definition |= dict.fromkeys(ONE_SOURCE, frozenset())
    for path in fields:
        name, _, field = path.rpartition(".")
        fields_by_definition[name] = fields_by_definition.get(name, frozenset()) | {field}
    for name, field_names in fields_by_definition.items():
        full = f"io.k8s.{name}" if name.startswith("apimachinery") else f"io.k8s.api.{name}"
        assert field_names <= definitions[full]["properties"].keys(), name
