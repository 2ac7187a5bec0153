import pytest

from dwcp_runtime.process.pending_connections import ConnectionRoom, source


@pytest.mark.parametrize(
    ("host", "counts_as"),
    [
        ("192.0.2.7", "192.0.2.7"),
        ("::ffff:192.0.2.7", "192.0.2.7"),
        ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2::/64"),
        ("fe80::1%eth0", "fe80::/64"),
    ],
)
def test_an_ipv4_address_is_a_source_and_of_ipv6_a_network_is(host, counts_as):
    assert source(host) == counts_as


def filled(most, **counts):
    strangers = ConnectionRoom(most=most, patience=2.0)
    for name, count in counts.items():
        for number in range(count):
            assert strangers.take_in((name, number), name, now=0.0) is None
    return strangers


def test_the_oldest_of_the_source_that_has_most_goes_for_one_of_another_source():
    strangers = filled(4, b=1, a=3)
    assert strangers.take_in("new", "c", now=0.1) == ("a", 0)
    assert len(strangers) == 4


@pytest.mark.parametrize(("most", "there"), [(4, {"a": 2, "b": 2}), (5, {"b": 3, "a": 2})])
def test_a_source_that_has_most_gets_no_more_and_two_do_not_take_turns(most, there):
    strangers = filled(most, **there)
    assert strangers.take_in("new", "a", now=0.1) == "new"
    assert len(strangers) == most


def test_a_new_source_gets_in_also_where_each_has_one():
    strangers = filled(3, a=1, b=1, c=1)
    assert strangers.take_in("new", "d", now=0.1) == ("a", 0)


def test_behind_one_address_for_all_who_has_had_its_time_goes_for_a_newcomer():
    strangers = filled(3, a=3)
    assert strangers.take_in("soon", "a", now=1.9) == "soon"
    assert strangers.take_in("later", "a", now=2.0) == ("a", 0)


def test_who_has_said_who_it_is_leaves_its_place_to_another():
    strangers = filled(2, a=2)
    strangers.leave(("a", 0))
    strangers.leave(("a", 0))
    assert strangers.take_in("new", "a", now=0.0) is None
    strangers.leave(("a", 1))
    strangers.leave("new")
    assert len(strangers) == 0
