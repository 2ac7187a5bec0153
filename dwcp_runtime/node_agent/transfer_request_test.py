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

SOUND = {"path": "disk.img", "name": "vm/disk.img", "peer": "lab-2"}


def parsed(**changes):
    entries = {key: value for key, value in {**SOUND, **changes}.items() if value is not ...}
    return parse_request(json.dumps(entries).encode(), PEERS)


def test_a_peer_is_dialled_at_its_endpoint_and_must_prove_its_name():
    assert parsed(baseline="old.img") == TransferRequest(
        path=Path("disk.img"),
        name="vm/disk.img",
        region="lab-2",
        endpoint="two:8888",
        names=frozenset({"lab-2.lab.dwcp.novacron.io"}),
        baseline=Path("old.img"),
    )


def test_an_endpoint_that_is_no_peers_must_prove_to_be_some_peer():
    order = parsed(peer=..., endpoint="10.0.0.9:1234")
    assert (order.region, order.endpoint, order.names) == (None, "10.0.0.9:1234", PEERS.allowed)


@pytest.mark.parametrize(
    ("changes", "words"),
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
def test_each_wrong_order_is_refused_with_what_is_allowed(changes, words):
    with pytest.raises(HttpError) as caught:
        parsed(**changes)
    assert words in str(caught.value)
    assert caught.value.fields["allowed"]


@pytest.mark.parametrize("body", [b"", b"{", b"[]", b"null", b"[" * 60000, b"\xff\xfe", b'{"path": NaN}'])
def test_a_body_that_is_no_object_is_refused(body):
    with pytest.raises(HttpError):
        parse_request(body, PEERS)


def test_a_region_that_was_named_is_the_only_one_that_may_answer_also_where_another_has_its_endpoint():
    copied = tuple(Peer(region=region, endpoint="two:8888") for region in ("lab-2", "lab-3"))
    peers = Peers.of(AgentConfig(environment="lab", region="lab-1", peers=copied))
    order = parse_request(b'{"path": "a", "name": "a", "peer": "lab-3"}', peers)
    assert order.names == {"lab-3.lab.dwcp.novacron.io"}


def test_nothing_is_sent_to_a_host_that_may_send():
    peers = Peers.of(AgentConfig(environment="lab", region="lab-1", hosts=("kvm-1.example",)))
    assert "kvm-1.example" in peers.allowed
    assert not peers.expected_names("kvm-1.example:8888")


KEYS = st.sampled_from(["path", "name", "peer", "endpoint", "baseline", "x"])
VALUES = st.text(max_size=8) | st.integers() | st.none() | st.sampled_from(["lab-2", "a:1", "..", "disk"])


@given(st.dictionaries(KEYS, VALUES, max_size=6))
def test_whatever_is_asked_gives_a_safe_order_or_a_refusal(entries):
    try:
        order = parse_request(json.dumps(entries).encode(), PEERS)
    except HttpError:
        return
    assert ".." not in Path(order.name).parts
    assert not Path(order.name).is_absolute()
    assert order.names
