import math
from dataclasses import replace

import pytest

from dwcp_runtime.api.auth.refused_requests import (
    MOST_CALLERS,
    OTHERS,
    REST_SECONDS,
    Reason,
    Refused,
    RefusedRequests,
)

ONE = Refused(reason=Reason.NO_TOKEN, source="10.0.0.1", path="/v1/region")


@pytest.fixture
def lines():
    return []


@pytest.fixture
def requests(lines):
    return RefusedRequests(lambda refused, count: lines.append((refused, count)))


def test_the_first_request_has_a_line_at_once_and_the_others_share_one_with_their_count(requests, lines):
    requests.add(ONE, 0.0)
    newest = replace(ONE, path="/v1/images")
    for at in range(1, 500):
        requests.add(newest, float(at))
    requests.flush(REST_SECONDS - 1)
    assert lines == [(ONE, 1)]
    for _ in range(2):
        requests.flush(REST_SECONDS)
    assert lines == [(ONE, 1), (newest, 499)]
    requests.flush(2 * REST_SECONDS)
    requests.add(ONE, 2 * REST_SECONDS)
    requests.add(newest, 2 * REST_SECONDS)
    # At the end of a process nothing that was counted is lost.
    requests.flush(math.inf)
    assert lines[2:] == [(ONE, 1), (newest, 1)]


def test_each_reason_source_and_name_has_a_line_of_its_own(requests, lines):
    others = (
        replace(ONE, reason=Reason.UNKNOWN),
        replace(ONE, source="10.0.0.2"),
        replace(ONE, forwarded_for="192.0.2.1"),
        replace(ONE, name="ci"),
    )
    for each in (ONE, *others):
        requests.add(each, 0.0)
    assert len(lines) == 5


@pytest.mark.slow
def test_a_client_that_makes_up_addresses_gets_no_more_lines_than_there_are_callers(requests, lines):
    for at in range(100_000):
        requests.add(replace(ONE, forwarded_for=str(at)), 0.0)
    assert len(lines) == MOST_CALLERS + 1
    assert lines[-1][0].source == OTHERS
    requests.flush(REST_SECONDS)
    assert lines[-1][1] == 100_000 - MOST_CALLERS - 1
