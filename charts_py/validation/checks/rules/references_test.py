import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.contract.settings.checks import Checks
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rules.references import (
    RULES,
    annotation_issuer_missing,
    secret_store_missing,
)

PCA = "awspca.cert-manager.io"


def manifest(group, kind, **metadata):
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": metadata}


ISSUERS = [
    manifest("cert-manager.io", "ClusterIssuer", name="public"),
    manifest("cert-manager.io", "Issuer", name="local", namespace="shop"),
    manifest("cert-manager.io", "Issuer", name="neighbor", namespace="blog"),
    manifest(PCA, "AWSPCAClusterIssuer", name="private"),
]


@pytest.mark.parametrize(
    ("group", "kind"), [("networking.k8s.io", "Ingress"), ("gateway.networking.k8s.io", "Gateway")]
)
@pytest.mark.parametrize(
    ("keys", "available"),
    [
        ({"cluster-issuer": "public"}, None),
        ({"cluster-issuer": "pubilc"}, "public"),
        ({"issuer": "local"}, None),
        ({"issuer": "neighbor"}, "local"),
        ({"issuer": "public"}, "local"),
        ({"issuer": "public", "issuer-kind": "ClusterIssuer"}, None),
        ({"issuer": "private", "issuer-kind": "AWSPCAClusterIssuer", "issuer-group": PCA}, None),
        ({"issuer": "privat", "issuer-kind": "AWSPCAClusterIssuer", "issuer-group": PCA}, "private"),
    ],
)
def test_issuer_annotation_resolves_by_kind_group_and_namespace(group, kind, keys, available):
    annotations = {f"cert-manager.io/{key}": value for key, value in keys.items()}
    owner = manifest(group, kind, name="web", namespace="shop", annotations=annotations)
    view = ClusterView([(ObjectId.of(each), each) for each in (*ISSUERS, owner)])

    messages = [each.message for each in annotation_issuer_missing.check(view)]

    assert len(messages) == (1 if available else 0)
    assert all(f"(available: {available})" in message for message in messages)


@pytest.mark.parametrize(
    ("reference", "available"),
    [
        ({"name": "local"}, None),
        ({"name": "neighbor"}, "local"),
        ({"name": "public", "kind": "ClusterIssuer"}, None),
        ({"name": "private", "kind": "AWSPCAClusterIssuer", "group": PCA}, None),
        ({"name": "privat", "kind": "AWSPCAClusterIssuer", "group": PCA}, "private"),
    ],
)
def test_issuer_of_a_certificate_resolves_by_kind_group_and_namespace(reference, available):
    owner = manifest("cert-manager.io", "Certificate", name="web", namespace="shop")
    owner["spec"] = {"issuerRef": reference}
    view = ClusterView([(ObjectId.of(each), each) for each in (*ISSUERS, owner)])
    (issuer_missing,) = (rule for rule in RULES if rule.id == "issuer-missing")

    messages = [each.message for each in issuer_missing.check(view)]

    assert len(messages) == (1 if available else 0)
    assert all(f"(available: {available})" in message for message in messages)


def test_issuer_annotation_does_not_block_a_fleet_with_strict_checks():
    assert annotation_issuer_missing.level(Checks(style="error")) == "warning"


@pytest.mark.parametrize(
    ("conditions", "namespace_labels", "is_admitted"),
    [
        ([], {}, True),
        ([{}], {}, False),
        ([{"namespaces": ["novacron"]}], {}, False),
        ([{"namespaces": ["novacron"]}, {"namespaces": ["shop"]}], {}, True),
        ([{"namespaces": ["novacron"], "namespaceRegexes": ["ho"]}], {}, True),
        ([{"namespaceRegexes": ["^ho"]}], {}, False),
        ([{"namespaceSelector": {}}], {}, True),
        ([{"namespaceSelector": {"matchLabels": {"team": "a"}}}], {"team": "a"}, True),
        ([{"namespaceSelector": {"matchLabels": {"team": "a"}}}], {"team": "b"}, False),
        ([{"namespaceSelector": {"matchLabels": {"team": "a"}}}], None, True),
        ([{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "blog"}}}], None, False),
    ],
)
def test_store_admits_a_namespace_that_any_condition_may_match(conditions, namespace_labels, is_admitted):
    store = manifest("external-secrets.io", "ClusterSecretStore", name="vault")
    store["spec"] = {"conditions": conditions}
    secret = manifest("external-secrets.io", "ExternalSecret", name="api", namespace="shop")
    secret["spec"] = {"secretStoreRef": {"kind": "ClusterSecretStore", "name": "vault"}}
    objects = [store, secret]
    if namespace_labels is not None:
        objects.append(
            {**manifest("", "Namespace", name="shop", labels=namespace_labels), "apiVersion": "v1"}
        )

    findings = secret_store_missing.check(ClusterView([(ObjectId.of(each), each) for each in objects]))

    assert [finding.missing for finding in findings] == ([] if is_admitted else ["shop"])
