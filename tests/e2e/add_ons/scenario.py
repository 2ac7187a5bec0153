"""Deploy a region to three new clusters in turn, and let its add-ons arrive late and in a random order.

The first cluster also gets a chart that is not built in, which is then upgraded and removed.

Argo CD only polls: the scenario never syncs or refreshes an Application. The first `--seed` sets the orders.
"""

from __future__ import annotations

import base64
import json
import os
import random
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract import names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.labels import INJECT
from charts_py.resources.prerequisites.add_ons import ADD_ONS, AddOn
from charts_py.resources.prerequisites.helm import Chart
from tests.e2e.add_ons.charts import CHART_LABEL, chart_files
from tests.e2e.add_ons.controllers import INJECTED, Controllers, admit
from tests.e2e.history.clusters import load_argo_crds, new_repository
from tests.e2e.region_scenario import Suite
from tests.fakes import scaler_chart
from tests.fakes.source_repositories import write
from tests.fakes.source_server import serve_sources
from tests.harness import argo
from tests.harness.fake_metrics_api import FakeMetricsApi
from tests.harness.json_server import JsonServer
from tests.harness.kubectl import Object, is_ready, run
from tests.harness.kwok import nodes, start_nodes
from tests.harness.region_tree import read_regions
from tests.harness.report import Report, check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until
from tests.repository import Repository

_REGION: Final = "east"
_CORE: Final = names.region_application("lab", _REGION, "core")
_SCALER: Final = names.region_application("lab", _REGION, scaler_chart.NAME)
_ADD_ONS: Final = [each for each in ADD_ONS if each.key in ("certManager", "istio", "prometheus", "velero")]
_CHARTS: Final = [chart for add_on in _ADD_ONS for chart in add_on.charts]


def run_add_ons(suite: Suite, report: Report) -> None:
    report.simulated["Add-on charts"] = "small charts with CRDs, webhooks, a hook and simulated controllers"
    report.simulated["Kubelet"] = "a pod becomes Ready when it has its image and its Secrets"
    with suite.supervisor.scope(), ExitStack() as stack:
        scenario = _LateAddOns(suite, stack)
        first = "add-ons: a new Argo CD installs charts that are published late, and a user's chart"
        report.step(first, scenario.install)
        report.step("add-ons: self-heal reinstalls them in a new cluster", scenario.reinstall, needs=first)
        report.step("add-ons: an administrator installs them late", scenario.install_manually, needs=first)


class _LateAddOns:
    _controllers: Controllers
    _pulled: set[str]
    """The charts whose images the current cluster has, so that their pods can start."""

    def __init__(self, suite: Suite, stack: ExitStack) -> None:
        self._suite = suite
        self._random = random.Random(suite.seeds[0])
        self._git = new_repository(suite, "add-ons")
        self._repository = Repository.copy(self._git.work, with_generated=False, only="lab")
        self._server = stack.enter_context(serve_sources(suite.supervisor.directory / "add-on-charts"))
        self._hub = suite.start_cluster("add-ons-hub", controllers=False)
        self._webhooks = stack.enter_context(JsonServer(self._admit, (self._hub.certificate, self._hub.key)))
        argo.start_argo(suite.supervisor, self._hub.kubectl, load_argo_crds(suite), name="add-ons-argo")

    def install(self) -> None:
        self._merge(managed=True, recovering=True)
        directory = self._git.work / "argocd"
        self._hub.kubectl("apply", "--server-side", "--field-manager=novacron", "-f", directory / "install")
        with self._new_cluster("first"):
            self._register()
            self._hub.kubectl("apply", "-f", directory)
            self._wait_for_failed_sync()

            for chart in self._shuffled_charts():
                self._server.add_chart(self._files(chart))
                self._pull(chart)
            self._start_cert_manager()
            self._check_convergence()
            self._install_and_remove_users_chart()

    def _install_and_remove_users_chart(self) -> None:
        for version in ("1.0.0", "1.1.0"):
            self._server.add_chart(scaler_chart.chart_files(version))
        scaler = {"chart": scaler_chart.NAME, "repository": f"{self._server.url}/charts", "version": "1.0.0"}
        custom_resource = self._git.work / "fleet/manifests/lab/scaled.yaml"

        def live(api: str, plural: str) -> list[Object]:
            items = self._controllers.items(api, plural)
            return [each for each in items if each["metadata"]["name"] == scaler_chart.NAME]

        def merge_and_wait(description: str, settings: Object | None, condition: Callable[[], bool]) -> None:
            self._merge(managed=True, recovering=True, scaler=settings)
            self._wait(description, condition)

        # The chart has kinds and a namespace that the AppProject allows for no built-in chart.
        write(
            custom_resource.parent,
            {custom_resource.name: json.dumps(scaler_chart.custom_resource(names.NAMESPACE))},
        )
        merge_and_wait(
            "the user's chart and its custom resource are synced",
            {**scaler, "values": {scaler_chart.NAME: {"watched": "default"}}},
            lambda: bool(live("/api/v1", "limitranges")) and not self._pending(),
        )
        check_equal(
            "custom resources",
            1,
            len(self._controllers.items("/apis/scaler.example.com/v1", "scaledobjects")),
        )

        custom_resource.unlink()
        merge_and_wait(
            "the upgrade prunes a kind that the chart no longer has",
            {**scaler, "version": "1.1.0"},
            lambda: not live("/api/v1", "limitranges") and not self._pending(),
        )
        check_equal("the upgraded image", True, "scaler:1.1.0" in str(live("/apis/apps/v1", "deployments")))

        merge_and_wait(
            "the removal waits for a confirmation",
            None,
            lambda: (
                "pruning confirmation"
                in text(self._applications()[_SCALER], "status", "operationState", "message")
            ),
        )
        check_equal("Deployments before the confirmation", 1, len(live("/apis/apps/v1", "deployments")))
        approval = f"argocd.argoproj.io/deletion-approved={datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"
        self._hub.kubectl("annotate", "application", _SCALER, "-n", argo.NAMESPACE, approval)
        self._wait(
            "the chart's objects are pruned",
            lambda: (
                not (live("/apis/apps/v1", "deployments") or live("/apis/node.k8s.io/v1", "runtimeclasses"))
            ),
        )
        self._check_convergence()

    def reinstall(self) -> None:
        with self._new_cluster("second"):
            # Self-heal starts all charts at once.
            self._register()
            self._wait_for_gateway()

            for chart in self._shuffled_charts():
                self._pull(chart)
            self._start_cert_manager()
            self._wait("the core layer is healthy", lambda: argo.is_settled(self._applications()[_CORE]))
            self._merge(managed=True, recovering=False)
            self._check_convergence()

    def install_manually(self) -> None:
        self._hub.kubectl(
            "delete", "application", "-n", argo.NAMESPACE, names.argocd_application(names.ADD_ONS)
        )
        self._hub.kubectl("delete", "applications", "-n", argo.NAMESPACE, "-l", "novacron.io/part=add-ons")
        self._merge(managed=False, recovering=True)
        with self._new_cluster("third"):
            self._register()
            self._wait_for_failed_sync()

            add_ons = self._random.sample(_ADD_ONS, len(_ADD_ONS))
            print("  order:", ", ".join(add_on.name for add_on in add_ons))
            for add_on in add_ons:
                self._helm_install(add_on)
            self._start_cert_manager()
            self._check_convergence()

    def _merge(self, *, managed: bool, recovering: bool, scaler: Object | None = None) -> None:
        fleet = yaml.safe_load(Path(__file__).with_name("fleet.yaml").read_text())
        fleet["argocd"]["repoURL"] = self._git.url
        (region,) = fleet["regions"]
        if recovering:
            region["backup"]["recovering"] = True
        if managed:
            region["addOns"] = {
                add_on.key: {"repository": f"{self._server.url}/charts"} for add_on in _ADD_ONS
            }
        if scaler is not None:
            region["addOns"][scaler_chart.NAME] = scaler

        write(self._git.work, {"fleet/lab.yaml": yaml.safe_dump(fleet)})
        self._repository.synth(
            PATH=f"{BINARIES}{os.pathsep}{os.environ['PATH']}",
            NOVACRON_CACHE_DIR=str(self._suite.supervisor.directory / "add-ons-cache"),
        )
        self._git.push("Change the fleet")

    @contextmanager
    def _new_cluster(self, name: str) -> Iterator[None]:
        with self._suite.supervisor.scope():
            cluster = self._suite.start_cluster(f"add-ons-{name}")
            start_nodes(
                self._suite.supervisor, cluster, nodes(_REGION, ["a"])[:2], omitted_stages=["pod-ready"]
            )
            self._controllers = Controllers(cluster)
            self._pulled = set()
            with FakeMetricsApi.serving(cluster):
                yield

    def _register(self) -> None:
        self._hub.kubectl.apply([argo.cluster_secret(_REGION, self._controllers.cluster)])

    def _shuffled_charts(self) -> list[Chart]:
        charts = self._random.sample(_CHARTS, len(_CHARTS))
        print("  order:", ", ".join(chart.name for chart in charts))
        return charts

    def _files(self, chart: Chart) -> dict[str, str]:
        (tree,) = read_regions(self._git.work / "generated")
        client = {
            "url": f"https://127.0.0.1:{self._webhooks.port}/{chart.name}",
            "caBundle": base64.b64encode(self._hub.certificate.read_bytes()).decode(),
        }
        return chart_files(chart, tree, client)

    def _helm_install(self, add_on: AddOn) -> None:
        home = str(self._suite.supervisor.directory / "add-ons-helm")
        environment = {**self._controllers.cluster.kubectl.environment, "HOME": home}
        for chart in add_on.charts:
            package = f"{self._server.url}/charts/{chart.name}-{chart.version}.tgz"
            arguments = ("install", chart.name, package, "--namespace", chart.namespace, "--create-namespace")
            # Helm waits for the hook, which needs the simulated kubelet.
            with ThreadPoolExecutor() as pool:
                helm = pool.submit(run, [BINARIES / "helm", *arguments], environment=environment)
                self._wait(f"Helm has installed {chart.name}", helm.done)
                helm.result()
            self._pull(chart)

    def _pull(self, chart: Chart) -> None:
        """Let the chart's pods start, except cert-manager's, and wait for the region's next comparison."""
        if chart.name != "cert-manager":
            self._pulled.add(chart.name)

        def compared_at() -> str:
            return text(self._applications()[_CORE], "status", "reconciledAt")

        before = compared_at()
        self._wait("the next comparison", lambda: compared_at() != before)

    def _start_cert_manager(self) -> None:
        """Start cert-manager at the worst time: after a sync has applied pods without their Certificates."""
        statefulsets = partial(self._controllers.items, "/apis/apps/v1", "statefulsets")
        self._wait("a StatefulSet exists", lambda: bool(statefulsets()))
        self._wait(
            "a Certificate is rejected", lambda: "certificates.example.com" in str(self._applications())
        )
        self._pulled.add("cert-manager")

    def _wait_for_gateway(self) -> None:
        """Wait without running the kubelet, so that no chart with a hook overtakes the gateway."""
        wait_until(
            "a gateway pod exists", lambda: bool(self._pods_of("gateway")), seconds=120, details=self._pending
        )

    def _wait_for_failed_sync(self) -> None:
        def awaits_retry() -> bool:
            operation = mapping(self._applications(), _CORE, "status", "operationState")
            return operation.get("phase") == "Running" and "finishedAt" in operation

        self._wait("the core layer fails without its add-ons", awaits_retry)

    def _check_convergence(self) -> None:
        self._wait("every Application and pod is healthy", lambda: not self._pending())

        pods = self._controllers.pods()
        apps = {text(pod, "metadata", "labels", "app") for pod in pods}
        check_equal("missing workloads", set(), {names.API, names.CONSENSUS, names.DWCP_STORE} - apps)
        check_equal("missing add-ons", [], [chart.name for chart in _CHARTS if not self._runs(chart.name)])
        for pod in pods:
            requested = text(pod, "metadata", "labels", INJECT) == "true"
            injected = INJECTED in mapping(pod, "metadata", "annotations")
            check_equal(f"whether {pod['metadata']['name']} has a sidecar", requested, injected)

    def _pending(self) -> str:
        """Describe the Applications and pods that have not converged."""
        lines = []
        head = self._git.head
        for name, application in self._applications().items():
            revision = None if "chart" in application["spec"]["source"] else head
            if not argo.is_settled(application, revision):
                lines.append(argo.describe(application, name))
        for pod in self._controllers.pods():
            if pod["status"]["phase"] == "Pending":
                secrets = sorted(self._controllers.missing_secrets(pod))
                lines.append(f"pod {pod['metadata']['name']} is Pending; missing Secrets: {secrets}")
        return "\n".join(lines)

    def _wait(self, description: str, condition: Callable[[], bool]) -> None:
        def reconcile_and_check() -> bool:
            self._controllers.start_pods(self._has_image)
            self._controllers.run_operator()
            self._controllers.enforce_webhook_selectors()
            if self._runs("cert-manager"):
                self._controllers.issue_certificates()
            if self._runs("velero"):
                self._controllers.enable_schedules()
            return condition()

        wait_until(description, reconcile_and_check, seconds=300, details=self._pending, interval=1)

    def _applications(self) -> dict[str, Object]:
        return {each["metadata"]["name"]: each for each in self._hub.request(argo.APPLICATIONS)["items"]}

    def _has_image(self, pod: Object) -> bool:
        chart = text(pod, "metadata", "labels", CHART_LABEL)
        return not chart or chart in self._pulled

    def _pods_of(self, chart: str) -> list[Object]:
        return [
            pod for pod in self._controllers.pods() if text(pod, "metadata", "labels", CHART_LABEL) == chart
        ]

    def _runs(self, chart: str) -> bool:
        return any(map(is_ready, self._pods_of(chart)))

    def _admit(self, path: str, body: bytes) -> Object | None:
        chart = path.removeprefix("/").partition("?")[0]
        return admit(body) if self._runs(chart) else None
