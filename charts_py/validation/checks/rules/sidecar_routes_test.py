import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.resources.mesh import routes
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rules.sidecar_routes import virtual_service_host_shared

ETCD = "novacron-consensus.novacron.svc.cluster.local"
BUILT_IN = routes.manifests(Region(environment="lab", name="one", cluster="one", version="3.7.0"))


def virtual_service(namespace="shop", name="mine", host=ETCD, **spec):
    return {
        "apiVersion": "networking.istio.io/v1",
        "kind": "VirtualService",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"hosts": [host], "http": [{}], **spec},
    }


def problems(*objects):
    view = ClusterView([(ObjectId.of(each), each) for each in (*objects, *BUILT_IN)])
    return list(virtual_service_host_shared.check(view))


@pytest.mark.parametrize(
    ("mine", "rival"),
    [
        (virtual_service(), "novacron-consensus-internal"),
        (virtual_service(gateways=["public", "mesh"], exportTo=["*"]), "novacron-consensus-internal"),
        (virtual_service("novacron", host="novacron-api"), "novacron-api-internal"),
    ],
)
def test_users_virtual_service_for_a_novacron_service_is_reported(mine, rival):
    (finding,) = problems(mine)
    assert finding.object.name == "mine"
    assert f"change {rival} with a patch" in finding.message


@pytest.mark.parametrize(
    "spec",
    [
        {"host": "novacron-api"},
        {"gateways": ["public"]},
        {"gateways": ["public", "mesh"], "http": [{"match": [{"gateways": ["public"]}]}]},
        {"exportTo": ["."]},
        {"http": [{"match": [{"port": 2379}]}]},
        {"http": [], "tcp": [{}]},
    ],
)
def test_virtual_service_whose_effect_does_not_depend_on_its_age_is_not_reported(spec):
    assert not problems(virtual_service(**spec))


@pytest.mark.parametrize(
    ("namespace", "export", "competes"),
    [("shop", "shop", True), ("blog", "billing", True), ("blog", ".", False), ("blog", "shop", False)],
)
def test_exported_virtual_services_compete_only_with_the_same_precedence(namespace, export, competes):
    first = virtual_service(exportTo=[".", "billing"])
    assert bool(problems(first, virtual_service(namespace, "other", exportTo=[export]))) == competes
