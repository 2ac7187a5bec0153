from typing import Any

import pytest

from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import NO_OBJECT
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.selectors import from_labels
from charts_py.validation.checks.cluster_view import POD_NAME_LABEL, ClusterView


def workload(kind: str, name: str, labels: dict[str, str]) -> Manifest:
    template: dict[str, Any] = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main"}]}}
    metadata = {"name": name, "namespace": "n"}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": {"template": template}}


def view(*manifests: Manifest, external: tuple[ExternalObject, ...] = ()) -> ClusterView:
    return ClusterView([(ObjectId.of(item), item) for item in manifests], external)


def external_workload(**labels: str) -> ExternalObject:
    pods = tuple(labels.items())
    return ExternalObject(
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
def test_pod_name_label_selects_only_stateful_set_pods(kind: str, pod: str, selected: bool) -> None:
    cluster = view(workload(kind, "db", {"app": "db"}))
    assert cluster.selects(from_labels({"app": "db", POD_NAME_LABEL: pod}), ["n"]) is selected


def test_external_workload_is_selected_by_its_labels_and_namespace() -> None:
    cluster = view(external=(external_workload(app="theirs"),))
    assert cluster.selects(from_labels({"app": "theirs"}), ["n"])
    assert not cluster.selects(from_labels({"app": "other"}), ["n"])
    assert not cluster.selects(from_labels({"app": "theirs"}), ["m"])


def test_external_workload_without_labels_matches_any_selector() -> None:
    assert view(external=(external_workload(),)).selects(from_labels({"app": "whatever"}), ["n"])


def secret_keys(kind: str, group: str = "", **fields: object) -> object:
    """Return the Secrets that one object creates, with their keys."""
    api_version = f"{group}/v1" if group else "v1"
    metadata = {"name": "own", "namespace": "n"}
    return view({"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}).secrets


def test_certificate_secret_has_key_pair_and_requested_keystores() -> None:
    spec = {"secretName": "tls", "keystores": {"jks": {"create": True}, "pkcs12": {"create": False}}}
    expected = frozenset(["tls.crt", "tls.key", "ca.crt", "keystore.jks", "truststore.jks"])
    assert secret_keys("Certificate", "cert-manager.io", spec=spec) == {("n", "tls"): expected}


def test_external_secret_name_is_the_default_target_name() -> None:
    kind = ("ExternalSecret", "external-secrets.io")
    assert secret_keys(*kind, spec={"data": [{"secretKey": "k"}]}) == {("n", "own"): frozenset(["k"])}
    assert secret_keys(*kind, spec={"target": {"name": "t"}, "dataFrom": [{}]}) == {("n", "t"): None}


def test_objects_that_kubernetes_creates_exist_only_in_their_namespace():
    view = ClusterView([])
    for kind, name in (
        ("Role.rbac.authorization.k8s.io", "extension-apiserver-authentication-reader"),
        ("ServiceAccount", "horizontal-pod-autoscaler"),
    ):
        assert not list(view.check_reference(NO_OBJECT, "", kind, "kube-system", name))
        assert list(view.check_reference(NO_OBJECT, "", kind, "shop", name))
