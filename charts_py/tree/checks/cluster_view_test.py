from typing import Any

import pytest

from charts_py.contract.external import External
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.tree.checks.cluster_view import POD_NAME_LABEL, ClusterView
from charts_py.tree.checks.selectors import of_labels


def workload(kind: str, name: str, labels: dict[str, str]) -> Manifest:
    template: dict[str, Any] = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main"}]}}
    metadata = {"name": name, "namespace": "n"}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": {"template": template}}


def view(*manifests: Manifest, external: tuple[External, ...] = ()) -> ClusterView:
    return ClusterView([(ObjectId.of(item), item) for item in manifests], external)


def outside(**labels: str) -> External:
    pods = tuple(labels.items())
    return External(
        group="apps", kind="Deployment", namespace="n", name="theirs", owner="others", labels=pods
    )


@pytest.mark.parametrize(
    ("kind", "pod", "selected"),
    [
        ("StatefulSet", "db-0", True),
        ("StatefulSet", "db-x", False),
        ("StatefulSet", "d-0", False),
        ("Deployment", "db-0", False),
    ],
)
def test_a_member_is_selected_by_its_pod_name_only_in_a_stateful_set(
    kind: str, pod: str, selected: bool
) -> None:
    found = view(workload(kind, "db", {"app": "db"}))
    assert found.selects(of_labels({"app": "db", POD_NAME_LABEL: pod}), ["n"]) is selected


def test_an_external_workload_runs_the_pods_that_its_labels_say() -> None:
    found = view(external=(outside(app="theirs"),))
    assert found.selects(of_labels({"app": "theirs"}), ["n"])
    assert not found.selects(of_labels({"app": "other"}), ["n"])
    assert not found.selects(of_labels({"app": "theirs"}), ["m"])


def test_an_external_workload_without_labels_may_run_any_pod() -> None:
    assert view(external=(outside(),)).selects(of_labels({"app": "whatever"}), ["n"])


def keys(kind: str, group: str = "", **fields: object) -> object:
    """The Secrets that one object makes, with their keys."""
    api_version = f"{group}/v1" if group else "v1"
    metadata = {"name": "own", "namespace": "n"}
    return view({"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}).secrets


def test_a_certificate_writes_its_key_pair_and_the_stores_that_it_asks_for() -> None:
    spec = {"secretName": "tls", "keystores": {"jks": {"create": True}, "pkcs12": {"create": False}}}
    expected = frozenset(["tls.crt", "tls.key", "ca.crt", "keystore.jks", "truststore.jks"])
    assert keys("Certificate", "cert-manager.io", spec=spec) == {("n", "tls"): expected}


def test_an_external_secret_takes_its_own_name_unless_it_has_a_target() -> None:
    kind = ("ExternalSecret", "external-secrets.io")
    assert keys(*kind, spec={"data": [{"secretKey": "k"}]}) == {("n", "own"): frozenset(["k"])}
    assert keys(*kind, spec={"target": {"name": "t"}, "dataFrom": [{}]}) == {("n", "t"): None}
