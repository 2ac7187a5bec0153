"""Explain why pods are not running, using the reasons that the kubelet and the scheduler report.

A message must change only when its cause does, because each change costs a status write. The kubelet's own
messages differ from one attempt to the next, so they are normalized.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import find_condition, is_condition_true, parse_time

CREATING_GRACE_SECONDS: Final = 30.0
"""If a pod waits this long for its volumes and network, look for the reason in its events."""

BACKOFF_RESET_SECONDS: Final = 600.0
"""The kubelet resets a container's restart backoff after it has run for this long."""

_IMAGE_PULL_REASONS: Final = frozenset(
    {
        "ErrImagePull",
        "ImagePullBackOff",
        "InvalidImageName",
        "ImageInspectError",
        "RegistryUnavailable",
        "SignatureValidationFailed",
    }
)
_CREATING_REASONS: Final = frozenset({"ContainerCreating", "PodInitializing"})
_REVERT_HINT: Final = "`git revert` the commit that references it"

_IMAGE_CAUSES: Final = (
    (
        re.compile(r"\bx509\b|certificate", re.IGNORECASE),
        "the node does not trust the registry's certificate",
    ),
    (re.compile(r"unauthorized|denied|forbidden|credential", re.IGNORECASE), "the registry denies access"),
    (
        re.compile(r"not ?found|manifest unknown|no such image", re.IGNORECASE),
        "the registry does not have it",
    ),
    (re.compile(r"no such host|timeout|refused|unreachable", re.IGNORECASE), "the registry is unreachable"),
)

_VOLATILE_TEXT: Final = re.compile(r"\b[0-9a-f]{32,}\b|\bafter \d+\S*|:\d+->")
"""Matches container IDs, durations and ports, which differ between attempts."""


@dataclass(frozen=True, kw_only=True)
class StuckPod:
    """A pod that cannot run, and the cause."""

    app: str
    pod: str
    reason: str
    """The CamelCase reason from the kubelet or the scheduler."""
    message: str
    """An explanation for users, including what to do."""
    needs_events: bool = False
    """Whether the cause can be found only in the pod's events."""
    uid: str = ""
    """The pod's UID. A StatefulSet reuses pod names."""


def trim_pod(pod: Manifest) -> Manifest:
    """Return only the fields that this module reads. There may be thousands of pods, and most are ready."""
    metadata, status = pod["metadata"], pod.get("status") or {}
    trimmed: Manifest = {
        "metadata": {
            **{key: metadata[key] for key in ("name", "uid", "resourceVersion") if key in metadata},
            "labels": {labels.APP: (metadata.get("labels") or {}).get(labels.APP)},
        }
    }
    if "deletionTimestamp" not in metadata and not is_condition_true(status, "Ready"):
        status_keys = ("phase", "conditions", "containerStatuses", "initContainerStatuses")
        trimmed["status"] = {key: status[key] for key in status_keys if status.get(key)}
    return trimmed


def find_stuck_pods(pods: Iterable[Manifest], now: float) -> tuple[StuckPod, ...]:
    """Return the pods that are not running and will not start within a few seconds, sorted by name."""
    diagnoses = (
        _diagnose_pod(pod, now) for pod in sorted(pods, key=lambda pod: str(pod["metadata"]["name"]))
    )
    return tuple(each for each in diagnoses if each is not None)


def explain_from_events(pod: StuckPod, events: Iterable[Manifest]) -> StuckPod:
    """Return the pod with the cause from its Warning events, such as a missing Secret or volume."""
    # Prefer a warning that names a cause over one that only reports a timeout.
    warnings = sorted(
        ("timed out" in text, str(each.get("reason", "")), text)
        for each in events
        if each.get("type") == "Warning" and (text := _stable_message(str(each.get("message", ""))))
    )
    if not warnings:
        return pod
    _, reason, text = warnings[0]
    return replace(
        pod, reason=reason or pod.reason, message=f"{pod.pod} cannot start: {text}", needs_events=False
    )


def summarize_stuck_pods(stuck_pods: Iterable[StuckPod], app: str) -> tuple[str, str] | None:
    """Return one reason and message for all stuck pods of a workload, or None if there are none."""
    matching = [each for each in stuck_pods if each.app == app]
    if not matching:
        return None
    # Waiting for a node may be normal, so prefer reasons that indicate a mistake.
    first = min(matching, key=lambda each: (each.needs_events, each.reason == "Unschedulable"))
    others = f" (and {len(matching) - 1} more)" if len(matching) > 1 else ""
    return first.reason, first.message + others


def _diagnose_pod(pod: Manifest, now: float) -> StuckPod | None:
    status = pod.get("status") or {}
    if status.get("phase") not in ("Pending", "Running"):
        return None
    app, name = str(pod["metadata"]["labels"].get(labels.APP)), str(pod["metadata"]["name"])
    uid = str(pod["metadata"]["uid"])

    def stuck_pod(reason: str, message: str, *, needs_events: bool = False) -> StuckPod:
        return StuckPod(
            app=app, pod=name, reason=reason, message=f"{name} {message}", needs_events=needs_events, uid=uid
        )

    scheduled = find_condition(status, "PodScheduled")
    if scheduled.get("status") == "False" and scheduled.get("reason") == "Unschedulable":
        return stuck_pod(
            "Unschedulable", f"cannot be scheduled: {_scheduler_reasons(str(scheduled.get('message', '')))}"
        )
    containers = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    for container in containers:
        diagnosis = _diagnose_container(name, container)
        if diagnosis is not None:
            return stuck_pod(*diagnosis)
    is_creating = any(_waiting_state(each).get("reason") in _CREATING_REASONS for each in containers)
    has_started = any(each.get("started") or "running" in (each.get("state") or {}) for each in containers)
    since = scheduled.get("lastTransitionTime")
    if (
        is_creating
        and not has_started
        and since is not None
        and now - parse_time(since) >= CREATING_GRACE_SECONDS
    ):
        return stuck_pod(
            "ContainerCreating", f"cannot start yet: see `{_describe_command(name)}`", needs_events=True
        )
    return None


def _diagnose_container(pod: str, container: Mapping[str, Any]) -> tuple[str, str] | None:
    """Return the reason and message for a container that cannot run, or None."""
    waiting, name = _waiting_state(container), container["name"]
    reason, message = waiting.get("reason", ""), str(waiting.get("message", ""))
    if reason == "ErrImageNeverPull":
        return (
            reason,
            f"cannot start, because its node lacks {container.get('image', '')} and may not pull it "
            f"({reason}): name your registry, load the image into every node, or {_REVERT_HINT}",
        )
    if reason in _IMAGE_PULL_REASONS:
        # The kubelet alternates between these two reasons on every attempt.
        reason = "ImagePullBackOff" if reason == "ErrImagePull" else reason
        cause = next(
            (f", {description}" for pattern, description in _IMAGE_CAUSES if pattern.search(message)), ""
        )
        image = container.get("image", "")
        return reason, f"cannot pull its image {image}{cause} ({reason}): push the image, or {_REVERT_HINT}"
    if reason == "CreateContainerConfigError":
        return (
            reason,
            f"cannot start: {_stable_message(message)} ({reason}): create the missing object, or "
            f"{_REVERT_HINT}",
        )
    if _is_crash_looping(container, reason):
        last = _last_termination(container)
        if last.get("reason") == "OOMKilled":
            return "OOMKilled", f"was OOM-killed: raise the memory limit of container {name}"
        code = f" with exit code {last['exitCode']}" if "exitCode" in last else ""
        command = f"kubectl logs {pod} -c {name} -n {names.NAMESPACE} --previous"
        return "CrashLoopBackOff", f"keeps crashing{code} (CrashLoopBackOff): see `{command}`"
    if reason and reason not in _CREATING_REASONS:
        return reason, f"cannot start ({reason}): see `{_describe_command(pod)}`"
    return None


def _is_crash_looping(container: Mapping[str, Any], reason: str) -> bool:
    """Return whether the container keeps crashing, even if it is running at the moment.

    Otherwise, the status would change with every restart.
    """
    if reason == "CrashLoopBackOff":
        return True
    last = _last_termination(container)
    if (
        reason not in ("", "RunContainerError")
        or container.get("ready")
        or container.get("restartCount", 0) < 2
    ):
        return False
    started_at, finished_at = last.get("startedAt"), last.get("finishedAt")
    return bool(
        started_at
        and finished_at
        and parse_time(finished_at) - parse_time(started_at) < BACKOFF_RESET_SECONDS
    )


def _last_termination(container: Mapping[str, Any]) -> Mapping[str, Any]:
    for state in (container.get("state") or {}, container.get("lastState") or {}):
        if state.get("terminated"):
            terminated: Mapping[str, Any] = state["terminated"]
            return terminated
    return {}


def _scheduler_reasons(message: str) -> str:
    """Return the scheduler's reasons without their node counts."""
    _, _, reasons = message.partition("nodes are available: ")
    reasons = (reasons or message).partition(" preemption: ")[0].partition(" no new claims")[0]
    without_counts = (re.sub(r"^\d+ ", "", reason.strip(" .")) for reason in reasons.split(", "))
    return (
        ", ".join(sorted(filter(None, dict.fromkeys(without_counts)))) or "the scheduler reported no reason"
    )


def _stable_message(message: str) -> str:
    return " ".join(_VOLATILE_TEXT.sub("…", message).split())[:300].strip()


def _describe_command(pod: str) -> str:
    return f"kubectl describe pod {pod} -n {names.NAMESPACE}"


def _waiting_state(container: Mapping[str, Any]) -> Mapping[str, Any]:
    return (container.get("state") or {}).get("waiting") or {}
