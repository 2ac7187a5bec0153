from dataclasses import replace
from typing import Any

from charts_py.contract.region import Region
from charts_py.contract.settings.additions import PodAdditions, Pods
from charts_py.contract.settings.databases import Redis
from charts_py.contract.settings.platform import AwsSecretsManager, Issuer, Secrets, Security, ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources import external_secrets
from charts_py.resources.prerequisites.externals import externals, user_provided_secrets
from charts_py.resources.secret_store import remote_key
from tests.lab import lab

AWS = Secrets(aws=AwsSecretsManager(region="eu-west-1"))
LAB = lab(
    secrets=AWS,
    api=Api(host="api.lab.example"),
    redis=Redis(),
    security=Security(certificates="cert-manager", issuer=Issuer(name="ca")),
    service_mesh=ServiceMesh(enabled=True),
    pods=Pods(image_pull_secrets=("registry.lab",), operator=PodAdditions()),
)


def of_kind(kind: str, region: Region = LAB) -> dict[tuple[str, str], dict[str, Any]]:
    objects = (obj for obj in external_secrets.manifests(region) if obj["kind"] == kind)
    return {(obj["metadata"].get("namespace", ""), obj["metadata"]["name"]): obj for obj in objects}


def test_every_user_provided_secret_gets_an_external_secret() -> None:
    expected = {(each.namespace, each.name) for each in user_provided_secrets(LAB)}
    assert ("novacron", "novacron-redis") in expected
    assert ("istio-system", LAB.service_mesh.gateway_secret) in expected
    assert of_kind("ExternalSecret").keys() == expected


def test_fetched_secret_is_not_listed_as_a_prerequisite() -> None:
    fetched = of_kind("ExternalSecret").keys()
    assert fetched.isdisjoint((each.namespace, each.name) for each in externals(LAB))
    assert ("novacron", "novacron-redis") in {
        (each.namespace, each.name) for each in externals(replace(LAB, secrets=None))
    }


def test_image_pull_secret_uses_the_whole_entry_as_docker_config() -> None:
    spec = of_kind("ExternalSecret")["novacron", "registry.lab"]["spec"]
    assert spec["data"] == [
        {"secretKey": ".dockerconfigjson", "remoteRef": {"key": "novacron_lab_lab-1_registry_lab"}}
    ]
    assert spec["target"]["template"]["type"] == "kubernetes.io/dockerconfigjson"


def test_existing_cluster_secret_store_is_referenced_and_not_generated() -> None:
    region = replace(LAB, secrets=Secrets(store="passwords"))
    assert of_kind("ClusterSecretStore", region) == {}
    assert of_kind("ExternalSecret", region)["novacron", "novacron-redis"]["spec"]["secretStoreRef"] == {
        "kind": "ClusterSecretStore",
        "name": "passwords",
    }
    assert "passwords" in {each.name for each in externals(region)}


def test_regions_with_the_same_prefix_share_remote_keys() -> None:
    shared = replace(AWS, prefix="novacron-")
    names = {remote_key(replace(LAB, name=name, secrets=shared), "registry") for name in ("a", "b")}
    assert names == {"novacron-registry"}


def test_only_a_list_is_emptied_with_its_entry() -> None:
    """A password that has left the store must stay, and raise the alert for a failing ExternalSecret."""
    policies = {
        name: each["spec"]["target"].get("deletionPolicy")
        for (_, name), each in of_kind("ExternalSecret").items()
    }
    assert policies.pop("novacron-api-tokens") == "Merge"
    assert set(policies.values()) == {None}
