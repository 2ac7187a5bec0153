import pytest

from tests.fakes.reviewed_change import manifest, risks


def storage_class(policy, **fields):
    reclaim = {} if policy is None else {"reclaimPolicy": policy}
    return manifest("StorageClass.storage.k8s.io", "fast", {**reclaim, **fields}, namespace="")


@pytest.mark.parametrize(
    ("old", "new", "is_risky"),
    [
        ("Retain", "Delete", True),
        ("Retain", None, True),
        ("Delete", "Delete", False),
        (None, "Delete", False),
        ("Delete", "Retain", False),
    ],
)
def test_reclaim_policy_is_a_risk_only_when_it_becomes_delete(old, new, is_risky):
    reported = risks([storage_class(old)], [storage_class(new, allowVolumeExpansion=True)])
    assert any(risk.rule == "volumes-deleted-later" for risk in reported) is is_risky


def prometheus_application(spec):
    values = {"prometheus": {"prometheusSpec": spec}}
    source = {"chart": "kube-prometheus-stack", "helm": {"valuesObject": values}}
    return manifest("Application.argoproj.io", "prometheus", {"spec": {"source": source}})


def test_only_the_first_volume_of_prometheus_loses_its_metrics():
    volume = {"storageSpec": {"volumeClaimTemplate": {"spec": {"storageClassName": "gp3"}}}}
    without, with_volume = prometheus_application({}), prometheus_application(volume)
    assert [risk.rule for risk in risks([without], [with_volume])] == ["data-deleted"]
    assert not risks([with_volume], [prometheus_application({**volume, "retention": "31d"})])


def test_second_prometheus_pod_is_reported_with_the_size_of_its_volume():
    claim = {"spec": {"resources": {"requests": {"storage": "100Gi"}}}}
    volume = {"storageSpec": {"volumeClaimTemplate": claim}}
    (risk,) = risks([prometheus_application(volume)], [prometheus_application({**volume, "replicas": 2})])
    assert risk.rule == "volume-added"
    assert "its own volume of 100Gi" in risk.problem
    assert not risks([prometheus_application({})], [prometheus_application({"replicas": 2})])


def test_enabling_secrets_is_a_risk_for_api_tokens_only_in_an_existing_region():
    namespace = manifest("Namespace", "novacron", {}, namespace="")
    tokens = manifest("ExternalSecret.external-secrets.io", "novacron-api-tokens", {}, namespace="novacron")
    assert [risk.rule for risk in risks([namespace], [namespace, tokens])] == ["data-deleted"]
    assert not risks([], [namespace, tokens])


@pytest.mark.parametrize(
    ("kind", "spec", "loses_data"),
    [
        ("Database.postgresql.cnpg.io", {"databaseReclaimPolicy": "delete"}, True),
        ("Database.postgresql.cnpg.io", {"databaseReclaimPolicy": "retain"}, False),
        ("Redis.redis.redis.opstreelabs.in", {}, True),
        ("RedisReplication.redis.redis.opstreelabs.in", {}, True),
    ],
)
def test_removed_database_is_a_danger_if_its_data_is_deleted(kind, spec, loses_data):
    reported = risks([manifest(kind, "shop", {"spec": spec})], [])
    assert any(risk.rule == "data-deleted" for risk in reported) is loses_data
