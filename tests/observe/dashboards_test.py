"""Each dashboard is one by Grafana's schema, and a real Prometheus answers each of its questions."""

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
from dwcp_runtime.consensus.conftest import LAB_METRICS_PORT
from tests import worker
from tests.dwcp.proxy import Proxy, proxied
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.key_client import put
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import answering, served
from tests.lab import lab as small_region
from tests.observe import cluster_metrics
from tests.observe import region as real
from tests.observe.prometheus import Prometheus, Targets, scraping
from tests.operator.fake_region import operator, region
from tests.repository import ROOT, ran

REGION = small_region(
    monitoring=Monitoring(prometheus=True),
    dashboards=Dashboards(prices=Prices(cpu="20", memory="3", volumes="0.10")),
)
BOARDS: dict[str, Any] = {
    name.removesuffix(".json"): json.loads(content)
    for config_map in config_maps.manifests(REGION)
    for name, content in config_map["data"].items()
}


def check(*paths: Path) -> subprocess.CompletedProcess[str]:
    program = ROOT / ".novacron" / "bin" / "dashboards"
    if not program.is_file():
        pytest.fail(f"{program} is missing; run `python tools/build.py dashboards`", pytrace=False)
    return ran(program, *paths)


@pytest.mark.validator
def test_every_dashboard_is_one_by_grafanas_own_schema(tmp_path: Path) -> None:
    for name, board in BOARDS.items():
        (tmp_path / name).write_text(json.dumps(board))
    done = check(*tmp_path.iterdir())
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("place", ["dashboard", "panel", "options", "query"])
@pytest.mark.validator
def test_the_schema_refuses_a_field_that_grafana_does_not_know(tmp_path: Path, place: str) -> None:
    board = json.loads(json.dumps(BOARDS["novacron-api"]))
    panel = board["panels"][0]
    {"dashboard": board, "panel": panel, "options": panel["options"], "query": panel["targets"][0]}[place][
        "tilte"
    ] = "x"
    (tmp_path / "board").write_text(json.dumps(board))
    done = check(tmp_path / "board")
    assert done.returncode == 1
    assert "tilte" in done.stderr


@dataclass(frozen=True, kw_only=True)
class Question:
    board: str
    panel: dict[str, Any]
    expression: str
    legend: str

    def __str__(self) -> str:
        return f"{self.board}: {self.panel['title']} [{self.legend}] {self.expression}"

    def answer(self, prometheus: Prometheus, since: float) -> list[tuple[dict[str, str], float]]:
        """Labels and last value of each series that has one."""
        if self.panel["type"] == "timeseries":
            found = prometheus.since(since, time.time(), self.expression)
        else:
            found = [{**each, "values": [each["value"]]} for each in prometheus.now(self.expression)]
        return [
            (each["metric"], numbers[-1])
            for each in found
            if (numbers := [float(n) for _, n in each["values"] if math.isfinite(float(n))])
        ]


def questions() -> Iterator[Question]:
    for name, board in BOARDS.items():
        for panel in board["panels"]:
            for target in panel["targets"]:
                expression = target["expr"].replace("$__rate_interval", "10s")
                assert "$__" not in expression
                yield Question(board=name, panel=panel, expression=expression, legend=target["legendFormat"])


@pytest.fixture
def lab_kind() -> type[CertifiedLab]:
    return CertifiedLab


@pytest.mark.long(seconds=60)
def test_a_region_of_real_processes_answers_every_question(lab: CertifiedLab, tmp_path: Path) -> None:
    async def whole() -> None:
        exporter = served(answering(lambda: web.Response(text=cluster_metrics.text())))
        async with region(tmp_path / "account") as played, proxied(0) as between:
            await played.deliver()
            metrics = worker.port()
            async with operator(played, metrics_port=metrics), exporter as cluster:
                others = {names.OPERATOR: {"operator-0": metrics}, "kube-state-metrics": {"ksm": cluster}}
                await asyncio.to_thread(observe, lab, tmp_path, between, others)

    (tmp_path / "account").mkdir()
    asyncio.run(whole())


def observe(lab: CertifiedLab, root: Path, between: Proxy, others: dict[str, dict[str, int]]) -> None:
    """Have the region do all that it can do, and ask every question until there is an answer."""
    authority = trustme.CA()
    lab.trust(authority)
    lab.issue(authority, 0, 1, 2)
    lab.start(0, 1, 2)
    lab.voters(0, 0, 1, 2)
    (rules,) = (each["spec"] for each in monitoring.manifests(REGION) if each["kind"] == "PrometheusRule")
    with real.made(root) as here:
        between.target = here.there.port
        PointStore(here.there.data).seal()
        here.start(f"{lab.net}.1:9090", between.port)
        targets: Targets = {
            names.API: {"api-0": f"127.0.0.1:{here.api_metrics}"},
            names.DWCP: {
                "agent-0": f"127.0.0.1:{here.here.admin}",
                "agent-1": f"127.0.0.1:{here.there.admin}",
            },
            names.CONSENSUS: {f"lab-{n}": f"{lab.net}.{n + 1}:{LAB_METRICS_PORT}" for n in range(3)},
            **{job: {pod: f"127.0.0.1:{port}" for pod, port in pods.items()} for job, pods in others.items()},
        }
        with scraping(root / "prometheus", targets, rules) as prometheus:
            began = time.time()
            number = sum(map(len, targets.values()))
            real.until(lambda: len(prometheus.now("up == 1")) == number, "every target answers")
            real.ask(f"{lab.agent(0)}/v1/snapshots", {})
            open_questions = list(questions())
            deadline = time.monotonic() + real.PATIENCE
            number = 0
            while open_questions and time.monotonic() < deadline:
                put(lab, number % 3, f"key{number}", b"value")
                here.ask_api("/v1/region")
                if number % 5 == 0:
                    transfer(here, between, f"disk{number}.img")
                number += 1
                open_questions = [each for each in open_questions if not answered(each, prometheus, began)]
            assert not open_questions, "\n".join(map(str, open_questions)) + here.log()[-2000:]
            costs(prometheus)


def answered(question: Question, prometheus: Prometheus, since: float) -> bool:
    """Whether there is a series, whose labels are those that its name speaks of."""
    found = question.answer(prometheus, since)
    for label in re.findall(r"{{(\w+)}}", question.legend):
        # An empty label is none: a transfer that is done has no code.
        assert not found or any(label in labels for labels, _ in found) or label == "code", question
    return bool(found)


def transfer(here: real.Region, between: Proxy, name: str) -> None:
    """One that is held up on its way for longer than between two scrapes."""
    with (here.here.data / name).open("wb") as file:
        file.truncate(1 << 20)
        # It doesn't compress, so that packets go: without any, nobody knows whether they are lost.
        file.write(os.urandom(32 << 20))
    before = between.up
    order = {"path": name, "name": name, "peer": "lab-2"}
    begun = real.ask(f"{here.here.url}/transfers", order)
    assert begun, here.log()
    end = time.monotonic() + real.PATIENCE
    while between.up < before + (1 << 16):
        assert time.monotonic() < end, "the transfer doesn't begin"
        time.sleep(0.002)
    for passage in between.open():
        passage.held = True
    time.sleep(1.5)
    for passage in between.open():
        passage.held = False
    ended = real.until(
        lambda: (
            (now := real.ask(f"{here.here.url}/transfers/{begun['id']}"))["state"] in ("done", "failed")
            and now
        ),
        "the transfer ends",
    )
    assert ended["state"] == "done", ended


def costs(prometheus: Prometheus) -> None:
    """2 pods of 2 cores and 4 GiB; a member of 1 core, 2 GiB and 100 GiB; 50 GiB that nobody mounts."""
    found = {
        each.panel["title"]: {labels.get("workload", each.legend): value for labels, value in answer}
        for each in questions()
        if each.board == "novacron-cost" and (answer := each.answer(prometheus, time.time() - 3))
    }
    assert found["Monthly cost by workload"] == pytest.approx(
        {
            "novacron-api": 4 * 20 + 8 * 3,
            "novacron-consensus": 1 * 20 + 2 * 3 + 100 * 0.1,
            "data-novacron-consensus-4 (no pod)": 50 * 0.1,
        }
    )
    assert found["Monthly cost at the current size"] == pytest.approx({"per month": 145})
