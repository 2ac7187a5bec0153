from dwcp_runtime.operator.decisions.cluster_status import status
from dwcp_runtime.operator.decisions.conditions import PATIENCE_SECONDS, Part, State, judged, stamp

NOW = 1_800_000_000.0


def cluster(*regions):
    spec = {"regions": [{"name": name} for name in regions]}
    return {"metadata": {"name": "lab", "generation": 1}, "spec": spec}


def region(state, *, observed=2):
    found = {"metadata": {"name": "lab-1", "generation": 2}, "spec": {}}
    made = judged(found, [Part(state, "ApiRollsOut", "API: 1 of 2 pods")], NOW)
    return {**found, "status": {**made, "observedGeneration": observed, "consensus": {"members": 3}}}


def ready(found):
    return found["conditions"][0]["status"], found["conditions"][0]["reason"]


def test_a_cluster_is_as_ready_as_its_region_here():
    assert ready(status(cluster("lab-1"), region(State.READY), NOW)) == ("True", "AllReady")
    assert ready(status(cluster("lab-1"), region(State.CHANGING), NOW)) == ("False", "ApiRollsOut")
    assert ready(status(cluster("lab-1"), region(State.READY, observed=1), NOW))[0] == "False"
    assert ready(status(cluster("lab-1"), None, NOW)) == ("False", "RegionMissing")


def test_of_regions_elsewhere_nothing_is_claimed():
    found = status(cluster("lab-1", "lab-2"), region(State.READY), NOW)

    assert [each.get("ready") for each in found["regions"]] == [True, None]
    assert "not observed from here: lab-2" in found["conditions"][0]["message"]


def test_a_cluster_is_as_patient_as_its_region_while_a_roll_out_goes_on():
    rolls = region(State.CHANGING)
    before = status(cluster("lab-1"), rolls, NOW)
    late = NOW + PATIENCE_SECONDS
    rolls["status"]["progress"] = {"left": 1, "at": stamp(late - 1)}
    found = status({**cluster("lab-1"), "status": before}, rolls, late)

    assert {each["type"]: each["status"] for each in found["conditions"]}["Degraded"] == "False"


def test_whoever_scales_the_cluster_is_told_that_its_region_decides():
    scaled, here = cluster("lab-1"), region(State.READY)
    scaled["spec"]["dwcp"], here["spec"]["dwcp"] = {"acp": {"nodes": 3}}, {"acp": {"nodes": 1}}
    found = status(scaled, here, NOW)

    assert ready(found) == ("True", "AllReady")
    assert "kubectl scale novacronregion/lab-1" in found["conditions"][0]["message"]
