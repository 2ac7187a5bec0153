import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.api.access_control import Caller, Rights
from dwcp_runtime.consensus.decisions import key_permissions
from dwcp_runtime.consensus.etcd.lease_ids import clients_lease
from dwcp_runtime.process.http_error import HttpError

RIGHTS = Rights(
    given=[key_permissions.parse(text) for text in ("api:write:api/", "api:read:vm/", "all:read:")],
    members=lambda: frozenset({"member"}),
)


def refused(work) -> str:
    with pytest.raises(HttpError) as found:
        work()
    assert found.value.status == 403
    return found.value.fields["allowed"]


def test_a_certificate_may_what_its_names_may():
    api = RIGHTS.caller(frozenset({"api", "api.novacron"}))
    api.check_reads(b"api/orders")
    api.check_writes(b"api/")
    api.check_writes_some()
    api.check_reads(b"vm/42")
    for work in (
        lambda: api.check_writes(b"vm/42"),
        lambda: api.check_reads(b"api"),
        lambda: api.check_reads(b""),
        api.check_everything,
    ):
        assert refused(work) == "write api/, read vm/"
    reader = RIGHTS.caller(frozenset({"all"}))
    reader.check_reads(b"")
    assert refused(reader.check_writes_some) == "read all keys"


def test_a_member_may_everything_and_a_stranger_nothing():
    assert RIGHTS.caller(frozenset({"member", "x"})) == Caller(names=frozenset({"member", "x"}))
    stranger = RIGHTS.caller(frozenset({"host"}))
    assert "--right" in refused(lambda: stranger.check_reads(b"api/"))


def test_without_rights_the_platforms_own_api_has_no_more_than_it_needs():
    rights = Rights(members=lambda: frozenset({"member"}))
    assert rights.caller(frozenset({"anybody"})).rights is None
    api = rights.caller(frozenset({"novacron-api"}))
    api.check_writes(b"api/orders")
    assert refused(lambda: api.check_reads(b"vm/42")) == "write api/"
    refused(api.check_everything)


def test_a_lease_is_kept_and_ended_by_who_made_it_and_by_who_may_everything():
    api, all_, host, member = (RIGHTS.caller(frozenset({name})) for name in ("api", "all", "host", "member"))
    made, older = clients_lease(api.maker), clients_lease()
    for caller in (api, member):
        caller.check_lease(made)
        caller.check_lease(older)
    for caller in (all_, host):
        refused(lambda caller=caller: caller.check_lease(made))
        refused(lambda caller=caller: caller.check_lease(older))


def test_renewed_certificates_with_more_names_still_have_their_leases():
    before = RIGHTS.caller(frozenset({"api", "localhost"}))
    RIGHTS.caller(frozenset({"api", "here.test.api.novacron.io"})).check_lease(clients_lease(before.maker))


@pytest.mark.parametrize(
    "text", ["", "api", "api:write", "api:all:x", ":read:x", "api:read:%zz", "a b:read:"]
)
def test_what_is_no_right_is_refused_with_an_example(text):
    with pytest.raises(UserError, match="novacron-api:write:api/"):
        key_permissions.parse(text)


def test_a_prefix_has_any_bytes():
    assert key_permissions.parse("API:read:a%2F%FF:b").prefix == b"a/\xff:b"
    assert key_permissions.parse("API:read:").name == "api"
