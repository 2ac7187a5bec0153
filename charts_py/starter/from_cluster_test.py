import pytest
import yaml

from charts_py.contract.manifest import ObjectId
from charts_py.fleet.read import read_fleet
from charts_py.starter.from_cluster import render_fleet_file
from dwcp_runtime.operator.decisions.delivery.federation import federations_for_cluster, with_peers
from dwcp_runtime.operator.decisions.delivery.objects import region_manifests
from dwcp_runtime.operator.decisions.delivery.regions import (
    ISTIO,
    OPEN_TELEMETRY,
    PROMETHEUS,
    regions_from_cluster,
    without_missing_add_ons,
)
from tests.repository import ROOT

GUIDE = yaml.safe_load((ROOT / "tests/e2e/guide_cluster.yaml").read_text())


PEERS = [
    {"region": each["name"], "endpoint": f"dwcp.{each['name']}.example:8888", "cidrs": ["10.0.0.0/8"]}
    for each in GUIDE["spec"]["regions"]
]
FEDERATION = {"metadata": {"name": "production", "creationTimestamp": ""}, "spec": {"peers": PEERS}}


@pytest.mark.parametrize(
    "groups",
    [frozenset(), ISTIO | {PROMETHEUS, OPEN_TELEMETRY}, ISTIO],
    ids=["no add-ons", "all add-ons", "Istio alone"],
)
def test_fleet_file_from_cluster_generates_the_running_objects(groups, tmp_path):
    federations = federations_for_cluster("production", [FEDERATION])
    regions = [with_peers(each, federations) for each in regions_from_cluster(GUIDE)]
    applied = [without_missing_add_ons(each, groups, None) for each in regions]
    statuses = [
        {"name": region.name, "without": [each.setting for each in missing]} for region, missing in applied
    ]
    statuses[1]["without"].append("traces")
    applied[1] = without_missing_add_ons(regions[1], groups - {OPEN_TELEMETRY}, None)
    text = render_fleet_file({**GUIDE, "status": {"regions": statuses}}, [FEDERATION])
    (tmp_path / "production.yaml").write_text(text)

    (environment,) = read_fleet(tmp_path)

    for (running, _), written in zip(applied, environment.regions, strict=True):
        live = {ObjectId.of(each): each for each in region_manifests(running)}
        generated = {ObjectId.of(each): each for each in region_manifests(written)}
        differing = {
            identity
            for identity in live.keys() | generated.keys()
            if live.get(identity) != generated.get(identity)
        }
        # The home region has the NovaCronCluster, and a role for it.
        assert {identity.name for identity in differing} <= {"novacron-operator-away", "production"}


def test_rights_of_a_cluster_reach_its_members_and_its_fleet_file(tmp_path):
    rights = [{"name": "web", "namespace": "shop", "prefix": "shop/", "may": "write"}]
    cluster = GUIDE | {"spec": GUIDE["spec"] | {"consensus": {"rights": rights}}}
    (tmp_path / "production.yaml").write_text(render_fleet_file(cluster))
    (environment,) = read_fleet(tmp_path)
    for region in (*regions_from_cluster(cluster), *environment.regions):
        assert "value: shop/web:write:shop/" in yaml.safe_dump(region_manifests(region))
