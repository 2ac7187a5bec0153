import pytest

from charts_py.contract import labels
from charts_py.hub.application import LiveApplication
from charts_py.hub.diagnosis.read import diagnose
from charts_py.kubectl import ApiResponse
from tests.fakes.live_applications import EARLIER, LATER, region
from tests.fakes.region_objects import (
    PULL_ERROR,
    READY,
    REFUSED_PULL,
    container_status,
    waiting,
    with_condition,
)

BALANCER = {"type": "LoadBalancer"}
CREATING = waiting("ContainerCreating")
RUNNING = {"running": {"startedAt": LATER}}


def item(kind, status=None, *, name="web", owner=None, spec=None, **metadata):
    metadata = {"name": name, "namespace": "shop", "uid": f"{kind}/{name}", **metadata}
    if owner:
        metadata["ownerReferences"] = [{"uid": owner, "controller": True}]
    else:
        metadata.setdefault("annotations", {labels.TRACKING_ID: f"west:/{kind}:shop/{name}"})
    return {"kind": kind, "metadata": metadata, "spec": spec, "status": status}


def event(uid, reason, message, time=EARLIER):
    fields = {"type": "Warning", "reason": reason, "message": message, "lastTimestamp": time}
    return item("Event", name=reason) | fields | {"involvedObject": {"uid": uid}}


def crashed(**last):
    return waiting("CrashLoopBackOff", lastState={"terminated": last})


def causes(root, *others, log="", is_hook=False):
    """Return the causes for an Application that lists only `root`."""

    def get(path):
        plural = path.partition("?")[0].rpartition("/")[2]
        items = [each for each in (root, *others) if plural.startswith(each["kind"].lower())]
        return ApiResponse(
            status=200, body={"message": log} if plural == "log" else {"items": items}, warnings=()
        )

    entry = {"kind": root["kind"], "namespace": "shop", "name": "web"}
    status = {"resources": [entry]}
    if is_hook:
        status = {"operationState": {"syncResult": {"resources": [entry | {"hookType": "PreSync"}]}}}
    *_, diagnosis = diagnose(LiveApplication(manifest=region("west", **status)), "west", get)
    return [str(cause) for cause in diagnosis.causes]


@pytest.mark.parametrize("containers", ["containerStatuses", "initContainerStatuses"])
@pytest.mark.parametrize(
    ("status", "expected"),
    [
        (REFUSED_PULL, f"ImagePullBackOff: {PULL_ERROR}"),
        (
            waiting("ImagePullBackOff", f'Back-off pulling image "a": ErrImagePull: {PULL_ERROR}'),
            f"ImagePullBackOff: {PULL_ERROR}",
        ),
        (waiting("CreateContainerConfigError", "no secret"), "CreateContainerConfigError: no secret"),
        (crashed(exitCode=1, message="password=1"), "CrashLoopBackOff: it exited with code 1"),
        (container_status({"terminated": {"exitCode": 1}}), "CrashLoopBackOff: it exited with code 1"),
        (crashed(exitCode=137, reason="OOMKilled"), "CrashLoopBackOff: it ran out of memory"),
        (crashed(reason="StartError", message="no such\nfile"), "CrashLoopBackOff: no such file"),
    ],
)
def test_container_failure_is_named_without_quoting_its_log(containers, status, expected):
    pod = item("Pod", {containers: status["containerStatuses"]})
    assert causes(pod, log="password=1") == [f"Pod shop/web: {expected} (container web)"]


@pytest.mark.parametrize(
    ("image", "remedy"), [("novacron/api:4.0.0", "set images.registry"), ("web:1", "change imagePullPolicy")]
)
def test_image_that_may_not_be_pulled_is_named_with_its_remedy(image, remedy):
    status = container_status({"waiting": {"reason": "ErrImageNeverPull"}}, image=image)
    (cause,) = causes(item("Pod", status))
    assert f"ErrImageNeverPull: the node lacks {image} and may not pull it; {remedy}, or load" in cause


def test_command_in_a_cause_names_the_region_context():
    pod = item("Pod", waiting("CreateContainerConfigError", "run `kubectl delete pvc data`"))
    assert "`kubectl delete pvc data --context west`" in causes(pod)[0]


def test_wrong_architecture_is_recognized_in_the_log_or_the_termination_message():
    error = "exec /web: exec format error"
    assert "architecture" in causes(item("Pod", crashed(exitCode=255)), log=error)[0]
    assert "architecture" in causes(item("Pod", crashed(exitCode=255, message=error)))[0]


def test_unschedulable_pod_is_shown_with_only_its_own_unbound_claim():
    status = with_condition("PodScheduled", "False", "Unschedulable", "0/3 nodes. preemption: no")
    spec = {"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}
    assert causes(
        item("StatefulSet"),
        item("Pod", status, owner="StatefulSet/web", spec=spec),
        item("PersistentVolumeClaim", {"phase": "Pending"}, name="data", annotations={}),
        item("PersistentVolumeClaim", {"phase": "Pending"}, name="other", annotations={}),
        event("PersistentVolumeClaim/data", "ProvisioningFailed", "no class"),
    ) == [
        "PersistentVolumeClaim shop/data: Pending: it is not bound: no class",
        "Pod shop/web: Unschedulable: 0/3 nodes.",
    ]


def test_missing_secret_volume_is_a_cause_only_for_that_pod_until_it_starts():
    missing = event("Pod/web", "FailedMount", "no secret")
    timeout = event("Pod/web", "FailedMount", "timed out waiting for the condition", LATER)
    assert causes(item("Pod", CREATING), missing, timeout) == ["Pod shop/web: FailedMount: no secret"]
    assert causes(item("Pod", CREATING, uid="successor"), missing) == []
    assert causes(item("Pod", container_status(RUNNING)), missing) == []


@pytest.mark.parametrize(
    ("kind", "lacking", "complete"),
    [
        ("StatefulSet", {}, {"replicas": 1}),
        (
            "DaemonSet",
            {"desiredNumberScheduled": 1},
            {"desiredNumberScheduled": 1, "currentNumberScheduled": 1},
        ),
        ("Job", {}, {"active": 1}),
    ],
)
def test_refusal_by_a_quota_or_policy_is_a_cause_until_a_pod_is_created(kind, lacking, complete):
    refusal = event(f"{kind}/web", "FailedCreate", "exceeded quota")
    pod = item("Pod", READY, owner=f"{kind}/web", creationTimestamp=LATER)
    assert causes(item(kind, lacking), refusal) == [f"{kind} shop/web: FailedCreate: exceeded quota"]
    assert causes(item(kind, lacking), refusal, pod) == []
    assert causes(item(kind, complete), refusal) == []


def test_refused_pods_of_a_deployment_are_reported_once():
    status = with_condition("ReplicaFailure", "True", "FailedCreate", "violates PodSecurity")
    result = causes(item("Deployment", status), item("ReplicaSet", status, owner="Deployment/web"))
    assert result == ["ReplicaSet shop/web: FailedCreate: violates PodSecurity"]


@pytest.mark.parametrize("kind", ["Service", "Ingress"])
def test_load_balancer_is_a_cause_until_it_has_an_address(kind):
    failure = event(f"{kind}/web", "SyncLoadBalancerFailed", "no subnets")
    expected = f"{kind} shop/web: Pending: its load balancer has no address: no subnets"
    assert causes(item(kind, spec=BALANCER), failure) == [expected]
    assert causes(item(kind, {"loadBalancer": {"ingress": [{"ip": "a"}]}}, spec=BALANCER), failure) == []


def test_failed_pod_of_a_hook_is_a_cause_until_the_job_completes():
    pod = item(
        "Pod", container_status({"terminated": {"exitCode": 2}}) | {"phase": "Failed"}, owner="Job/web"
    )
    assert "Failed: it exited with code 2" in causes(item("Job"), pod, is_hook=True)[0]
    assert causes(item("Job", with_condition("Complete", "True")), pod, is_hook=True) == []


def test_evicted_terminating_and_foreign_pods_are_not_blamed():
    assert not causes(
        item("StatefulSet"),
        item("Pod", REFUSED_PULL | {"phase": "Failed"}, name="evicted", owner="StatefulSet/web"),
        item("Pod", REFUSED_PULL, name="terminating", owner="StatefulSet/web", deletionTimestamp=LATER),
        item("Pod", REFUSED_PULL, name="web-0", owner="predecessor"),
    )


def test_tracking_label_counts_only_without_a_tracking_annotation():
    tracked = {"app.kubernetes.io/instance": "west"}
    assert causes(item("Pod", REFUSED_PULL, labels=tracked, annotations={}))
    assert not causes(item("Pod", REFUSED_PULL, labels=tracked, annotations={labels.TRACKING_ID: "west-2:"}))
    assert not causes(item("Pod", REFUSED_PULL, annotations={}))


@pytest.mark.parametrize(
    ("of_application", "of_resource", "message"),
    [
        ("Caused by apps/Deployment:shop/web, keda.sh/ScaledObject:shop/web", {}, "does not pass"),
        ("", {"status": "Degraded", "message": "a fallback is active"}, "a fallback is active"),
    ],
)
def test_custom_resource_that_only_argocd_finds_unhealthy_is_named(of_application, of_resource, message):
    scaled = {"group": "keda.sh", "version": "v1alpha1", "kind": "ScaledObject", "namespace": "shop"}
    resources = [
        {"group": "apps", "kind": "Deployment", "namespace": "shop", "name": "web"},
        {**scaled, "name": "web", "health": of_resource},
        {**scaled, "name": "we"},
    ]
    manifest = region("west", resources=resources)
    manifest["status"]["health"] = {"status": "Degraded", "message": of_application}

    empty = ApiResponse(status=200, body={}, warnings=())
    *_, diagnosis = diagnose(LiveApplication(manifest=manifest), "west", lambda _: empty)
    (cause,) = map(str, diagnosis.causes)
    assert cause.startswith("ScaledObject shop/web: Degraded: ")
    assert cause.endswith(message)
    assert diagnosis.commands[0] == "kubectl --context west describe ScaledObject.keda.sh/web -n shop"
