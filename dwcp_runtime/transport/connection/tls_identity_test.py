import pytest

from dwcp_runtime.transport.connection.tls_identity import authorise, dns_names, require_expected_name
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

EAST = "east.production.dwcp.novacron.io"
WEST = "west.production.dwcp.novacron.io"


def test_dns_names_are_lowercased_and_other_name_types_are_ignored():
    certificate = {
        "subject": ((("commonName", WEST),),),
        "subjectAltName": (("DNS", EAST.upper()), ("IP Address", "10.0.0.1"), ("URI", WEST)),
    }
    assert dns_names(certificate) == {EAST}
    assert dns_names(None) == dns_names({}) == frozenset()


def test_authorise_accepts_a_certificate_with_one_allowed_name():
    assert authorise(frozenset({EAST, "localhost"}), [WEST, EAST.upper()], "10.0.0.1:9") == EAST


@pytest.mark.parametrize(
    "names",
    [
        (),
        ("north.production.dwcp.novacron.io",),
        ("*.production.dwcp.novacron.io",),
        (f"x.{EAST}",),
        (EAST.removesuffix(".io"),),
        (EAST.replace("production", "staging"),),
        # The message must stay short however many names there are.
        tuple(f"n{number}.example" for number in range(1000)),
    ],
)
def test_authorise_rejects_other_names_with_a_remedy(names):
    with pytest.raises(DwcpError) as caught:
        authorise(frozenset(names), [EAST, WEST], "10.0.0.1:9")
    assert caught.value.code is ErrorCode.UNAUTHORISED
    for expected_text in ("10.0.0.1:9", EAST, "add the peer's region", "--allow"):
        assert expected_text in caught.value.message
    assert len(caught.value.message) < 600


@pytest.mark.parametrize("allowed", [[], ["*.production.dwcp.novacron.io"]])
def test_empty_or_wildcard_allow_list_rejects_the_peer(allowed):
    with pytest.raises(DwcpError, match="this side allows"):
        authorise(frozenset({EAST}), allowed, "10.0.0.1:9")


def test_dialed_agent_must_have_an_expected_name():
    require_expected_name(frozenset({EAST}), [WEST, EAST.upper()], "10.0.0.1:9")
    with pytest.raises(DwcpError) as caught:
        require_expected_name(frozenset({WEST}), [EAST], "10.0.0.1:9")
    assert caught.value.code is ErrorCode.UNAUTHORISED
    assert f"{EAST} was expected" in caught.value.message
    assert "--peer" in caught.value.message
