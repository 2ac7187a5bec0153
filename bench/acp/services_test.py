import pytest

from bench.acp.services import Workload, WorkloadResult, section
from bench.load import LoadResult


@pytest.mark.parametrize(("seconds", "label"), [(0.2, "reached"), (0.5, "MISSED")])
def test_bulk_read_may_take_twice_as_long_as_with_etcd_client(seconds, label):
    ours, theirs = (LoadResult(succeeded=10, rate=1 / p50, p50=p50, p99=1.0) for p50 in (seconds, 0.1))
    read, renewal = (Workload("x", 1, method, "", "", ()) for method in ("GET", "PUT"))
    (verdict,) = section([WorkloadResult(each, [ours], [theirs]) for each in (renewal, read)], []).verdicts
    assert verdict.label == label
