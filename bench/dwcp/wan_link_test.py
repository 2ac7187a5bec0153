from argparse import ArgumentTypeError

import pytest

from bench.dwcp.wan_link import MATRIX, REPRESENTATIVE, LinkProfile, netem_options, parse_profile, priority


def test_netem_applies_half_the_rtt_and_the_full_loss_in_each_direction():
    assert netem_options(LinkProfile(200, 50, 1e-3)).endswith(" delay 25ms loss 0.1% rate 200mbit")
    assert netem_options(LinkProfile(0, 10, 0)).endswith(" delay 5ms")


def test_netem_limit_covers_packets_in_flight_plus_50_ms_of_queue():
    _, packets, *_ = netem_options(LinkProfile(1000, 150, 0)).split()
    assert int(packets) * 1500 * 8 / 1e9 >= 0.075 + 0.050


def test_file_size_matches_the_requested_seconds_at_link_rate() -> None:
    size = LinkProfile(200, 10, 0).bytes_in(10)
    assert size % (1 << 20) == 0
    assert size * 8 / 200e6 == pytest.approx(10, rel=0.01)


def test_profile_is_parsed() -> None:
    assert parse_profile("1000:50:1e-3") == LinkProfile(rate_mbit=1000, rtt_ms=50, loss=1e-3)


@pytest.mark.parametrize(
    "text", ["", "1000", "1000:50", "a:b:c", "0:50:0", "200:0:0", "200:50:1", "200:50:nan"]
)
def test_invalid_profile_is_rejected(text: str) -> None:
    with pytest.raises(ArgumentTypeError):
        parse_profile(text)


def test_priority_puts_representative_links_first_and_then_lossless_ones() -> None:
    order = sorted(MATRIX, key=priority)
    assert set(order[:4]) == set(REPRESENTATIVE)
    assert {each.loss for each in order[4:9]} == {0}
