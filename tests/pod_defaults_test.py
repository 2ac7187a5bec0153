"""What a fleet adds to pods reaches all of them, also those that operators make."""

from dataclasses import replace

import pytest

from charts_py.contract.settings.additions import Pods
from charts_py.fleet.read import read_fleet
from charts_py.resources import region_layers
from charts_py.tree.schemas.check import SchemaCheck
from tests.repository import ROOT

SCHEMAS = SchemaCheck(ROOT / "schemas")
REGIONS = [region for each in read_fleet(ROOT / "fleet") for region in each.regions]


def images_in(value):
    """Every image that an object names, at whatever place."""
    if isinstance(value, dict):
        found = [
            each for key, each in value.items() if key in ("image", "imageName") and isinstance(each, str)
        ]
        return [*found, *images_in(list(value.values()))]
    return [each for entry in value for each in images_in(entry)] if isinstance(value, list) else []


def with_defaults(region, **settings):
    """The first region of a federation also generates pod templates from the other regions' settings."""
    others = tuple(replace(other, **settings) for other in region.federated_others)
    return replace(region, federated_others=others, **settings)


def with_pods(region):
    """All objects that bring pods, each with the account that its pods have."""
    built = [
        each
        for components in region_layers.manifests(region).values()
        for held in components.values()
        for each in held
    ]
    accounts = {each["metadata"]["name"]: each for each in built if each["kind"] == "ServiceAccount"}
    makers = (each for each in built if not each["apiVersion"].startswith("novacron.io/"))
    own = ((each, accounts.get(each.get("spec", {}).get("serviceAccount"))) for each in makers)
    found = [(each, account) for each, account in own if images_in(each)]
    assert len(found) >= len(("api", "consensus", "agent", "store", "operator"))
    return found


@pytest.mark.parametrize("region", REGIONS, ids=lambda region: region.path)
def test_every_image_comes_from_the_registry_of_the_fleet(region):
    for flat in (False, True):
        images = replace(region.images, registry="registry.internal/x", others="registry", flat=flat)
        for each, _ in with_pods(with_defaults(region, images=images)):
            for image in images_in(each):
                assert image.startswith("registry.internal/x/")
                assert image.count("/") == 2 or not flat
            if each["kind"] == "Pooler":
                assert images_in(each), "CloudNativePG would take a public one"


@pytest.mark.parametrize("region", REGIONS, ids=lambda region: region.path)
def test_what_all_pods_get_reaches_every_pod_where_its_maker_reads_it(region):
    near = {"weight": 1, "podAffinityTerm": {"topologyKey": "of-pods"}}
    added = Pods(
        node_selector={"a": "of-nodes"},
        tolerations=({"key": "of-taints", "operator": "Exists"},),
        affinity={"podAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [near]}},
        env={"A": "of-env"},
        image_pull_secrets=("of-registry",),
    )
    found = with_pods(with_defaults(region, pods=added))
    assert SCHEMAS.run(region.path, region.kubernetes, [each for each, _ in found]) == []
    for each, account in found:
        for mark in ("of-nodes", "of-taints", "of-pods", "of-env", "of-registry"):
            assert mark in str((each, account)), f"{each['kind']} {each['metadata']['name']}"
