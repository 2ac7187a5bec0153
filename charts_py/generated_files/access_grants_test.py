import pytest

from charts_py.generated_files.access_grants import Grant, State, grant_of, parse_record

USER = Grant("ExternalSecret", "novacron", "redis.shop.app")


@pytest.mark.parametrize(("ours", "theirs"), [("kept", "revoked"), ("revoked", "kept")])
def test_revocation_wins_in_a_record_with_a_merge_conflict(ours, theirs):
    text = f"<<<<<<< HEAD\r\n{ours} {USER}\r\n=======\r\n{theirs} {USER}\r\n>>>>>>> main\r\n"
    assert parse_record(text.encode()) == {USER: State.REVOKED}


def test_hand_written_policy_is_not_a_grant():
    metadata = {"name": "deny-shop", "namespace": "novacron"}
    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata}
    assert grant_of(policy) is None
