import re
from datetime import UTC, datetime, timedelta

import pytest

from dwcp_runtime.api.auth.scoped_token import (
    LIFETIME_SECONDS,
    TokenExpiredError,
    issue,
    load_signing_key,
    verify,
)
from dwcp_runtime.api.auth.tokens import Caller, Role, issue_token, parse_record
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import STORE_TOKEN_FILE, node_agent
from tests.fakes.regional_api import ADMIN, running_api

NOW = datetime(2026, 12, 22, 7, tzinfo=UTC)
POINT, OTHER = "20261222T062537.123Z", "20261222T062637.123Z"
ANN = parse_record(issue_token("ann", Role.ADMIN).line)
KEY = b"the store's token"
SCOPED = issue(KEY, Caller(name="ann", record=ANN), "web 1", POINT, NOW)


def verify_request(method, path, *, signing_key=KEY, records=None, after=0.0, token=SCOPED.token):
    now = NOW + timedelta(seconds=after)
    return verify(signing_key, f"Bearer {token}", records or {"ann": ANN}, method, path, now)


@pytest.mark.parametrize(
    ("method", "path"),
    [
        ("GET", f"/v1/vms/web 1/points/{POINT}/vda"),
        ("HEAD", f"/v1/vms/web 1/points/{POINT}/vda"),
        ("GET", f"/v1/vms/web 1/points/{POINT}/SHA256SUMS.txt"),
        ("POST", "/v1/vms/web 1/takeover"),
    ],
)
def test_scoped_token_allows_disk_downloads_and_the_failover_commit(method, path):
    assert verify_request(method, path) == Caller(name="ann", record=ANN, point=POINT, issued=NOW)


@pytest.mark.parametrize(
    ("method", "path"),
    [
        ("GET", f"/v1/vms/web 1/points/{OTHER}/vda"),
        ("GET", f"/v1/vms/web 2/points/{POINT}/vda"),
        ("GET", f"/v1/vms/web 1/points/{POINT}"),
        ("GET", "/v1/vms/web 1/start"),
        ("GET", "/v1/vms"),
        ("GET", "/v1/vms/web 1/takeover"),
        ("POST", "/v1/vms/web 2/takeover"),
        ("POST", f"/v1/vms/web 1/points/{POINT}/vda"),
        ("DELETE", "/v1/vms/web 1/takeover"),
        ("DELETE", "/v1/vms/web 1"),
        ("PUT", f"/v1/vms/web 1/points/{POINT}/vda"),
        ("GET", "/v1/images/disk.img/content"),
    ],
)
def test_scoped_token_allows_no_other_request(method, path):
    assert verify_request(method, path) is None


def test_scoped_token_is_invalid_after_expiry_or_a_change_of_key_or_issuer():
    disk = f"/v1/vms/web 1/points/{POINT}/vda"
    assert SCOPED.until == NOW + timedelta(seconds=LIFETIME_SECONDS)
    assert verify_request("GET", disk, after=LIFETIME_SECONDS - 1)
    with pytest.raises(TokenExpiredError):
        verify_request("GET", disk, after=LIFETIME_SECONDS)
    later = SCOPED.token.replace(str(int(SCOPED.until.timestamp())), str(int(SCOPED.until.timestamp()) + 9))
    assert verify_request("GET", disk, token=later) is None
    assert verify_request("GET", disk, signing_key=b"the store's new token") is None
    for line in (issue_token("ann", Role.ADMIN).line, issue_token("ann", Role.READER).line):
        assert verify_request("GET", disk, records={"ann": parse_record(line)}) is None
    assert verify_request("GET", disk, records={"ci": ANN}) is None


def test_signing_key_falls_back_to_a_random_one_without_a_store_token(tmp_path):
    file = tmp_path / "token"
    assert len(load_signing_key(file)) == 32
    assert load_signing_key(file) == load_signing_key(None)
    file.write_text("abc\n")
    assert load_signing_key(file) == b"abc"


async def test_scoped_token_is_accepted_by_every_server_of_the_region(tmp_path):
    store, token = PointStore(tmp_path), tmp_path.with_suffix(".token")
    token.write_text("0123456789abcdef")
    store.seal(definition='["qemu-system-x86_64", "-hda", "/x"]', disks={"vda": b"data"})
    async with (
        node_agent(tmp_path, token=token.read_text()) as port,
        running_api(port, token) as issuer,
        running_api(port, token) as other,
    ):
        _, _, body = await issuer.request("/v1/vms/web-1/start", token=ADMIN.token)
        (scoped,) = (
            line.removeprefix("RIGHT=") for line in body["commands"].splitlines() if line.startswith("RIGHT=")
        )
        disk = f"/v1/vms/web-1/points/{POINT}/vda"
        assert (await other.request(disk, token=scoped))[::2] == (200, "data")
        status, _, refused = await other.request("/v1/vms", token=scoped)
        assert (status, refused["error"][:47]) == (401, "this scoped token is for another recovery point")
        failover_path = "/v1/vms/web-1/takeover"
        assert (await other.request(failover_path, "POST", scoped, {"point": OTHER}))[0] == 403
        assert (await other.request(failover_path, "POST", scoped, {"point": POINT}))[2]["by"] == "ann"
        assert scoped.rpartition("-")[2] not in str(other.refused)


def test_scoped_token_names_its_sign_on_user_and_the_name_is_signed():
    disk, proxy = f"/v1/vms/web 1/points/{POINT}/vda", Caller(name="ann", record=ANN)
    token = issue(KEY, proxy, "web 1", POINT, NOW, user="zoë.x@company.example").token
    assert verify_request("GET", disk, token=token).name == "zoë.x@company.example"
    other = issue(KEY, proxy, "web 1", POINT, NOW, user="bob").token
    for forged in (other, SCOPED.token):
        assert verify_request("GET", disk, token=forged[:-64] + token[-64:]) is None


async def test_failover_commit_is_recorded_under_the_sign_on_user_of_the_script(api, tmp_path):
    PointStore(tmp_path).seal(definition='["qemu-system-x86_64", "-hda", "/x"]', disks={"vda": b"data"})
    proxy = issue_token("sign-on", Role.ADMIN)
    api.known["sign-on"] = parse_record(proxy.line)
    user = {"X-Forwarded-Email": "ann@company.example", "X-Forwarded-Groups": "on-call"}
    _, _, start = await api.request("/v1/vms/web-1/start", token=proxy.token, **user)
    token = re.search(r"RIGHT=(\S+)", start["commands"])[1]
    _, _, committed = await api.request("/v1/vms/web-1/takeover", "POST", token, {"point": POINT})
    assert committed["by"] == "ann@company.example"


@pytest.mark.parametrize(("issued_seconds_later", "status", "point"), [(-60, 409, OTHER), (60, 200, POINT)])
async def test_script_replaces_a_failover_from_another_point_only_if_it_was_issued_later(
    issued_seconds_later, status, point, api, tmp_path
):
    store, path = PointStore(tmp_path), "/v1/vms/web-1/takeover"
    store.seal(0), store.seal(1)
    await api.request(path, "POST", ADMIN.token, {"point": OTHER, "start": "a" * 32})
    issued = datetime.now(UTC) + timedelta(seconds=issued_seconds_later)
    token = issue(
        load_signing_key(STORE_TOKEN_FILE),
        Caller(name="ann", record=api.known["ann"]),
        "web-1",
        POINT,
        issued,
    ).token
    assert (await api.request(path, "POST", token, {"point": POINT, "start": "b" * 32}))[0] == status
    assert (await api.request("/v1/vms/web-1"))[2]["takeover"]["point"] == point
