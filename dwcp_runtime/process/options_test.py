import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.process.options import Address, check_insecure, parse_address, peer_address


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("127.0.0.1:1", Address(host="127.0.0.1", port=1)),
        ("[::1]:65535", Address(host="::1", port=65535)),
        ("*:0", Address(host="", port=0)),
        (":8888", Address(host="", port=8888)),
        ("example.com", Address(host="example.com", port=99)),
        ("[::1]", Address(host="::1", port=99)),
    ],
)
def test_valid_addresses_parse_and_round_trip(text, address):
    assert parse_address(text, port=99) == parse_address(str(address)) == address


@pytest.mark.parametrize(
    "text",
    [
        "a:",
        "a:x",
        "a:-1",
        "a:65536",
        "a:\u0661",
        "::1",
        "::1:8888",
        "[a]:1",
        "[::1",
        "[::1]x",
        "a:" + "9" * 9999,
    ],
)
def test_invalid_address_is_rejected_with_expected_format(text):
    with pytest.raises(UserError, match="expected HOST:PORT"):
        parse_address(text, port=99)


@pytest.mark.parametrize("text", ["8888", "", "*:9090", "a:0", "a..b:1", f"{'a' * 64}:1"])
def test_peer_address_requires_valid_host_and_port(text):
    with pytest.raises(UserError, match=r"not a valid (peer )?address"):
        peer_address(text)


def test_insecure_is_allowed_only_on_loopback_unless_forced():
    for host in ("127.0.0.1", "::1", "localhost", "127.9.9.9"):
        check_insecure(host, address="", danger="", forced=False)
    for host in ("", "0.0.0.0", "::", "10.0.0.1", "example.com"):
        check_insecure(host, address="", danger="", forced=True)
        with pytest.raises(UserError, match="--force-insecure"):
            check_insecure(host, address="", danger="", forced=False)
