"""Describe each kind that creates pods, and each kind that scales them.

Rules take their kinds from these tables, so a new row makes every rule understand a kind. The keys have the
format of `qualified_kind`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from charts_py.contract.accessors import integer, mapping, text
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind

ROLLOUT: Final = "Rollout.argoproj.io"
HPA: Final = "HorizontalPodAutoscaler.autoscaling"
FEDERATED_HPA: Final = "FederatedHPA.autoscaling.karmada.io"
VPA: Final = "VerticalPodAutoscaler.autoscaling.k8s.io"


@dataclass(frozen=True, kw_only=True)
class WorkloadKind:
    template: tuple[str, ...] = ("spec", "template")
    """The path of the pod template."""
    long_running: bool = False
    """Whether it keeps the pods of its immutable `spec.selector` running."""
    finishes: bool = False
    """Whether its pods run to completion."""
    replicated: bool = False
    """Whether `spec.replicas` is its number of pods, so that an autoscaler can scale it."""
    rolls_out: bool = False
    """Whether it replaces its pods when the template changes."""
    surges: bool = False
    """Whether, by default, it starts a new pod before it stops an old one."""


WORKLOAD_KINDS: Final = {
    "Pod": WorkloadKind(template=()),
    "PodTemplate": WorkloadKind(template=("template",)),
    "Deployment.apps": WorkloadKind(long_running=True, replicated=True, rolls_out=True, surges=True),
    "StatefulSet.apps": WorkloadKind(long_running=True, replicated=True, rolls_out=True),
    "DaemonSet.apps": WorkloadKind(long_running=True, rolls_out=True),
    "ReplicaSet.apps": WorkloadKind(long_running=True, replicated=True),
    "Job.batch": WorkloadKind(finishes=True),
    "CronJob.batch": WorkloadKind(template=("spec", "jobTemplate", "spec", "template"), finishes=True),
    ROLLOUT: WorkloadKind(long_running=True, replicated=True, rolls_out=True, surges=True),
}

LONG_RUNNING: Final = tuple(name for name, kind in WORKLOAD_KINDS.items() if kind.long_running)
FINISHING: Final = tuple(name for name, kind in WORKLOAD_KINDS.items() if kind.finishes)
REPLICATED: Final = tuple(name for name, kind in WORKLOAD_KINDS.items() if kind.replicated)
ROLLED_OUT: Final = tuple(name for name, kind in WORKLOAD_KINDS.items() if kind.rolls_out)
SURGING: Final = tuple(name for name, kind in WORKLOAD_KINDS.items() if kind.surges)


class Bound(NamedTuple):
    """A field of an autoscaler's spec that limits the number of pods."""

    field: str
    default: int

    def of(self, autoscaler: Manifest | None) -> int:
        return integer(autoscaler, "spec", self.field, default=self.default)


@dataclass(frozen=True, kw_only=True)
class AutoscalerKind:
    minimum: Bound
    maximum: Bound
    default_target: tuple[str, str] = ("", "")
    """The API version and the kind of a `scaleTargetRef` that omits them."""
    starts_stopped_target: bool = False
    """Whether it scales up a workload that something else has scaled to zero. An HPA then stays inactive."""


_HPA_KIND: Final = AutoscalerKind(minimum=Bound("minReplicas", 1), maximum=Bound("maxReplicas", 1))
AUTOSCALER_KINDS: Final = {
    HPA: _HPA_KIND,
    FEDERATED_HPA: _HPA_KIND,
    "ScaledObject.keda.sh": AutoscalerKind(
        minimum=Bound("minReplicaCount", 0),
        maximum=Bound("maxReplicaCount", 100),
        default_target=("apps/v1", "Deployment"),
        starts_stopped_target=True,
    ),
}
"""The kinds that set a workload's number of pods. A VPA sets its requests instead."""


def autoscaler_kind(autoscaler: Manifest) -> AutoscalerKind:
    return AUTOSCALER_KINDS[qualified_kind(ObjectId.of(autoscaler))]


def target_field(autoscaler: ObjectId) -> str:
    return "spec.targetRef" if qualified_kind(autoscaler) == VPA else "spec.scaleTargetRef"


def scale_target(autoscaler: ObjectId, manifest: Manifest | None) -> ObjectId:
    """Return the object that an autoscaler or a VPA scales, whether or not it exists."""
    kind = AUTOSCALER_KINDS.get(qualified_kind(autoscaler), _HPA_KIND)
    reference = mapping(manifest, *target_field(autoscaler).split("."))
    return _referred(reference, autoscaler.namespace, *kind.default_target)


def template_owner(workload: ObjectId, manifest: Manifest | None) -> ObjectId:
    """Return the object with the pod template of `workload`. A Rollout may use a Deployment's template."""
    reference = mapping(manifest, "spec", "workloadRef")
    return _referred(reference, workload.namespace) if reference else workload


def _referred(
    reference: Mapping[str, Any], namespace: str, api_version: str = "", kind: str = ""
) -> ObjectId:
    return ObjectId(
        group=(text(reference, "apiVersion") or api_version).rpartition("/")[0],
        kind=text(reference, "kind") or kind,
        namespace=namespace,
        name=text(reference, "name"),
    )
