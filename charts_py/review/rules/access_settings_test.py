"""How the diff rates changes to `consensus.rights` in a mesh."""

from charts_py.contract.labels import INJECT
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import ServiceMesh
from charts_py.contract.settings.workloads import Consensus, KeyRight
from charts_py.resources.consensus import consensus
from charts_py.resources.mesh import client_identity
from tests.fakes.reviewed_change import ratings, risks, workload

WEB = KeyRight(name="web", namespace="shop", prefix="shop/", may="write")
CLIENT = workload("web", "{serviceAccountName: web, containers: [{name: main}]}")


def objects(*rights):
    region = Region(
        environment="production",
        name="one",
        cluster="one",
        version="3.7.0",
        service_mesh=ServiceMesh(enabled=True),
        consensus=Consensus(rights=rights),
    )
    (members,) = (each for each in consensus.manifests(region) if each["kind"] == "StatefulSet")
    members["spec"]["template"]["metadata"]["labels"][INJECT] = "true"
    return [members, *client_identity.manifests()]


def test_entry_that_loses_its_namespace_moves_from_the_service_account_to_a_certificate():
    found = risks(objects(WEB), objects(KeyRight(name="web", prefix="shop/", may="write")))
    assert {risk.rule: risk.problem for risk in found} == {
        "access-control-weakened": "etcd clients gain permissions: a certificate for web may write shop/ on "
        "connections that bypass the sidecar",
        "traffic-denied": "the ServiceAccount shop/web loses access to every etcd key",
    }


def test_removed_entry_is_a_warning_unless_its_client_is_deleted_too():
    before = [*objects(WEB), CLIENT]
    assert ratings(before, [*objects(), CLIENT]) == {"warning traffic-denied"}
    assert not ratings(before, objects(), "StatefulSet")


def unrestricted():
    """Return the members that 3.7 generated in a mesh by default."""
    members = objects()[0]
    (container,) = members["spec"]["template"]["spec"]["containers"]
    container.update(args=["consensus"], env=[{"name": commands.PLAIN_KEYS_VARIABLE, "value": "true"}])
    return [members]


def test_rollback_to_members_without_a_list_is_a_single_danger():
    assert ratings(objects(WEB), unrestricted()) == {"danger access-control-weakened"}


def test_first_list_names_who_loses_and_who_keeps_access():
    (risk,) = risks(unrestricted(), objects(WEB)[:1])
    assert risk.rule == "traffic-denied"
    assert risk.problem.startswith("the clients that the mesh admits")
    assert "From now on, shop/web may write shop/." in risk.problem


def test_removing_the_identity_policy_is_a_danger_while_the_members_rely_on_it():
    without_policy = [each for each in objects(WEB) if each["kind"] != "AuthorizationPolicy"]
    assert ratings(objects(WEB), without_policy) == {"danger policy-removed"}
