"""What people are told: events, for `kubectl describe` and `kubectl get events`, and the status of
objects."""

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
from dwcp_runtime.operator.decisions.conditions import ALL_READY, condition, holds, stamp
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import EVENTS, reference
from dwcp_runtime.process import logs

AGAIN_SECONDS: Final = 3600.0
"""The API server keeps events for an hour."""

_log = logs.logger("operator")


async def tell(
    kube: Kube,
    about: Manifest,
    reason: str,
    message: str,
    *,
    kind: Literal["Normal", "Warning"] = "Normal",
    once: str = "",
) -> None:
    """Make an event about an object, and log the same. An event that can't be made stops nothing.

    once: what makes the event the same as an earlier one, which is then not told again. Without it, that is
    its text, within an hour: somebody may undo at once whatever the operator does.
    """
    name, uid, now = about["metadata"]["name"], about["metadata"].get("uid", ""), time.time()
    events = replace(EVENTS, namespace=about["metadata"].get("namespace", names.NAMESPACE))
    text = once or f"{message} {now // AGAIN_SECONDS}"
    mark = hashlib.sha256(f"{uid} {reason} {text}".encode()).hexdigest()[:16]
    body = events.made(
        f"{name}.{mark}",
        involvedObject={**reference(about), "namespace": events.namespace},
        reason=reason,
        message=message[:1024],
        type=kind,
        source={"component": kube.field_manager},
        reportingComponent=kube.field_manager,
        firstTimestamp=stamp(now),
        lastTimestamp=stamp(now),
        count=1,
    )
    refused = None
    try:
        await kube.create(events.path, body)
    except KubeError as error:
        if error.reason == "AlreadyExists":
            return
        refused = str(error)
    level = logging.WARNING if kind == "Warning" else logging.INFO
    more = {} if refused is None else {"event_not_made": refused}
    logs.event(
        _log,
        "event",
        level=level,
        about=f"{about.get('kind', '')}/{name}",
        reason=reason,
        why=message,
        **more,
    )


async def write_status(informer: Informer, about: Manifest, status: dict[str, Any], *, tells: bool) -> None:
    """Nothing is sent if it is the same as before. tells: whether an event says that Ready has changed.
    KubeError with status 409 or 422 if another object has the name by now."""
    before: Mapping[str, Any] = about.get("status") or {}
    if _without_order(status) == _without_order(before):
        return
    own = about["metadata"]
    metadata = {key: own[key] for key in ("name", "namespace", "uid") if key in own}
    body = {"apiVersion": about["apiVersion"], "kind": about["kind"], "metadata": metadata}
    path = replace(informer.kind, namespace=own.get("namespace", names.NAMESPACE)).one(own["name"], "status")
    informer.learn(await informer.kube.apply(path, {**body, "status": status}))
    old, new = condition(before, "Ready"), condition(status, "Ready")
    if tells and (old.get("status"), old.get("reason")) != (new["status"], new["reason"]):
        remarkable = holds(status, "Ready") and new["reason"] != ALL_READY
        await tell(
            informer.kube,
            about,
            new["reason"],
            new["message"],
            kind="Warning" if remarkable or holds(status, "Degraded") else "Normal",
            once=f"{new['lastTransitionTime']} {new['message']}",
        )


def _without_order(value: Any) -> Any:
    """Every list of a status has entries that are known by a key; their order is the API server's affair."""
    if isinstance(value, Mapping):
        return {key: _without_order(each) for key, each in value.items()}
    return sorted(json.dumps(each, sort_keys=True) for each in value) if isinstance(value, list) else value
