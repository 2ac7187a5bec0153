import copy

import pytest

from charts_py.contract import names
from charts_py.contract.risks import RiskRule
from charts_py.contract.settings.databases import Redis
from charts_py.contract.settings.platform import Secrets
from charts_py.resources import external_secrets
from charts_py.resources import redis as redis_resources
from charts_py.review.model import POLICY_BINDING
from tests.fakes.reviewed_change import manifest, risks
from tests.lab import lab


def redis(secret, size):
    config = {"redisSecret": {"name": secret}} if secret else {}
    spec = {"clusterSize": size, "kubernetesConfig": config}
    return manifest("RedisCluster.redis.redis.opstreelabs.in", "cache", {"spec": spec})


@pytest.mark.parametrize(
    ("old", "new", "is_risky"), [("a", None, True), ("a", "a", False), ("a", "b", False), (None, None, False)]
)
def test_redis_is_reported_as_open_only_when_it_loses_its_password(old, new, is_risky):
    reported = risks([redis(old, 3)], [redis(new, 4)])
    assert any("without a password" in risk.problem for risk in reported) is is_risky


def test_upgrade_from_3_7_names_the_redis_commands_and_api_tokens_that_it_or_its_rollback_changes():
    region = lab(redis=Redis(users=True), secrets=Secrets(store="company"))
    new = [*redis_resources.manifests(region), *external_secrets.manifests(region)]
    old = copy.deepcopy(new)
    for each in old:
        if each["kind"] == "RedisCluster":
            each["spec"]["sidecars"][0]["command"][-1] = 'redis-cli acl setuser "$user" +@all -@admin'
        elif each["metadata"]["name"] == names.API_TOKENS:
            del each["spec"]["target"]["deletionPolicy"]

    reported = risks({"lab/one/core": old}, {"lab/one/core": new})
    revoked = [risk.problem for risk in reported if risk.rule is RiskRule.ACCESS_REVOKED]
    assert sorted(("SCAN" in each, "API tokens" in each) for each in revoked) == [
        (False, True),
        (True, False),
    ]

    rollback = risks({"lab/one/core": new}, {"lab/one/core": old})
    weakened = [risk.problem for risk in rollback if risk.rule is RiskRule.ACCESS_CONTROL_WEAKENED]
    assert sorted(("other teams' keys" in each, "last API token" in each) for each in weakened) == [
        (False, True),
        (True, False),
    ]


def test_secret_store_policy_revokes_access_only_where_external_secrets_were_in_use():
    secret = manifest("ExternalSecret.external-secrets.io", "payments", {})
    binding = manifest(POLICY_BINDING, names.SECRET_STORE_POLICY, {}, namespace="")
    assert [risk.rule for risk in risks([secret], [secret, binding])] == [RiskRule.ACCESS_REVOKED]
    assert not risks([], [secret, binding])
