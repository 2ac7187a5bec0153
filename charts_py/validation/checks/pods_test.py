from typing import Any

import pytest

from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.workload_kinds import WORKLOAD_KINDS
from charts_py.validation.checks.pods import pod_template

SPEC: dict[str, Any] = {
    "initContainers": [
        {"name": "once", "ports": [{"containerPort": 1}]},
        {"name": "proxy", "restartPolicy": "Always", "ports": [{"name": "p", "containerPort": 2}]},
    ],
    "containers": [{"name": "main", "ports": [{"containerPort": 3, "protocol": "UDP"}]}],
}


@pytest.mark.parametrize("name", list(WORKLOAD_KINDS))
def test_pod_template_is_extracted_from_every_workload_kind(name: str) -> None:
    kind, _, group = name.partition(".")
    body: dict[str, Any] = {"metadata": {"name": "x", "namespace": "n"}, "spec": SPEC}
    for step in reversed(WORKLOAD_KINDS[name].template):
        body = {step: body}
    manifest: Manifest = {
        **body,
        "apiVersion": f"{group}/v1" if group else "v1",
        "kind": kind,
        "metadata": {"name": "x", "namespace": "n"},
    }
    pod = pod_template(ObjectId.of(manifest), manifest)
    assert pod is not None
    prefix = ".".join(WORKLOAD_KINDS[name].template)
    assert pod.containers[-1].field == (f"{prefix}.spec.containers[0]" if prefix else "spec.containers[0]")


def test_non_workload_has_no_pod_template() -> None:
    manifest: Manifest = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "x"}, "spec": SPEC}
    assert pod_template(ObjectId.of(manifest), manifest) is None


def test_pod_ports_include_sidecars_but_not_init_containers() -> None:
    manifest: Manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "x"}, "spec": SPEC}
    pod = pod_template(ObjectId.of(manifest), manifest)
    assert pod is not None
    assert pod.has_port(2) and pod.has_port("p") and not pod.has_port(1)
    assert pod.has_port(3, "UDP") and not pod.has_port(3, "TCP")
    assert pod.service_account == "default"
