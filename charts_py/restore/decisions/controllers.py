"""Predict the pod with which a controller replaces a deleted one, and describe the state of a pod."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.restore.decisions.database_plan import has_condition
from charts_py.restore.decisions.inventory import is_terminating, uid

RESOURCES: Final = "replicasets.apps,statefulsets.apps,daemonsets.apps,jobs.batch"
"""Deployments and Rollouts create their pods through ReplicaSets, and CronJobs through Jobs."""

_CONTROLLER_LABELS: Final = (
    "apps.kubernetes.io/pod-index",
    "controller-revision-hash",
    "statefulset.kubernetes.io/pod-name",
)


def is_ready(pod: Manifest) -> bool:
    return has_condition(pod, "Ready") and not is_terminating(pod)


def owner_of(manifest: Manifest | None) -> Mapping[str, Any]:
    """Return the reference to the object's controller, or {} if it has no owner."""
    owners = mappings(manifest, "metadata", "ownerReferences")
    return max(owners, key=lambda each: bool(each.get("controller")), default={})


def controller_of(pod: Manifest, controllers: Iterable[Manifest]) -> Manifest | None:
    wanted = text(owner_of(pod), "uid")
    return next((each for each in controllers if uid(each) == wanted), None)


def replacement(pod: Manifest, controller: Manifest | None) -> Manifest:
    """Return the pod as its controller would submit it, that is, without injected sidecars.

    An operator has no template, so the live pod is the best estimate.
    """
    template = mapping(controller, "spec", "template") or pod
    metadata = {key: pod["metadata"][key] for key in ("name", "namespace", "ownerReferences")}
    for key in ("labels", "annotations"):
        metadata[key] = dict(mapping(template, "metadata", key))
    for key in _CONTROLLER_LABELS:
        if value := text(pod, "metadata", "labels", key):
            metadata["labels"][key] = value

    spec = dict(template["spec"])
    if template is pod:
        spec.pop("nodeName", None)
        spec.pop("ephemeralContainers", None)
    elif text(controller, "kind") == "DaemonSet":
        # The controller pins each pod to its node, and lets it tolerate a cordon.
        spec |= {key: pod["spec"][key] for key in ("affinity", "tolerations") if key in pod["spec"]}

    for claim in mappings(controller, "spec", "volumeClaimTemplates"):
        name = claim["metadata"]["name"]
        volume = {"name": name, "persistentVolumeClaim": {"claimName": f"{name}-{metadata['name']}"}}
        others = [each for each in mappings(spec, "volumes") if each.get("name") != name]
        spec["volumes"] = [*others, volume]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def waiting_reason(pod: Manifest, events: Iterable[Manifest] = ()) -> str:
    """Return why a pod is not ready. Only its events show a failure to attach or mount a volume."""
    reasons = []
    for key in ("initContainerStatuses", "containerStatuses"):
        reasons += [text(each, "state", "waiting", "message") for each in mappings(pod, "status", key)]
    conditions = {each["type"]: text(each, "message") for each in mappings(pod, "status", "conditions")}
    reasons += [conditions.get("PodScheduled", ""), latest_warning([pod], events), *conditions.values()]
    return next(filter(None, reasons), "see its events")


def latest_warning(objects: Iterable[Manifest], events: Iterable[Manifest]) -> str:
    uids = {uid(each) for each in objects}
    for event in sorted(events, key=lambda each: text(each, "lastTimestamp"), reverse=True):
        if event.get("type") == "Warning" and text(event, "involvedObject", "uid") in uids:
            return text(event, "message")
    return ""
