"""A real API server keeps each team to its own entries of the secret store."""

import pytest

from charts_py.resources.credentials import postgresql, redis, store_entries
from charts_py.resources.credentials.accounts import Account
from tests.fakes.schemaless_crd import schemaless_crd
from tests.fakes.store_objects import BORROWS, CASES, NAMESPACES, POLICY
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import as_list
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.lab import lab

pytestmark = pytest.mark.long(seconds=30)

BORROWER = CASES["AWS without auth"].manifest
OLDER = {**BORROWER, "metadata": {"name": "older", "namespace": "shop", "finalizers": ["example.com/wait"]}}


def crds():
    kinds = {(case.manifest["kind"], *case.manifest["apiVersion"].split("/")) for case in CASES.values()}
    return [schemaless_crd(*each) for each in sorted(kinds)]


@pytest.fixture(scope="module")
def kubectl():
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        for namespace in NAMESPACES:
            kubectl("create", "namespace", namespace)
        apply_crds(kubectl, crds())
        kubectl.apply([OLDER])
        kubectl.apply(POLICY)
        wait_until("the policy is active", lambda: BORROWS in create(kubectl, BORROWER), seconds=60)
        yield kubectl


def create(kubectl, *manifests):
    return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list(manifests))


@pytest.mark.parametrize("name", CASES)
def test_hand_written_object_is_admitted_only_if_it_stays_with_its_team(kubectl, name):
    manifest, denial = CASES[name]
    error = create(kubectl, manifest)
    assert denial in error if denial else error == ""


def test_objects_of_all_three_calls_are_admitted(kubectl):
    def account(service):
        return Account(service=service, namespace="shop", name="app")

    manifests = [
        *postgresql.manifests(lab(), account("postgresql")),
        *redis.manifests(account("redis")),
        *store_entries.manifests(lab(), account("secrets")),
    ]
    assert create(kubectl, *(each for each in manifests if "external-secrets" in each["apiVersion"])) == ""


def test_object_that_is_older_than_the_policy_can_be_deleted_but_not_changed(kubectl):
    def patch(body):
        return kubectl.error_output("patch", "secretstore/older", "-n", "shop", "--type=merge", "-p", body)

    kubectl("delete", "secretstore/older", "-n", "shop", "--wait=false")
    assert BORROWS in patch('{"spec": {"provider": {"aws": {"region": "eu-west-1"}}}}')
    assert patch('{"metadata": {"finalizers": null}}') == ""
