import pytest

from charts_py.contract.clouds import KARPENTER_SPOT
from charts_py.contract.scheduling import REQUIRED, node_terms, satisfies
from charts_py.contract.settings.additions import Pods
from charts_py.contract.settings.databases import Redis
from charts_py.resources import redis
from charts_py.resources.additions import with_additions
from charts_py.resources.consensus import consensus
from tests.lab import lab

PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
AWAY_FROM_BATCH = {
    "topologyKey": "kubernetes.io/hostname",
    "labelSelector": {"matchLabels": {"app": "batch"}},
}


def spec_of(kind, manifests, affinity):
    region = lab(provider="aws", redis=Redis(), pods=Pods(affinity=affinity))
    return next(each["spec"] for each in with_additions(region, manifests(region)) if each["kind"] == kind)


def member(affinity):
    return spec_of("StatefulSet", consensus.manifests, affinity)["template"]["spec"]


@pytest.mark.parametrize("pool", ["a", "b", "other"])
@pytest.mark.parametrize("capacity", ["spot", "on-demand"])
def test_member_needs_an_on_demand_node_in_one_of_the_chosen_pools(pool, capacity):
    pools = [{"matchExpressions": [{"key": "pool", "operator": "In", "values": [name]}]} for name in "ab"]
    terms = node_terms(member({"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": pools}}}))
    node = {"pool": pool, KARPENTER_SPOT.key: capacity}

    fits = any(all(satisfies(each, node) for each in term["matchExpressions"]) for term in terms)
    assert fits == (pool != "other" and capacity == "on-demand")


def test_members_stay_on_separate_nodes_with_another_anti_affinity():
    (apart,) = member({})["affinity"]["podAntiAffinity"][REQUIRED]
    affinity = member({"podAntiAffinity": {REQUIRED: [AWAY_FROM_BATCH]}})["affinity"]
    assert affinity["podAntiAffinity"][REQUIRED] == [apart, AWAY_FROM_BATCH]


@pytest.mark.parametrize("role", ["redisLeader", "redisFollower"])
def test_redis_pairs_still_prefer_separate_zones_with_another_anti_affinity(role):
    term = {"weight": 1, "podAffinityTerm": AWAY_FROM_BATCH}
    own, both = (
        spec_of("RedisCluster", redis.manifests, affinity)[role]["affinity"]["podAntiAffinity"][PREFERRED]
        for affinity in ({}, {"podAntiAffinity": {PREFERRED: [term]}})
    )
    assert both == [*own, term]
