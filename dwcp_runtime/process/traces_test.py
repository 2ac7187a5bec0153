import timeit

import pytest

from dwcp_runtime.process import traced_requests, traces
from dwcp_runtime.process.spans import SHUTDOWN_TIMEOUT_SECONDS
from tests import worker
from tests.fakes.collector import collecting
from tests.fakes.traced_process import PARENT, WORK, run_python

TRACE, SPAN = PARENT.split("-")[1:3]

IMPORTS = """
import sys
from dwcp_runtime.process import traces
import dwcp_runtime.consensus.agent, dwcp_runtime.node_agent.agent
traces.start("novacron-api")
with traces.span("a"):
    traces.outcome({})
print("opentelemetry" in sys.modules)
import dwcp_runtime.api.server
print(any(name.startswith("opentelemetry.sdk") for name in sys.modules))
"""


@pytest.mark.slow
def test_without_collector_agents_import_no_opentelemetry_and_api_no_sdk():
    assert run_python(IMPORTS).split() == ["False", "False"]


def test_without_collector_span_has_negligible_overhead():
    assert not traces.is_enabled()
    assert traces.span("a") is traces.span("b", {"c": 1})
    assert traces.headers() == {}
    assert traces.context() is None
    assert traced_requests.middlewares() == ()

    def empty_span():
        with traces.span("a"):
            pass

    # Take the best of many runs, because the computer is shared. A request takes a hundred times as long.
    assert min(timeit.repeat(empty_span, number=1000, repeat=50)) / 1000 < 2e-6


@pytest.mark.slow
def test_spans_record_parent_attributes_and_failure():
    with collecting() as collector:
        output = run_python(WORK, OTEL_EXPORTER_OTLP_ENDPOINT=collector.url)
    request, part, remote, alone = map(collector.named, ("request", "part", "there", "alone"))
    assert (request.trace, request.parent, request.service) == (TRACE, SPAN, "here")
    assert output == f"00-{TRACE}-{request.id}-01"
    assert request.attributes == {"method": "GET", "status": 503}
    assert request.failed == "returned status 503"
    assert (part.trace, part.parent, part.failed) == (TRACE, request.id, None)
    assert (remote.trace, remote.parent) == (TRACE, part.id)
    assert remote.seconds == pytest.approx(2.0)
    assert alone.trace != TRACE
    assert alone.parent == ""
    assert "the disk is full" in alone.failed


def test_unreachable_collector_does_not_block_shutdown():
    script = f"import time\n{WORK}\n".replace("traces.stop()", "begin = time.monotonic(); traces.stop()")
    output = run_python(
        f"{script}print(time.monotonic() - begin)",
        OTEL_EXPORTER_OTLP_ENDPOINT=f"http://127.0.0.1:{worker.port()}",
    )
    assert float(output.split()[-1]) < SHUTDOWN_TIMEOUT_SECONDS + 2


@pytest.mark.parametrize(
    ("host", "proxied"),
    [("traces.example", True), ("traces.monitoring.svc", False)],
    ids=["elsewhere", "here"],
)
def test_proxy_is_used_only_for_collector_outside_cluster(host, proxied):
    with collecting() as proxy:
        run_python(WORK, OTEL_EXPORTER_OTLP_ENDPOINT=f"http://{host}:4318", HTTP_PROXY=proxy.url, NO_PROXY="")
    assert bool(proxy.spans) is proxied


UNSAMPLED = f"""
from dwcp_runtime.process import traces
traces.start("here")
with traces.span("request", parent="{PARENT[:-1]}0"):
    print(traces.context())
traces.stop()
"""


def test_unsampled_trace_is_neither_propagated_nor_exported():
    with collecting() as collector:
        assert run_python(UNSAMPLED, OTEL_EXPORTER_OTLP_ENDPOINT=collector.url) == "None"
    assert collector.spans == []
