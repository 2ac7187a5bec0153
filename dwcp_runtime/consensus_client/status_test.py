import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.consensus_client.status import ClusterStatus, EtcdId, Phase, as_json, read_status
from tests.fakes.consensus_statuses import ANY_STATUS, TEXT


@pytest.mark.slow
@given(ANY_STATUS)
def test_status_round_trips_through_json(status: ClusterStatus):
    assert read_status(json.dumps(as_json(status)).encode()) == status


def test_ids_are_serialized_as_hex_strings_to_preserve_precision():
    status = ClusterStatus(name="m", phase=Phase.RUNNING, member_id=EtcdId(2**64 - 1))
    assert as_json(status)["member_id"] == "f" * 16


def test_status_from_newer_or_older_agents_is_parsed():
    assert read_status(b'{"name": "m", "phase": "running", "mood": "good"}').name == "m"
    assert read_status(b'{"name": "m", "phase": "asleep", "role": "witness"}').phase is not Phase.RUNNING


@pytest.mark.slow
@given(
    st.binary(max_size=200)
    | st.recursive(st.none() | st.integers() | TEXT, st.lists).map(lambda value: json.dumps(value).encode())
)
def test_invalid_document_raises_value_error(document: bytes):
    with pytest.raises(ValueError, match="invalid member status"):
        read_status(document)


@pytest.mark.parametrize(
    ("key", "value", "pattern"),
    [
        ("phase", 7, r"\$\.phase"),
        ("member_id", "no number", r"\$\.member_id"),
        ("members", [{"name": "a"}], r"\$\.members\[0\]"),
        ("last_snapshot", {"name": "s", "taken_at": "yesterday"}, r"\$\.last_snapshot\.taken_at"),
    ],
)
def test_parse_error_names_the_invalid_field(key, value, pattern):
    document = {"name": "m", "phase": "running", key: value}
    with pytest.raises(ValueError, match=pattern):
        read_status(json.dumps(document).encode())
