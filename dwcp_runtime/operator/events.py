"""Write what users see in `kubectl describe` and `kubectl get events`: Events and the status of objects."""

from __future__ import annotations

import hashlib
import json
import logging
import time
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final, Literal

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import (
    find_condition,
    format_time,
    is_condition_true,
)
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import EVENTS, object_reference
from dwcp_runtime.process import logs

DEDUP_WINDOW_SECONDS: Final = 3600.0
"""The API server retains events for one hour."""

_log = logs.logger("operator")


async def record_event(
    kube: KubeClient,
    resource: Manifest,
    reason: str,
    message: str,
    *,
    event_type: Literal["Normal", "Warning"] = "Normal",
    dedup_key: str = "",
) -> None:
    """Create an Event for an object and log it. A failure to create the Event is logged but not raised.

    Args:
        dedup_key: Identifies the event, so that it is recorded only once. By default, the same message is
            recorded once per hour, because another client may immediately undo whatever the operator does.
    """
    name, uid, now = resource["metadata"]["name"], resource["metadata"].get("uid", ""), time.time()
    events = replace(EVENTS, namespace=resource["metadata"].get("namespace", names.NAMESPACE))
    text = dedup_key or f"{message} {now // DEDUP_WINDOW_SECONDS}"
    digest = hashlib.sha256(f"{uid} {reason} {text}".encode()).hexdigest()[:16]
    body = events.manifest(
        f"{name}.{digest}",
        involvedObject={**object_reference(resource), "namespace": events.namespace},
        reason=reason,
        message=message[:1024],
        type=event_type,
        source={"component": kube.field_manager},
        reportingComponent=kube.field_manager,
        firstTimestamp=format_time(now),
        lastTimestamp=format_time(now),
        count=1,
    )
    create_error = None
    try:
        await kube.create(events.path, body)
    except KubeError as error:
        if error.reason == "AlreadyExists":
            return
        create_error = str(error)
    level = logging.WARNING if event_type == "Warning" else logging.INFO
    extra_fields = {} if create_error is None else {"event_not_made": create_error}
    logs.event(
        _log,
        "event",
        level=level,
        about=f"{resource.get('kind', '')}/{name}",
        reason=reason,
        why=message,
        **extra_fields,
    )


async def write_status(
    informer: Informer, resource: Manifest, status: dict[str, Any], *, emit_event: bool
) -> None:
    """Apply an object's status, unless it is unchanged.

    Args:
        emit_event: Whether to record an Event if the status or reason of the Ready condition changes.

    Raises:
        KubeError: With status 409 or 422 if the object was replaced by another one with the same name.
    """
    previous: Mapping[str, Any] = resource.get("status") or {}
    if _sort_lists(status) == _sort_lists(previous):
        return
    current_metadata = resource["metadata"]
    metadata = {key: current_metadata[key] for key in ("name", "namespace", "uid") if key in current_metadata}
    body = {"apiVersion": resource["apiVersion"], "kind": resource["kind"], "metadata": metadata}
    path = replace(informer.kind, namespace=current_metadata.get("namespace", names.NAMESPACE)).object_path(
        current_metadata["name"], "status"
    )
    informer.record_write(await informer.kube.apply(path, {**body, "status": status}))
    old, new = find_condition(previous, "Ready"), find_condition(status, "Ready")
    if emit_event and (old.get("status"), old.get("reason")) != (new["status"], new["reason"]):
        is_notable = is_condition_true(status, "Ready") and new["reason"] != names.ALL_READY
        await record_event(
            informer.kube,
            resource,
            new["reason"],
            new["message"],
            event_type="Warning" if is_notable or is_condition_true(status, "Degraded") else "Normal",
            dedup_key=f"{new['lastTransitionTime']} {new['message']}",
        )


def _sort_lists(value: Any) -> Any:
    """Normalize a status for comparison. Its lists are keyed, so the API server may reorder them."""
    if isinstance(value, Mapping):
        return {key: _sort_lists(each) for key, each in value.items()}
    return sorted(json.dumps(each, sort_keys=True) for each in value) if isinstance(value, list) else value
