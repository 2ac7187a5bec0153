"""Detect changes that have no effect because the API server fills in the same value by default."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract.accessors import value_at
from charts_py.contract.image_reference import Image
from charts_py.review.change import Change
from charts_py.review.model import ObjectReview

_DEFAULTS: Final[dict[str, Any]] = {
    "allocationMode": "ExactCount",
    "attachRequired": True,
    "completionMode": "NonIndexed",
    "defaultMode": 0o644,
    "dnsPolicy": "ClusterFirst",
    "exactly.count": 1,
    "failureThreshold": 3,
    "fieldRef.apiVersion": "v1",
    "hostIPC": False,
    "hostNetwork": False,
    "hostPID": False,
    "httpGet.path": "/",
    "httpGet.scheme": "HTTP",
    "initialDelaySeconds": 0,
    "periodSeconds": 10,
    "podManagementPolicy": "OrderedReady",
    "preemptionPolicy": "PreemptLowerPriority",
    "protocol": "TCP",
    "readOnly": False,
    "reclaimPolicy": "Delete",
    "roleRef.apiGroup": "rbac.authorization.k8s.io",
    "schedulerName": "default-scheduler",
    "serviceAccountToken.expirationSeconds": 3600,
    "spec.restartPolicy": "Always",
    "successThreshold": 1,
    "terminationGracePeriodSeconds": 30,
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
    "timeoutSeconds": 1,
    "type": "Opaque",
    "value": "",
    "volumeBindingMode": "Immediate",
    "volumeLifecycleModes": ["Persistent"],
    "volumeMode": "Filesystem",
}
"""Defaults in pod templates and immutable fields, by the last one or two keys of the path."""

_FREE_FORM: Final = (
    "annotations",
    "binaryData",
    "data",
    "labels",
    "matchLabels",
    "nodeSelector",
    "parameters",
    "stringData",
    "volumeAttributes",
)
"""Mappings whose keys the user chooses."""


def alters_stored_object(review: ObjectReview, change: Change) -> bool:
    """Return whether a change to a pod template or an immutable field alters the stored object."""
    if change.is_same_quantity:
        return False
    if change.op == "replace":
        return True
    value = change.new if change.op == "add" else change.old
    parent, key = ("", *change.steps)[-2:]
    if parent in _FREE_FORM:
        return True
    if (
        value is None
        or value == []
        or (value == {} and key in (*_FREE_FORM, "resources", "limits", "requests"))
    ):
        return False
    if key == "imagePullPolicy":
        container: Any = review.new
        for step in change.steps[:-1]:
            container = container[step]
        image = Image.parse(str(value_at(container, "image")))
        is_latest = image.tag == "latest" or not (image.tag or image.digest)
        return bool(value != ("Always" if is_latest else "IfNotPresent"))
    return bool(value != _DEFAULTS.get(f"{parent}.{key}", _DEFAULTS.get(str(key))))
