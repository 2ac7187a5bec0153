from datetime import UTC, datetime, timedelta

from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.vms.recovery_points import drill_result
from dwcp_runtime.vms.recovery_points.drill_result import note, read

NOW = datetime(2026, 12, 22, tzinfo=UTC)
MONTHLY = Recovery(drill_days=30)


def due(last, wanted, now=NOW + timedelta(2)):
    return drill_result.due(last, wanted, now)


def test_the_next_drill_is_due_after_the_days_that_are_wanted_and_at_once_after_one_that_failed(tmp_path):
    def held(days, answered):
        return note(tmp_path, at=NOW + timedelta(days), by="ann", machines=3, answered=answered, seconds=9.0)

    assert (due(read(tmp_path), Recovery()), due(read(tmp_path), MONTHLY) < NOW) == (None, True)
    assert due(held(0, 3), MONTHLY) == NOW + timedelta(30)
    assert due(read(tmp_path), Recovery()) is None
    failed = held(1, 2)
    assert (failed.held, due(read(tmp_path), Recovery())) == (NOW, NOW + timedelta(1))


def test_a_drill_that_a_wrong_clock_has_dated_puts_off_no_other(tmp_path):
    ahead = note(tmp_path, at=NOW + timedelta(500), by="ann", machines=3, answered=3, seconds=9.0)
    assert due(ahead, MONTHLY) < NOW
