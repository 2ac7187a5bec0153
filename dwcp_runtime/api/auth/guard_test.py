import pytest

from dwcp_runtime.api.auth.tokens import Role, make, parse
from tests.fakes.regional_api import ADMIN

PERSON = {"X-Forwarded-Email": "ann@company.example"}
ON_CALL = {**PERSON, "X-Forwarded-Groups": "staff,on-call"}


@pytest.fixture
def proxy():
    """Its token."""
    return make("sign-on", Role.ADMIN)


async def asked(place, proxy, method="GET", **headers):
    place.known["sign-on"] = parse(proxy.line)
    status, answered, told = await place.ask("/v1/region", method, proxy.token, **headers)
    return status, answered.get("Novacron-Role"), told


async def test_a_group_of_a_person_becomes_a_role(place, proxy):
    assert (await asked(place, proxy, **ON_CALL))[:2] == (200, "admin")
    staff = {**PERSON, "X-Forwarded-Groups": "sales, staff"}
    assert (await asked(place, proxy, **staff))[:2] == (200, "reader")
    status, _, told = await asked(place, proxy, "DELETE", **staff, **{"Sec-Fetch-Site": "same-origin"})
    assert (status, told["error"].startswith("ann@company.example has the reader role")) == (403, True)


async def test_who_has_no_such_group_or_no_name_is_not_let_in(place, proxy):
    for headers in ({}, PERSON, {**PERSON, "X-Forwarded-Groups": "sales"}, {"X-Forwarded-Groups": "staff"}):
        assert (await asked(place, proxy, **headers))[0] == 403


async def test_nobody_but_the_proxy_says_who_somebody_is(place):
    for groups in ("staff", "sales"):
        said = {**PERSON, "X-Forwarded-Groups": groups}
        status, headers, _ = await place.ask("/v1/region", token=ADMIN.token, **said)
        assert (status, headers["Novacron-Role"]) == (200, "admin")
    assert (await place.ask("/v1/region", token=None, **ON_CALL))[0] == 401


async def test_nobody_gets_a_higher_role_than_the_proxy_has(place):
    assert (await asked(place, make("sign-on", Role.READER), **ON_CALL))[:2] == (200, "reader")


async def test_no_other_site_changes_something_by_the_session_of_a_browser(place, proxy):
    for site in ({}, {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}):
        status, _, told = await asked(place, proxy, "DELETE", **ON_CALL, **site)
        assert (status, "cross-site" in told["error"]) == (403, True)
    # Nothing can be deleted there, but it was let in.
    assert (await asked(place, proxy, "DELETE", **ON_CALL, **{"Sec-Fetch-Site": "same-origin"}))[0] == 405
