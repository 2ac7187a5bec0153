import math
from dataclasses import replace

import pytest

from dwcp_runtime.api.auth.refused_requests import (
    LOG_INTERVAL_SECONDS,
    MAX_CALLERS,
    OTHERS,
    RefusalLog,
    RefusalReason,
    RefusedRequest,
)

REFUSAL = RefusedRequest(reason=RefusalReason.NO_TOKEN, source="10.0.0.1", path="/v1/region")


@pytest.fixture
def lines():
    return []


@pytest.fixture
def refusal_log(lines):
    return RefusalLog(lambda refused, count: lines.append((refused, count)))


def test_first_refusal_is_logged_immediately_and_repeats_are_summarized(refusal_log, lines):
    refusal_log.add(REFUSAL, 0.0)
    newest = replace(REFUSAL, path="/v1/images")
    for index in range(1, 500):
        refusal_log.add(newest, float(index))
    refusal_log.flush(LOG_INTERVAL_SECONDS - 1)
    assert lines == [(REFUSAL, 1)]
    for _ in range(2):
        refusal_log.flush(LOG_INTERVAL_SECONDS)
    assert lines == [(REFUSAL, 1), (newest, 499)]
    refusal_log.flush(2 * LOG_INTERVAL_SECONDS)
    refusal_log.add(REFUSAL, 2 * LOG_INTERVAL_SECONDS)
    refusal_log.add(newest, 2 * LOG_INTERVAL_SECONDS)
    # The flush at process exit logs all pending counts.
    refusal_log.flush(math.inf)
    assert lines[2:] == [(REFUSAL, 1), (newest, 1)]


def test_each_reason_source_and_name_is_logged_separately(refusal_log, lines):
    others = (
        replace(REFUSAL, reason=RefusalReason.UNKNOWN),
        replace(REFUSAL, source="10.0.0.2"),
        replace(REFUSAL, forwarded_for="192.0.2.1"),
        replace(REFUSAL, name="ci"),
    )
    for each in (REFUSAL, *others):
        refusal_log.add(each, 0.0)
    assert len(lines) == 5


@pytest.mark.slow
def test_forged_addresses_cannot_log_more_lines_than_the_caller_limit(refusal_log, lines):
    for index in range(100_000):
        refusal_log.add(replace(REFUSAL, forwarded_for=str(index)), 0.0)
    assert len(lines) == MAX_CALLERS + 1
    assert lines[-1][0].source == OTHERS
    refusal_log.flush(LOG_INTERVAL_SECONDS)
    assert lines[-1][1] == 100_000 - MAX_CALLERS - 1
