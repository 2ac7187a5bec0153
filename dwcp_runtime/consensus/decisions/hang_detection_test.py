from itertools import count

from dwcp_runtime.consensus.decisions.hang_detection import ANSWERED, BUSY_SECONDS, IDLE_SECONDS, Silence


def restarted_after(silence, works):
    """The second at which it is restarted, asked once a second; None: not within an hour."""
    for now, work in zip(range(3600), works, strict=False):
        silence = silence.unanswered(now, work)
        if silence.hangs(now):
            return now
    return None


def test_a_silent_etcd_that_does_nothing_is_restarted_soon_whether_it_ever_answered_or_not():
    assert restarted_after(ANSWERED, [7] * 3600) == IDLE_SECONDS
    assert restarted_after(Silence(), [7] * 3600) == IDLE_SECONDS


def test_one_that_still_starts_or_waits_for_a_quorum_is_left_alone():
    assert restarted_after(Silence(), count()) is None


def test_one_that_works_has_the_time_to_defragment_its_store_and_not_for_ever():
    assert restarted_after(ANSWERED, count()) == BUSY_SECONDS


def test_one_that_gets_a_little_of_a_busy_processor_is_left_alone():
    assert restarted_after(Silence(), (second // 15 for second in count())) is None


def test_where_nobody_tells_whether_it_works_it_counts_as_working():
    assert restarted_after(ANSWERED, [None] * 3600) == BUSY_SECONDS
    assert restarted_after(Silence(), [None] * 3600) is None


def test_an_agent_that_was_paused_itself_asks_again_before_it_judges():
    silence = ANSWERED.unanswered(3600.0, 7)
    assert silence.hangs(3600.0) is None
