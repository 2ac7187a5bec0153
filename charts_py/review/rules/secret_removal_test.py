import pytest

from tests.fakes.reviewed_change import manifest, ratings, risks, workload

EXTERNAL = manifest("ExternalSecret.external-secrets.io", "source", "spec: {target: {name: web}}")
READS_SECRET = "containers: [{name: main, envFrom: [{secretRef: {name: web}}]}]"
USERS = [
    workload("shop", READS_SECRET),
    workload("shop", "volumes: [{name: keys, secret: {secretName: web}}]", kind="StatefulSet.apps"),
    manifest("Ingress.networking.k8s.io", "shop", "spec: {tls: [{secretName: web}]}"),
    manifest(
        "Gateway.networking.istio.io", "shop", "spec: {servers: [{tls: {credentialName: web}}]}", "edge"
    ),
    manifest("Queue.example.com", "orders", "spec: {auth: {from: shop/web}}"),
]
NEIGHBORS = [
    workload("web", "containers: [{name: web}]"),
    manifest("Service", "web", "spec: {selector: {app: web}}"),
    workload("shop", READS_SECRET, namespace="other"),
    manifest(
        "RoleBinding.rbac.authorization.k8s.io",
        "reader",
        "{roleRef: {kind: Role, name: web}, subjects: [{kind: ServiceAccount, name: web, namespace: shop}]}",
        "other",
    ),
]


@pytest.mark.parametrize("secret", [EXTERNAL, manifest("Secret", "web")])
@pytest.mark.parametrize("user", USERS)
def test_removal_of_a_secret_that_a_remaining_object_names_is_a_warning(secret, user):
    assert ratings([secret, user], [user]) == {"warning dependency-removed"}


def test_removal_of_an_unused_external_secret_is_a_notice():
    assert ratings([EXTERNAL, *NEIGHBORS], NEIGHBORS) == {"notice dependency-removed"}


def test_removal_of_an_external_secret_with_its_only_user_is_a_notice():
    assert ratings([EXTERNAL, USERS[0]], [], "ExternalSecret") == {"notice dependency-removed"}


def test_removal_of_a_secret_that_argocd_selects_by_label_is_a_warning():
    secret = manifest("Secret", "repository", labels={"argocd.argoproj.io/secret-type": "repository"})
    assert ratings([secret], []) == {"warning dependency-removed"}


@pytest.mark.parametrize(
    ("provider", "user", "body"),
    [
        ("SecretStore", "ExternalSecret", "spec: {secretStoreRef: {name: vault}}"),
        ("SecretStore", "ExternalSecret", "spec: {data: [sourceRef: {storeRef: {name: vault}}]}"),
        ("SecretStore", "PushSecret", "spec: {secretStoreRefs: [name: vault]}"),
        ("Issuer", "Certificate", "spec: {issuerRef: {name: vault}}"),
    ],
)
def test_removed_store_or_issuer_is_a_notice_only_if_its_users_are_removed_too(provider, user, body):
    group = "cert-manager.io" if provider == "Issuer" else "external-secrets.io"
    removed = manifest(f"{provider}.{group}", "vault")
    first, second = (manifest(f"{user}.{group}", name, body) for name in "ab")
    elsewhere = manifest(f"{user}.{group}", "a", body, "other")

    assert ratings([removed, first, elsewhere], [elsewhere], provider) == {"notice dependency-removed"}
    assert "warning dependency-removed" in ratings([removed, first, second], [second], provider)
    assert ratings([removed], [], provider) == {"warning dependency-removed"}


def test_removed_cluster_issuer_is_a_warning_while_an_ingress_in_any_namespace_names_it():
    issuer = manifest("ClusterIssuer.cert-manager.io", "acme", namespace="")
    annotations = {"cert-manager.io/cluster-issuer": "acme"}
    first, second = (
        manifest("Ingress.networking.k8s.io", "web", namespace=name, annotations=annotations) for name in "ab"
    )
    assert "warning dependency-removed" in ratings([issuer, first, second], [second], "ClusterIssuer")
    assert ratings([issuer, first, second], [], "ClusterIssuer") == {"notice dependency-removed"}


def test_removed_chart_is_not_blamed_for_the_namesake_that_another_chart_uses():
    others = [
        manifest("Secret", "web", namespace="other"),
        manifest("Ingress.networking.k8s.io", "shop", "spec: {tls: [{secretName: web}]}", "other"),
    ]
    assert ratings([EXTERNAL, USERS[0], *others], others, "ExternalSecret") == {"notice dependency-removed"}

    others.append(
        manifest("Queue.example.com", "orders", "spec: {auth: {name: web, namespace: shop}}", "other")
    )
    (risk,) = risks([EXTERNAL, USERS[0], *others], others, "ExternalSecret")
    assert risk.problem == "the Secret is deleted, but Queue.example.com other/orders may still use it"
