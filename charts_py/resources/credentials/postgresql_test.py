"""Helm evaluates the password's template, with the same language and functions as External Secrets."""

import hashlib
import json
import subprocess
from dataclasses import replace

import pytest

from charts_py.contract.accessors import text
from charts_py.contract.settings.databases import Postgresql
from charts_py.resources.credentials import postgresql
from charts_py.resources.credentials.accounts import Account
from tests.harness.toolchain import BINARIES
from tests.lab import lab

pytestmark = pytest.mark.tools

SEED = "s" * 32
SALT = "1800000000-0123456789ab"


def password(directory, entry, *, exists=False):
    standby = replace(lab(), postgresql=Postgresql(replica_of="other"))
    external, *_ = postgresql.manifests(standby, Account(service="postgresql", namespace="shop", name="app"))
    external = postgresql.with_required_key(external) if exists else postgresql.with_salt(external, SALT)
    template = text(external, "spec", "target", "template", "data", "password")
    (directory / "templates").mkdir()
    (directory / "Chart.yaml").write_text("{apiVersion: v2, name: entry, version: 1.0.0}")
    (directory / "values.yaml").write_text(json.dumps(entry))
    (directory / "templates/secret.yaml").write_text(
        f"password: {{{{ with .Values }}}}{template}{{{{ end }}}}"
    )
    command = [BINARIES / "helm", "template", directory]
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    return result.stdout.partition("password: ")[2].strip() or result.stderr


@pytest.mark.parametrize("key", ["", "rotated"])
def test_password_is_derived_from_the_role_its_salt_the_seed_and_its_key(tmp_path, key):
    entry = {"seed": SEED, "billing_app": "theirs", **({"shop_app": key} if key else {})}
    expected = hashlib.sha256(f"shop_app:{SALT}:{SEED}:{key}".encode()).hexdigest()
    assert password(tmp_path, entry) == expected


def test_short_seed_gives_no_password(tmp_path):
    assert "seed must have at least 32 characters" in password(tmp_path, {"seed": SEED[1:]})


@pytest.mark.parametrize(
    ("keys", "expected"),
    [({}, "must have the existing password of shop_app"), ({"shop_app": "kept"}, "kept")],
)
def test_existing_password_is_never_replaced_by_a_derived_one(tmp_path, keys, expected):
    assert expected in password(tmp_path, {"seed": SEED, **keys}, exists=True)
