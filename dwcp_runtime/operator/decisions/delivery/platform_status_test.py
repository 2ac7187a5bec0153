import pytest

from dwcp_runtime.operator.decisions.conditions import Part, State, stamp
from dwcp_runtime.operator.decisions.delivery.platform_status import (
    Seen,
    kept,
    not_registered,
    running,
    status,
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


def condition(found, kind="Ready"):
    (each,) = [each for each in found["conditions"] if each["type"] == kind]
    return each["status"], each["reason"]


WELL = Seen(name="us", region=region())


def test_a_platform_is_ready_when_all_of_its_regions_are():
    found = status(CLUSTER, [WELL, Seen(name="eu", region=region())], NOW)
    assert condition(found) == ("True", "AllReady")
    assert [(each["name"], each["ready"], each["version"]) for each in found["regions"]] == [
        ("us", True, "3.0.0"),
        ("eu", True, "3.0.0"),
    ]


@pytest.mark.parametrize(
    ("other", "reason", "degraded"),
    [
        (Seen(name="eu"), "Delivering", "False"),
        (Seen(name="eu", region=region(observed=1)), "Delivering", "False"),
        (Seen(name="eu", region=region(), settling=True), "Delivering", "False"),
        (Seen(name="eu", region=region(ready="False")), "R", "False"),
        (Seen(name="eu", region=region(ready="False", degraded="True")), "R", "True"),
        (Seen(name="eu", region=region(ready="Unknown")), "R", "False"),
        (Seen(name="eu", region=region(), waits="it stays at 3.0.0"), "VersionWaits", "False"),
        (Seen(name="eu", problem=not_registered("eu")), "ClusterNotRegistered", "True"),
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
def test_a_platform_is_not_ready_while_one_region_is_not(other, reason, degraded):
    found = status(CLUSTER, [WELL, other], NOW)
    assert condition(found) == ("False", reason)
    assert condition(found, "Degraded")[0] == degraded


def test_a_cluster_that_is_away_is_told_with_the_time_when_it_was_last_seen():
    away = Part(State.BROKEN, "ClusterAway", "its cluster doesn't answer")
    found = status(CLUSTER, [WELL, Seen(name="eu", problem=away, last_seen=stamp(5))], NOW)
    assert condition(found, "Degraded") == ("True", "ClusterAway")
    assert found["regions"][1]["lastSeen"] == stamp(5)


def test_what_all_regions_do_without_is_said_once():
    found = status(CLUSTER, [Seen(name=name, region=region(), remarks=("no Istio",)) for name in "ab"], NOW)
    assert condition(found) == ("True", "WithoutAddOns")
    assert found["conditions"][0]["message"] == "no Istio; ready: a, b"


def test_a_paused_platform_says_so():
    assert condition(status(CLUSTER, [WELL], NOW, paused=True)) == ("True", "Paused")


def test_a_region_that_waits_for_its_turn_counts_as_well():
    assert running(Seen(name="us", region=region(), waits="it waits")).ready
    assert not running(Seen(name="us", region=region(ready="False"))).ready


def test_what_is_kept_of_a_region_says_as_much_as_all_of_it():
    whole = region()
    whole["metadata"]["managedFields"] = [{"manager": "m"}]
    whole["spec"]["api"] = {"minReplicas": 3}
    small = kept(whole)
    assert "managedFields" not in small["metadata"]
    assert "api" not in small["spec"]
    assert status(CLUSTER, [Seen(name="us", region=small)], NOW) == status(CLUSTER, [WELL], NOW)
    assert running(Seen(name="us", region=small)) == running(WELL)
