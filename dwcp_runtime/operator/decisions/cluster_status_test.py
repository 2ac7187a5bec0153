from dwcp_runtime.operator.decisions.cluster_status import build_status
from dwcp_runtime.operator.decisions.conditions import (
    PROGRESS_DEADLINE_SECONDS,
    ComponentHealth,
    Health,
    build_conditions,
    format_time,
)

NOW = 1_800_000_000.0


def cluster(*regions):
    spec = {"regions": [{"name": name} for name in regions]}
    return {"metadata": {"name": "lab", "generation": 1}, "spec": spec}


def region(state, *, observed=2):
    manifest = {"metadata": {"name": "lab-1", "generation": 2}, "spec": {}}
    conditions = build_conditions(manifest, [ComponentHealth(state, "ApiRollsOut", "API: 1 of 2 pods")], NOW)
    return {**manifest, "status": {**conditions, "observedGeneration": observed, "consensus": {"members": 3}}}


def ready(status):
    return status["conditions"][0]["status"], status["conditions"][0]["reason"]


def test_cluster_readiness_follows_its_local_region():
    assert ready(build_status(cluster("lab-1"), region(Health.READY), NOW)) == ("True", "AllReady")
    assert ready(build_status(cluster("lab-1"), region(Health.PROGRESSING), NOW)) == ("False", "ApiRollsOut")
    assert ready(build_status(cluster("lab-1"), region(Health.READY, observed=1), NOW))[0] == "False"
    assert ready(build_status(cluster("lab-1"), None, NOW)) == ("False", "RegionMissing")


def test_remote_regions_are_reported_as_not_observed():
    status = build_status(cluster("lab-1", "lab-2"), region(Health.READY), NOW)

    assert [each.get("ready") for each in status["regions"]] == [True, None]
    assert "not observed from here: lab-2" in status["conditions"][0]["message"]


def test_cluster_is_not_degraded_while_its_region_makes_progress():
    rolling_region = region(Health.PROGRESSING)
    before = build_status(cluster("lab-1"), rolling_region, NOW)
    late = NOW + PROGRESS_DEADLINE_SECONDS
    rolling_region["status"]["progress"] = {"left": 1, "at": format_time(late - 1)}
    status = build_status({**cluster("lab-1"), "status": before}, rolling_region, late)

    assert {each["type"]: each["status"] for each in status["conditions"]}["Degraded"] == "False"


def test_scaling_the_cluster_object_points_the_user_to_the_region():
    scaled, local_region = cluster("lab-1"), region(Health.READY)
    scaled["spec"]["dwcp"], local_region["spec"]["dwcp"] = {"acp": {"nodes": 3}}, {"acp": {"nodes": 1}}
    status = build_status(scaled, local_region, NOW)

    assert ready(status) == ("True", "AllReady")
    assert "kubectl scale novacronregion/lab-1" in status["conditions"][0]["message"]
