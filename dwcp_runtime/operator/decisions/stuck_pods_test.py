import pytest

from charts_py.contract import names
from dwcp_runtime.operator.decisions.conditions import format_time
from dwcp_runtime.operator.decisions.stuck_pods import (
    StuckPod,
    explain_from_events,
    find_stuck_pods,
    summarize_stuck_pods,
    trim_pod,
)

NOW = 1_800_000_000.0
IMAGE = "registry.example.com/novacron/api:3.0.9"
NOT_FOUND = f'failed to pull and unpack image "{IMAGE}": failed to resolve reference "{IMAGE}": not found'


def condition(kind, status, since=NOW - 60, **extra):
    return {"type": kind, "status": status, "lastTransitionTime": format_time(since), **extra}


def pod(name, *containers, phase="Pending", conditions=None):
    return {
        "metadata": {"name": name, "uid": "u", "resourceVersion": "5", "labels": {"app": names.API}},
        "spec": {"containers": []},
        "status": {
            "phase": phase,
            "conditions": conditions or [condition("PodScheduled", "True"), condition("Ready", "False")],
            "containerStatuses": list(containers),
        },
    }


def container(reason="", message="", **extra):
    waiting = {"state": {"waiting": {"reason": reason, "message": message}}} if reason else {}
    return {"name": "api", "image": IMAGE, "ready": False, "restartCount": 0, **waiting, **extra}


def terminated(reason, code, seconds=3):
    """Return the state of a container's last run."""
    run = {"startedAt": format_time(NOW - 100), "finishedAt": format_time(NOW - 100 + seconds)}
    return {"terminated": {"reason": reason, "exitCode": code, **run}}


def diagnose(*pods):
    return summarize_stuck_pods(find_stuck_pods([trim_pod(each) for each in pods], NOW), names.API)


@pytest.mark.parametrize(
    ("container_status", "reason", "fragments"),
    [
        (container("ErrImageNeverPull"), "ErrImageNeverPull", [IMAGE, "load the image", "git revert"]),
        (container("ErrImagePull", NOT_FOUND), "ImagePullBackOff", [IMAGE, "does not have it", "git revert"]),
        (container("InvalidImageName", "couldn't parse"), "InvalidImageName", [IMAGE, "git revert"]),
        (
            container("CreateContainerConfigError", 'secret "tokens" not found'),
            "CreateContainerConfigError",
            ['secret "tokens" not found', "git revert"],
        ),
        (
            container("CrashLoopBackOff", "back-off 5m0s", restartCount=9, lastState=terminated("Error", 2)),
            "CrashLoopBackOff",
            ["with exit code 2", "kubectl logs novacron-api-0 -c api -n novacron --previous"],
        ),
        (
            container(
                "CrashLoopBackOff", "back-off 5m0s", restartCount=9, lastState=terminated("OOMKilled", 137)
            ),
            "OOMKilled",
            ["OOM-killed", "raise the memory limit"],
        ),
        (
            container("CreateContainerError", "odd"),
            "CreateContainerError",
            ["kubectl describe pod novacron-api-0"],
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_stuck_pod_is_reported_with_its_name_reason_and_remedy(container_status, reason, fragments):
    actual_reason, message = diagnose(pod("novacron-api-0", container_status))

    assert actual_reason == reason
    assert message.startswith("novacron-api-0 ")
    assert all(fragment in message for fragment in fragments), message


@pytest.mark.parametrize(
    ("message", "cause"),
    [
        (NOT_FOUND, "the registry does not have it"),
        ("unexpected status from HEAD request: 401 Unauthorized", "the registry denies access"),
        ("dial tcp: lookup registry.example.com: no such host", "the registry is unreachable"),
        ("tls: failed to verify certificate: x509: signed by unknown authority", "certificate"),
    ],
)
def test_image_pull_failure_names_its_cause_and_is_stable_across_attempts(message, cause):
    first = diagnose(pod("a", container("ErrImagePull", message)))
    then = diagnose(
        pod("a", container("ImagePullBackOff", f'Back-off pulling image "x": ErrImagePull: {message}'))
    )

    assert first == then
    assert cause in first[1]


def test_crash_loop_is_still_reported_while_the_container_briefly_runs():
    history = {"restartCount": 4, "lastState": terminated("Error", 1)}
    waiting = diagnose(pod("a", container("CrashLoopBackOff", "back-off", **history), phase="Running"))
    running = {"state": {"running": {"startedAt": format_time(NOW)}}, "started": True}
    again = diagnose(pod("a", container(**history, **running), phase="Running"))

    assert again == waiting
    history["lastState"] = terminated("Error", 1, seconds=86400)
    assert diagnose(pod("a", container(**history, **running), phase="Running")) is None


def test_unschedulable_pod_reports_scheduler_reasons_without_node_counts():
    def unscheduled(message):
        scheduled = condition("PodScheduled", "False", reason="Unschedulable", message=message)
        return diagnose(pod("a", conditions=[scheduled]))

    first = unscheduled(
        "0/3 nodes are available: 1 Insufficient memory, 2 node(s) had untolerated taint {spot: true}. "
        "preemption: 0/3 nodes are available: 3 Preemption is not helpful for scheduling."
    )
    later = unscheduled(
        "0/4 nodes are available: 3 node(s) had untolerated taint {spot: true}, 1 Insufficient memory."
    )

    assert first == later
    assert first == (
        "Unschedulable",
        "a cannot be scheduled: Insufficient memory, node(s) had untolerated taint {spot: true}",
    )


def test_mount_failure_is_explained_from_pod_events():
    creating = pod("a", container("ContainerCreating"))
    (stuck,) = find_stuck_pods([trim_pod(creating)], NOW)
    assert stuck.needs_events
    missing = 'MountVolume.SetUp failed for volume "tls" : secret "novacron-consensus-tls" not found'
    events = [
        {"type": "Warning", "reason": "FailedMount", "message": "Unable to attach: timed out waiting"},
        {"type": "Warning", "reason": "FailedMount", "message": missing},
        {"type": "Normal", "reason": "Scheduled", "message": "a"},
    ]

    assert explain_from_events(stuck, events).reason == "FailedMount"
    assert 'secret "novacron-consensus-tls" not found' in explain_from_events(stuck, reversed(events)).message
    assert explain_from_events(stuck, []) == stuck


def test_starting_ready_failed_and_terminating_pods_are_not_stuck():
    young = [condition("PodScheduled", "True", since=NOW - 5)]
    ready = [condition("PodScheduled", "True"), condition("Ready", "True")]
    assert diagnose(pod("a", container("ContainerCreating"), conditions=young)) is None
    assert diagnose(pod("a", container(ready=True), conditions=ready, phase="Running")) is None
    assert diagnose(pod("a", container(), phase="Failed")) is None
    terminating = pod("a", container("ErrImagePull"))
    terminating["metadata"]["deletionTimestamp"] = format_time(NOW)
    assert diagnose(terminating) is None
    assert "status" not in trim_pod(pod("a", container(ready=True), conditions=ready, phase="Running"))


def test_summary_prefers_an_image_error_over_an_unschedulable_pod():
    def stuck_pod(name, reason):
        return StuckPod(app=names.API, pod=name, reason=reason, message=f"{name} waits")

    both = [stuck_pod("a", "Unschedulable"), stuck_pod("b", "ImagePullBackOff")]
    assert summarize_stuck_pods(both, names.API) == ("ImagePullBackOff", "b waits (and 1 more)")
    assert summarize_stuck_pods(both, names.DWCP) is None
