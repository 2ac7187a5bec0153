import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions.peer_map import ordinal_of, parse


def test_pattern_computes_hosts_and_ports_from_the_ordinal():
    members = parse("lab-{i}=10.0.0.{i+1}:{i*10+42380}:42379").members
    assert (members[2].name, members[2].host, members[2].peer_port) == ("lab-2", "10.0.0.3", 42400)
    assert (members[2].client_port, members[2].http_port, members[2].metrics_port) == (42379, 9090, 8081)
    assert members[2].peer_url(tls=True) == "https://10.0.0.3:42400"


def test_ipv6_host_is_bracketed_in_urls():
    member = parse("lab-{i}=[fd00::{i+1}]:2380").members[0]
    assert (member.host, member.peer_url(tls=False)) == ("fd00::1", "http://[fd00::1]:2380")


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [
        ("lab=10.0.0.1", "has no ordinal"),
        ("lab-{i}=10.0.0.1", "assigns 10.0.0.1:2380 to both lab-0 and lab-1"),
        ("lab-{i}=10.0.0.{i}:2379", "port 2379 to lab-0 twice"),
        ("lab-{i}=10.0.0.{i}:0", "ports from 1 to 65535"),
        ("lab-{i}=10.0.0.{i}:1:2:3:4:5", "not a valid member"),
        ("lab-{i+1}=10.0.0.{i}", "must end in -0"),
        ("lab-{i}=", "not a valid member"),
        ("lab-{i}=[fd00::{i}", "not a valid member"),
    ],
)
def test_invalid_pattern_is_rejected_with_an_explanation(pattern, expected):
    with pytest.raises(UserError, match="lab") as caught:
        parse(pattern)
    assert expected in str(caught.value)


@given(st.text(max_size=40))
def test_arbitrary_pattern_yields_members_or_a_user_error(pattern):
    try:
        assert parse(pattern).members
    except UserError:
        return


@given(st.integers(0, 9999), st.text("abc-", min_size=1, max_size=8))
def test_ordinal_is_the_trailing_number_of_a_name(ordinal, base):
    assert ordinal_of(f"{base}-{ordinal}") == ordinal


def test_ordinal_can_be_derived_from_a_peer_url():
    peers = parse("lab-{i}=10.0.0.{i+1}")
    assert peers.ordinal_of_url("https://10.0.0.3:2380") == 2
    assert peers.ordinal_of_url("https://10.0.0.3:1") is None
