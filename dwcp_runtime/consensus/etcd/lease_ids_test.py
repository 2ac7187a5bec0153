import pytest

from dwcp_runtime.consensus.etcd.lease_ids import (
    as_text,
    from_text,
    is_owned_by,
    new_agent_lease_id,
    new_client_lease_id,
)


@pytest.mark.parametrize("owner", [None, "novacron-api"])
def test_client_ids_are_unique_and_round_trip_but_agent_ids_do_not_parse(owner):
    ids = {new_client_lease_id(owner) for _ in range(1000)}
    assert len(ids) == 1000
    assert {from_text(as_text(lease)) for lease in ids} == ids
    assert from_text(as_text(new_agent_lease_id())) is None


def test_lease_owner_matches_any_name_of_a_renewed_certificate():
    lease = new_client_lease_id("novacron-api")
    assert is_owned_by(lease, {"here.test.api.novacron.io", "novacron-api"})
    assert is_owned_by(lease, {"kvm-1.example"}) is False


def test_lease_id_from_an_older_version_has_no_owner():
    assert is_owned_by(0x4123456789ABCDEF, {"novacron-api"}) is None
