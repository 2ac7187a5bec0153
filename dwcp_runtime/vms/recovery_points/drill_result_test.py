from datetime import UTC, datetime, timedelta

from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.vms.recovery_points import drill_result
from dwcp_runtime.vms.recovery_points.drill_result import read, save

NOW = datetime(2026, 12, 22, tzinfo=UTC)
MONTHLY = Recovery(drill_days=30)


def due(last, settings, now=NOW + timedelta(2)):
    return drill_result.next_due(last, settings, now)


def test_next_drill_is_due_after_the_interval_or_immediately_after_a_failure(tmp_path):
    def run_drill(days, answered):
        return save(tmp_path, at=NOW + timedelta(days), by="ann", machines=3, answered=answered, seconds=9.0)

    assert (due(read(tmp_path), Recovery()), due(read(tmp_path), MONTHLY) < NOW) == (None, True)
    assert due(run_drill(0, 3), MONTHLY) == NOW + timedelta(30)
    assert due(read(tmp_path), Recovery()) is None
    failed = run_drill(1, 2)
    assert (failed.held, due(read(tmp_path), Recovery())) == (NOW, NOW + timedelta(1))


def test_drill_dated_in_the_future_does_not_postpone_the_next_one(tmp_path):
    ahead = save(tmp_path, at=NOW + timedelta(500), by="ann", machines=3, answered=3, seconds=9.0)
    assert due(ahead, MONTHLY) < NOW
