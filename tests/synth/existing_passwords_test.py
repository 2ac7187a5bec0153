"""The passwords of `add_database` when a region gets a standby."""

import json

import pytest

from tests.fakes.granted_fleet import POSTGRESQL, REDIS, GrantedFleet
from tests.in_process_cli import novacron_output

pytestmark = pytest.mark.slow

PASSWORD = "ExternalSecret.external-secrets.io_novacron_postgresql.shop.app.yaml"


def region(name, **postgresql):
    return {
        "name": name,
        "provider": "aws",
        "network": {"dwcpEndpoint": f"{name}.example.com:8888"},
        "backup": {"enabled": True, "bucket": {"name": f"acme-{name}", "region": "us-east-1"}},
        "postgresql": postgresql,
    }


def keys_by_account(fleet, name):
    secrets = json.loads(novacron_output(fleet, "secrets", name, "--json"))
    return {each["name"]: each["keys"] for each in secrets if ".shop." in each["name"]}


def test_only_a_password_from_before_the_standby_needs_its_key_in_the_entry(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path, POSTGRESQL, REDIS)
    assert keys_by_account(fleet, "one") == {}

    with fleet.editing() as settings:
        settings["regions"] = [region("one"), region("two", replicaOf="one")]
    fleet.commit()
    password = fleet.grants()[PASSWORD]

    fleet.change(
        "fleet/app/main.py", "    return", '    app.core.postgresql.add_database(web, "new")\n    return'
    )
    fleet.commit()

    assert fleet.grants()[PASSWORD] == password
    expected = {"postgresql.shop.app": ["seed", "shop_app"], "postgresql.shop.new": ["seed"]}
    assert keys_by_account(fleet, "one") == keys_by_account(fleet, "two") == expected
