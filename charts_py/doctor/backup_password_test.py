import base64

import pytest

from charts_py.doctor.backup_password import check_password
from charts_py.resources.prerequisites.prerequisites import AccessDenied


def secret(password, key="repository-password"):
    return {"data": {key: base64.b64encode(password).decode()}}


@pytest.mark.parametrize(
    ("response", "found"),
    [
        (None, "velero/velero-repo-credentials is missing"),
        (secret(b"static-passw0rd"), "Velero's public default"),
        (secret(b"static-passw0rd\n"), "Velero's public default"),
        (secret(b"\n"), "has no repository-password"),
        (secret(b"ours", key="password"), "has no repository-password"),
    ],
)
def test_default_or_missing_password_fails_with_advice_that_protects_existing_backups(response, found):
    row = check_password(response)
    assert (row.ok, row.known, row.warning) == (False, True, False)
    assert found in row.found
    assert row.advice.startswith("if the buckets hold backups")
    assert "passw0rd" not in repr(row)


def test_own_password_passes_and_is_not_shown():
    response = secret(b"hunter2\xff")
    row = check_password(response)
    assert row.ok
    assert "hunter2" not in repr(row)
    assert response["data"]["repository-password"] not in repr(row)


def test_unreadable_secret_is_reported_as_not_checked():
    row = check_password(AccessDenied(reason="permission denied"))
    assert (row.ok, row.known, row.warning) == (False, False, False)
    assert row.found.startswith("not checked")
