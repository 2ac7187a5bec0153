import base64
import re
from datetime import UTC, date, datetime

import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.api.auth.tokens import (
    Caller,
    Role,
    authenticate,
    claimed_name,
    expiry_time,
    issue_token,
    parse_record,
    redact_tokens,
)

CI = issue_token("ci", Role.READER)
RECORDS = {"ci": parse_record(CI.line)}


def test_valid_bearer_token_authenticates_with_its_name_and_role():
    assert authenticate(f"Bearer {CI.token}", RECORDS) == Caller(name="ci", record=RECORDS["ci"])
    assert authenticate(f"bearer  {CI.token} ", RECORDS) == Caller(name="ci", record=RECORDS["ci"])


@pytest.mark.parametrize(
    "header",
    [
        None,
        "",
        "Bearer",
        "Bearer ",
        "Bearer novacron.ci.",
        "Bearer novacron.nobody.x",
        "Bearer {token}x",
        "Bearer x{token}",
        "Basic {token}",
        "{token}",
        "Bearer {digest}",
        "Bearer \udcff.\udcff.\udcff",
    ],
)
def test_invalid_authorization_header_does_not_authenticate(header):
    authorization = header and header.format(token=CI.token, digest=RECORDS["ci"].digest.hex())
    assert authenticate(authorization, RECORDS) is None


def test_token_is_accepted_as_a_basic_auth_password():
    for user in ("", "ci", "somebody else"):
        password = base64.b64encode(f"{user}:{CI.token}".encode()).decode()
        assert authenticate(f"Basic {password}", RECORDS) == Caller(name="ci", record=RECORDS["ci"])
    assert authenticate("Basic " + base64.b64encode(f"{CI.token}:".encode()).decode(), RECORDS) is None


def test_stored_line_does_not_contain_the_secret():
    secret = CI.token.rpartition(".")[2]
    assert len(secret) >= 43
    assert secret not in CI.line


@pytest.mark.parametrize(
    "line",
    [
        "",
        "reader",
        "reader sha256:00",
        "root sha256:{digest}",
        "{line} more",
        "{line} until",
        "{line} until tomorrow",
        "{line} until 2030-02-30",
        "{line} until 2030-02-20T10:00:00Z",
    ],
)
def test_invalid_line_is_rejected_without_being_echoed(line):
    with pytest.raises(UserError) as refused:
        parse_record(line.format(line=CI.line, digest=CI.line[-64:]))
    assert "allowed:" in str(refused.value)
    assert CI.line[-64:] not in str(refused.value)


@pytest.mark.parametrize("name", ["", "A", "a.b", "-a", "a/b", "a" * 64, "a\n"])
def test_invalid_token_name_is_rejected(name):
    with pytest.raises(UserError, match="allowed: up to 63 lowercase letters"):
        issue_token(name, Role.READER)


def test_token_is_valid_through_its_last_day():
    last = date(2030, 2, 28)
    record = parse_record(issue_token("ci", Role.ADMIN, last).line)
    assert (record.role, record.until) == (Role.ADMIN, last)
    assert [record.is_expired(date(2030, 2, 28)), record.is_expired(date(2030, 3, 1))] == [False, True]
    assert expiry_time(last) == datetime(2030, 3, 1, tzinfo=UTC)


def test_older_release_rejects_a_line_with_an_expiry():
    released = re.compile(r"([a-z]+) +sha256:([0-9a-f]{64})")
    assert released.fullmatch(CI.line)
    assert not released.fullmatch(issue_token("ci", Role.READER, date(2030, 2, 28)).line)


@pytest.mark.parametrize(
    ("header", "name"),
    [
        ("Bearer novacron.ci.x", "ci"),
        ("Bearer eyJhbGciOi.secret.x", ""),
        ("Bearer novacron.S3cret.x", ""),
        ("Bearer novacron.ci", ""),
        ("novacron.ci.x", ""),
        (None, ""),
    ],
)
def test_only_novacron_tokens_have_a_claimed_name(header, name):
    assert claimed_name(header) == name


def test_redaction_masks_the_token_secret():
    assert redact_tokens(f"/v1/{CI.token}/x") == "/v1/novacron.ci.***/x"
