import pytest

from tests.fakes.reviewed_change import manifest, ratings, risks

CHANGED = {"warning secret-source-changed"}
GENERATED = {"dataFrom": [{"sourceRef": {"generatorRef": {"kind": "Password", "name": "password"}}}]}


def reading(*entries, store="vault"):
    data = [{"secretKey": f"key{number}", "remoteRef": {"key": each}} for number, each in enumerate(entries)]
    return {"secretStoreRef": {"name": store}, "data": data}


def extracting(entry):
    return {"secretStoreRef": {"name": "vault"}, "dataFrom": [{"extract": {"key": entry}}]}


def external_secret(spec):
    return [manifest("ExternalSecret.external-secrets.io", "db", {"spec": spec})]


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (reading("a"), reading("b"), CHANGED),
        (reading("a"), reading("a", store="aws"), CHANGED),
        (extracting("a"), extracting("b"), CHANGED),
        (GENERATED, extracting("a"), CHANGED),
        (reading("a"), extracting("a"), set()),
        (reading("a"), reading("a", "b"), set()),
        (reading("a", "b"), reading("a"), set()),
    ],
)
def test_replaced_source_is_a_warning(old, new, expected):
    assert ratings(external_secret(old), external_secret(new)) == expected


def test_warning_names_only_the_new_entry():
    (risk,) = risks(external_secret(reading("kept", "old")), external_secret(reading("kept", "new")))
    assert risk.problem == "the Secret's values are replaced with those of new in the secret store vault"


@pytest.mark.parametrize(
    ("provider", "expected"),
    [
        ({"aws": {"region": "us-west-2"}}, CHANGED),
        ({"gcpsm": {"projectID": "shop"}}, CHANGED),
        ({"aws": {"region": "eu-west-1", "auth": {"jwt": {"serviceAccountRef": {"name": "web"}}}}}, set()),
    ],
)
def test_store_moves_with_its_location_and_not_with_its_credentials(provider, expected):
    def store(provider):
        return [manifest("SecretStore.external-secrets.io", "own", {"spec": {"provider": provider}})]

    assert ratings(store({"aws": {"region": "eu-west-1"}}), store(provider)) == expected
