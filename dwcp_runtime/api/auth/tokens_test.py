import base64
import re
from datetime import UTC, date, datetime

import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.api.auth.tokens import Caller, Role, caller, claimed_name, end, make, parse, without_tokens

CI = make("ci", Role.READER)
KNOWN = {"ci": parse(CI.line)}


def test_whoever_shows_the_token_is_known_by_its_name_and_role():
    assert caller(f"Bearer {CI.token}", KNOWN) == Caller(name="ci", kept=KNOWN["ci"])
    assert caller(f"bearer  {CI.token} ", KNOWN) == Caller(name="ci", kept=KNOWN["ci"])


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
def test_nobody_else_is(header):
    given = header and header.format(token=CI.token, digest=KNOWN["ci"].digest.hex())
    assert caller(given, KNOWN) is None


def test_a_program_that_knows_only_passwords_gives_the_token_as_one():
    for user in ("", "ci", "somebody else"):
        password = base64.b64encode(f"{user}:{CI.token}".encode()).decode()
        assert caller(f"Basic {password}", KNOWN) == Caller(name="ci", kept=KNOWN["ci"])
    assert caller("Basic " + base64.b64encode(f"{CI.token}:".encode()).decode(), KNOWN) is None


def test_the_line_does_not_hold_the_token():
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
def test_a_line_that_is_none_is_refused_without_being_shown(line):
    with pytest.raises(UserError) as refused:
        parse(line.format(line=CI.line, digest=CI.line[-64:]))
    assert "allowed:" in str(refused.value)
    assert CI.line[-64:] not in str(refused.value)


@pytest.mark.parametrize("name", ["", "A", "a.b", "-a", "a/b", "a" * 64, "a\n"])
def test_a_name_that_can_be_no_key_of_the_secret_is_refused(name):
    with pytest.raises(UserError, match="allowed: up to 63 lowercase letters"):
        make(name, Role.READER)


def test_a_token_lets_in_on_its_last_day_and_no_longer():
    last = date(2030, 2, 28)
    kept = parse(make("ci", Role.ADMIN, last).line)
    assert (kept.role, kept.until) == (Role.ADMIN, last)
    assert [kept.ended(date(2030, 2, 28)), kept.ended(date(2030, 3, 1))] == [False, True]
    assert end(last) == datetime(2030, 3, 1, tzinfo=UTC)


def test_a_released_program_lets_nobody_in_by_a_line_that_ends():
    released = re.compile(r"([a-z]+) +sha256:([0-9a-f]{64})")
    assert released.fullmatch(CI.line)
    assert not released.fullmatch(make("ci", Role.READER, date(2030, 2, 28)).line)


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
def test_only_what_looks_like_our_token_has_a_name(header, name):
    assert claimed_name(header) == name


def test_a_text_with_a_token_is_told_without_its_secret():
    assert without_tokens(f"/v1/{CI.token}/x") == "/v1/novacron.ci.***/x"
