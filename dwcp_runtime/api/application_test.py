from datetime import UTC, datetime, timedelta

from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth.refused_requests import Reason
from dwcp_runtime.api.auth.tokens import Role, make, parse
from tests.fakes.regional_api import ADMIN


async def test_a_region_is_told_as_json_and_to_people_as_a_page(place):
    status, headers, told = await place.ask("/v1/region")
    assert (status, told, headers["Vary"]) == (200, {"region": "lab-1"}, "Accept")
    status, _, page = await place.ask("/v1/region", Accept="text/plain")
    assert (status, page) == (200, "lab-1\n")


async def test_without_a_token_that_is_known_nobody_is_let_in_but_told_what_is_wrong(place):
    for header in ("Bearer x", "Bearer novacron.ci.x", "", "Bearer ", "novacron.ann.x", "Basic YW5uOng="):
        status, headers, told = await place.ask("/v1/region", token=None, Authorization=header)
        assert (status, headers["WWW-Authenticate"]) == (401, "Bearer")
        is_one = header.endswith("x") and header.startswith("Bearer")
        assert told["error"] == (
            "this token is not known in this region" if is_one else "this request requires a token"
        )
        assert ("novacron-api-tokens" if is_one else "Authorization: Bearer TOKEN;") in told["allowed"]


async def test_what_is_not_public_needs_a_token_even_where_there_is_no_route(place):
    for path in ("/v1/region", "/v1/later", "/page", "/docs", "/healthz/", "/ready/x"):
        assert (await place.ask(path, token=None))[0] == 401
    for path in ("/healthz", "/ready", "/openapi.json", "/"):
        assert (await place.ask(path, token=None))[0] == 200


async def test_a_token_that_ends_says_so_in_each_answer_and_then_lets_in_no_longer(place):
    today = datetime.now(UTC).date()
    for name, days in (("next", 1), ("past", -2)):
        made = make(name, Role.READER, today + timedelta(days=days))
        place.known[name] = parse(made.line)
        status, headers, told = await place.ask("/v1/region", token=made.token)
        if days > 0:
            assert (status, headers["Novacron-Token-Until"]) == (200, f"{today + timedelta(days=days)}")
        else:
            assert (status, headers["WWW-Authenticate"]) == (401, "Bearer")
            assert told["error"] == f"the token past has expired: its last valid day was {made.line[-10:]}"
    assert "Novacron-Token-Until" not in (await place.ask("/v1/region"))[1]


async def test_who_was_refused_is_told_without_the_token(place):
    asked = {"User-Agent": f"curl {ADMIN.token}", "X-Forwarded-For": "192.0.2.7"}
    await place.ask(f"/v1/{ADMIN.token}", token=f"{ADMIN.token}x", **asked)
    await place.ask("/v1/region", token=None)
    status, _, told = await place.ask("/v1/region", "DELETE")
    assert (status, told["allowed"]) == (403, "a token with the admin role")
    unknown, _, reader = place.refused
    assert [each.reason for each in place.refused] == [Reason.UNKNOWN, Reason.NO_TOKEN, Reason.ROLE]
    assert (unknown.source, unknown.forwarded_for, unknown.name) == ("127.0.0.1", "192.0.2.7", "ann")
    assert (reader.name, reader.method, reader.path) == ("ci", "DELETE", "/v1/region")
    assert ADMIN.token.rpartition(".")[2] not in str(place.refused)


async def test_what_cannot_be_served_is_told_as_json(place):
    assert (await place.ask("/v2"))[0::2] == (
        404,
        {"error": "no such path", "allowed": "the paths in /openapi.json"},
    )
    status, headers, told = await place.ask("/v1/region", "DELETE", ADMIN.token)
    assert (status, headers["Allow"], told["allowed"]) == (405, "GET", "GET")
    assert (await place.ask("/v1/region/"))[0] == 404


async def test_a_fault_is_logged_and_not_shown(caplog, place):
    place.forms = lambda: 1 / 0  # type: ignore[assignment, return-value]
    status, _, told = await place.ask("/v1/region")
    assert (status, told["error"]) == (500, "internal server error; see the server's log")
    assert [record.getMessage() for record in caplog.records] == ["request-fault"]


async def test_a_server_that_ends_says_so_to_balancers_and_goes_on_living(place, monkeypatch):
    assert (await place.ask("/ready", token=None))[0] == 200
    monkeypatch.setattr(place.front, "_leaving", lambda: True)
    assert (await place.ask("/ready", token=None))[0] == 503
    assert (await place.ask("/healthz", token=None))[0] == 200
    status, headers, _ = await place.ask("/v1/region")
    assert (status, headers["Connection"]) == (200, "close")


async def test_requests_are_counted_and_probes_are_not(place):
    await place.ask("/v1/region")
    await place.ask("/v1/region", "PROPFIND", ADMIN.token)
    await place.ask("/ready")
    requests, durations, *_ = place.board.collect()
    counted = {tuple(each.labels.values()): each.value for each in requests.samples}
    assert counted == {("GET", "200"): 1.0, ("other", "405"): 1.0}
    assert [each.value for each in durations.samples if each.labels.get("le") == "+Inf"] == [1.0, 1.0]


async def test_the_description_is_openapi_3_1_and_has_the_texts_of_the_classes(place):
    _, _, told = await place.ask(http_paths.API_SCHEMA, token=None)
    assert told["openapi"].startswith("3.1")
    texts = {
        (name, key): each.get("description")
        for name, schema in told["components"]["schemas"].items()
        for key, each in schema["properties"].items()
    }
    assert texts["Quorum", "size"] == "The number of voters required for a quorum."
    assert texts["Transfer", "peer"] == "The region or address at the other end.", (
        "that of an inherited field"
    )
    assert texts["Difference", "change"] == "How it gets another one.", "that of a class from elsewhere"
    assert told["paths"][http_paths.API_REGION]["get"]["responses"].keys() >= {"200", "401", "403"}
    assert told["paths"][http_paths.API_REGION]["get"]["operationId"] == "region_now"
    assert told["security"] == [{"token": []}]
