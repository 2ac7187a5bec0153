from copy import deepcopy
from dataclasses import replace

import pytest

from charts_py.contract import names
from dwcp_runtime.operator.decisions.conditions import PATIENCE_SECONDS, Part, State, patience_ends, stamp
from dwcp_runtime.operator.decisions.membership_plan import Wanted
from dwcp_runtime.operator.decisions.region_status import Observed, progressed, status
from dwcp_runtime.operator.decisions.stuck_pods import Stuck
from tests.fakes.consensus_statuses import told

NOW = 1_800_000_000.0
REGION = {
    "metadata": {"name": "lab-1", "generation": 4},
    "spec": {"version": "3.0.0", "dwcp": {"enabled": True, "acp": {"nodes": 3}}, "store": {}},
}


def workload(**state):
    spec, status = {}, {"observedGeneration": 2, **state}
    if "replicas" in state:
        spec["replicas"] = state["replicas"]
    labels = {"app.kubernetes.io/version": "3.0.0"}
    return {"metadata": {"generation": 2, "labels": labels}, "spec": spec, "status": status}


def report(*, away=(), learners=(), held=True, voters=3):
    found = told(*(each for each in range(voters) if each not in learners), learners=learners, held=held)
    members = (replace(each, reachable=int(each.name[-1]) not in away) for each in found.members)
    return replace(found, members=tuple(members), wanted_voters=3)


MEMBERS = workload(replicas=3, readyReplicas=3, updateRevision="a", currentRevision="a")
API = workload(replicas=2, updatedReplicas=2, availableReplicas=2)
STORE = workload(replicas=1, readyReplicas=1, updateRevision="a", currentRevision="a")
AGENTS = workload(desiredNumberScheduled=4, updatedNumberScheduled=4, numberAvailable=4)
WELL = Observed(
    stateful_set=MEMBERS,
    deployment=API,
    daemon_set=AGENTS,
    store=STORE,
    reports=(report(),),
    certificates={"tls": NOW + 80 * 86400},
)


def judged(seen, before=None, now=NOW):
    """Status and reason of the three conditions."""
    found = status({**REGION, "status": before or {}}, seen, now)
    return {each["type"]: (each["status"], each["reason"]) for each in found["conditions"]}


def test_a_region_that_has_all_it_needs_is_ready_and_says_what_it_has():
    found = status(REGION, WELL, NOW)

    ready = found["conditions"][0]
    assert (ready["type"], ready["status"], ready["observedGeneration"]) == ("Ready", "True", 4)
    assert (
        ready["message"]
        == "consensus: 3 of 3 voters; API: 2 of 2 pods; agents: 4 of 4 nodes; store: the pod is ready"
    )
    assert found["consensus"] == {
        "members": 3,
        "quorum": 2,
        "healthy": 3,
        "leader": "novacron-consensus-0",
        "selector": "app=novacron-consensus",
    }
    assert (found["version"], found["api"], found["agents"]) == (
        "3.0.0",
        {"desired": 2, "ready": 2},
        {"desired": 4, "ready": 4},
    )


def changed(found, **state):
    made = deepcopy(found)
    made["status"] |= state
    return made


NO_IMAGE = Stuck(app=names.API, pod="api-1", reason="ImagePullBackOff", why="api-1 can't get its image")
NO_NODE = Stuck(app=names.CONSENSUS, pod="c-1", reason="Unschedulable", why="c-1 fits on no node")
FAILS, RESTARTS = (changed(MEMBERS, readyReplicas=2), changed(MEMBERS, readyReplicas=2, currentRevision="b"))


def refuses_pods():
    quota = {"type": "ReplicaFailure", "status": "True", "message": "exceeded quota"}
    return changed(API, replicas=1, conditions=[quota])


@pytest.mark.parametrize(
    ("what", "reason", "degraded"),
    [
        ({"stateful_set": None}, "ConsensusMissing", False),
        ({"deployment": None}, "ApiMissing", False),
        ({"daemon_set": None}, "AgentsMissing", False),
        ({"store": None}, "StoreMissing", False),
        ({"store": changed(STORE, readyReplicas=0)}, "StoreRollsOut", False),
        ({"store": workload(replicas=0)}, "StoreStopped", False),
        ({"deployment": workload(replicas=0)}, "ApiStopped", True),
        ({"deployment": refuses_pods()}, "FailedCreate", False),
        ({"deployment": changed(API, updatedReplicas=1), "stuck": (NO_IMAGE,)}, "ImagePullBackOff", False),
        (
            {"reports": (report(away=(2,)),), "lost": {"data-novacron-consensus-2": "pvc-2"}},
            "VolumeLost",
            True,
        ),
        (
            {"store": changed(STORE, readyReplicas=0), "lost": {"data-novacron-dwcp-store-0": "pvc-9"}},
            "VolumeLost",
            True,
        ),
        ({"reports": ()}, "ConsensusStarts", False),
        ({"reports": (report(away=(2,)),)}, "MembersAway", True),
        # A pod that fails is no roll-out, and a member that is away for its own restart is no failure.
        ({"reports": (report(away=(2,)),), "stateful_set": FAILS}, "MembersAway", True),
        ({"reports": (report(away=(2,)),), "stateful_set": RESTARTS}, "ConsensusRollsOut", False),
        ({"reports": (report(away=(1, 2), held=False),), "stuck": (NO_NODE,)}, "QuorumLost", True),
        ({"reports": (report(held=False),)}, "ConsensusElects", False),
        ({"reports": (report(learners=(2,)),)}, "MembersChange", False),
        ({"reports": (report(voters=1),)}, "MembersChange", False),
        ({"stateful_set": changed(MEMBERS, currentRevision="b")}, "ConsensusRollsOut", False),
        ({"stateful_set": changed(MEMBERS, observedGeneration=1)}, "ConsensusRollsOut", False),
        ({"deployment": changed(API, availableReplicas=1)}, "ApiRollsOut", False),
        ({"deployment": changed(API, updatedReplicas=1)}, "ApiRollsOut", False),
        ({"daemon_set": changed(AGENTS, numberAvailable=3)}, "AgentsRollOut", False),
        ({"certificates": {"tls": None}}, "CertificateMissing", False),
        ({"certificates": {"tls": NOW + 86400}}, "CertificateEnds", True),
        ({"volume_problem": "no"}, "VolumesCannotGrow", True),
        ({"volumes_growing": "1Gi of 2Gi"}, "VolumesGrow", False),
        ({"blind": ("403",)}, "NotObserved", True),
    ],
)
def test_whatever_is_missing_makes_the_region_not_ready_and_has_its_own_reason(what, reason, degraded):
    found = judged(replace(WELL, **what))

    assert found["Ready"] == ("False", reason)
    assert found["Degraded"][0] == str(degraded)
    assert found["Progressing"][0] == str(not degraded)


JUDGED = {**REGION, "spec": {**REGION["spec"], "api": {"strategy": "canary"}}}


def rollout(phase, **state):
    made = workload(replicas=3, availableReplicas=3, phase=phase, **state)
    made["status"]["observedGeneration"] = state.get("observedGeneration", "2")
    return made


@pytest.mark.parametrize(
    ("found", "reason"),
    [
        (rollout("Healthy"), "AllReady"),
        (rollout("Healthy", observedGeneration="1"), "ApiRollsOut"),
        (rollout("Progressing"), "ApiRollsOut"),
        (rollout("Degraded", message="error-rate"), "ApiTakenBack"),
        (None, "ApiMissing"),
    ],
)
def test_where_new_versions_are_judged_the_region_is_as_well_as_its_rollout(found, reason):
    seen = replace(WELL, deployment=workload(replicas=0), rollout=found)
    told = status(JUDGED, seen, NOW)

    assert told["conditions"][0]["reason"] == reason
    assert told.get("api") == (None if found is None else {"desired": 3, "ready": 3})


def test_a_region_is_ready_by_the_number_that_was_decided_on_what_the_fleet_asks_for_now():
    scaled = Wanted(voters=3, nodes=5, pods=3)
    region = {**REGION, "spec": {**REGION["spec"], "dwcp": {"acp": {"nodes": 5}}}}
    found = [
        status(region, replace(WELL, wanted=wanted), NOW) for wanted in (scaled, replace(scaled, nodes=1))
    ]

    assert [each["conditions"][0]["reason"] for each in found] == ["AllReady", "MembersChange"]


def test_a_version_that_does_not_run_everywhere_is_not_told():
    older = deepcopy(API)
    older["metadata"]["labels"]["app.kubernetes.io/version"] = "2.9.0"
    found = status({**REGION, "status": {"version": "2.9.0"}}, replace(WELL, deployment=older), NOW)

    assert found["conditions"][0]["reason"] == "VersionChanges"
    assert found["version"] == "2.9.0"


def test_a_group_that_was_there_and_answers_no_more_is_lost_and_one_that_never_was_is_starting():
    before = status(REGION, WELL, NOW)
    lost = replace(WELL, stateful_set=changed(MEMBERS, readyReplicas=0), reports=())

    assert judged(lost, before)["Ready"] == ("False", "QuorumLost")
    assert judged(lost)["Ready"] == ("False", "ConsensusStarts")


def test_a_group_whose_pods_are_ready_is_not_called_lost_by_an_operator_that_can_not_reach_it():
    before = status(REGION, WELL, NOW)
    found = status({**REGION, "status": before}, replace(WELL, reports=()), NOW)

    assert [each["reason"] for each in found["conditions"]] == [
        "NotObserved",
        "NothingChanges",
        "NotObserved",
    ]
    assert "Kubernetes reports the pods as ready" in found["conditions"][0]["message"]
    assert found["consensus"] == before["consensus"]


def test_what_changes_for_too_long_is_degraded():
    waits = replace(WELL, deployment=changed(API, availableReplicas=1))
    before = status(REGION, waits, NOW)

    assert judged(waits, before, NOW + PATIENCE_SECONDS - 1)["Degraded"][0] == "False"
    late = status({**REGION, "status": before}, waits, NOW + PATIENCE_SECONDS)
    degraded = late["conditions"][2]
    assert (degraded["type"], degraded["status"]) == ("Degraded", "True")
    assert degraded["message"].startswith(f"not ready since {stamp(NOW)}")


def test_a_region_without_agents_needs_none():
    region = {**REGION, "spec": {**REGION["spec"], "dwcp": {"enabled": False, "acp": {"nodes": 3}}}}

    assert status(region, replace(WELL, daemon_set=None), NOW)["conditions"][0]["status"] == "True"


def test_whoever_can_not_look_claims_nothing_and_forgets_nothing():
    before = status(REGION, WELL, NOW)
    found = status({**REGION, "status": before}, replace(WELL, reports=(), blind=("GET pods: 403",)), NOW)

    assert found["conditions"][0]["message"] == "the operator cannot observe the region: GET pods: 403"
    assert found["consensus"] == before["consensus"]


def test_a_region_stays_ready_while_its_autoscaler_adds_pods_to_the_api_and_takes_them_away():
    before = status(REGION, WELL, NOW)

    def scaled(wanted, **state):
        found = changed(API, **state)
        found["spec"]["replicas"] = wanted
        return replace(WELL, deployment=found)

    asked = scaled(5)
    asked.deployment["metadata"]["generation"] = 3
    for seen in (
        asked,
        scaled(5, replicas=5, updatedReplicas=5),
        scaled(5, replicas=5, updatedReplicas=5, availableReplicas=4),
        scaled(2, replicas=5, updatedReplicas=5, availableReplicas=5),
        scaled(2),
    ):
        before = status({**REGION, "status": before}, seen, NOW)
        assert before["conditions"][0]["reason"] == "AllReady"
    assert judged(scaled(2, availableReplicas=1), before)["Ready"] == ("False", "ApiRollsOut")


def test_a_new_version_of_the_api_is_no_scaling():
    before = status(REGION, WELL, NOW)
    not_seen = deepcopy(API)
    not_seen["metadata"]["generation"] = 3
    begun = changed(API, replicas=3, updatedReplicas=1)

    for found in (not_seen, begun):
        assert judged(replace(WELL, deployment=found), before)["Ready"] == ("False", "ApiRollsOut")


def test_an_api_that_lost_a_pod_is_not_ready_again_before_it_has_all():
    lost = replace(WELL, deployment=changed(API, availableReplicas=1))
    before = status({**REGION, "status": status(REGION, WELL, NOW)}, lost, NOW)

    assert judged(lost, before)["Ready"] == ("False", "ApiRollsOut")


def test_a_rollout_that_only_gets_more_pods_leaves_the_region_ready():
    well = replace(WELL, rollout=rollout("Healthy", updatedReplicas=3))
    before = status(JUDGED, well, NOW)
    more = rollout("Progressing", updatedReplicas=5)
    more["status"]["replicas"] = more["spec"]["replicas"] = 5
    judges = deepcopy(more)
    judges["status"]["updatedReplicas"] = 1

    for found, reason in ((more, "AllReady"), (judges, "ApiRollsOut")):
        told = status({**JUDGED, "status": before}, replace(well, rollout=found), NOW)
        assert told["conditions"][0]["reason"] == reason


def test_a_roll_out_that_goes_on_is_not_degraded_however_long_it_takes():
    def rolls(new):
        state = {"currentNumberScheduled": 4, "updatedNumberScheduled": new, "numberAvailable": 3}
        return replace(WELL, daemon_set=changed(AGENTS, **state))

    before = status(REGION, WELL, NOW - 1)
    for new in range(4):
        now = NOW + new * (PATIENCE_SECONDS - 60)
        before = status({**REGION, "status": before}, rolls(new), now)
        assert before["conditions"][2]["status"] == "False"
    assert patience_ends(before, now, progressed=progressed(before)) == PATIENCE_SECONDS
    assert judged(rolls(3), before, now + PATIENCE_SECONDS)["Degraded"] == ("True", "AgentsRollOut")
    assert "progress" not in status({**REGION, "status": before}, WELL, now)


def test_nodes_that_join_are_no_progress_of_a_roll_out_that_stands_still():
    before = status(REGION, WELL, NOW - 1)
    for nodes in (4, 5, 6):
        state = {"currentNumberScheduled": nodes, "updatedNumberScheduled": nodes - 3, "numberAvailable": 3}
        stands = replace(WELL, daemon_set=changed(AGENTS, desiredNumberScheduled=nodes, **state))
        before = status({**REGION, "status": before}, stands, NOW + (nodes - 4) * PATIENCE_SECONDS / 2)
    assert before["conditions"][2]["status"] == "True"


def message(seen):
    return status(REGION, seen, NOW)["conditions"][0]["message"]


def test_a_region_with_an_image_that_can_not_be_pulled_says_so_beside_its_pods():
    waits = replace(WELL, deployment=changed(API, updatedReplicas=1), stuck=(NO_IMAGE,))

    assert message(waits) == "API: 2 of 2 pods; api-1 can't get its image"
    assert message(replace(WELL, stuck=(NO_IMAGE,))) == message(WELL)


def test_a_lost_volume_has_the_commands_that_mend_it_only_while_the_others_hold_the_quorum():
    lost = {"data-novacron-consensus-2": "pvc-2"}
    said = message(replace(WELL, reports=(report(away=(2,)),), lost=lost))

    assert "kubectl delete pvc data-novacron-consensus-2 -n novacron --wait=false" in said
    assert "kubectl delete pod novacron-consensus-2 -n novacron" in said
    assert "kubectl" not in message(replace(WELL, reports=(report(away=(1, 2), held=False),), lost=lost))


def test_an_api_that_was_stopped_is_started_by_the_command_in_the_status():
    said = message(replace(WELL, deployment=workload(replicas=0)))

    assert "kubectl scale deployment/novacron-api -n novacron --replicas=1" in said
    stopped = workload(replicas=0, phase="Healthy")
    judged_too = status(JUDGED, replace(WELL, deployment=stopped, rollout=stopped), NOW)["conditions"][0]
    assert judged_too["reason"] == "ApiStopped"
    assert "kubectl scale rollouts.argoproj.io/novacron-api" in judged_too["message"]


def test_a_ready_region_has_the_reason_of_what_people_must_hear_of():
    anew = Part(State.READY, "FoundedAnew", "no keys", notable=True)

    assert judged(replace(WELL, remark=anew))["Ready"] == ("True", "FoundedAnew")
    assert message(replace(WELL, remark=anew)).startswith("no keys; consensus: 3 of 3")
    assert message(replace(WELL, remark=anew, store=None)).endswith("does not exist yet; no keys")
