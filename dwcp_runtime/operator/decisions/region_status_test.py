from copy import deepcopy
from dataclasses import replace

import pytest

from charts_py.contract import names
from dwcp_runtime.consensus_client.status import Role
from dwcp_runtime.operator.decisions.conditions import (
    PROGRESS_DEADLINE_SECONDS,
    ComponentHealth,
    Health,
    format_time,
    seconds_until_degraded,
)
from dwcp_runtime.operator.decisions.membership_plan import DesiredVoters
from dwcp_runtime.operator.decisions.region_status import RegionObservations, build_status, last_progress_time
from dwcp_runtime.operator.decisions.stuck_pods import StuckPod
from dwcp_runtime.operator.decisions.update_plan import REVISION_LABEL
from tests.fakes.consensus_statuses import cluster_status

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


def report(*, unreachable=(), learners=(), held=True, voters=3):
    base = cluster_status(
        *(each for each in range(voters) if each not in learners), learners=learners, held=held
    )
    members = (replace(each, reachable=int(each.name[-1]) not in unreachable) for each in base.members)
    return replace(base, members=tuple(members), wanted_voters=3)


MEMBERS = workload(replicas=3, readyReplicas=3, updatedReplicas=3, updateRevision="a", currentRevision="a")
API = workload(replicas=2, updatedReplicas=2, availableReplicas=2)
STORE = workload(replicas=1, readyReplicas=1, updatedReplicas=1, updateRevision="a", currentRevision="a")
AGENTS = workload(desiredNumberScheduled=4, updatedNumberScheduled=4, numberAvailable=4)
HEALTHY = RegionObservations(
    stateful_set=MEMBERS,
    deployment=API,
    daemon_set=AGENTS,
    store=STORE,
    reports=(report(),),
    certificates={"tls": NOW + 80 * 86400},
)


def conditions(observed, before=None, now=NOW):
    """Return the status and reason of each condition, by type."""
    status = build_status({**REGION, "status": before or {}}, observed, now)
    return {each["type"]: (each["status"], each["reason"]) for each in status["conditions"]}


def test_healthy_region_is_ready_and_reports_its_components():
    status = build_status(REGION, HEALTHY, NOW)

    ready = status["conditions"][0]
    assert (ready["type"], ready["status"], ready["observedGeneration"]) == ("Ready", "True", 4)
    assert (
        ready["message"]
        == "consensus: 3 of 3 voters; API: 2 of 2 pods; agents: 4 of 4 nodes; store: the pod is ready"
    )
    assert status["consensus"] == {
        "members": 3,
        "quorum": 2,
        "healthy": 3,
        "leader": "novacron-consensus-0",
        "selector": "app=novacron-consensus",
    }
    assert (status["version"], status["api"], status["agents"]) == (
        "3.0.0",
        {"desired": 2, "ready": 2},
        {"desired": 4, "ready": 4},
    )


def with_status(original, **state):
    manifest = deepcopy(original)
    manifest["status"] |= state
    return manifest


NO_IMAGE = StuckPod(
    app=names.API, pod="api-1", reason="ImagePullBackOff", message="api-1 can't get its image"
)
NO_NODE = StuckPod(app=names.CONSENSUS, pod="c-1", reason="Unschedulable", message="c-1 fits on no node")
POD_FAILING, POD_RESTARTING = (
    with_status(MEMBERS, readyReplicas=2),
    with_status(MEMBERS, readyReplicas=2, currentRevision="b"),
)


def api_over_quota():
    quota = {"type": "ReplicaFailure", "status": "True", "message": "exceeded quota"}
    return with_status(API, replicas=1, conditions=[quota])


@pytest.mark.parametrize(
    ("overrides", "reason", "degraded"),
    [
        ({"stateful_set": None}, "ConsensusMissing", False),
        ({"deployment": None}, "ApiMissing", False),
        ({"daemon_set": None}, "AgentsMissing", False),
        ({"store": None}, "StoreMissing", False),
        ({"store": with_status(STORE, readyReplicas=0)}, "StoreRollsOut", False),
        ({"store": workload(replicas=0)}, "StoreStopped", False),
        ({"deployment": workload(replicas=0)}, "ApiStopped", True),
        ({"deployment": api_over_quota()}, "FailedCreate", False),
        (
            {"deployment": with_status(API, updatedReplicas=1), "stuck_pods": (NO_IMAGE,)},
            "ImagePullBackOff",
            False,
        ),
        (
            {"reports": (report(unreachable=(2,)),), "lost_volumes": {"data-novacron-consensus-2": "pvc-2"}},
            "VolumeLost",
            True,
        ),
        (
            {
                "store": with_status(STORE, readyReplicas=0),
                "lost_volumes": {"data-novacron-dwcp-store-0": "pvc-9"},
            },
            "VolumeLost",
            True,
        ),
        ({"reports": ()}, "ConsensusStarts", False),
        ({"reports": (report(unreachable=(2,)),)}, "MembersAway", True),
        # A failing pod is not a rollout, and a member that is down for its own restart is not a failure.
        ({"reports": (report(unreachable=(2,)),), "stateful_set": POD_FAILING}, "MembersAway", True),
        (
            {"reports": (report(unreachable=(2,)),), "stateful_set": POD_RESTARTING},
            "ConsensusRollsOut",
            False,
        ),
        (
            {"reports": (report(unreachable=(1, 2), held=False),), "stuck_pods": (NO_NODE,)},
            "QuorumLost",
            True,
        ),
        ({"reports": (report(held=False),)}, "ConsensusElects", False),
        ({"reports": (report(learners=(2,)),)}, "MembersChange", False),
        ({"reports": (report(voters=1),)}, "MembersChange", False),
        ({"stateful_set": with_status(MEMBERS, currentRevision="b")}, "ConsensusRollsOut", False),
        ({"stateful_set": with_status(MEMBERS, updatedReplicas=2)}, "ConsensusRollsOut", False),
        ({"stateful_set": with_status(MEMBERS, observedGeneration=1)}, "ConsensusRollsOut", False),
        ({"deployment": with_status(API, availableReplicas=1)}, "ApiRollsOut", False),
        ({"deployment": with_status(API, updatedReplicas=1)}, "ApiRollsOut", False),
        ({"daemon_set": with_status(AGENTS, numberAvailable=3)}, "AgentsRollOut", False),
        ({"certificates": {"tls": None}}, "CertificateMissing", False),
        ({"certificates": {"tls": NOW + 86400}}, "CertificateEnds", True),
        ({"volume_problem": "no"}, "VolumesCannotGrow", True),
        ({"volumes_growing": "1Gi of 2Gi"}, "VolumesGrow", False),
        ({"watch_errors": ("403",)}, "NotObserved", True),
    ],
)
def test_each_problem_makes_the_region_not_ready_with_its_own_reason(overrides, reason, degraded):
    by_type = conditions(replace(HEALTHY, **overrides))

    assert by_type["Ready"] == ("False", reason)
    assert by_type["Degraded"][0] == str(degraded)
    assert by_type["Progressing"][0] == str(not degraded)


CANARY_REGION = {**REGION, "spec": {**REGION["spec"], "api": {"strategy": "canary"}}}


def rollout(phase, **state):
    manifest = workload(replicas=3, availableReplicas=3, phase=phase, **state)
    manifest["status"]["observedGeneration"] = state.get("observedGeneration", "2")
    return manifest


@pytest.mark.parametrize(
    ("api_rollout", "reason"),
    [
        (rollout("Healthy"), "AllReady"),
        (rollout("Healthy", observedGeneration="1"), "ApiRollsOut"),
        (rollout("Progressing"), "ApiRollsOut"),
        (rollout("Degraded", message="error-rate"), "ApiTakenBack"),
        (None, "ApiMissing"),
    ],
)
def test_canary_region_readiness_follows_its_rollout(api_rollout, reason):
    observed = replace(HEALTHY, deployment=workload(replicas=0), rollout=api_rollout)
    status = build_status(CANARY_REGION, observed, NOW)

    assert status["conditions"][0]["reason"] == reason
    assert status.get("api") == (None if api_rollout is None else {"desired": 3, "ready": 3})


@pytest.mark.parametrize(
    ("stable", "in_rollout", "in_deployment", "expected"),
    [
        (None, 0, 3, "API: 0 of 3 pods in the Rollout and 3 still ready in the Deployment"),
        ("new", 2, 0, "API: 2 of 3 pods"),
        ("old", 4, 0, "API: 4 pods (3 desired), and the new version is being analyzed"),
    ],
)
def test_canary_message_counts_all_pods_and_mentions_analysis_only_for_a_new_version(
    stable, in_rollout, in_deployment, expected
):
    api_rollout = rollout("Progressing", stableRS=stable, currentPodHash="new")
    api_rollout["status"]["availableReplicas"] = in_rollout
    observed = replace(HEALTHY, deployment=workload(availableReplicas=in_deployment), rollout=api_rollout)
    ready = build_status(CANARY_REGION, observed, NOW)["conditions"][0]

    assert (ready["reason"], ready["message"]) == ("ApiRollsOut", expected)


@pytest.mark.parametrize(
    ("voters", "count"), [(3, "2 of 3 voters are reachable"), (5, "4 of 5 voters are reachable (3 desired)")]
)
def test_message_does_not_count_an_unreachable_voter(voters, count):
    observed = replace(HEALTHY, reports=(report(voters=voters, unreachable=(2,)),))
    status = build_status(REGION, observed, NOW)

    assert status["conditions"][0]["message"].startswith(f"consensus: {count}, and ")
    assert status["consensus"]["members"] == voters


def test_desired_voters_decided_for_an_older_fleet_file_are_ignored():
    scaled = DesiredVoters(voters=3, nodes=5, pods=3)
    region = {**REGION, "spec": {**REGION["spec"], "dwcp": {"acp": {"nodes": 5}}}}
    statuses = [
        build_status(region, replace(HEALTHY, desired=desired), NOW)
        for desired in (scaled, replace(scaled, nodes=1))
    ]

    assert [each["conditions"][0]["reason"] for each in statuses] == ["AllReady", "MembersChange"]


def test_status_version_changes_only_when_all_workloads_run_it():
    older = deepcopy(API)
    older["metadata"]["labels"]["app.kubernetes.io/version"] = "2.9.0"
    status = build_status({**REGION, "status": {"version": "2.9.0"}}, replace(HEALTHY, deployment=older), NOW)

    assert status["conditions"][0]["reason"] == "VersionChanges"
    assert status["version"] == "2.9.0"


def test_unresponsive_etcd_is_quorum_lost_only_if_it_had_members_before():
    before = build_status(REGION, HEALTHY, NOW)
    lost = replace(HEALTHY, stateful_set=with_status(MEMBERS, readyReplicas=0), reports=())

    assert conditions(lost, before)["Ready"] == ("False", "QuorumLost")
    assert conditions(lost)["Ready"] == ("False", "ConsensusStarts")


def test_unreachable_etcd_with_ready_pods_is_not_observed_instead_of_quorum_lost():
    before = build_status(REGION, HEALTHY, NOW)
    status = build_status({**REGION, "status": before}, replace(HEALTHY, reports=()), NOW)

    assert [each["reason"] for each in status["conditions"]] == [
        "NotObserved",
        "NothingChanges",
        "NotObserved",
    ]
    assert "Kubernetes reports the pods as ready" in status["conditions"][0]["message"]
    assert status["consensus"] == before["consensus"]


def test_region_is_degraded_after_the_progress_deadline():
    waiting = replace(HEALTHY, deployment=with_status(API, availableReplicas=1))
    before = build_status(REGION, waiting, NOW)

    assert conditions(waiting, before, NOW + PROGRESS_DEADLINE_SECONDS - 1)["Degraded"][0] == "False"
    late = build_status({**REGION, "status": before}, waiting, NOW + PROGRESS_DEADLINE_SECONDS)
    degraded = late["conditions"][2]
    assert (degraded["type"], degraded["status"]) == ("Degraded", "True")
    assert degraded["message"].startswith(f"not ready since {format_time(NOW)}")


def test_region_with_agents_disabled_is_ready_without_a_daemon_set():
    region = {**REGION, "spec": {**REGION["spec"], "dwcp": {"enabled": False, "acp": {"nodes": 3}}}}

    assert build_status(region, replace(HEALTHY, daemon_set=None), NOW)["conditions"][0]["status"] == "True"


def test_watch_error_reports_not_observed_and_keeps_the_last_status():
    before = build_status(REGION, HEALTHY, NOW)
    status = build_status(
        {**REGION, "status": before}, replace(HEALTHY, reports=(), watch_errors=("GET pods: 403",)), NOW
    )

    assert status["conditions"][0]["message"] == "the operator cannot observe the region: GET pods: 403"
    assert status["consensus"] == before["consensus"]


def test_region_stays_ready_while_the_autoscaler_scales_the_api():
    before = build_status(REGION, HEALTHY, NOW)

    def scaled(desired, **state):
        deployment = with_status(API, **state)
        deployment["spec"]["replicas"] = desired
        return replace(HEALTHY, deployment=deployment)

    requested = scaled(5)
    requested.deployment["metadata"]["generation"] = 3
    for observed in (
        requested,
        scaled(5, replicas=5, updatedReplicas=5),
        scaled(5, replicas=5, updatedReplicas=5, availableReplicas=4),
        scaled(2, replicas=5, updatedReplicas=5, availableReplicas=5),
        scaled(2),
    ):
        before = build_status({**REGION, "status": before}, observed, NOW)
        assert before["conditions"][0]["reason"] == "AllReady"
    assert conditions(scaled(2, availableReplicas=1), before)["Ready"] == ("False", "ApiRollsOut")


def test_api_upgrade_is_not_mistaken_for_scaling():
    before = build_status(REGION, HEALTHY, NOW)
    unobserved = deepcopy(API)
    unobserved["metadata"]["generation"] = 3
    started = with_status(API, replicas=3, updatedReplicas=1)

    for deployment in (unobserved, started):
        assert conditions(replace(HEALTHY, deployment=deployment), before)["Ready"] == (
            "False",
            "ApiRollsOut",
        )


def test_api_that_lost_a_pod_stays_not_ready_until_all_pods_are_back():
    lost = replace(HEALTHY, deployment=with_status(API, availableReplicas=1))
    before = build_status({**REGION, "status": build_status(REGION, HEALTHY, NOW)}, lost, NOW)

    assert conditions(lost, before)["Ready"] == ("False", "ApiRollsOut")


def test_region_stays_ready_while_a_rollout_only_scales_up():
    healthy = replace(HEALTHY, rollout=rollout("Healthy", updatedReplicas=3))
    before = build_status(CANARY_REGION, healthy, NOW)
    scaled_up = rollout("Progressing", updatedReplicas=5)
    scaled_up["status"]["replicas"] = scaled_up["spec"]["replicas"] = 5
    analyzing = deepcopy(scaled_up)
    analyzing["status"]["updatedReplicas"] = 1

    for api_rollout, reason in ((scaled_up, "AllReady"), (analyzing, "ApiRollsOut")):
        status = build_status({**CANARY_REGION, "status": before}, replace(healthy, rollout=api_rollout), NOW)
        assert status["conditions"][0]["reason"] == reason


def test_slow_rollout_is_not_degraded_while_it_makes_progress():
    def rolling_out(updated):
        state = {"currentNumberScheduled": 4, "updatedNumberScheduled": updated, "numberAvailable": 3}
        return replace(HEALTHY, daemon_set=with_status(AGENTS, **state))

    before = build_status(REGION, HEALTHY, NOW - 1)
    for updated in range(4):
        now = NOW + updated * (PROGRESS_DEADLINE_SECONDS - 60)
        before = build_status({**REGION, "status": before}, rolling_out(updated), now)
        assert before["conditions"][2]["status"] == "False"
    assert (
        seconds_until_degraded(before, now, last_progress=last_progress_time(before))
        == PROGRESS_DEADLINE_SECONDS
    )
    assert conditions(rolling_out(3), before, now + PROGRESS_DEADLINE_SECONDS)["Degraded"] == (
        "True",
        "AgentsRollOut",
    )
    assert "progress" not in build_status({**REGION, "status": before}, HEALTHY, now)


def test_new_nodes_do_not_count_as_progress_of_a_stalled_rollout():
    before = build_status(REGION, HEALTHY, NOW - 1)
    for nodes in (4, 5, 6):
        state = {"currentNumberScheduled": nodes, "updatedNumberScheduled": nodes - 3, "numberAvailable": 3}
        stalled = replace(HEALTHY, daemon_set=with_status(AGENTS, desiredNumberScheduled=nodes, **state))
        before = build_status(
            {**REGION, "status": before}, stalled, NOW + (nodes - 4) * PROGRESS_DEADLINE_SECONDS / 2
        )
    assert before["conditions"][2]["status"] == "True"


def message(observed):
    return build_status(REGION, observed, NOW)["conditions"][0]["message"]


def test_stuck_pod_is_reported_only_if_its_workload_is_not_ready():
    waiting = replace(HEALTHY, deployment=with_status(API, updatedReplicas=1), stuck_pods=(NO_IMAGE,))

    assert message(waiting) == "API: 2 of 2 pods; api-1 can't get its image"
    assert message(replace(HEALTHY, stuck_pods=(NO_IMAGE,))) == message(HEALTHY)


def test_lost_volume_message_has_repair_commands_only_while_quorum_holds():
    lost = {"data-novacron-consensus-2": "pvc-2"}
    text = message(replace(HEALTHY, reports=(report(unreachable=(2,)),), lost_volumes=lost))

    assert "kubectl delete pvc data-novacron-consensus-2 -n novacron --wait=false" in text
    assert "kubectl delete pod novacron-consensus-2 -n novacron --timeout=10m" in text
    assert "kubectl" not in message(
        replace(HEALTHY, reports=(report(unreachable=(1, 2), held=False),), lost_volumes=lost)
    )


def test_stopped_api_message_has_the_scale_command():
    text = message(replace(HEALTHY, deployment=workload(replicas=0)))

    assert "kubectl scale deployment/novacron-api -n novacron --replicas=1" in text
    stopped = workload(replicas=0, phase="Healthy")
    ready = build_status(CANARY_REGION, replace(HEALTHY, deployment=stopped, rollout=stopped), NOW)[
        "conditions"
    ][0]
    assert ready["reason"] == "ApiStopped"
    assert "kubectl scale rollouts.argoproj.io/novacron-api" in ready["message"]


def test_notable_component_sets_the_reason_of_a_ready_region():
    reinitialized = ComponentHealth(Health.READY, "FoundedAnew", "no keys", notable=True)

    assert conditions(replace(HEALTHY, notice=reinitialized))["Ready"] == ("True", "FoundedAnew")
    assert message(replace(HEALTHY, notice=reinitialized)).startswith("no keys; consensus: 3 of 3")
    assert message(replace(HEALTHY, notice=reinitialized, store=None)).endswith("does not exist yet; no keys")


OUTDATED_POD = {"metadata": {"labels": {REVISION_LABEL: "b"}}}
LAST_POD_STARTS = replace(HEALTHY, stateful_set=POD_FAILING, reports=(report(unreachable=(2,)),))


def reasons_in_turn(*observations, region=REGION):
    """Return the reason of each status, and whether it is degraded."""
    status, reasons = {}, []
    for observed in observations:
        status = build_status({**region, "status": status}, observed, NOW)
        ready, _, degraded = status["conditions"]
        reasons.append((ready["reason"], degraded["status"] == "True"))
    return reasons


@pytest.mark.parametrize(
    "before_the_last_restart",
    [
        replace(HEALTHY, stateful_set=POD_RESTARTING),
        # After a revert, the revisions are equal from the start.
        replace(HEALTHY, stateful_set=with_status(MEMBERS, updatedReplicas=2), member_pods=[OUTDATED_POD]),
    ],
)
def test_update_is_not_degraded_until_its_last_member_has_caught_up(before_the_last_restart):
    ready_before_the_report = replace(LAST_POD_STARTS, stateful_set=MEMBERS)
    update = (before_the_last_restart, LAST_POD_STARTS, LAST_POD_STARTS, ready_before_the_report)

    assert reasons_in_turn(*update, HEALTHY, LAST_POD_STARTS) == [
        *[("ConsensusRollsOut", False)] * 4,
        ("AllReady", False),
        ("MembersAway", True),
    ]


def test_update_of_the_only_member_is_degraded_only_if_its_pod_is_broken():
    region = {**REGION, "spec": {**REGION["spec"], "dwcp": {"acp": {"nodes": 1}}}}
    stateful_set = workload(replicas=1, updateRevision="a", currentRevision="a")
    outdated = replace(
        HEALTHY, stateful_set=stateful_set, reports=(report(voters=1),), member_pods=[OUTDATED_POD]
    )
    starting = replace(HEALTHY, stateful_set=stateful_set, reports=())

    assert reasons_in_turn(outdated, starting, replace(starting, stuck_pods=(NO_NODE,)), region=region) == [
        ("ConsensusRollsOut", False),
        ("ConsensusRollsOut", False),
        ("QuorumLost", True),
    ]


def test_leadership_transfer_between_two_polls_is_not_a_lost_quorum():
    follower = replace(report(unreachable=(1, 2)), role=Role.FOLLOWER)

    assert conditions(replace(HEALTHY, reports=(follower,)))["Ready"] == ("False", "ConsensusElects")
