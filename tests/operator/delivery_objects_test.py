"""Compare the objects that the operator deploys without Git with the generated manifests."""

import yaml

from charts_py.contract.manifest import ObjectId
from charts_py.fleet.read import read_fleet
from dwcp_runtime.operator.decisions.delivery.objects import region_manifests
from dwcp_runtime.operator.decisions.delivery.regions import regions_from_cluster
from tests.repository import ROOT

GUIDE = yaml.safe_load((ROOT / "tests/e2e/guide_cluster.yaml").read_text())

FLEET = """
environment: production
version: "3.0.0"
defaults:
  dwcp: {acp: {nodes: 7, quorumSize: 4}}
  monitoring: {prometheus: true}
  serviceMesh: {enabled: true}
  dashboards: {}
  traces: {}
regions:
  - {name: us-east-1, api: {minReplicas: 20, resources: {requests: {cpu: "16", memory: 32Gi}}}}
  - {name: eu-west-1, api: {minReplicas: 15, resources: {requests: {cpu: "12", memory: 24Gi}}}}
  - {name: ap-southeast-1, api: {minReplicas: 10, resources: {requests: {cpu: "8", memory: 16Gi}}}}
"""


def test_guide_manifest_yields_the_same_objects_as_an_equivalent_fleet_file(tmp_path):
    (tmp_path / "production.yaml").write_text(FLEET)
    (environment,) = read_fleet(tmp_path)
    for applied, written in zip(regions_from_cluster(GUIDE), environment.regions, strict=True):
        delivered = {ObjectId.of(each): each for each in region_manifests(applied)}
        generated = {ObjectId.of(each): each for each in region_manifests(written)}
        # Without Git, the NovaCronCluster exists only in the cluster where the user applied it.
        generated = {
            identity: each for identity, each in generated.items() if identity.kind != "NovaCronCluster"
        }
        differing = {
            identity
            for identity in delivered.keys() | generated.keys()
            if delivered.get(identity) != generated.get(identity)
        }
        # Only the home region's members have a role for the NovaCronCluster.
        assert {(identity.kind, identity.name) for identity in differing} <= {
            ("Role", "novacron-operator-away")
        }
