from typing import Any

from charts_py.contract.settings.platform import Network, ServiceMesh
from charts_py.tree.warnings import images, of_images, of_policies
from tests.lab import lab

POD = {"metadata": {"labels": {"app": "report"}}, "spec": {"containers": [{"name": "report"}]}}


def made(api_version: str, kind: str, namespace: str = "novacron", **spec: Any) -> dict[str, Any]:
    return {
        "apiVersion": api_version,
        "kind": kind,
        "metadata": {"name": "report", "namespace": namespace},
        "spec": spec,
    }


def test_pods_that_no_policy_lets_speak_are_told_once() -> None:
    job = made("batch/v1", "Job", template=POD)
    (told,) = of_policies([lab(manifests=(job,)), lab(name="other", manifests=(job,))])

    assert told.startswith("Job.batch novacron/report: no NetworkPolicy selects its pods")
    assert told.endswith("(lab/lab-1 and 1 more)")
    elsewhere = made("batch/v1", "Job", "tools", template=POD)
    assert of_policies([lab(manifests=(elsewhere,))]) == []


def test_a_policy_of_their_own_lets_them() -> None:
    job = made("batch/v1", "Job", template=POD)
    for app, count in (("report", 0), ("other", 1)):
        selector = {"matchLabels": {"app": app}}
        policy = made("networking.k8s.io/v1", "NetworkPolicy", podSelector=selector, egress=[{}])
        assert len(of_policies([lab(manifests=(job, policy))])) == count


def test_a_balancer_before_the_api_is_told_until_the_fleet_says_where_it_is() -> None:
    patch = {"Service/novacron-api": {"spec": {"type": "LoadBalancer"}}}
    service = made("v1", "Service", type="NodePort", selector={"app": "novacron-api"})
    namespaced = {"Service/novacron/novacron-api": patch["Service/novacron-api"]}
    for given in ({"patches": patch}, {"patches": namespaced}, {"manifests": (service,)}):
        (told,) = of_policies([lab(**given)])
        assert told.endswith(
            "network.apiCIDRs to the networks of the clients or the load balancer (lab/lab-1)"
        )
        assert of_policies([lab(**given, network=Network(api_cidrs=("192.0.2.0/24",)))]) == []
        (told,) = of_policies([lab(**given, service_mesh=ServiceMesh(enabled=True))])
        assert "Set api.host" in told


DIGEST = "@sha256:" + "a" * 64


def test_images_are_found_wherever_a_manifest_names_them() -> None:
    text = b"""\
      containers:
      - image: novacron/api:3.0.0
        name: api
      - name: other
        image: 'registry.example:5000/other:1'
  imageName: ghcr.io/x/postgresql:18
  properties:
    image:
      description: 'An image: of something'
"""
    assert images([text, text]) == [
        "ghcr.io/x/postgresql:18",
        "novacron/api:3.0.0",
        "registry.example:5000/other:1",
    ]


def test_image_without_digest_gets_one_warning() -> None:
    files = ["fleet/a.yaml", "fleet/b.yaml"]
    assert of_images([f"novacron/api:3.0.0{DIGEST}", f"ghcr.io/x/y:1{DIGEST}"], files) == []
    (tagged,) = of_images(["ghcr.io/x/y:1", "localhost/z:2"], files)
    assert tagged.startswith("no digest pins ghcr.io/x/y:1 and 1 other image.")
    assert "digest in fleet/*.yaml" in tagged


def test_image_without_registry_gets_a_warning_that_names_the_key_and_the_file() -> None:
    (unqualified,) = of_images(["novacron/api:3.0.0"], ["fleet/staging.yaml"])
    assert unqualified.startswith("nodes will pull novacron/api:3.0.0 from Docker Hub")
    assert unqualified.endswith("Set images.registry in fleet/staging.yaml.")
    (foreign,) = of_images(["redis:alpine"], ["fleet/staging.yaml"])
    assert "images.registry" not in foreign
