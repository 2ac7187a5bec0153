import pytest

from bench.load import LoadResult, median, parse_benchmark, parse_http
from bench.measure import MeasureError

SHORT_RUN_OUTPUT = """
Summary:
  Total:	0.641407254 secs.
  Slowest:	0.060748705 secs.
  Requests/sec:	155.90718592028895

Latency distribution:
  50% in 0.003540564 secs.
  95% in 0.018715893 secs.
"""


def test_etcd_benchmark_output_is_parsed():
    text = SHORT_RUN_OUTPUT + "  99% in 0.0601 secs.\n  99.9% in 9.0 secs.\n"
    result = parse_benchmark(text, 100)
    assert result == LoadResult(succeeded=100, rate=155.90718592028895, p50=0.003540564, p99=0.0601)


def test_slowest_request_is_the_p99_of_a_short_run():
    assert parse_benchmark(SHORT_RUN_OUTPUT, 10).p99 == 0.060748705


def test_etcd_benchmark_errors_count_as_failed_requests():
    text = SHORT_RUN_OUTPUT + "\nError distribution:\n  [3]\trpc error: code = Unavailable\n"
    result = parse_benchmark(text, 100)
    assert (result.succeeded, result.failed) == (97, 3)


def test_output_without_results_raises_an_error_that_quotes_it():
    with pytest.raises(MeasureError, match="no such host"):
        parse_benchmark("dial: no such host", 10)


def test_http_load_without_a_successful_request_reports_the_failures():
    text = '{"answered": 0, "seconds": 1, "p50_s": 0, "p99_s": 0, "failures": {"EOF": 2}}'
    with pytest.raises(MeasureError, match="EOF"):
        parse_http(text)


def test_median_is_taken_per_value_and_failures_are_summed():
    loads = [LoadResult(succeeded=n, rate=n, p50=n, p99=10 - n, failed=n) for n in (1, 2, 9)]
    assert median(loads) == LoadResult(succeeded=2, rate=2, p50=2, p99=8, failed=12)
