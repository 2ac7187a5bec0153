"""The runtime's clients and servers behind Envoy, which is configured without istiod."""

import asyncio
import http.client
import json
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from aiohttp import web

from charts_py.resources.mesh import proxy_timeouts
from charts_py.resources.mesh.routes import RETRY_IF_UNSENT
from dwcp_runtime.api.serving.send_queues import SIDECAR_INBOUND_PORT
from dwcp_runtime.consensus_client import ConsensusClient, UnknownOutcomeError
from tests.acp.network import unsupported_reason
from tests.fakes.http_server import serve_app
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN
from tests.harness.processes import Supervisor
from tests.harness.wait import is_listening, responds_ok
from tests.istio import envoy
from tests.istio.mesh import regions
from tests.istio.proxies import private_network

pytestmark = [
    pytest.mark.long(seconds=30),
    pytest.mark.skipif(not envoy.is_downloaded(), reason="needs Envoy: run `python -m tests.istio.envoy`"),
]

FILTERS = "type.googleapis.com/envoy.extensions.filters"
DEFAULT_SETTINGS = {"@type": f"{FILTERS}.network.http_connection_manager.v3.HttpConnectionManager"}
API_PORT, OUTBOUND_PORT = 8080, 15001
MIB = 1 << 20


@pytest.fixture
def supervisor():
    if reason := unsupported_reason():
        pytest.skip(reason)
    with private_network(), Supervisor() as processes:
        yield processes


def loopback(port):
    return {"address": {"socket_address": {"address": "127.0.0.1", "port_value": port}}}


def start_envoy(supervisor, port, server_port, settings=DEFAULT_SETTINGS):
    forward = {"cluster": "server", "timeout": "0s", "retry_policy": {"retry_on": RETRY_IF_UNSENT}}
    host = {"name": "server", "domains": ["*"], "routes": [{"match": {"prefix": "/"}, "route": forward}]}
    router = {"name": "router", "typed_config": {"@type": f"{FILTERS}.http.router.v3.Router"}}
    manager = {
        **settings,
        "stat_prefix": "test",
        "route_config": {"virtual_hosts": [host]},
        "http_filters": [router],
    }
    listener = {**loopback(port), "filter_chains": [{"filters": [{"name": "http", "typed_config": manager}]}]}
    locality = {"lb_endpoints": [{"endpoint": loopback(server_port)}]}
    cluster = {"name": "server", "load_assignment": {"cluster_name": "server", "endpoints": [locality]}}
    config = json.dumps({"static_resources": {"listeners": [listener], "clusters": [cluster]}})
    command = [envoy.ENVOY, "--disable-hot-restart", "--concurrency", "1", "--config-yaml", config]
    process = supervisor.start(f"envoy-{port}", command)
    supervisor.wait_ready(process, lambda: is_listening(port))
    return process


def start_api(supervisor):
    tokens = supervisor.directory / "tokens"
    tokens.mkdir()
    (tokens / "ann").write_text(ADMIN.line)
    addresses = ("--listen", f"127.0.0.1:{API_PORT}", "--store", f"127.0.0.1:{OUTBOUND_PORT}")
    absent = ("--agents", "none", "--consensus", "127.0.0.1:9")
    process = supervisor.start_runtime("api", "api", "--tokens", tokens, *addresses, *absent)
    supervisor.wait_ready(process, lambda: responds_ok(f"http://127.0.0.1:{API_PORT}/ready"))
    return process


def download_slowly(name, on_start):
    """Read in bursts, with pauses that exceed Envoy's default timeout for a closing connection."""
    with closing(http.client.HTTPConnection("127.0.0.1", SIDECAR_INBOUND_PORT, timeout=60)) as connection:
        headers = {"Authorization": f"Bearer {ADMIN.token}", "Connection": "close"}
        connection.request("GET", f"/v1/images/{name}/content", headers=headers)
        response = connection.getresponse()
        on_start()
        content = b""
        while chunk := response.read(MIB):
            content += chunk
            time.sleep(1.3)
        return content


def test_write_whose_response_is_lost_is_sent_once_and_has_an_unknown_outcome(supervisor):
    received = []

    async def crash_after_commit(request):
        received.append(await request.read())
        request.transport.abort()
        return web.Response()

    async def write():
        member = web.Application()
        member.router.add_post("/{path:.*}", crash_after_commit)
        async with (
            serve_app(member) as port,
            ConsensusClient([f"http://127.0.0.1:{OUTBOUND_PORT}"]) as client,
        ):
            start_envoy(supervisor, OUTBOUND_PORT, port)
            await client.put("a", b"1")

    with pytest.raises(UnknownOutcomeError, match="HTTP status 503"):
        asyncio.run(write())
    assert len(received) == 1


def test_slow_downloads_with_connection_close_are_complete_although_the_api_pod_terminates(
    supervisor, tmp_path
):
    # The size determines how much Envoy still holds when the response ends.
    images = {f"{size}.img": os.urandom(size * MIB // 2) for size in range(20, 26)}
    for name, content in images.items():
        (tmp_path / name).write_bytes(content)
    sidecar_filter, _ = proxy_timeouts.manifests(regions()["production/us-east-1"])
    settings = sidecar_filter["spec"]["configPatches"][0]["patch"]["value"]["typed_config"]
    sidecar = start_envoy(supervisor, SIDECAR_INBOUND_PORT, API_PORT, settings)
    api = start_api(supervisor)
    all_started = threading.Barrier(len(images) + 1, timeout=60)

    def download_during_termination():
        with ThreadPoolExecutor(len(images)) as pool:
            downloads = {name: pool.submit(download_slowly, name, all_started.wait) for name in images}
            all_started.wait()
            api.handle.send_signal(signal.SIGTERM)
            assert api.handle.wait(120) == 0
            # Istio's agent kills a native sidecar as soon as the pod's containers have exited.
            sidecar.handle.kill()
        return [name for name in images if downloads[name].result() != images[name]]

    async def incomplete_downloads():
        async with node_agent(tmp_path, token=None) as store_port:
            start_envoy(supervisor, OUTBOUND_PORT, store_port)
            return await asyncio.to_thread(download_during_termination)

    assert asyncio.run(incomplete_downloads()) == []
