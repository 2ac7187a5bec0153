from argparse import ArgumentTypeError

import pytest

from bench.dwcp.wan_link import MATRIX, REPRESENTATIVE, Profile, importance, netem_options, parse


def test_half_of_the_round_trip_and_the_loss_are_in_each_direction():
    assert netem_options(Profile(200, 50, 1e-3)).endswith(" delay 25ms loss 0.1% rate 200mbit")
    assert netem_options(Profile(0, 10, 0)).endswith(" delay 5ms")


def test_the_queue_holds_what_is_on_its_way_and_fifty_milliseconds_more():
    _, packets, *_ = netem_options(Profile(1000, 150, 0)).split()
    assert int(packets) * 1500 * 8 / 1e9 >= 0.075 + 0.050


def test_a_file_takes_the_seconds_that_were_asked_for_at_the_rate_of_the_line() -> None:
    size = Profile(200, 10, 0).size(10)
    assert size % (1 << 20) == 0
    assert size * 8 / 200e6 == pytest.approx(10, rel=0.01)


def test_a_profile_reads_back_as_it_is_written() -> None:
    assert parse("1000:50:1e-3") == Profile(rate_mbit=1000, rtt_ms=50, loss=1e-3)


@pytest.mark.parametrize(
    "text", ["", "1000", "1000:50", "a:b:c", "0:50:0", "200:0:0", "200:50:1", "200:50:nan"]
)
def test_what_is_no_line_is_refused(text: str) -> None:
    with pytest.raises(ArgumentTypeError):
        parse(text)


def test_lines_that_stand_for_others_come_first_and_then_clean_ones() -> None:
    order = sorted(MATRIX, key=importance)
    assert set(order[:4]) == set(REPRESENTATIVE)
    assert {each.loss for each in order[4:9]} == {0}
