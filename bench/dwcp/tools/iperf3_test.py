import json

import pytest

from bench.dwcp.tools.iperf3 import Flow, next_count, parse
from bench.measure import MeasureError


def test_rate_is_taken_from_the_receiver() -> None:
    sent, received = ({"bits_per_second": rate} for rate in (900e6, 800e6))
    end = {"sum_sent": sent, "sum_received": received, "sender_tcp_congestion": "bbr"}
    assert parse(json.dumps({"end": end}), streams=4) == Flow(4, 100e6, "bbr")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('{"end": {}, "error": "unable to connect"}', "unable to connect"),
        ("", "unexpected"),
        ("[]", "unexpected"),
    ],
)
def test_output_without_results_raises_an_error_with_the_reason(text: str, message: str) -> None:
    with pytest.raises(MeasureError, match=message):
        parse(text, streams=1)


def _order(rates: dict[int, float], saturation_rate: float = 1e9) -> list[int]:
    tried: dict[int, float] = {}
    while (count := next_count(tried, saturation_rate=saturation_rate)) is not None:
        tried[count] = rates[count]
    return list(tried)


def test_search_stops_when_both_neighbors_of_the_best_count_are_slower() -> None:
    assert _order({1: 1, 2: 2, 4: 4, 8: 8, 16: 9, 32: 10}) == [1, 8, 16, 32]
    assert _order({1: 1, 2: 2, 4: 6, 8: 5, 16: 3, 32: 1}) == [1, 8, 16, 4, 2]
    assert _order({1: 9, 2: 8, 4: 7, 8: 6, 16: 5, 32: 4}) == [1, 8, 2]


def test_one_and_eight_streams_are_measured_even_if_one_saturates_the_link() -> None:
    assert _order({1: 100, 8: 90}, saturation_rate=95) == [1, 8]
