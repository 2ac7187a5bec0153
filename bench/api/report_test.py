from bench.api.report import Cell, verdict
from bench.load import Load


def cell(ours: float, *, failed: int = 0) -> Cell:
    loads = (Load(answered=1, rate=rate, p50=0.001, p99=0.002, failed=failed) for rate in (ours, 100))
    return Cell(16, *loads)


def test_the_goal_is_reached_where_every_cell_has_half_of_the_bare_rate_and_no_request_fails():
    assert verdict([cell(50), cell(90)]).reached
    assert not verdict([cell(49), cell(90)]).reached
    assert not verdict([cell(90, failed=1)]).reached
