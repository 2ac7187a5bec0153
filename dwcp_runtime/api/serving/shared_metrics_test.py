import os

from charts_py.contract import names
from charts_py.contract.processes.metrics import METRICS
from dwcp_runtime.api.auth.token_directory import TokenFolder
from dwcp_runtime.api.serving.shared_metrics import Board
from dwcp_runtime.process import metrics


def scraped(board):
    lines = metrics.exposition(metrics.registry(board)).decode().splitlines()
    return {
        name: float(value) for name, _, value in (line.rpartition(" ") for line in lines) if name[0] != "#"
    }


def test_whichever_process_is_scraped_tells_what_all_have_answered():
    board = Board(2)
    child = os.fork()
    if not child:
        board.part(1).answered("GET", 200, 0.002)
        os._exit(0)
    os.waitpid(child, 0)
    board.part(0).answered("GET", 200, 0.3)
    board.part(0).answered("GET", 503, 60.0)
    told = scraped(board)
    assert told['http_requests_total{code="200",method="GET"}'] == 2
    assert told['http_requests_total{code="503",method="GET"}'] == 1
    assert told['http_request_duration_seconds_bucket{le="0.0025",method="GET"}'] == 1
    assert told['http_request_duration_seconds_bucket{le="0.5",method="GET"}'] == 2
    assert told['http_request_duration_seconds_count{method="GET"}'] == 3
    assert round(told['http_request_duration_seconds_sum{method="GET"}'], 3) == 60.302


def test_the_series_that_the_autoscaler_reads_is_there_before_the_first_request():
    assert scraped(Board(1))['http_requests_total{code="200",method="GET"}'] == 0


def test_every_metric_of_the_api_is_told():
    text = metrics.exposition(metrics.registry(Board(1), TokenFolder(None))).decode()
    ours = [each.name for each in METRICS if each.app == names.API]
    missing = [name for name in ours if f"# HELP {name} " not in text]
    assert not missing, (
        "say in Board.collect, in dwcp_runtime/api/serving/shared_metrics.py, what they are now"
    )
