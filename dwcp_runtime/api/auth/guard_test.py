from dataclasses import replace
from datetime import UTC, datetime

import pytest
from aiohttp.test_utils import make_mocked_request

from charts_py.contract.settings.workloads import SignOn
from dwcp_runtime.api.auth.guard import ISSUE_SCOPED_TOKEN, AccessDeniedError, Guard
from dwcp_runtime.api.auth.tokens import Role, issue_token, parse_record
from tests.fakes.regional_api import ADMIN, SIGN_ON

USER = {"X-Forwarded-Email": "ann@company.example"}
ON_CALL = {**USER, "X-Forwarded-Groups": "staff,on-call"}


@pytest.fixture(params=["", " proxy"], ids=["ordinary entry", "entry of version 3.7"])
def proxy(request):
    """The token of the single sign-on proxy."""
    issued = issue_token("sign-on", Role.ADMIN)
    return replace(issued, line=issued.line + request.param)


async def request_via_proxy(api, proxy, method="GET", **headers):
    api.known["sign-on"] = parse_record(proxy.line)
    status, response_headers, body = await api.request("/v1/region", method, proxy.token, **headers)
    return status, response_headers.get("Novacron-Role"), body


async def test_sso_group_is_mapped_to_a_role(api, proxy):
    assert (await request_via_proxy(api, proxy, **ON_CALL))[:2] == (200, "admin")
    staff = {**USER, "X-Forwarded-Groups": "sales, staff"}
    assert (await request_via_proxy(api, proxy, **staff))[:2] == (200, "reader")
    status, _, body = await request_via_proxy(
        api, proxy, "DELETE", **staff, **{"Sec-Fetch-Site": "same-origin"}
    )
    assert (status, body["error"].startswith("ann@company.example has the reader role")) == (403, True)


async def test_sso_user_without_a_name_or_listed_group_is_refused(api, proxy):
    for headers in ({}, USER, {**USER, "X-Forwarded-Groups": "sales"}, {"X-Forwarded-Groups": "staff"}):
        assert (await request_via_proxy(api, proxy, **headers))[0] == 403


@pytest.mark.parametrize(
    "header",
    ["X-Forwarded-Email", "x-forwarded-user", "X-Forwarded-Groups", "X-Auth-Request-Email", "X-User"],
)
async def test_request_of_a_proxy_user_is_refused_with_any_other_token(api, header):
    status, _, body = await api.request("/v1/region", token=ADMIN.token, **{header: "on-call"})
    assert status == 403
    assert f"in {header.title()}, but `api.signOn.proxy` does not name its token, ann" in body["error"]
    assert (await api.request("/v1/region", token=None, **{header: "on-call"}))[0] == 401


async def test_gateway_headers_do_not_count_as_a_user(api):
    gateway = {"X-Forwarded-For": "192.0.2.7", "X-Forwarded-Proto": "https", "X-Forwarded-Client-Cert": "By="}
    assert (await api.request("/v1/region", token=ADMIN.token, **gateway))[0] == 200


async def test_entry_with_the_proxy_suffix_grants_nothing_to_a_request_without_a_user(api):
    issued = issue_token("old-proxy", Role.ADMIN)
    api.known["old-proxy"] = parse_record(f"{issued.line} proxy")
    status, _, body = await api.request("/v1/region", token=issued.token)
    assert (status, "proxy that this region does not use" in body["error"]) == (403, True)


async def test_sso_role_never_exceeds_the_role_of_the_proxy(api):
    assert (await request_via_proxy(api, issue_token("sign-on", Role.READER), **ON_CALL))[:2] == (
        200,
        "reader",
    )


async def test_sso_session_cannot_make_cross_site_changes(api, proxy):
    for site in ({}, {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}):
        status, _, body = await request_via_proxy(api, proxy, "DELETE", **ON_CALL, **site)
        assert (status, "cross-site" in body["error"]) == (403, True)
    # 405 means that the request was authorized: this path has no DELETE.
    assert (await request_via_proxy(api, proxy, "DELETE", **ON_CALL, **{"Sec-Fetch-Site": "same-origin"}))[
        0
    ] == 405


@pytest.mark.parametrize("setting", [None, SignOn(proxy="other", admins=("on-call",))])
def test_proxy_token_and_its_scoped_tokens_grant_nothing_unless_the_setting_names_it(proxy, setting):
    records = {"sign-on": parse_record(proxy.line)}
    point = "20260101T000000.000Z"
    refused = []

    def download(token, sign_on, identity):
        headers = {"Authorization": f"Bearer {token}", **identity}
        request = make_mocked_request("GET", f"/v1/vms/web/points/{point}/vda", headers)
        guard = Guard(lambda: records, refused.append, now=lambda: datetime.now(UTC), sign_on=sign_on)
        guard.authorize(request)
        return request

    scoped = download(proxy.token, SIGN_ON, ON_CALL)[ISSUE_SCOPED_TOKEN]("web", point)
    # A failover script bypasses the proxy.
    download(scoped.token, SIGN_ON, {})

    for token, identity in ((proxy.token, ON_CALL), (scoped.token, {})):
        with pytest.raises(AccessDeniedError, match="proxy"):
            download(token, setting, identity)
    assert [request.name for request in refused] == ["sign-on", "sign-on"]
