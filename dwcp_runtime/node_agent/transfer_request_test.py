import json
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.settings.dwcp import AgentConfig, Peer
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.transfer_request import TransferRequest, parse_request
from dwcp_runtime.process.http_error import HttpError
from tests.fakes.agent_admin import PEERS

VALID_BODY = {"path": "disk.img", "name": "vm/disk.img", "peer": "lab-2"}


def parsed(**changes):
    entries = {key: value for key, value in {**VALID_BODY, **changes}.items() if value is not ...}
    return parse_request(json.dumps(entries).encode(), PEERS)


def test_peer_request_uses_configured_endpoint_and_certificate_name():
    assert parsed(baseline="old.img") == TransferRequest(
        path=Path("disk.img"),
        name="vm/disk.img",
        region="lab-2",
        endpoint="two:8888",
        names=frozenset({"lab-2.lab.dwcp.novacron.io"}),
        baseline=Path("old.img"),
    )


def test_unconfigured_endpoint_must_present_any_peer_certificate():
    request = parsed(peer=..., endpoint="10.0.0.9:1234")
    assert (request.region, request.endpoint, request.names) == (None, "10.0.0.9:1234", PEERS.allowed)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"path": ...}, "missing required field `path`"),
        ({"path": 7}, "Expected `str`, got `int` - at `$.path`"),
        ({"path": ""}, "path: '' is not a valid path"),
        ({"path": "a" * 4097}, "path: the path is too long (4097 bytes)"),
        ({"baseline": "a\0b"}, "baseline: 'a\\x00b' is not a valid path"),
        ({"name": "/etc/passwd"}, "name: '/etc/passwd' is not a valid destination name"),
        ({"name": "a/../b"}, "is not a valid destination name"),
        ({"name": "a//b"}, "is not a valid destination name"),
        ({"name": "."}, "is not a valid destination name"),
        ({"name": "é/" * 513 + "é"}, "is too long"),
        ({"name": "a" * 256}, "is not a valid destination name"),
        ({"name": ".dwcp/x"}, "is reserved for the receiver"),
        ({"peer": "lab-9"}, "peer: unknown peer 'lab-9'; allowed: lab-2"),
        ({"peer": ...}, "exactly one of peer and endpoint"),
        ({"replaces": "all"}, "replaces: invalid value 'all'"),
        ({"endpoint": "a:1"}, "exactly one of peer and endpoint"),
        ({"peer": ..., "endpoint": "a"}, "not host:port"),
        ({"peer": ..., "endpoint": "a:0"}, "not host:port"),
        ({"peer": ..., "endpoint": "a:65536"}, "not host:port"),
        ({"token": "x"}, "unknown field `token`"),
    ],
)
def test_invalid_request_is_rejected_with_allowed_values(changes, message):
    with pytest.raises(HttpError) as caught:
        parsed(**changes)
    assert message in str(caught.value)
    assert caught.value.fields["allowed"]


@pytest.mark.parametrize("body", [b"", b"{", b"[]", b"null", b"[" * 60000, b"\xff\xfe", b'{"path": NaN}'])
def test_body_that_is_not_a_json_object_is_rejected(body):
    with pytest.raises(HttpError):
        parse_request(body, PEERS)


def test_named_peer_is_the_only_accepted_name_even_if_endpoint_is_shared():
    same_endpoint = tuple(Peer(region=region, endpoint="two:8888") for region in ("lab-2", "lab-3"))
    peers = Peers.from_config(AgentConfig(environment="lab", region="lab-1", peers=same_endpoint))
    request = parse_request(b'{"path": "a", "name": "a", "peer": "lab-3"}', peers)
    assert request.names == {"lab-3.lab.dwcp.novacron.io"}


def test_hypervisor_host_is_never_an_accepted_receiver():
    peers = Peers.from_config(AgentConfig(environment="lab", region="lab-1", hosts=("kvm-1.example",)))
    assert "kvm-1.example" in peers.allowed
    assert not peers.expected_names("kvm-1.example:8888")


KEYS = st.sampled_from(["path", "name", "peer", "endpoint", "baseline", "x"])
VALUES = st.text(max_size=8) | st.integers() | st.none() | st.sampled_from(["lab-2", "a:1", "..", "disk"])


@given(st.dictionaries(KEYS, VALUES, max_size=6))
def test_arbitrary_body_yields_safe_request_or_http_error(entries):
    try:
        request = parse_request(json.dumps(entries).encode(), PEERS)
    except HttpError:
        return
    assert ".." not in Path(request.name).parts
    assert not Path(request.name).is_absolute()
    assert request.names
