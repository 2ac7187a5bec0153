from itertools import count

from dwcp_runtime.consensus.decisions.hang_detection import (
    BUSY_TIMEOUT_SECONDS,
    IDLE_TIMEOUT_SECONDS,
    RESPONSIVE,
    HangDetector,
)


def restarted_after(detector, work_counters):
    """Poll once a second and return the second at which etcd is restarted, or None if not within an hour."""
    for now, work in zip(range(3600), work_counters, strict=False):
        detector = detector.after_failure(now, work)
        if detector.hang_reason(now):
            return now
    return None


def test_idle_unresponsive_etcd_is_restarted_whether_or_not_it_ever_responded():
    assert restarted_after(RESPONSIVE, [7] * 3600) == IDLE_TIMEOUT_SECONDS
    assert restarted_after(HangDetector(), [7] * 3600) == IDLE_TIMEOUT_SECONDS


def test_busy_etcd_that_has_never_responded_is_not_restarted():
    assert restarted_after(HangDetector(), count()) is None


def test_busy_unresponsive_etcd_is_restarted_after_the_busy_timeout():
    assert restarted_after(RESPONSIVE, count()) == BUSY_TIMEOUT_SECONDS


def test_cpu_starved_etcd_is_not_restarted():
    assert restarted_after(HangDetector(), (second // 15 for second in count())) is None


def test_etcd_with_unknown_activity_counts_as_busy():
    assert restarted_after(RESPONSIVE, [None] * 3600) == BUSY_TIMEOUT_SECONDS
    assert restarted_after(HangDetector(), [None] * 3600) is None


def test_first_failure_after_an_agent_pause_does_not_restart_etcd():
    detector = RESPONSIVE.after_failure(3600.0, 7)
    assert detector.hang_reason(3600.0) is None
