"""The objects and Helm values that differ between cloud providers."""

from dataclasses import replace

import pytest
import yaml

from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.databases import Archive
from charts_py.contract.settings.platform import Copies
from charts_py.fleet.read import read_regions
from charts_py.resources import region_layers
from charts_py.resources.argocd.add_ons import helm_releases
from charts_py.resources.backup.locations import read_only_location
from charts_py.resources.postgresql import archive
from tests.repository import Repository

BUCKET = {"name": "backups", "region": "west", "account": "backups"}
ROLE = "arn:aws:iam::111122223333:role/backups"
GOOGLE_ACCOUNT = "backups@project.iam.gserviceaccount.com"
CLIENT_ID = "00000000-1111-2222-3333-444444444444"
IDENTITIES = [("aws", ROLE), ("aws", "podIdentity"), ("gcp", GOOGLE_ACCOUNT), ("azure", CLIENT_ID)]


def write_fleet(root, *regions):
    fleet = {
        "environment": "lab",
        "version": "3.7.0",
        "argocd": {"mode": "hub", "repoURL": "https://git.example.com/fleet.git"},
        "defaults": {"addOns": {}},
        "regions": [{"name": f"lab-{number}", **each} for number, each in enumerate(regions)],
    }
    (root / "fleet").mkdir(exist_ok=True)
    (root / "fleet/lab.yaml").write_text(yaml.safe_dump(fleet))


@pytest.fixture
def region_with(tmp_path):
    def read(**settings):
        write_fleet(tmp_path, settings)
        return read_regions(tmp_path / "fleet")[0]

    return read


def keyless(provider, identity):
    backup = {"enabled": True, "bucket": {**BUCKET}, "identity": {"velero": identity, "postgresql": identity}}
    return {"provider": provider, "postgresql": {}, "backup": backup}


def find(region, kind, name=None):
    for layer in region_layers.manifests(region).values():
        for component in layer.values():
            for each in component:
                if each["kind"] == kind and name in (None, each["metadata"]["name"]):
                    return each
    raise AssertionError(f"no {kind}")


def values(region, chart):
    return next(each.values for each in helm_releases(region) if each.chart.name == chart)


@pytest.mark.parametrize(
    ("provider", "identity", "annotation", "credentials"),
    [
        ("aws", ROLE, "eks.amazonaws.com/role-arn", {"inheritFromIAMRole": True}),
        ("gcp", GOOGLE_ACCOUNT, "iam.gke.io/gcp-service-account", {"gkeEnvironment": True}),
        ("azure", CLIENT_ID, "azure.workload.identity/client-id", {"useDefaultAzureCredentials": True}),
    ],
)
def test_workload_identity_replaces_all_keys(region_with, provider, identity, annotation, credentials):
    region = region_with(**keyless(provider, identity))
    velero, database = values(region, "velero"), find(region, "Cluster")["spec"]

    assert velero["credentials"] == {"useSecret": False}
    assert velero["serviceAccount"]["server"]["annotations"] == {annotation: identity}
    assert database["serviceAccountTemplate"]["metadata"]["annotations"] == {annotation: identity}
    assert credentials in find(region, "ObjectStore")["spec"]["configuration"].values()
    assert archive.secrets(region) == {}
    for labels in (
        velero["podLabels"],
        velero["nodeAgent"]["podLabels"],
        database["inheritedMetadata"]["labels"],
    ):
        assert ("azure.workload.identity/use" in labels) == (provider == "azure")


@pytest.mark.parametrize(
    ("provider", "identity", "expected"),
    [
        ("aws", ROLE, set()),
        ("aws", "podIdentity", {"169.254.170.23/32", "fd00:ec2::23/128"}),
        ("gcp", GOOGLE_ACCOUNT, {"169.254.169.254/32", "169.254.169.252/32"}),
        ("gcp", None, set()),
    ],
)
def test_policy_allows_only_the_token_endpoints_of_the_identity(region_with, provider, identity, expected):
    policy = find(region_with(**keyless(provider, identity)), "NetworkPolicy", "novacron-postgresql")
    rules = [rule for rule in policy["spec"]["egress"] if rule["ports"][0]["port"] in (80, 988)]
    assert {peer["ipBlock"]["cidr"] for rule in rules for peer in rule["to"]} == expected


def test_archive_at_another_provider_still_needs_a_key(region_with):
    region = region_with(**keyless("gcp", GOOGLE_ACCOUNT))
    origin = Archive(region="other", provider="aws", bucket=region.backup.bucket, rebuilds=0)
    assert list(archive.secrets(replace(region, postgresql_origin=origin))) == ["novacron-postgresql-origin"]


def test_google_locations_name_the_account_of_the_velero_that_uses_them(region_with):
    chart = {
        "serviceAccount": {"server": {"annotations": {"iam.gke.io/gcp-service-account": GOOGLE_ACCOUNT}}}
    }
    by_values = region_with(**keyless("gcp", None), addOns={"velero": {"values": {"velero": chart}}})
    for region in by_values, region_with(**keyless("gcp", GOOGLE_ACCOUNT)):
        foreign = Copies(region="other", provider="gcp", bucket=region.backup.bucket)
        for location in find(region, "BackupStorageLocation"), read_only_location("lab", foreign, region):
            assert location["spec"]["config"] == {"serviceAccount": GOOGLE_ACCOUNT}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (keyless("gcp", ROLE), "email address of a Google service account"),
        (keyless("none", ROLE), "needs a cloud provider"),
        ({"disks": {"type": "gp3"}}, "only for a cloud provider"),
    ],
)
def test_setting_of_another_provider_is_rejected(region_with, settings, message):
    with pytest.raises(UserError, match=message):
        region_with(**settings)


@pytest.mark.parametrize(("endpoint", "algorithm"), [(None, None), ("https://s3.example.com", "")])
def test_checksums_are_disabled_only_for_s3_compatible_storage(region_with, endpoint, algorithm):
    region = region_with(backup={"enabled": True, "bucket": {**BUCKET, "endpoint": endpoint}})
    assert find(region, "BackupStorageLocation")["spec"]["config"].get("checksumAlgorithm") == algorithm


@pytest.mark.parametrize(("provider", "parameter"), [("aws", "type"), ("azure", "skuName")])
def test_disk_settings_reach_the_storage_and_snapshot_classes(region_with, provider, parameter):
    region = region_with(**keyless(provider, None), disks={"driver": "csi.example.com", "type": "Fast_1"})
    storage_class = find(region, "StorageClass")
    assert storage_class["provisioner"] == find(region, "VolumeSnapshotClass")["driver"] == "csi.example.com"
    assert storage_class["parameters"][parameter] == "Fast_1"


@pytest.mark.parametrize(
    ("has_gateways", "host", "service_type"),
    [(False, None, "ClusterIP"), (True, None, None), (False, "api.example.com", None)],
)
def test_gateway_has_a_load_balancer_only_if_it_serves_a_host(region_with, has_gateways, host, service_type):
    region = replace(
        region_with(serviceMesh={"enabled": True}, api={"host": host}), has_gateways=has_gateways
    )
    assert values(region, "gateway").get("service", {}).get("type") == service_type


def test_istio_plugin_on_gke_uses_the_writable_directory(region_with):
    region = region_with(provider="gcp", serviceMesh={"enabled": True})
    assert values(region, "cni")["cni"] == {"cniBinDir": "/home/kubernetes/bin"}


@pytest.mark.parametrize(("anywhere", "ports"), [(None, set()), (True, {53})])
def test_only_dns_is_opened_to_every_destination_and_only_on_request(region_with, anywhere, ports):
    region = region_with(provider="azure", network={"dnsAnywhere": anywhere})
    rules = find(region, "NetworkPolicy", "novacron-consensus")["spec"]["egress"]
    assert {port["port"] for rule in rules if "to" not in rule for port in rule["ports"]} == ports


@pytest.mark.slow
def test_regions_with_provider_settings_pass_validation(tmp_path):
    write_fleet(tmp_path, *({**keyless(*each), "network": {"dnsAnywhere": True}} for each in IDENTITIES))
    Repository(root=tmp_path).synth()
