import re

import pytest

from charts_py.hub.hidden_checks import find_hidden_check, own_redis_check
from charts_py.resources.argocd.health import APPLICATION_KEY, REDIS_KEY, application_script, script

GENERATED = {APPLICATION_KEY: application_script()}


def combined(pattern, field="health.lua"):
    return {"resource.customizations": f"'{pattern}':\n  {field}: return own"}


@pytest.mark.parametrize("installed", [{}, GENERATED])
@pytest.mark.parametrize(
    "live",
    [
        combined("argoproj.io/Application"),
        combined("argoproj.io/*"),
        combined("*"),
        {"resource.customizations.health.all": "return own"},
    ],
)
def test_own_application_check_is_hidden_until_the_fleet_includes_it(installed, live):
    assert "customHealthCheck" in find_hidden_check(GENERATED, installed | live).advice
    assert find_hidden_check({APPLICATION_KEY: application_script("return own")}, installed | live) is None
    assert find_hidden_check({}, live) is None


@pytest.mark.parametrize(
    "live",
    [
        GENERATED,
        combined("argoproj.io/ApplicationSet"),
        combined("argoproj.io/Application", "actions"),
        *({"resource.customizations": value} for value in ("", "[", "- a", "1: 2")),
    ],
)
def test_other_customizations_are_not_hidden(live):
    assert find_hidden_check(GENERATED, live) is None


def test_own_redis_check_is_reported_as_hidden_once_the_generated_check_is_installed():
    own, redis = combined("redis.redis.opstreelabs.in/RedisCluster"), {REDIS_KEY: script("redis")}
    assert "RedisCluster" in find_hidden_check(redis, own | redis).location
    assert find_hidden_check(redis, own) is None


@pytest.mark.parametrize(
    ("live", "is_own"),
    [
        ({REDIS_KEY: "return own"}, True),
        (combined("redis.redis.opstreelabs.in/RedisCluster"), True),
        (combined("*.opstreelabs.in/*"), True),
        ({"resource.customizations.health.all": "return own"}, True),
        (combined("argoproj.io/*"), False),
        ({REDIS_KEY: script("redis")} | combined("*"), False),
        ({REDIS_KEY: script("redis") + "-- my edit"}, True),
        ({REDIS_KEY: re.sub(r"(?ms)^if .*?^end\n", "", script("redis"))}, False),  # as in 3.6.0
    ],
)
def test_own_redis_check_is_distinguished_from_the_check_of_any_release(live, is_own):
    assert bool(own_redis_check(live)) == is_own
