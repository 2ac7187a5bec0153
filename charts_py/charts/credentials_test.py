from dataclasses import replace
from pathlib import Path

import pytest

from charts_py import Manifests, MissingObjectError, RegionApp, check, load_region, render
from charts_py.charts._jsii import cdk8s
from charts_py.contract.accessors import value_at
from charts_py.contract.manifest import ObjectId


@pytest.fixture(scope="module")
def region():
    production = load_region("production/us-east-1", Path(__file__).parents[2])
    return replace(production, redis=replace(production.redis, users=True))


def workload(app, namespace, name="web", secret="postgresql-app"):
    chart = app.node.try_find_child(namespace)
    if chart is None:
        chart = cdk8s.Chart(app, namespace, namespace=namespace)
        Manifests(
            chart, "namespace", [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}]
        )
    container = {"name": name, "image": "example.com/web:1", "envFrom": [{"secretRef": {"name": secret}}]}
    pod = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"selector": {"matchLabels": {"app": name}}, "template": pod},
    }
    return Manifests(chart, name, [deployment])


def objects_of(app, chart):
    return {str(ObjectId.of(manifest)): manifest for _, manifest in render(app.node.find_child(chart))}


@pytest.mark.slow
def test_accounts_of_two_teams_pass_validation_and_provide_their_secrets(region):
    app = RegionApp(region)
    for namespace in ("orders", "billing"):
        app.core.postgresql.add_database(workload(app, namespace))
        app.core.redis.add_user(workload(app, namespace, "cache", secret="redis-app"))
    findings = check(app)
    assert [finding for finding in findings if finding.severity == "error"] == []
    assert [finding for finding in findings if finding.object.kind not in ("Deployment", "Namespace")] == []
    assert "secret-missing" not in {finding.rule for finding in findings}


def test_standby_region_gets_the_role_but_no_database_object(region):
    app = RegionApp(replace(region, postgresql=replace(region.postgresql, replica_of="eu-west-1")))
    app.core.postgresql.add_database(workload(app, "orders"))
    kinds = {manifest["kind"] for manifest in objects_of(app, "orders").values()}
    assert kinds & {"Database", "DatabaseRole"} == {"DatabaseRole"}


def test_team_reads_only_its_password_and_a_copy_of_the_ca_certificate(region):
    app = RegionApp(replace(region, is_postgresql_origin=None))
    database = app.core.postgresql.add_database(workload(app, "orders"))
    assert (database.secret_name, database.username) == ("postgresql-app", "orders_app")
    assert app.core.postgresql.add_database(workload(app, "orders", "worker")) is database
    objects = objects_of(app, "orders")
    (rule,) = objects["Role.rbac.authorization.k8s.io novacron/postgresql.orders.app"]["rules"]
    assert (rule["verbs"], rule["resourceNames"]) == (
        ["get"],
        ["postgresql.orders.app", "postgresql.orders.app.ca"],
    )
    copy = objects["ExternalSecret.external-secrets.io novacron/postgresql.orders.app.ca"]
    (source,) = value_at(copy, "spec", "target", "template", "templateFrom")
    assert [item["key"] for item in source["secret"]["items"]] == ["ca.crt"]
    password = objects["ExternalSecret.external-secrets.io novacron/postgresql.orders.app"]
    assert password["spec"]["refreshPolicy"] == "CreatedOnce"
    database_spec = objects["Database.postgresql.cnpg.io novacron/postgresql.orders.app"]["spec"]
    assert (database_spec["owner"], database_spec["databaseReclaimPolicy"]) == ("orders_app", "retain")
    assert sum(manifest["kind"] == "NetworkPolicy" for manifest in objects.values()) == 2
    assert "Secret" not in {manifest["kind"] for manifest in objects.values()}


def test_team_reads_only_a_copy_of_its_entry_and_the_store_admits_no_more_namespaces(region):
    app = RegionApp(region)
    secret = app.core.secrets.add_secret(workload(app, "orders"), "payments")
    objects = objects_of(app, "orders")
    original = objects["ExternalSecret.external-secrets.io novacron/secrets.orders.payments"]["spec"]
    assert original["secretStoreRef"] == {"kind": "ClusterSecretStore", "name": "novacron"}
    assert original["dataFrom"] == [
        {"extract": {"key": "novacron_production_us-east-1_team__orders_payments"}}
    ]
    (rule,) = objects["Role.rbac.authorization.k8s.io novacron/secrets.orders.payments"]["rules"]
    assert (rule["verbs"], rule["resourceNames"]) == (["get"], ["secrets.orders.payments"])
    copy = objects[f"ExternalSecret.external-secrets.io orders/{secret.secret_name}"]["spec"]
    assert copy["secretStoreRef"]["kind"] == "SecretStore"
    assert copy["dataFrom"] == [{"extract": {"key": "secrets.orders.payments"}}]
    (conditions,) = app.core.secrets.store.to_json()["spec"]["conditions"]
    assert "orders" not in conditions["namespaces"]


def test_namespaces_with_similar_names_get_different_accounts(region):
    app = RegionApp(region)
    first = app.core.postgresql.add_database(workload(app, "a-b"), "c")
    second = app.core.postgresql.add_database(workload(app, "a"), "b-c")
    assert first.username != second.username
    assert not objects_of(app, "a-b").keys() & objects_of(app, "a").keys()


@pytest.mark.parametrize(
    ("namespace", "name", "message"),
    [("a", "My_DB", "invalid name"), ("a" * 60, "app", "more than 63"), ("pg", "app", "reserves")],
)
def test_unusable_name_is_rejected(region, namespace, name, message):
    app = RegionApp(region)
    with pytest.raises(ValueError, match=message):
        app.core.postgresql.add_database(workload(app, namespace), name)


def test_missing_setting_is_named(region):
    app = RegionApp(replace(region, secrets=None, redis=replace(region.redis, users=None)))
    web = workload(app, "orders")
    with pytest.raises(MissingObjectError, match="set `secrets` for production/us-east-1"):
        app.core.postgresql.add_database(web)
    with pytest.raises(MissingObjectError, match=r"set redis\.users to true"):
        app.core.redis.add_user(web)
