"""New versions of the API under the real Argo Rollouts: they are judged, take over and are taken back.

And the way between a Deployment and a Rollout, which a live API has to survive.
"""

from __future__ import annotations

import time
import urllib.parse
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from charts_py.contract import names
from charts_py.contract.processes import metrics
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Monitoring, ServiceMesh
from charts_py.contract.settings.workloads import Api, Strategy
from charts_py.resources import namespaces, priority_classes
from charts_py.resources.api import api
from charts_py.resources.api import rollout as api_rollout
from charts_py.resources.mesh import traffic as mesh_traffic
from tests import worker
from tests.doc_examples import examples
from tests.e2e import apply
from tests.e2e.control_plane import ControlPlane
from tests.e2e.fake_metrics_api import MetricsApi
from tests.e2e.json_server import JsonServer
from tests.e2e.kubectl import Kubectl, Object, as_list
from tests.e2e.kwok import nodes, start_nodes
from tests.e2e.region_scenario import Site
from tests.harness.report import CheckError, Report, check_same
from tests.harness.toolchain import BINARIES
from tests.harness.wait import until

PODS = 6
SECONDS = 120
WAVE_SECONDS = 2
"""So long Argo CD waits after a wave. An admission policy needs a part of it until it holds."""
GROUPS = {"argoproj.io", "networking.istio.io"}

LAB = Region(
    environment="lab",
    name="lab-1",
    cluster="lab-1",
    version="3.0.0",
    api=Api(min_replicas=3, max_replicas=20, host="api.lab.example"),
    monitoring=Monitoring(prometheus=True),
    service_mesh=ServiceMesh(enabled=True),
)


@dataclass(kw_only=True)
class Live:
    """A region's API, delivered as Argo CD does: only what has changed, in the order of the waves."""

    cluster: ControlPlane
    prometheus: JsonServer = field(init=False)
    """Played: Argo Rollouts asks it how a new version does."""
    delivered: list[Object] = field(default_factory=list)
    least: int = PODS
    """Fewest ready pods that were ever seen behind the Service."""
    errors: float = 0.0
    """The share of errors that Prometheus tells of."""
    queries: list[str] = field(default_factory=list)
    meanwhile: Callable[[], None] = lambda: None
    """Called at each query."""

    def judge(self, _path: str, body: bytes) -> Object:
        (query,) = urllib.parse.parse_qs(body.decode())["query"]
        self.queries.append(query)
        self.meanwhile()
        value = self.errors if metrics.HTTP_REQUESTS.name in query else 0.1
        result = [{"metric": {}, "value": [time.time(), str(value)]}]
        return {"status": "success", "data": {"resultType": "vector", "result": result}}

    @property
    def kubectl(self) -> Kubectl:
        return self.cluster.kubectl

    def read(self, plural: str, group: str = "v1") -> list[Object]:
        root = f"apis/{group}" if "/" in group else f"api/{group}"
        items: list[Object] = self.cluster.ask(f"/{root}/namespaces/{names.NAMESPACE}/{plural}")["items"]
        return items

    def deliver(self, strategy: Strategy, version: str) -> None:
        region = replace(LAB, version=version, api=replace(LAB.api, strategy=strategy))
        wanted = _objects(region, f"http://127.0.0.1:{self.prometheus.port}")
        changed = [each for each in wanted if each not in self.delivered]
        for wave in sorted({_wave(each) for each in changed}):
            self._apply([each for each in changed if _wave(each) == wave])
            time.sleep(WAVE_SECONDS)
        gone = {_id(each) for each in self.delivered} - {_id(each) for each in wanted}
        for kind, name in sorted(gone - {("Rollout", names.API)}):
            self.kubectl("delete", kind, name, "-n", names.NAMESPACE)
        self.delivered = wanted

    def _apply(self, objects: list[Object]) -> None:
        # A selector and a list of routes have one owner. The API server knows best whether objects are valid:
        # kubectl would read all its schemas each time.
        words = (
            "--server-side",
            "--force-conflicts",
            "--validate=false",
            "--field-manager=argocd-controller",
        )
        self.kubectl("apply", *words, "-f", "-", stdin=as_list(objects))

    def rollout(self) -> Object:
        return next(iter(self.read("rollouts", "argoproj.io/v1alpha1")), {})

    def versions(self) -> list[str]:
        """Of the ready pods that the Service leads to."""
        ready = {
            endpoint["targetRef"]["name"]
            for each in self.read("endpointslices", "discovery.k8s.io/v1")
            if each["metadata"]["labels"]["kubernetes.io/service-name"] == names.API
            for endpoint in each.get("endpoints") or ()
            if endpoint["conditions"]["ready"]
        }
        return [
            each["spec"]["containers"][0]["image"].rpartition(":")[2]
            for each in self.read("pods")
            if each["metadata"]["name"] in ready
        ]

    def until(self, what: str, holds: Callable[[Object], object]) -> None:
        """Wait until the Rollout is so, and count the pods that serve meanwhile."""

        def look() -> bool:
            self.least = min(self.least, len(self.versions()))
            return bool(holds(self.rollout()))

        def seen() -> str:
            rollout = self.rollout()
            told = {"generation": rollout.get("metadata", {}).get("generation"), **rollout.get("spec", {})}
            return f"{self.versions()}\n{told}\n{rollout.get('status')}"

        until(what, look, seconds=SECONDS, seen=seen)

    def until_runs(self, version: str) -> None:
        self.until(version, lambda found: _is(found, "Healthy") and set(self.versions()) == {version})

    def check_serves(self, version: str) -> None:
        """Only this one, and as many pods as ever all the time. Endpoints follow a Rollout a moment later."""
        self.until(f"only {version} serves", lambda _: set(self.versions()) == {version})
        check_same("pods that served at least", PODS, self.least)

    def weights(self) -> list[int]:
        """Percent of the requests for the old and the new version."""
        (service,) = self.read("virtualservices", "networking.istio.io/v1")
        found = {tuple(each.get("weight", 0) for each in route["route"]) for route in service["spec"]["http"]}
        if len(found) != 1:
            raise CheckError(f"reads and writes are split otherwise: {found}")
        return list(found.pop())


def run_strategies(site: Site, report: Report) -> None:
    with site.supervisor.scope(), ExitStack() as stack:
        up = "strategies: a cluster with Argo Rollouts and an API whose pods roll"
        live = report.make(up, lambda: _start(site, stack))
        if live is None:
            return
        report.played["Prometheus, where Argo Rollouts asks"] = "a share of errors that the test sets"
        steps: tuple[tuple[str, Callable[[Live], None]], ...] = (
            ("a Rollout takes the Deployment's pods over, and as many serve all the time", _to_canary),
            (
                "a canary gets a tenth of the requests, is judged by its own pods, and takes over",
                _good_canary,
            ),
            ("a canary with errors is taken back", _bad_canary),
            ("a blue-green version takes over at once", _good_blue_green),
            ("one with errors gives the requests back to the old pods", _bad_blue_green),
            ("back to rolling as the page says, and as many pods serve all the time", _to_rolling),
        )
        before = up
        for name, act in steps:
            report.step(f"strategies: {name}", partial(act, live), needs=before)
            before = f"strategies: {name}"


def _start(site: Site, stack: ExitStack) -> Live:
    cluster = site.start_cluster("strategies")
    definitions = site.third_party(GROUPS)
    # Argo CD's kinds are of the same group, and larger than all others.
    needed = [
        each for each in definitions.of_groups(GROUPS) if not each["metadata"]["name"].startswith("app")
    ]
    apply.apply_definitions(cluster.kubectl, needed)
    start_nodes(site.supervisor, cluster, nodes("lab-1", ["lab-1a"]))
    stack.enter_context(MetricsApi.served(cluster))
    live = Live(cluster=cluster)
    live.prometheus = stack.enter_context(JsonServer(live.judge))
    _start_rollouts(site, cluster)
    live.deliver("rolling", "3.0.0")
    cluster.kubectl("scale", "deployment", names.API, "-n", names.NAMESPACE, f"--replicas={PODS}")
    until("the API is up", lambda: len(live.versions()) == PODS, seconds=SECONDS)
    return live


def _start_rollouts(site: Site, cluster: ControlPlane) -> None:
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "argo-rollouts"}}
    cluster.kubectl.apply([namespace])
    site.supervisor.start(
        "rollouts-controller",
        [
            BINARIES / "rollouts-controller",
            f"--kubeconfig={cluster.kubeconfig}",
            "--leader-elect=false",
            f"--metricsPort={worker.port()}",
            f"--healthzPort={worker.port()}",
        ],
    )


def _objects(region: Region, prometheus: str) -> list[Object]:
    """The region's API, in which minutes are seconds."""
    made: list[Any] = [
        *namespaces.manifests(region),
        *priority_classes.manifests(region),
        *api.manifests(region),
        *mesh_traffic.manifests(region),
    ]
    for each in made:
        if each["kind"] in ("Deployment", "Rollout"):
            each["spec"]["minReadySeconds"] = 1
        if each["kind"] == "AnalysisTemplate":
            for metric in each["spec"]["metrics"]:
                del metric["initialDelay"]
                metric["interval"] = "1s"
                metric["provider"]["prometheus"]["address"] = prometheus
    return made


def _to_canary(live: Live) -> None:
    live.deliver("canary", "3.0.0")
    live.until(
        "the Rollout is healthy", lambda found: _is(found, "Healthy") and found["spec"]["replicas"] == PODS
    )
    live.until("the Deployment has no pods", lambda _: _replicas(live) == 0)
    live.check_serves("3.0.0")


def _good_canary(live: Live) -> None:
    seen: list[list[int]] = []
    live.queries.clear()
    live.meanwhile = lambda: seen.append(live.weights())
    live.deliver("canary", "3.1.0")
    live.until_runs("3.1.0")
    live.meanwhile = lambda: None
    check_same(
        "weights while it was judged", [[90, 10]], [list(each) for each in {tuple(each) for each in seen}]
    )
    check_same("weights at the end", [100, 0], live.weights())
    new = live.rollout()["status"]["stableRS"]
    if not all(f'pod=~"{names.API}-{new}-.+"' in query for query in live.queries):
        raise CheckError(f"not only pods of {new} were asked for: {live.queries}")


def _bad_canary(live: Live) -> None:
    live.errors = 0.5
    live.deliver("canary", "3.2.0")
    live.until("version 3.2.0 is taken back", lambda found: _is(found, "Degraded"))
    live.until("3.1.0 gets all requests again", lambda _: live.weights() == [100, 0])
    live.check_serves("3.1.0")


def _good_blue_green(live: Live) -> None:
    live.errors = 0
    live.deliver("blueGreen", "3.3.0")
    live.until_runs("3.3.0")


def _bad_blue_green(live: Live) -> None:
    live.errors = 0.5
    served: set[str] = set()
    live.meanwhile = lambda: served.update(live.versions())
    live.deliver("blueGreen", "3.4.0")
    live.until("version 3.4.0 is taken back", lambda found: _is(found, "Degraded"))
    live.meanwhile = lambda: None
    check_same("versions that served while it was judged", {"3.4.0"}, served)
    live.check_serves("3.3.0")


def _to_rolling(live: Live) -> None:
    live.errors = 0
    live.deliver("rolling", "3.5.0")
    (script,) = examples("docs/guides/upgrade-and-rollback.md", "--cascade=orphan")
    live.kubectl.shell(script)
    live.until("the Deployment's pods serve alone", lambda _: live.versions() == ["3.5.0"] * PODS)
    check_same("pods that served at least", PODS, live.least)
    check_same("label that only Argo Rollouts sets", None, _selector(live).get(api_rollout.HASH))


def _is(rollout: Object, phase: str) -> bool:
    status = rollout.get("status", {})
    observed = status.get("observedGeneration") == str(rollout.get("metadata", {}).get("generation"))
    return bool(observed and status.get("phase") == phase)


def _replicas(live: Live) -> int:
    (found,) = live.read("deployments", "apps/v1")
    return int(found["status"].get("replicas", 0))


def _selector(live: Live) -> dict[str, str]:
    (found,) = (each for each in live.read("services") if each["metadata"]["name"] == names.API)
    selector: dict[str, str] = found["spec"]["selector"]
    return selector


def _wave(item: Object) -> int:
    return int(item["metadata"]["annotations"]["argocd.argoproj.io/sync-wave"])


def _id(item: Object) -> tuple[str, str]:
    return item["kind"], item["metadata"]["name"]
