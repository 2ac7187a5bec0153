import re
from datetime import UTC, datetime, timedelta

import pytest

from dwcp_runtime.api.auth.scoped_token import LASTS_SECONDS, EndedError, give, holder, key
from dwcp_runtime.api.auth.tokens import Caller, Role, make, parse
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, opened

NOW = datetime(2026, 12, 22, 7, tzinfo=UTC)
POINT, OTHER = "20261222T062537.123Z", "20261222T062637.123Z"
ANN = parse(make("ann", Role.ADMIN).line)
KEY = b"the store's token"
RIGHT = give(KEY, Caller(name="ann", kept=ANN), "web 1", POINT, NOW)


def ask(method, path, *, signed_by=KEY, known=None, after=0.0, token=RIGHT.token):
    now = NOW + timedelta(seconds=after)
    return holder(signed_by, f"Bearer {token}", known or {"ann": ANN}, method, path, now)


@pytest.mark.parametrize(
    ("method", "path"),
    [
        ("GET", f"/v1/vms/web 1/points/{POINT}/vda"),
        ("HEAD", f"/v1/vms/web 1/points/{POINT}/vda"),
        ("GET", f"/v1/vms/web 1/points/{POINT}/SHA256SUMS.txt"),
        ("POST", "/v1/vms/web 1/takeover"),
    ],
)
def test_a_right_gets_the_disks_of_its_copy_and_says_that_it_runs(method, path):
    assert ask(method, path) == Caller(name="ann", kept=ANN, point=POINT, issued=NOW)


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
def test_it_is_a_right_to_nothing_else(method, path):
    assert ask(method, path) is None


def test_it_ends_at_its_time_and_with_what_gave_it():
    disk = f"/v1/vms/web 1/points/{POINT}/vda"
    assert RIGHT.until == NOW + timedelta(seconds=LASTS_SECONDS)
    assert ask("GET", disk, after=LASTS_SECONDS - 1)
    with pytest.raises(EndedError):
        ask("GET", disk, after=LASTS_SECONDS)
    later = RIGHT.token.replace(str(int(RIGHT.until.timestamp())), str(int(RIGHT.until.timestamp()) + 9))
    assert ask("GET", disk, token=later) is None
    assert ask("GET", disk, signed_by=b"the store's new token") is None
    for line in (make("ann", Role.ADMIN).line, make("ann", Role.READER).line):
        assert ask("GET", disk, known={"ann": parse(line)}) is None
    assert ask("GET", disk, known={"ci": ANN}) is None


def test_a_server_without_a_store_s_token_signs_by_one_of_its_own(tmp_path):
    file = tmp_path / "token"
    assert len(key(file)) == 32
    assert key(file) == key(None)
    file.write_text("abc\n")
    assert key(file) == b"abc"


async def test_each_server_of_a_region_honours_the_right_that_one_gave(tmp_path):
    store, token = PointStore(tmp_path), tmp_path.with_suffix(".token")
    token.write_text("0123456789abcdef")
    store.seal(definition='["qemu-system-x86_64", "-hda", "/x"]', disks={"vda": b"data"})
    async with node_agent(tmp_path) as port, opened(port, token) as one, opened(port, token) as other:
        _, _, told = await one.ask("/v1/vms/web-1/start", token=ADMIN.token)
        (right,) = (
            line.removeprefix("RIGHT=") for line in told["commands"].splitlines() if line.startswith("RIGHT=")
        )
        disk = f"/v1/vms/web-1/points/{POINT}/vda"
        assert (await other.ask(disk, token=right))[::2] == (200, "data")
        status, _, refused = await other.ask("/v1/vms", token=right)
        assert (status, refused["error"][:47]) == (401, "this scoped token is for another recovery point")
        takeover = "/v1/vms/web-1/takeover"
        assert (await other.ask(takeover, "POST", right, {"point": OTHER}))[0] == 403
        assert (await other.ask(takeover, "POST", right, {"point": POINT}))[2]["by"] == "ann"
        assert right.rpartition("-")[2] not in str(other.refused)


def test_scoped_token_names_its_sign_on_user_and_the_name_is_signed():
    disk, proxy = f"/v1/vms/web 1/points/{POINT}/vda", Caller(name="ann", kept=ANN)
    token = give(KEY, proxy, "web 1", POINT, NOW, user="zoë.x@company.example").token
    assert ask("GET", disk, token=token).name == "zoë.x@company.example"
    other = give(KEY, proxy, "web 1", POINT, NOW, user="bob").token
    for forged in (other, RIGHT.token):
        assert ask("GET", disk, token=forged[:-64] + token[-64:]) is None


async def test_failover_by_a_sign_on_user_s_script_is_recorded_under_that_user(place, tmp_path):
    PointStore(tmp_path).seal(definition='["qemu-system-x86_64", "-hda", "/x"]', disks={"vda": b"data"})
    proxy = make("sign-on", Role.ADMIN)
    place.known["sign-on"] = parse(proxy.line)
    user = {"X-Forwarded-Email": "ann@company.example", "X-Forwarded-Groups": "on-call"}
    _, _, start = await place.ask("/v1/vms/web-1/start", token=proxy.token, **user)
    token = re.search(r"RIGHT=(\S+)", start["commands"])[1]
    _, _, committed = await place.ask("/v1/vms/web-1/takeover", "POST", token, {"point": POINT})
    assert committed["by"] == "ann@company.example"


@pytest.mark.parametrize(("issued_seconds_later", "status", "point"), [(-60, 409, OTHER), (60, 200, POINT)])
async def test_script_replaces_a_failover_from_another_point_only_if_it_was_issued_later(
    issued_seconds_later, status, point, place, tmp_path
):
    store, path = PointStore(tmp_path), "/v1/vms/web-1/takeover"
    store.seal(0), store.seal(1)
    await place.ask(path, "POST", ADMIN.token, {"point": OTHER, "start": "a" * 32})
    issued = datetime.now(UTC) + timedelta(seconds=issued_seconds_later)
    token = give(key(None), Caller(name="ann", kept=place.known["ann"]), "web-1", POINT, issued).token
    assert (await place.ask(path, "POST", token, {"point": POINT, "start": "b" * 32}))[0] == status
    assert (await place.ask("/v1/vms/web-1"))[2]["takeover"]["point"] == point
