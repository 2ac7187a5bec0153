import pytest

from dwcp_runtime.process.pending_connections import PendingConnectionLimiter, source_key


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        ("192.0.2.7", "192.0.2.7"),
        ("::ffff:192.0.2.7", "192.0.2.7"),
        ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2::/64"),
        ("fe80::1%eth0", "fe80::/64"),
    ],
)
def test_source_key_is_ipv4_address_or_ipv6_network(host, expected):
    assert source_key(host) == expected


def limiter_with(limit, **counts):
    limiter = PendingConnectionLimiter(limit=limit, grace_seconds=2.0)
    for name, count in counts.items():
        for number in range(count):
            assert limiter.admit((name, number), name, now=0.0) is None
    return limiter


def test_new_source_evicts_oldest_connection_of_busiest_source():
    limiter = limiter_with(4, b=1, a=3)
    assert limiter.admit("new", "c", now=0.1) == ("a", 0)
    assert len(limiter) == 4


@pytest.mark.parametrize(("limit", "counts"), [(4, {"a": 2, "b": 2}), (5, {"b": 3, "a": 2})])
def test_source_within_one_slot_of_the_busiest_is_rejected_when_full(limit, counts):
    limiter = limiter_with(limit, **counts)
    assert limiter.admit("new", "a", now=0.1) == "new"
    assert len(limiter) == limit


def test_new_source_is_admitted_when_every_source_has_one_slot():
    limiter = limiter_with(3, a=1, b=1, c=1)
    assert limiter.admit("new", "d", now=0.1) == ("a", 0)


def test_connection_from_same_source_is_evicted_only_after_grace_period():
    limiter = limiter_with(3, a=3)
    assert limiter.admit("soon", "a", now=1.9) == "soon"
    assert limiter.admit("later", "a", now=2.0) == ("a", 0)


def test_authenticated_connection_frees_its_pending_slot():
    limiter = limiter_with(2, a=2)
    limiter.release(("a", 0))
    limiter.release(("a", 0))
    assert limiter.admit("new", "a", now=0.0) is None
    limiter.release(("a", 1))
    limiter.release("new")
    assert len(limiter) == 0
