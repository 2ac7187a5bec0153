import pytest

from dwcp_runtime.process import host_header

ALLOWED_NAMES = ("novacron-consensus-headless", "novacron", "server1.example.com")


@pytest.mark.parametrize(
    "host",
    [
        None,
        "",
        "127.0.0.1:9090",
        "10.1.2.3",
        "[::1]:9090",
        "[fe80::1]",
        "::1",
        "localhost:9090",
        "LOCALHOST.",
        "novacron-consensus-headless:9090",
        "novacron-consensus-0.novacron-consensus-headless:9090",
        "novacron-consensus-0.novacron-consensus-headless.novacron.svc",
        "novacron-consensus-0.novacron-consensus-headless.novacron.svc.cluster.local:9090",
        "novacron-dwcp-store.novacron:9101",
        "ip-10-0-0-1.ec2.internal:9101",
        "server1",
        "server1.example.com:9101",
        "Server1.Example.com.:9101",
    ],
)
def test_addresses_private_names_and_configured_names_are_allowed(host):
    assert host_header.is_allowed(host, ALLOWED_NAMES)


@pytest.mark.parametrize(
    "host",
    [
        "evil.example:9090",
        "example.com",
        "other.example.com:9090",
        "novacron-consensus-0.evil.example",
        "server1.example.com.evil.example",
        "evilserver1.example.com",
        "127.0.0.1.evil.example:9090",
        "localhost.evil.example",
        "[evil.example]:9090",
        "svc.evil.example",
        ".",
        ":9090",
        "evil.example:9090:9090",
        "evil.example:port",
    ],
)
def test_unconfigured_public_name_is_rejected(host):
    assert not host_header.is_allowed(host, ALLOWED_NAMES)


def test_empty_configured_name_allows_nothing():
    assert not host_header.is_allowed("evil.example", ("", ".", " "))


def test_rejection_names_the_host_and_the_allowed_values():
    assert (
        host_header.rejection_message("evil.example:9090")
        == "Host 'evil.example' is not an allowed name for this server"
    )
    assert host_header.describe_allowed(("b.example", "a.example"), "--allow-host") == (
        "an IP address, localhost, a cluster-internal name, a.example, b.example, "
        "or a name allowed with --allow-host"
    )
