import pytest

from charts_py.contract.region import Region
from dwcp_runtime.operator.decisions.delivery.federation import (
    federations_for_cluster,
    linked_pairs,
    with_peers,
)

PARENTS = {"b": "a", "c": "a", "d": "b"}


def federation(*regions, name="p", at="2026-01-01T00:00:00Z", parents=None, **spec):
    peers = [
        {"region": each, "endpoint": f"{each}.example:8888", "cidrs": ["10.0.0.0/8"]} for each in regions
    ]
    for peer in peers:
        if parent := (parents or {}).get(peer["region"]):
            peer["parent"] = parent
    return {"metadata": {"name": name, "creationTimestamp": at}, "spec": {"peers": peers, **spec}}


def region(name):
    return Region(environment="p", name=name, cluster=name, version="3.0.0")


@pytest.mark.parametrize(
    ("spec", "linked"),
    [
        ({}, "ab ac ad bc bd cd"),
        ({"topology": "HubAndSpoke", "hub": "b"}, "ab bc bd"),
        ({"topology": "Hierarchy", "parents": PARENTS}, "ab ac bd"),
        ({"topology": "Hierarchy", "parents": {"c": "a", "d": "b"}}, "ab ac bd"),
    ],
    ids=["mesh", "hub and spoke", "one top", "two tops"],
)
def test_topology_determines_which_regions_are_linked(spec, linked):
    (parsed,) = federations_for_cluster("p", [federation(*"abcd", **spec)])
    assert " ".join("".join(pair) for pair in linked_pairs(parsed.spec)) == linked


def test_region_gets_only_its_linked_regions_as_peers():
    federations = federations_for_cluster("p", [federation(*"abc", topology="HubAndSpoke", hub="a")])
    spoke = with_peers(region("b"), federations)
    assert [(peer.region, peer.endpoint, peer.cidrs) for peer in spoke.peers] == [
        ("a", "a.example:8888", ("10.0.0.0/8",))
    ]
    assert spoke.network.dwcp_endpoint == "b.example:8888"
    assert [peer.region for peer in with_peers(region("a"), federations).peers] == ["b", "c"]
    assert with_peers(region("x"), federations) == region("x")


def test_federation_selects_its_cluster_by_spec_or_by_its_own_name():
    named = federation(*"ab", name="links", cluster="p")
    assert [each.name for each in federations_for_cluster("p", [named, federation(*"cd", name="q")])] == [
        "links"
    ]


def test_newer_federation_with_an_already_federated_region_is_rejected():
    newer = federation(*"bc", name="a", cluster="p", at="2026-01-02T00:00:00Z")
    first, second = federations_for_cluster("p", [newer, federation(*"ab")])
    assert (first.name, first.rejection) == ("p", None)
    assert "b already belongs to DWCPFederation p" in second.rejection
    assert with_peers(region("c"), (first, second)) == region("c")


def test_hierarchy_with_a_cycle_is_rejected():
    cyclic = federation(*"abc", topology="Hierarchy", parents={"a": "b", "b": "a"})
    (parsed,) = federations_for_cluster("p", [cyclic])
    assert "its own ancestor" in parsed.rejection
