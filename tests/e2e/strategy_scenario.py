"""Test the API's rollout strategies with a real Argo Rollouts: analysis, promotion and rollback.

The scenario also switches between a Deployment and a Rollout, which must not interrupt a running API.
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
from charts_py.contract.argocd.objects import is_never_pruned
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Monitoring, ServiceMesh
from charts_py.contract.settings.workloads import Api, Strategy
from charts_py.resources import namespaces, priority_classes
from charts_py.resources.api import api
from charts_py.resources.api import rollout as api_rollout
from charts_py.resources.mesh import traffic as mesh_traffic
from tests import worker
from tests.docs.doc_examples import examples
from tests.e2e.region_scenario import Suite
from tests.harness import apply
from tests.harness.control_plane import ControlPlane
from tests.harness.fake_metrics_api import FakeMetricsApi
from tests.harness.json_server import JsonServer
from tests.harness.kubectl import Kubectl, Object, as_list
from tests.harness.kwok import nodes, start_nodes
from tests.harness.report import CheckError, Report, check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until

PODS = 6
TIMEOUT_SECONDS = 120
WAVE_DELAY_SECONDS = 2
"""Argo CD waits this long after each sync wave. An admission policy needs part of that time to take
effect.
"""
GROUPS = {"argoproj.io", "networking.istio.io"}

LAB = Region(
    environment="lab",
    name="lab-1",
    cluster="lab-1",
    version="3.7.0",
    api=Api(min_replicas=3, max_replicas=20, host="api.lab.example"),
    monitoring=Monitoring(prometheus=True),
    service_mesh=ServiceMesh(enabled=True),
)


@dataclass(kw_only=True)
class LiveApi:
    """A region's running API, synced as Argo CD would: only changed objects, in sync wave order."""

    cluster: ControlPlane
    prometheus: JsonServer = field(init=False)
    """A fake Prometheus that Argo Rollouts queries to analyze a new version."""
    applied: list[Object] = field(default_factory=list)
    min_ready_pods: int = PODS
    """The lowest number of ready pods observed behind the Service."""
    error_ratio: float = 0.0
    """The error ratio that the fake Prometheus reports."""
    is_scraped: bool = True
    has_data: bool = True
    is_down: bool = False
    queries: list[str] = field(default_factory=list)
    on_query: Callable[[], None] = lambda: None
    """Called on every Prometheus query."""

    def respond_to_query(self, _path: str, body: bytes) -> Object:
        if self.is_down:
            raise ConnectionRefusedError
        (query,) = urllib.parse.parse_qs(body.decode())["query"]
        self.queries.append(query)
        self.on_query()
        value = float(not self.is_scraped) if "absent(" in query else self.error_ratio
        result = [{"metric": {}, "value": [time.time(), str(value)]}] if self.has_data else []
        return {"status": "success", "data": {"resultType": "vector", "result": result}}

    @property
    def kubectl(self) -> Kubectl:
        return self.cluster.kubectl

    def read(self, plural: str, group: str = "v1") -> list[Object]:
        root = f"apis/{group}" if "/" in group else f"api/{group}"
        items: list[Object] = self.cluster.request(f"/{root}/namespaces/{names.NAMESPACE}/{plural}")["items"]
        return items

    def sync(self, strategy: Strategy, version: str) -> None:
        region = replace(LAB, version=version, api=replace(LAB.api, strategy=strategy))
        desired = _objects(region, f"http://127.0.0.1:{self.prometheus.port}")
        changed = [each for each in desired if each not in self.applied]
        for wave in sorted({_wave(each) for each in changed}):
            self._apply([each for each in changed if _wave(each) == wave])
            time.sleep(WAVE_DELAY_SECONDS)
        prunable = {_id(each) for each in self.applied if not is_never_pruned(each)}
        for kind, name in sorted(prunable - {_id(each) for each in desired}):
            self.kubectl("delete", kind, name, "-n", names.NAMESPACE)
        self.applied = desired

    def _apply(self, objects: list[Object]) -> None:
        # Force conflicts, because a selector or a list of routes can have only one owner. Leave validation to
        # the API server, because kubectl would read all of its schemas on every call.
        args = (
            "--server-side",
            "--force-conflicts",
            "--validate=false",
            "--field-manager=argocd-controller",
        )
        self.kubectl("apply", *args, "-f", "-", stdin=as_list(objects))

    def rollout(self) -> Object:
        return next(iter(self.read("rollouts", "argoproj.io/v1alpha1")), {})

    def versions(self) -> list[str]:
        """Return the version of each ready pod behind the Service."""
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

    def wait_for(self, description: str, predicate: Callable[[Object], object]) -> None:
        """Wait until the Rollout satisfies `predicate`, and track the lowest number of ready pods."""

        def probe() -> bool:
            self.min_ready_pods = min(self.min_ready_pods, len(self.versions()))
            return bool(predicate(self.rollout()))

        def details() -> str:
            rollout = self.rollout()
            spec = {"generation": rollout.get("metadata", {}).get("generation"), **rollout.get("spec", {})}
            return f"{self.versions()}\n{spec}\n{rollout.get('status')}"

        wait_until(description, probe, seconds=TIMEOUT_SECONDS, details=details)

    def wait_for_version(self, version: str) -> None:
        self.wait_for(
            version, lambda rollout: _has_phase(rollout, "Healthy") and set(self.versions()) == {version}
        )

    def check_serves(self, version: str) -> None:
        """Check that only this version serves, and that the number of ready pods never dropped.

        This waits first, because the endpoints lag slightly behind the Rollout.
        """
        self.wait_for(f"only {version} serves", lambda _: set(self.versions()) == {version})
        check_equal("minimum number of ready pods", PODS, self.min_ready_pods)

    def weights(self) -> list[int]:
        """Return the percentages of traffic for the old and the new version."""
        services = self.read("virtualservices", "networking.istio.io/v1")
        (service,) = (each for each in services if each["metadata"]["name"] == names.API)
        splits = {
            tuple(each.get("weight", 0) for each in route["route"]) for route in service["spec"]["http"]
        }
        if len(splits) != 1:
            raise CheckError(f"reads and writes have different weights: {splits}")
        return list(splits.pop())


def run_strategies(suite: Suite, report: Report) -> None:
    with suite.supervisor.scope(), ExitStack() as stack:
        setup_step = "strategies: a cluster with Argo Rollouts and an API with rolling updates"
        live = report.step_with_result(setup_step, lambda: _start(suite, stack))
        if live is None:
            return
        report.simulated["Prometheus (for Argo Rollouts)"] = "reports an error ratio that the test sets"
        steps: tuple[tuple[str, Callable[[LiveApi], None]], ...] = (
            ("a Rollout replaces the Deployment without losing capacity", _switch_to_canary),
            (
                "a canary gets 10% of the traffic, is analyzed on its own pods, and is promoted",
                _check_canary_promoted,
            ),
            (
                "a revert to a failed canary is analyzed and rolled back",
                partial(_check_failed_version_fails_again, strategy="canary", stable="3.8.0"),
            ),
            (
                "the documented command promotes a reverted canary that the analysis rejects",
                partial(_check_revert_promoted, strategy="canary", version="3.8.0"),
            ),
            ("a canary with errors is rolled back", _check_canary_rolled_back),
            ("a canary that Prometheus does not scrape is rolled back", _check_unscraped_canary_rolled_back),
            ("a canary is rolled back if Prometheus is down", _check_rolled_back_without_prometheus),
            ("a canary waits until Prometheus has data", _check_canary_waits_for_data),
            ("a blue-green version is promoted in one step", _check_blue_green_promoted),
            (
                "a revert to a failed blue-green version is analyzed and rolled back",
                partial(_check_failed_version_fails_again, strategy="blueGreen", stable="3.10.0"),
            ),
            (
                "the documented command promotes a reverted blue-green version that the analysis rejects",
                partial(_check_revert_promoted, strategy="blueGreen", version="3.10.0"),
            ),
            ("a blue-green version with errors is rolled back", _check_blue_green_rolled_back),
            (
                "a blue-green version is rolled back if Prometheus has no data",
                _check_rolled_back_without_data,
            ),
            ("the documented switch back to rolling updates loses no capacity", _switch_to_rolling),
            ("a second switch to a Rollout loses no capacity", partial(_switch_to_canary, version="3.12.0")),
        )
        previous_step = setup_step
        for name, action in steps:
            report.step(f"strategies: {name}", partial(action, live), needs=previous_step)
            previous_step = f"strategies: {name}"


def _start(suite: Suite, stack: ExitStack) -> LiveApi:
    cluster = suite.start_cluster("strategies")
    crds = suite.load_crds(GROUPS)
    # Skip Argo CD's CRDs. They are in the same API group and are larger than all the others.
    needed = [each for each in crds.in_groups(GROUPS) if not each["metadata"]["name"].startswith("app")]
    apply.apply_crds(cluster.kubectl, needed)
    start_nodes(suite.supervisor, cluster, nodes("lab-1", ["lab-1a"]))
    stack.enter_context(FakeMetricsApi.serving(cluster))
    live = LiveApi(cluster=cluster)
    live.prometheus = stack.enter_context(JsonServer(live.respond_to_query))
    _start_rollouts(suite, cluster)
    live.sync("rolling", "3.7.0")
    cluster.kubectl("scale", "deployment", names.API, "-n", names.NAMESPACE, f"--replicas={PODS}")
    wait_until("the API is up", lambda: len(live.versions()) == PODS, seconds=TIMEOUT_SECONDS)
    return live


def _start_rollouts(suite: Suite, cluster: ControlPlane) -> None:
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "argo-rollouts"}}
    cluster.kubectl.apply([namespace])
    suite.supervisor.start(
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
    """Return the manifests of the region's API, with the delays shortened from minutes to seconds."""
    manifests: list[Any] = [
        *namespaces.manifests(region),
        *priority_classes.manifests(region),
        *api.manifests(region),
        *mesh_traffic.manifests(region),
    ]
    for manifest in manifests:
        if manifest["kind"] in ("Deployment", "Rollout"):
            manifest["spec"]["minReadySeconds"] = 1
        if manifest["kind"] == "AnalysisTemplate":
            for metric in manifest["spec"]["metrics"]:
                del metric["initialDelay"]
                metric["interval"] = "1s"
                # Argo Rollouts always waits ten seconds after an error.
                metric["consecutiveErrorLimit"] = 2
                metric["provider"]["prometheus"]["address"] = prometheus
    return manifests


def _switch_to_canary(live: LiveApi, version: str = "3.7.0") -> None:
    live.sync("canary", version)
    live.wait_for(
        "the Rollout is healthy",
        lambda rollout: _has_phase(rollout, "Healthy") and rollout["spec"]["replicas"] == PODS,
    )
    live.wait_for("the Deployment has no pods", lambda _: _replicas(live) == 0)
    live.check_serves(version)


def _check_canary_promoted(live: LiveApi) -> None:
    observed: list[list[int]] = []
    live.queries.clear()
    live.on_query = lambda: observed.append(live.weights())
    live.sync("canary", "3.8.0")
    live.wait_for_version("3.8.0")
    live.on_query = lambda: None
    check_equal(
        "weights during the analysis", [[90, 10]], [list(each) for each in {tuple(each) for each in observed}]
    )
    check_equal("weights at the end", [100, 0], live.weights())
    new_hash = live.rollout()["status"]["stableRS"]
    for query in live.queries:
        if f'pod=~"{names.API}-{new_hash}-.+"' not in query and names.API_CANARY not in query:
            raise CheckError(f"a query selects neither the pods of {new_hash} nor their Service: {query}")


def _check_failed_version_fails_again(live: LiveApi, strategy: Strategy, stable: str) -> None:
    """Return to a failed version from the stable one, from another failed one, and from a later good one."""
    failed, also_failed, fixed = (f"{stable.rpartition('.')[0]}.{patch}" for patch in (1, 2, 3))
    _release_with_errors(live, strategy, failed, stable=stable)

    live.queries.clear()
    live.sync(strategy, stable)
    live.wait_for_version(stable)
    check_equal("queries during the revert to the stable version", [], live.queries)
    # By default, the pods of a failed version run for another 30 seconds, so this release would find them.
    _release_with_errors(live, strategy, failed, stable=stable)

    _release_with_errors(live, strategy, also_failed, stable=stable)
    _release_with_errors(live, strategy, failed, stable=stable)

    live.error_ratio = 0
    live.sync(strategy, fixed)
    live.wait_for_version(fixed)
    # Even the smallest rollback window would admit the version that was created just before the stable one.
    _release_with_errors(live, strategy, also_failed, stable=fixed)
    _release_with_errors(live, strategy, failed, stable=fixed)


def _release_with_errors(live: LiveApi, strategy: Strategy, version: str, *, stable: str) -> None:
    """Release a version while Prometheus reports errors, and check that a new analysis rolls it back."""
    stable_hash = live.rollout()["status"]["stableRS"]
    earlier_runs = _failed_runs(live)
    live.error_ratio = 0.5
    live.sync(strategy, version)
    live.wait_for(
        f"version {version} is rolled back or promoted",
        lambda rollout: (
            rollout["status"]["stableRS"] != stable_hash
            or (_failed_runs(live) - earlier_runs and _has_phase(rollout, "Degraded"))
        ),
    )
    if live.rollout()["status"]["stableRS"] != stable_hash:
        raise CheckError(f"version {version} replaced the stable version {stable} despite its errors")
    live.check_serves(stable)


def _failed_runs(live: LiveApi) -> set[str]:
    runs = live.read("analysisruns", "argoproj.io/v1alpha1")
    return {run["metadata"]["uid"] for run in runs if run.get("status", {}).get("phase") == "Failed"}


def _check_revert_promoted(live: LiveApi, strategy: Strategy, version: str) -> None:
    """Revert to a good version during an outage that fails its analysis, and promote it manually."""
    (stable,) = set(live.versions())
    _release_with_errors(live, strategy, version, stable=stable)
    (script,) = examples("docs/guides/canary-releases.md", '{"promoteFull":true}')
    live.kubectl.shell(script)
    live.wait_for_version(version)
    live.check_serves(version)


def _check_canary_rolled_back(live: LiveApi) -> None:
    live.error_ratio = 0.5
    live.sync("canary", "3.9.0")
    live.wait_for("version 3.9.0 is rolled back", lambda rollout: _has_phase(rollout, "Degraded"))
    live.wait_for("3.8.0 gets all requests again", lambda _: live.weights() == [100, 0])
    live.check_serves("3.8.0")


def _check_unscraped_canary_rolled_back(live: LiveApi) -> None:
    live.error_ratio = 0
    live.is_scraped = False
    live.sync("canary", "3.9.1")
    live.wait_for(
        "version 3.9.1 is rolled back",
        lambda rollout: _has_phase(rollout, "Degraded") and "scraped-pods" in rollout["status"]["message"],
    )
    live.is_scraped = True
    live.check_serves("3.8.0")


def _check_rolled_back_without_prometheus(live: LiveApi) -> None:
    live.is_down = True
    live.sync("canary", "3.9.2")
    live.wait_for("version 3.9.2 is rolled back", _is_aborted_by_errors)
    live.is_down = False
    live.check_serves("3.8.0")


def _check_canary_waits_for_data(live: LiveApi) -> None:
    live.has_data = False
    live.sync("canary", "3.9.3")
    # The guide quotes this message.
    live.wait_for(
        "a measurement is an error",
        lambda _: "index out of range" in str(live.read("analysisruns", "argoproj.io/v1alpha1")),
    )
    live.has_data = True
    live.wait_for_version("3.9.3")


def _check_rolled_back_without_data(live: LiveApi) -> None:
    live.error_ratio = 0
    live.has_data = False
    live.sync("blueGreen", "3.11.1")
    live.wait_for("version 3.11.1 is rolled back", _is_aborted_by_errors)
    live.has_data = True
    live.check_serves("3.10.0")


def _is_aborted_by_errors(rollout: Object) -> bool:
    return _has_phase(rollout, "Degraded") and "consecutiveErrors" in rollout["status"]["message"]


def _check_blue_green_promoted(live: LiveApi) -> None:
    live.error_ratio = 0
    live.sync("blueGreen", "3.10.0")
    live.wait_for_version("3.10.0")


def _check_blue_green_rolled_back(live: LiveApi) -> None:
    live.error_ratio = 0.5
    served: set[str] = set()
    live.on_query = lambda: served.update(live.versions())
    live.sync("blueGreen", "3.11.0")
    live.wait_for("version 3.11.0 is rolled back", lambda rollout: _has_phase(rollout, "Degraded"))
    live.on_query = lambda: None
    check_equal("versions that served during the analysis", {"3.11.0"}, served)
    live.check_serves("3.10.0")


def _switch_to_rolling(live: LiveApi) -> None:
    live.error_ratio = 0
    live.sync("rolling", "3.12.0")
    (script,) = examples("docs/guides/canary-releases.md", "--cascade=orphan")
    live.kubectl.shell(script)
    live.wait_for("the Deployment's pods serve alone", lambda _: live.versions() == ["3.12.0"] * PODS)
    check_equal("minimum number of ready pods", PODS, live.min_ready_pods)
    check_equal("label that only Argo Rollouts sets", None, _selector(live).get(api_rollout.HASH_LABEL))


def _has_phase(rollout: Object, phase: str) -> bool:
    status = rollout.get("status", {})
    observed = status.get("observedGeneration") == str(rollout.get("metadata", {}).get("generation"))
    return bool(observed and status.get("phase") == phase)


def _replicas(live: LiveApi) -> int:
    (deployment,) = live.read("deployments", "apps/v1")
    return int(deployment["status"].get("replicas", 0))


def _selector(live: LiveApi) -> dict[str, str]:
    (service,) = (each for each in live.read("services") if each["metadata"]["name"] == names.API)
    selector: dict[str, str] = service["spec"]["selector"]
    return selector


def _wave(item: Object) -> int:
    return int(item["metadata"]["annotations"]["argocd.argoproj.io/sync-wave"])


def _id(item: Object) -> tuple[str, str]:
    return item["kind"], item["metadata"]["name"]
