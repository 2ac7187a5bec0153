import pytest

from charts_py.contract.scheduling import REQUIRED
from charts_py.validation.checks.conftest import external

AUTOSCALER = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: %s, namespace: kube-system}
spec:
  template: {spec: {containers: [{name: a, image: "registry.example:5000/x/cluster-autoscaler:v1.36.1"}]}}
"""
POOL = """
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: cheap}
spec:
  template:
    spec:
      nodeClassRef: {group: karpenter.k8s.aws, kind: EC2NodeClass, name: default}
      requirements: [{key: karpenter.sh/capacity-type, operator: In, values: [spot, on-demand]}]
"""
POOL_ID = "NodePool.karpenter.sh cheap"
TAINTS = "spec.template.spec.taints"


NODE = "spec.template.spec"
VOTERS = "StatefulSet.apps novacron/novacron-consensus"
CONFLICT, SPOT = "node-autoscalers-fight", "consensus-on-spot-nodes"


@pytest.fixture
def with_node_pool(baseline):
    baseline.external.append(external("EC2NodeClass.karpenter.k8s.aws default"))
    baseline.add(POOL)
    return baseline


def test_karpenter_with_cluster_autoscaler_is_reported(with_node_pool):
    assert with_node_pool.locations(CONFLICT) == []
    with_node_pool.add(AUTOSCALER % "cluster-autoscaler")
    assert with_node_pool.locations(CONFLICT) == [(POOL_ID, "")]


def test_second_cluster_autoscaler_is_reported(baseline):
    baseline.add(AUTOSCALER % "cluster-autoscaler")
    assert baseline.locations(CONFLICT) == []
    baseline.add(AUTOSCALER % "another")
    assert baseline.locations(CONFLICT) == [("Deployment.apps kube-system/another", "")]


def test_node_pool_with_missing_node_class_is_reported(with_node_pool):
    with_node_pool.external.pop()
    assert with_node_pool.locations("node-class-missing") == [(POOL_ID, f"{NODE}.nodeClassRef")]


def test_untolerated_taint_keeps_consensus_off_spot_nodes(with_node_pool):
    assert with_node_pool.locations(SPOT) == [(POOL_ID, TAINTS)]
    taint = {"key": "karpenter.sh/capacity-type", "value": "spot", "effect": "NoSchedule"}
    with_node_pool.put(POOL_ID, TAINTS, [taint])
    assert with_node_pool.locations(SPOT) == []
    with_node_pool.put(VOTERS, f"{NODE}.tolerations", [{"operator": "Exists"}])
    assert with_node_pool.locations(SPOT) == [(POOL_ID, TAINTS)]


def test_node_affinity_keeps_consensus_off_spot_nodes(with_node_pool):
    not_spot = {"key": "karpenter.sh/capacity-type", "operator": "NotIn", "values": ["spot"]}
    required = {"nodeSelectorTerms": [{"matchExpressions": [not_spot]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
    with_node_pool.put(VOTERS, f"{NODE}.affinity", affinity)
    assert with_node_pool.locations(SPOT) == []


def test_on_demand_node_pool_needs_no_taint(with_node_pool):
    with_node_pool.put(POOL_ID, f"{NODE}.requirements[0].values", ["on-demand"])
    assert with_node_pool.locations(SPOT) == []


@pytest.mark.parametrize("subject", ["pool", "pod"])
@pytest.mark.parametrize(
    ("operators", "allows_spot"),
    [
        ({"NotIn": ["spot"]}, False),
        ({"In": ["on-demand"]}, False),
        ({"In": ["spot", "on-demand"], "NotIn": ["spot"]}, False),
        ({"NotIn": ["on-demand"]}, True),
        ({"Exists": []}, True),
        ({}, True),
    ],
)
def test_every_operator_counts_in_a_pool_and_in_an_affinity(with_node_pool, subject, operators, allows_spot):
    requirements = [{"key": "kubernetes.io/os", "operator": "In", "values": ["linux"]}]
    for operator, values in operators.items():
        requirements.append({"key": "karpenter.sh/capacity-type", "operator": operator, "values": values})
    if subject == "pool":
        with_node_pool.put(POOL_ID, f"{NODE}.requirements", requirements)
    else:
        required = {"nodeSelectorTerms": [{"matchExpressions": requirements}]}
        with_node_pool.put(VOTERS, f"{NODE}.affinity", {"nodeAffinity": {REQUIRED: required}})
    assert bool(with_node_pool.locations(SPOT)) is allows_spot


def test_node_selector_keeps_consensus_off_spot_nodes(with_node_pool):
    with_node_pool.put(VOTERS, f"{NODE}.nodeSelector", {"karpenter.sh/capacity-type": "on-demand"})
    assert with_node_pool.locations(SPOT) == []
