"""Explain why a pod is not ready. No I/O.

The kubelet alternates between states while it retries. They get one message, so that `--wait` stays quiet.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from charts_py.contract.accessors import integer, mapping, mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.runtime_images import is_local_image
from charts_py.hub.diagnosis.result import Cause
from charts_py.hub.diagnosis.signals import best_event, condition, event_time

_STARTING: Final = ("", "ContainerCreating", "PodInitializing")
_BACK_OFF_PREFIX: Final = re.compile(r'^Back-off pulling image "[^"]*": (ErrImagePull: )?')
_WRONG_FORMAT: Final = "exec format error"


def pod_cause(pod: Manifest, events: Sequence[Manifest]) -> Cause | None:
    if text(pod, "status", "phase") == "Succeeded" or condition(pod, "Ready", "True"):
        return None
    if unscheduled := condition(pod, "PodScheduled", "False"):
        message = re.split(" preemption: | no new claims", text(unscheduled, "message"))[0]
        return Cause.of(pod, text(unscheduled, "reason"), message)

    if container := crashed_container(pod):
        return _crash_cause(pod, container)
    for container in _containers(pod):
        if text(container, "state", "waiting", "reason") not in _STARTING:
            return _waiting_cause(pod, container)

    # Warnings from before the last start, such as about a Secret that was missing, are resolved.
    started = max((text(each, "state", "running", "startedAt") for each in _containers(pod)), default="")
    current = [each for each in events if event_time(each) >= started]
    if event := best_event(each for each in current if each.get("reason") != "FailedScheduling"):
        return Cause.of(pod, text(event, "reason"), text(event, "message"))
    return None


def crashed_container(pod: Manifest) -> Mapping[str, Any]:
    """Return the status of a container that has failed or keeps exiting, or an empty mapping."""
    for container in _containers(pod):
        if container.get("ready"):
            continue
        reason = text(container, "state", "waiting", "reason")
        has_failed = integer(container, "state", "terminated", "exitCode", default=0) != 0
        is_between_crashes = not reason and integer(container, "restartCount", default=0) >= 2
        if reason in ("CrashLoopBackOff", "RunContainerError") or has_failed or is_between_crashes:
            return container
    return {}


def with_architecture(cause: Cause, container: Mapping[str, Any], log: str) -> Cause:
    """Recognize an image for the wrong architecture. The log is never quoted, because it can hold secrets."""
    if _WRONG_FORMAT not in log + text(_last_exit(container), "message"):
        return cause
    message = (
        f"{_WRONG_FORMAT}, so the image {text(container, 'image')} is probably not built for the node's "
        f"architecture (container {text(container, 'name')})"
    )
    return replace(cause, message=message)


def _containers(pod: Manifest) -> list[Mapping[str, Any]]:
    return mappings(pod, "status", "initContainerStatuses") + mappings(pod, "status", "containerStatuses")


def _last_exit(container: Mapping[str, Any]) -> Mapping[str, Any]:
    return mapping(container, "state", "terminated") or mapping(container, "lastState", "terminated")


def _crash_cause(pod: Manifest, container: Mapping[str, Any]) -> Cause:
    last = _last_exit(container)
    if last.get("reason") == "OOMKilled":
        message = "it ran out of memory"
    elif last.get("reason") == "StartError":
        message = text(last, "message")
    elif last:
        message = f"it exited with code {last.get('exitCode')}"
    else:
        message = text(container, "state", "waiting", "message")
    reason = "Failed" if text(pod, "status", "phase") == "Failed" else "CrashLoopBackOff"
    return Cause.of(pod, reason, f"{message} (container {text(container, 'name')})")


def _waiting_cause(pod: Manifest, container: Mapping[str, Any]) -> Cause:
    reason = text(container, "state", "waiting", "reason")
    if reason == "ErrImagePull":
        reason = "ImagePullBackOff"
    message = _BACK_OFF_PREFIX.sub("", text(container, "state", "waiting", "message"))
    if reason == "ErrImageNeverPull":
        image = text(container, "image")
        remedy = "set images.registry" if is_local_image(image) else "change imagePullPolicy"
        message = f"the node lacks {image} and may not pull it; {remedy}, or load the image into every node"
    return Cause.of(pod, reason, f"{message} (container {text(container, 'name')})")
