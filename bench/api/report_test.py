from bench.api.report import Comparison, verdict
from bench.load import LoadResult


def comparison(ours: float, *, failed: int = 0) -> Comparison:
    loads = (LoadResult(succeeded=1, rate=rate, p50=0.001, p99=0.002, failed=failed) for rate in (ours, 100))
    return Comparison(16, *loads)


def test_goal_needs_half_the_bare_rate_at_every_concurrency_and_no_failures():
    assert verdict([comparison(50), comparison(90)]).reached
    assert not verdict([comparison(49), comparison(90)]).reached
    assert not verdict([comparison(90, failed=1)]).reached
