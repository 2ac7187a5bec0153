import os

from charts_py.contract import names
from charts_py.contract.processes.metrics import METRICS
from dwcp_runtime.api.auth.token_directory import TokenDirectory
from dwcp_runtime.api.serving.shared_metrics import SharedMetrics
from dwcp_runtime.process import metrics
from tests.fakes.api_metrics import scrape


def test_scrape_reports_the_sum_over_all_processes():
    shared = SharedMetrics(2)
    child = os.fork()
    if not child:
        shared.for_process(1).record_response("GET", 200, 0.002)
        os._exit(0)
    os.waitpid(child, 0)
    shared.for_process(0).record_response("GET", 200, 0.3)
    shared.for_process(0).record_response("GET", 503, 60.0)
    samples = scrape(shared)
    assert samples['http_requests_total{code="200",method="GET"}'] == 2
    assert samples['http_requests_total{code="503",method="GET"}'] == 1
    assert samples['http_request_duration_seconds_bucket{le="0.0025",method="GET"}'] == 1
    assert samples['http_request_duration_seconds_bucket{le="0.5",method="GET"}'] == 2
    assert samples['http_request_duration_seconds_count{method="GET"}'] == 3
    assert round(samples['http_request_duration_seconds_sum{method="GET"}'], 3) == 60.302


def test_autoscaler_series_exists_before_the_first_request():
    assert scrape(SharedMetrics(1))['http_requests_total{code="200",method="GET"}'] == 0


def test_every_declared_api_metric_is_exported():
    text = metrics.exposition(metrics.registry(SharedMetrics(1), TokenDirectory(None))).decode()
    api_metrics = [each.name for each in METRICS if each.app == names.API]
    missing = [name for name in api_metrics if f"# HELP {name} " not in text]
    assert not missing, "export them in `collect`, in dwcp_runtime/api/serving/shared_metrics.py"
