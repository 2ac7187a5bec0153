import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.api.access_control import Caller, PermissionPolicy
from dwcp_runtime.consensus.decisions import key_permissions
from dwcp_runtime.consensus.etcd.lease_ids import new_client_lease_id
from dwcp_runtime.process.http_error import HttpError

POLICY = PermissionPolicy(
    configured=[key_permissions.parse(text) for text in ("api:write:api/", "api:read:vm/", "all:read:")],
    members=lambda: frozenset({"member"}),
)


def denial_hint(check) -> str:
    with pytest.raises(HttpError) as raised:
        check()
    assert raised.value.status == 403
    return raised.value.fields["allowed"].partition(";")[0]


def test_certificate_has_the_permissions_of_its_names():
    api = POLICY.caller(frozenset({"api", "api.novacron"}))
    api.require_read(b"api/orders")
    api.require_write(b"api/")
    api.require_any_write()
    api.require_read(b"vm/42")
    for check in (
        lambda: api.require_write(b"vm/42"),
        lambda: api.require_read(b"api"),
        lambda: api.require_read(b""),
        api.require_full_access,
    ):
        assert denial_hint(check) == "write api/, read vm/"
    reader = POLICY.caller(frozenset({"all"}))
    reader.require_read(b"")
    assert denial_hint(reader.require_any_write) == "read all keys"


def test_member_has_full_access_and_unknown_certificate_has_none():
    assert POLICY.caller(frozenset({"member", "x"})) == Caller(names=frozenset({"member", "x"}))
    unknown = POLICY.caller(frozenset({"host"}))
    with pytest.raises(HttpError) as raised:
        unknown.require_read(b"api/")
    assert "{name: host, prefix: 'api/', may: read}" in raised.value.fields["allowed"]
    assert "--right" in raised.value.fields["allowed"]


def test_regional_api_is_limited_to_its_prefix_without_configured_permissions():
    policy = PermissionPolicy(members=lambda: frozenset({"member"}))
    assert policy.caller(frozenset({"anybody"})).permissions == []
    api = policy.caller(frozenset({"novacron-api"}))
    api.require_write(b"api/orders")
    assert denial_hint(lambda: api.require_read(b"vm/42")) == "write api/"
    denial_hint(api.require_full_access)


def test_lease_can_be_used_only_by_its_owner_or_with_full_access():
    api, all_, host, member = (POLICY.caller(frozenset({name})) for name in ("api", "all", "host", "member"))
    owned, legacy = new_client_lease_id(api.lease_owner), new_client_lease_id()
    for caller in (api, member):
        caller.require_lease_access(owned)
        caller.require_lease_access(legacy)
    for caller in (all_, host):
        denial_hint(lambda caller=caller: caller.require_lease_access(owned))
        denial_hint(lambda caller=caller: caller.require_lease_access(legacy))


def test_renewed_certificate_with_more_names_still_owns_its_leases():
    before = POLICY.caller(frozenset({"api", "localhost"}))
    POLICY.caller(frozenset({"api", "here.test.api.novacron.io"})).require_lease_access(
        new_client_lease_id(before.lease_owner)
    )


@pytest.mark.parametrize(
    "text", ["", "api", "api:write", "api:all:x", ":read:x", "api:read:%zz", "a b:read:"]
)
def test_invalid_permission_is_rejected_with_an_example(text):
    with pytest.raises(UserError, match="novacron-api:write:api/"):
        key_permissions.parse(text)


def test_permission_prefix_is_percent_decoded_and_name_is_lowercased():
    assert key_permissions.parse("API:read:a%2F%FF:b").prefix == b"a/\xff:b"
    assert key_permissions.parse("API:read:").name == "api"
