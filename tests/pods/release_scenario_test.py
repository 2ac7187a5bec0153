import time

import pytest

from tests.e2e.json_server import JsonServer
from tests.harness.report import CheckError
from tests.pods.release_scenario import request_load


def test_request_load_fails_on_a_single_failed_request():
    responses = iter([{"a": 1}] * 5 + [None])
    with (
        JsonServer(lambda path, body: next(responses, {"a": 1})) as server,
        pytest.raises(CheckError, match="1 times 404"),
        request_load(f"http://127.0.0.1:{server.port}/", "token"),
    ):
        time.sleep(0.3)
