"""Each dashboard is valid under Grafana's schema, and each query returns data from a real Prometheus."""

import asyncio
import json
import math
import os
import re
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import trustme
from aiohttp import web

from charts_py.contract import names
from charts_py.contract.settings.platform import Dashboards, Monitoring, Prices
from charts_py.resources.dashboards import config_maps
from charts_py.resources.monitoring import monitoring
from charts_py.resources.monitoring.service_levels import remaining_api_budget
from dwcp_runtime.consensus.conftest import LAB_METRICS_PORT
from tests import worker
from tests.dwcp.proxy import Proxy, proxied
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.http_server import serve_app
from tests.fakes.key_client import put
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import STORE_TOKEN, catch_all_app
from tests.harness.wait import wait_until
from tests.lab import lab as small_region
from tests.observe import cluster_metrics
from tests.observe import region as real_region
from tests.observe.prometheus import Prometheus, Targets, scraping
from tests.operator.fake_region import running_operator, simulated_region
from tests.repository import ROOT, run_program

REGION = small_region(
    monitoring=Monitoring(prometheus=True),
    dashboards=Dashboards(prices=Prices(cpu="20", memory="3", volumes="0.10")),
)
DASHBOARDS: dict[str, Any] = {
    name.removesuffix(".json"): json.loads(content)
    for config_map in config_maps.manifests(REGION)
    for name, content in config_map["data"].items()
}


def check(*paths: Path) -> subprocess.CompletedProcess[str]:
    program = ROOT / ".novacron" / "bin" / "dashboards"
    if not program.is_file():
        pytest.fail(f"{program} is missing; run `python tools/build.py dashboards`", pytrace=False)
    return run_program(program, *paths)


@pytest.mark.validator
def test_every_dashboard_is_valid_under_the_grafana_schema(tmp_path: Path) -> None:
    for name, board in DASHBOARDS.items():
        (tmp_path / name).write_text(json.dumps(board))
    result = check(*tmp_path.iterdir())
    assert result.returncode == 0, result.stderr


@pytest.mark.parametrize("level", ["dashboard", "panel", "options", "query"])
@pytest.mark.validator
def test_grafana_schema_rejects_an_unknown_field(tmp_path: Path, level: str) -> None:
    board = json.loads(json.dumps(DASHBOARDS["novacron-api"]))
    panel = board["panels"][0]
    {"dashboard": board, "panel": panel, "options": panel["options"], "query": panel["targets"][0]}[level][
        "tilte"
    ] = "x"
    (tmp_path / "board").write_text(json.dumps(board))
    result = check(tmp_path / "board")
    assert result.returncode == 1
    assert "tilte" in result.stderr


@dataclass(frozen=True, kw_only=True)
class PanelQuery:
    board: str
    panel: dict[str, Any]
    expression: str
    legend: str

    def __str__(self) -> str:
        return f"{self.board}: {self.panel['title']} [{self.legend}] {self.expression}"

    def run(self, prometheus: Prometheus, since: float) -> list[tuple[dict[str, str], float]]:
        """Return the labels and the last finite value of each series that has one."""
        if self.panel["type"] == "timeseries":
            series = prometheus.query_range(since, time.time(), self.expression)
        else:
            series = [{**each, "values": [each["value"]]} for each in prometheus.query(self.expression)]
        return [
            (each["metric"], numbers[-1])
            for each in series
            if (numbers := [float(n) for _, n in each["values"] if math.isfinite(float(n))])
        ]


def panel_queries() -> Iterator[PanelQuery]:
    for name, board in DASHBOARDS.items():
        for panel in board["panels"]:
            for target in panel["targets"]:
                expression = target["expr"].replace("$__rate_interval", "10s")
                assert "$__" not in expression
                yield PanelQuery(
                    board=name, panel=panel, expression=expression, legend=target["legendFormat"]
                )


@pytest.fixture
def lab_kind() -> type[CertifiedLab]:
    return CertifiedLab


@pytest.mark.long(seconds=60)
def test_every_dashboard_query_returns_data_from_real_processes(lab: CertifiedLab, tmp_path: Path) -> None:
    async def scenario() -> None:
        exporter = serve_app(catch_all_app(lambda: web.Response(text=cluster_metrics.text())))
        async with simulated_region(tmp_path / "account") as fake_region, proxied(0) as proxy:
            await fake_region.deliver()
            metrics = worker.port()
            async with running_operator(fake_region, metrics_port=metrics), exporter as cluster:
                others = {names.OPERATOR: {"operator-0": metrics}, "kube-state-metrics": {"ksm": cluster}}
                await asyncio.to_thread(observe, lab, tmp_path, proxy, others)

    (tmp_path / "account").mkdir()
    asyncio.run(scenario())


def observe(lab: CertifiedLab, root: Path, proxy: Proxy, others: dict[str, dict[str, int]]) -> None:
    """Exercise every feature of the region until each query returns data."""
    ca = trustme.CA()
    lab.trust(ca)
    lab.issue(ca, 0, 1, 2)
    lab.start(0, 1, 2)
    lab.wait_for_voters(0, 0, 1, 2)
    (rules,) = (each["spec"] for each in monitoring.manifests(REGION) if each["kind"] == "PrometheusRule")
    with real_region.managed_region(root) as processes:
        proxy.target = processes.remote.port
        PointStore(processes.remote.data).seal()
        processes.start(f"{lab.net}.1:9090", proxy.port)
        targets: Targets = {
            names.API: {"api-0": f"127.0.0.1:{processes.api_metrics}"},
            names.DWCP: {
                "agent-0": f"127.0.0.1:{processes.local.admin}",
                "agent-1": f"127.0.0.1:{processes.remote.admin}",
            },
            names.CONSENSUS: {f"lab-{n}": f"{lab.net}.{n + 1}:{LAB_METRICS_PORT}" for n in range(3)},
            **{job: {pod: f"127.0.0.1:{port}" for pod, port in pods.items()} for job, pods in others.items()},
        }
        with scraping(root / "prometheus", targets, rules) as prometheus:
            started_at = time.time()
            number = sum(map(len, targets.values()))
            wait_until("every target is up", lambda: len(prometheus.query("up == 1")) == number)
            real_region.request_json(f"{lab.agent_url(0)}/v1/snapshots", {})
            (budget,) = (each for each in panel_queries() if each.expression == remaining_api_budget())
            pending = [each for each in panel_queries() if each != budget]
            deadline = time.monotonic() + real_region.TIMEOUT_SECONDS
            number = 0
            while pending and time.monotonic() < deadline:
                put(lab, number % 3, f"key{number}", b"value")
                processes.api_request("/v1/region")
                if number % 5 == 0:
                    transfer(processes, proxy, f"disk{number}.img")
                number += 1
                pending = [each for each in pending if not has_data(each, prometheus, started_at)]
            assert not pending, "\n".join(map(str, pending)) + processes.log()[-2000:]
            assert not has_data(budget, prometheus, started_at), "the error budget needs 30 days of data"
            check_costs(prometheus)


def has_data(query: PanelQuery, prometheus: Prometheus, since: float) -> bool:
    """Return whether the query has a result, and assert that the result has the labels in its legend."""
    series = query.run(prometheus, since)
    for label in re.findall(r"{{(\w+)}}", query.legend):
        # Prometheus drops empty labels, and a successful transfer has an empty `code`.
        assert not series or any(label in labels for labels, _ in series) or label == "code", query
    return bool(series)


def transfer(processes: real_region.Region, proxy: Proxy, name: str) -> None:
    """Run a transfer that the proxy stalls for longer than the scrape interval."""
    with (processes.local.data / name).open("wb") as file:
        file.truncate(1 << 20)
        # Incompressible data causes traffic, without which packet loss cannot be measured.
        file.write(os.urandom(32 << 20))
    before = proxy.up
    request = {"path": name, "name": name, "peer": "lab-2"}
    created = real_region.request_json(
        f"{processes.local.url}/transfers", request, Authorization=f"Bearer {STORE_TOKEN}"
    )
    assert created, processes.log()
    deadline = time.monotonic() + real_region.TIMEOUT_SECONDS
    while proxy.up < before + (1 << 16):
        assert time.monotonic() < deadline, "the transfer did not start"
        time.sleep(0.002)
    for passage in proxy.open():
        passage.stalled = True
    time.sleep(1.5)
    for passage in proxy.open():
        passage.stalled = False
    finished = wait_until(
        "the transfer ends",
        lambda: (
            (
                (now := real_region.request_json(f"{processes.local.url}/transfers/{created['id']}"))["state"]
                in ("done", "failed")
                and now
            )
            or None
        ),
    )
    assert finished["state"] == "done", finished


def check_costs(prometheus: Prometheus) -> None:
    """Check the cost panels.

    There are two API pods with 2 cores and 4 GiB each, one member with 1 core, 2 GiB and a 100 GiB volume,
    and an unmounted 50 GiB volume.
    """
    panels = {
        each.panel["title"]: {labels.get("workload", each.legend): value for labels, value in series}
        for each in panel_queries()
        if each.board == "novacron-cost" and (series := each.run(prometheus, time.time() - 3))
    }
    assert panels["Monthly cost by workload"] == pytest.approx(
        {
            "novacron-api": 4 * 20 + 8 * 3,
            "novacron-consensus": 1 * 20 + 2 * 3 + 100 * 0.1,
            "data-novacron-consensus-4 (no pod)": 50 * 0.1,
        }
    )
    assert panels["Monthly cost at the current size"] == pytest.approx({"per month": 145})
