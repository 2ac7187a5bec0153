from dwcp_runtime.consensus.decisions.member_names import allowed_names, matches_any, normalize_host

ROLE = "here.test.consensus.novacron.io"
HOSTS = frozenset({"c-0.consensus.svc"})
SHARED = frozenset({"*.consensus.svc", "consensus", "localhost", "127.0.0.1"})


def test_members_with_individual_certificates_are_identified_by_their_hosts():
    hosts = frozenset(normalize_host(host) for host in ("A-0.example", "a-1.example", "fd00:0:0::1"))
    assert allowed_names(hosts, frozenset({"a-0.example"})) == {"a-0.example", "a-1.example", "fd00::1"}


def test_shared_certificate_allows_all_its_names_except_loopback():
    assert allowed_names(HOSTS, SHARED) == {"c-0.consensus.svc", "*.consensus.svc", "consensus"}


def test_certificate_with_only_a_loopback_name_is_identified_by_it():
    assert allowed_names(HOSTS, frozenset({"localhost"})) == {*HOSTS, "localhost"}


def test_only_the_role_name_is_allowed_once_all_members_have_it():
    local_names = SHARED | {ROLE}
    assert allowed_names(HOSTS, local_names, role=ROLE) == {ROLE}
    assert allowed_names(HOSTS, local_names, role=ROLE, rolled_out=False) > {ROLE, "consensus"}
    assert allowed_names(HOSTS, SHARED, role=ROLE) > {ROLE, "consensus"}, (
        "the own certificate is an older one"
    )


def test_wildcard_matches_exactly_one_label():
    assert matches_any({"c-0.consensus.svc"}, {"*.consensus.svc"})
    assert not matches_any({"c-0.consensus.svc"}, {"*.svc", "other.consensus.svc"})
