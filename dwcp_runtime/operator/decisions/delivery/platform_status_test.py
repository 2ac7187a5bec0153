import pytest

from dwcp_runtime.operator.decisions.conditions import ComponentHealth, Health, format_time
from dwcp_runtime.operator.decisions.delivery.platform_status import (
    ObservedRegion,
    build_status,
    not_registered,
    region_version,
    trim_region,
)

NOW = 1e9
CLUSTER = {"metadata": {"name": "p", "generation": 3}, "spec": {}}


def region(*, ready="True", observed=2, degraded="False"):
    conditions = [
        {"type": "Ready", "status": ready, "reason": "R", "message": "as it is"},
        {"type": "Degraded", "status": degraded, "reason": "D", "message": "broken"},
    ]
    return {
        "metadata": {"name": "us", "generation": 2},
        "spec": {"version": "3.0.0"},
        "status": {"observedGeneration": observed, "conditions": conditions, "version": "3.0.0"},
    }


def condition(status, kind="Ready"):
    (each,) = [each for each in status["conditions"] if each["type"] == kind]
    return each["status"], each["reason"]


HEALTHY = ObservedRegion(name="us", region=region())


def test_platform_is_ready_when_all_regions_are_ready():
    status = build_status(CLUSTER, [HEALTHY, ObservedRegion(name="eu", region=region())], NOW)
    assert condition(status) == ("True", "AllReady")
    assert [(each["name"], each["ready"], each["version"]) for each in status["regions"]] == [
        ("us", True, "3.0.0"),
        ("eu", True, "3.0.0"),
    ]


@pytest.mark.parametrize(
    ("other", "reason", "degraded"),
    [
        (ObservedRegion(name="eu"), "Delivering", "False"),
        (ObservedRegion(name="eu", region=region(observed=1)), "Delivering", "False"),
        (ObservedRegion(name="eu", region=region(), settling=True), "Delivering", "False"),
        (ObservedRegion(name="eu", region=region(ready="False")), "R", "False"),
        (ObservedRegion(name="eu", region=region(ready="False", degraded="True")), "R", "True"),
        (ObservedRegion(name="eu", region=region(ready="Unknown")), "R", "False"),
        (
            ObservedRegion(name="eu", region=region(), upgrade_wait_reason="it stays at 3.0.0"),
            "VersionWaits",
            "False",
        ),
        (ObservedRegion(name="eu", problem=not_registered("eu")), "ClusterNotRegistered", "True"),
    ],
    ids=[
        "not there",
        "another spec",
        "just sent",
        "not ready",
        "broken",
        "no operator",
        "waits",
        "no Secret",
    ],
)
def test_platform_is_not_ready_while_one_region_is_not(other, reason, degraded):
    status = build_status(CLUSTER, [HEALTHY, other], NOW)
    assert condition(status) == ("False", reason)
    assert condition(status, "Degraded")[0] == degraded


def test_unreachable_cluster_is_degraded_and_reports_last_seen():
    unreachable = ComponentHealth(Health.DEGRADED, "ClusterAway", "its cluster doesn't answer")
    status = build_status(
        CLUSTER, [HEALTHY, ObservedRegion(name="eu", problem=unreachable, last_seen=format_time(5))], NOW
    )
    assert condition(status, "Degraded") == ("True", "ClusterAway")
    assert status["regions"][1]["lastSeen"] == format_time(5)


def test_note_shared_by_all_regions_is_reported_once():
    status = build_status(
        CLUSTER, [ObservedRegion(name=name, region=region(), notes=("no Istio",)) for name in "ab"], NOW
    )
    assert condition(status) == ("True", "WithoutAddOns")
    assert status["conditions"][0]["message"] == "no Istio; ready: a, b"


def test_paused_platform_is_ready_with_reason_paused():
    assert condition(build_status(CLUSTER, [HEALTHY], NOW, paused=True)) == ("True", "Paused")


def test_region_waiting_for_its_upgrade_counts_as_ready():
    assert region_version(ObservedRegion(name="us", region=region(), upgrade_wait_reason="it waits")).ready
    assert not region_version(ObservedRegion(name="us", region=region(ready="False"))).ready


def test_trimmed_region_yields_the_same_status_as_the_full_object():
    full = region()
    full["metadata"]["managedFields"] = [{"manager": "m"}]
    full["spec"]["api"] = {"minReplicas": 3}
    trimmed = trim_region(full)
    assert "managedFields" not in trimmed["metadata"]
    assert "api" not in trimmed["spec"]
    assert build_status(CLUSTER, [ObservedRegion(name="us", region=trimmed)], NOW) == build_status(
        CLUSTER, [HEALTHY], NOW
    )
    assert region_version(ObservedRegion(name="us", region=trimmed)) == region_version(HEALTHY)
