from dataclasses import replace

import pytest

from charts_py.contract.settings.platform import Secrets
from charts_py.resources import secret_store_policy
from charts_py.resources.secret_store import entry_source, team_entry, team_prefix
from tests.lab import lab

KEY_VAULT = replace(lab(), secrets=Secrets(store="key-vault", prefix="acme-"))


def is_admitted(namespace, entry):
    limits = secret_store_policy.Limits(store="key-vault", prefix=team_prefix(KEY_VAULT), others={})
    external = {
        "apiVersion": "external-secrets.io/v1",
        "kind": "ExternalSecret",
        "metadata": {"name": "own", "namespace": namespace},
        "spec": entry_source(KEY_VAULT, entry),
    }
    return not list(secret_store_policy.problems(limits, external))


def test_prefix_without_underscores_gives_entries_without_them():
    assert team_entry(KEY_VAULT, "shop-eu", "api-key") == "acme-team--shop-eu--api-key"


def test_name_that_could_continue_a_namespace_is_rejected():
    with pytest.raises(ValueError, match="invalid name 'eu--payments'"):
        team_entry(KEY_VAULT, "shop", "eu--payments")


@pytest.mark.parametrize("owner", ["shop", "shop-eu", "shop--eu", "shop---eu"])
def test_only_its_namespace_can_read_an_entry_with_hyphens(owner):
    entry = team_entry(KEY_VAULT, owner, "api-key")
    assert [each for each in ("shop", "shop-eu", "shop--eu", "shop---eu") if is_admitted(each, entry)] == [
        owner
    ]
