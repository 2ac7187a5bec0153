"""Fake kube-state-metrics and kubelet metrics for a few NovaCron pods, in the Prometheus text format."""

import time
from collections.abc import Iterator
from typing import NamedTuple

GIB = 1024**3


class Pod(NamedTuple):
    """A pod with one container, which uses a quarter of the cores and GiB that it requests."""

    name: str
    owner: str
    kind: str
    container: str
    cores: int
    memory: int
    phase: str = "Running"
    pvc: str = ""


_API = ("novacron-api-7d9c8b6f5", "ReplicaSet", "api", 2, 4)
_CONSENSUS = ("novacron-consensus", "StatefulSet", "consensus", 1, 2)
PODS = (
    Pod("novacron-api-7d9c8b6f5-2xkfp", *_API),
    Pod("novacron-api-7d9c8b6f5-9wq7m", *_API),
    Pod("novacron-api-7d9c8b6f5-ended", *_API, phase="Succeeded"),
    Pod("novacron-consensus-0", *_CONSENSUS, pvc="data-novacron-consensus-0"),
)
PVCS = {"data-novacron-consensus-0": 100, "data-novacron-consensus-4": 50}
"""PVC sizes in GiB. No pod mounts the second one."""

_PHASES = ("Pending", "Running", "Succeeded", "Failed", "Unknown")


def text() -> str:
    return "".join(f"{series} {value}\n" for series, value in _series())


def _series() -> Iterator[tuple[str, float]]:
    now = time.time()
    for pod in PODS:
        pod_labels = f'namespace="novacron",pod="{pod.name}"'
        uid = f'{pod_labels},uid="uid-of-{pod.name}"'
        container = f'{uid},container="{pod.container}"'
        yield (
            f'kube_pod_owner{{{uid},owner_kind="{pod.kind}",owner_name="{pod.owner}",owner_is_controller="true"}}',
            1,
        )
        for phase in _PHASES:
            yield f'kube_pod_status_phase{{{uid},phase="{phase}"}}', int(phase == pod.phase)
        for suffix in ("requests", "limits"):
            for resource, unit, amount in (("cpu", "core", pod.cores), ("memory", "byte", pod.memory * GIB)):
                labels = f'{container},node="node-1",resource="{resource}",unit="{unit}"'
                yield f"kube_pod_container_resource_{suffix}{{{labels}}}", amount
        # One restart every ten seconds.
        yield f"kube_pod_container_status_restarts_total{{{container}}}", now // 10
        if pod.pvc:
            labels = f'{uid},volume="data",persistentvolumeclaim="{pod.pvc}"'
            yield f"kube_pod_spec_volumes_persistentvolumeclaims_info{{{labels}}}", 1
        if pod.phase == "Running":
            usage_labels = (
                f'{pod_labels},container="{pod.container}",image="novacron",name="abc",id="/kubepods/abc"'
            )
            yield f"container_cpu_usage_seconds_total{{{usage_labels}}}", now * pod.cores / 4
            yield f"container_memory_working_set_bytes{{{usage_labels}}}", pod.memory * GIB / 4
    for pvc, size in PVCS.items():
        labels = f'namespace="novacron",persistentvolumeclaim="{pvc}"'
        yield f"kube_persistentvolumeclaim_resource_requests_storage_bytes{{{labels}}}", size * GIB
    hpa_labels = 'namespace="novacron",horizontalpodautoscaler="novacron-api-hpa"'
    for suffix, number in (("spec_max", 10), ("status_current", 2), ("status_desired", 3)):
        yield f"kube_horizontalpodautoscaler_{suffix}_replicas{{{hpa_labels}}}", number
