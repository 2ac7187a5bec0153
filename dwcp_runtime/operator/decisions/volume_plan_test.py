from dwcp_runtime.operator.decisions.volume_plan import desired_sizes, plan_expansion

WITH_STORE = {
    "consensus": {"volume": {"size": "1Gi"}},
    "dwcp": {"enabled": True},
    "store": {"volume": {"size": "2Ti"}},
}


def pvc(ordinal, size, *, storage_class="fast", phase="Bound"):
    return {
        "metadata": {"name": f"data-novacron-consensus-{ordinal}", "resourceVersion": str(ordinal)},
        "spec": {"storageClassName": storage_class, "resources": {"requests": {"storage": size}}},
        "status": {"phase": phase},
    }


def plan_for(*pvcs):
    spec = {"consensus": {"volume": {"size": "20Gi"}}, "dwcp": {"enabled": False}}
    stateful_set = {"spec": {"replicas": 3}}
    return plan_expansion(
        desired=desired_sizes(spec, stateful_set=stateful_set), pvcs=pvcs, expandable={"fast": True}
    )


def test_smaller_pvcs_are_expanded_to_the_desired_size():
    plan = plan_for(pvc(0, "10Gi"), pvc(1, "20Gi"), pvc(2, "10240Mi"))

    assert plan.expansions == {"data-novacron-consensus-0": "20Gi", "data-novacron-consensus-2": "20Gi"}
    assert plan.problem is None


def test_larger_unbound_and_former_member_pvcs_are_left_unchanged():
    assert plan_for(pvc(0, "30Gi"), pvc(1, "10Gi", phase="Pending"), pvc(3, "10Gi")).expansions == {}


def test_storage_class_without_expansion_is_named_in_the_problem():
    plan = plan_for(pvc(0, "10Gi", storage_class="local"))

    assert (plan.expansions, plan.blocking_classes) == ({}, ("local",))
    assert "(local)" in plan.problem


def test_store_pvc_has_its_own_size_only_while_the_store_is_enabled():
    assert desired_sizes(WITH_STORE, stateful_set=None) == {"data-novacron-dwcp-store-0": "2Ti"}
    assert desired_sizes({**WITH_STORE, "dwcp": {"enabled": False}}, stateful_set=None) == {}
