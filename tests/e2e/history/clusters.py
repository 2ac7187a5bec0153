"""Start the clusters, the Argo CD and the repositories of one history, and read their objects."""

from __future__ import annotations

import io
import shlex
import sys
import tarfile
import tempfile
import threading
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from http import HTTPStatus
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Final
from urllib.error import HTTPError

import yaml

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from tests import worker
from tests.e2e.history import git_webhook, link, sources
from tests.e2e.history.comparison import Key
from tests.e2e.history.model import EAST, NORTH, WEST, Fleet
from tests.e2e.region_scenario import Suite
from tests.harness import apply, argo
from tests.harness.control_plane import ControlPlane
from tests.harness.fake_metrics_api import FakeMetricsApi
from tests.harness.git_repository import GitRepository
from tests.harness.kubectl import Object
from tests.harness.kwok import nodes, start_nodes
from tests.harness.processes import Supervisor
from tests.harness.region_tree import read_regions
from tests.repository import write_program

SIMULATED: Final = {
    "Node, Pod status": "by KWOK: pods are scheduled and Ready, their containers don't run",
    "Argo CD's settings": "at most 2 seconds between attempts to self-heal",
    "metrics.k8s.io, custom.metrics.k8s.io": "a fixed load per pod",
    "ApplicationSet CRD": "has only the list generator",
}

ARGO_ACCOUNT: Final = "argocd-manager"

_WEBHOOK: Final = "hooks/post-receive"
_CRDS_BY_FEATURE: Final = {
    sources.MONITORING: {"monitoring.coreos.com": ("PodMonitor", "PrometheusRule", "ServiceMonitor")},
    sources.ADD_ON: {"autoscaling.k8s.io": ("VerticalPodAutoscaler",)},
}
_ARGO_CRDS: Final = {"argoproj.io": ("Application", "ApplicationSet", "AppProject")}
_KARMADA_CRDS: Final = {
    "policy.karmada.io": ("OverridePolicy", "PropagationPolicy"),
    "autoscaling.karmada.io": ("FederatedHPA",),
}


@dataclass(frozen=True, kw_only=True)
class Clusters:
    """The clusters by their names in Argo CD, which runs in the first cluster."""

    planes: Mapping[str, ControlPlane]
    argocd: argo.Argo
    supervisor: Supervisor
    git: GitRepository
    charts_url: str
    poll_seconds: int = argo.POLL_SECONDS
    registrations: dict[str, ControlPlane] = field(default_factory=dict)
    """The clusters with the address and the token that Argo CD uses."""

    @property
    def hub(self) -> ControlPlane:
        return next(iter(self.planes.values()))

    @property
    def hub_name(self) -> str:
        return next(iter(self.planes))

    @property
    def region_planes(self) -> dict[str, ControlPlane]:
        return {name: plane for name, plane in self.planes.items() if name != sources.KARMADA}

    def register(self, cluster: str) -> None:
        """Do what `argocd cluster add` does, with a network link that a test can cut."""
        plane, port = self.planes[cluster], worker.port()
        api_port = plane.server.rpartition(":")[2]
        self.supervisor.start(link_name(cluster), [sys.executable, "-I", link.__file__, str(port), api_port])
        self.registrations[cluster] = replace(plane, server=f"https://127.0.0.1:{port}")

        binding = ("--clusterrole=cluster-admin", f"--serviceaccount=kube-system:{ARGO_ACCOUNT}")
        plane.kubectl("create", "clusterrolebinding", ARGO_ACCOUNT, *binding)
        self.renew_credentials(cluster)

    def renew_credentials(self, cluster: str) -> None:
        """Create Argo CD's ServiceAccount in a cluster, and give its token to Argo CD."""
        kubectl = self.planes[cluster].kubectl
        kubectl("create", "serviceaccount", ARGO_ACCOUNT, "--namespace=kube-system")
        token = kubectl("create", "token", ARGO_ACCOUNT, "--namespace=kube-system", "--duration=24h")
        self.registrations[cluster] = replace(self.registrations[cluster], token=token.strip())
        self.hub.kubectl.apply([argo.cluster_secret(cluster, self.registrations[cluster])])

    def install_webhook(self) -> None:
        """Make the Git repository notify Argo CD of each push."""
        command = shlex.join([sys.executable, "-I", git_webhook.__file__, self.argocd.server])
        write_program(self.git.bare / _WEBHOOK, command)

    def remove_webhook(self) -> None:
        (self.git.bare / _WEBHOOK).unlink(missing_ok=True)

    def webhook_refreshes(self) -> int:
        """Return how often a webhook has made Argo CD check an Application."""
        log = self.supervisor.process_named(argo.SERVER).log.read_text()
        return log.lower().count("refreshing app from webhook")

    def applications(self) -> dict[str, Object]:
        return {app["metadata"]["name"]: app for app in self.hub.request(argo.APPLICATIONS)["items"]}

    def read_live(self, examples: Mapping[Key, Object]) -> dict[Key, Object]:
        """Return all live objects that have the cluster and the kind of one of the examples."""
        kinds = {(key[0], example["apiVersion"], example["kind"]) for key, example in examples.items()}
        live = {}
        for cluster, api_version, kind in sorted(kinds):
            for item in _list(self.planes[cluster], api_version, kind):
                manifest = {"apiVersion": api_version, "kind": kind, **item}
                live[cluster, ObjectId.of(manifest)] = manifest
        return live


def link_name(cluster: str) -> str:
    return f"link-to-{cluster}"


def optional_objects(root: Path) -> set[ObjectId]:
    """Return the alert and the notification trigger, which the administrator of a history does not apply."""
    objects: set[ObjectId] = set()
    for path in root.glob("argocd/install/optional/*.yaml"):
        objects.update(map(ObjectId.of, yaml.load_all(path.read_bytes(), yaml.CSafeLoader)))
    return objects


def read_tree(root: Path, fleet: Fleet, not_installed: Collection[str] = ()) -> dict[Key, Object]:
    """Return the manifests in `generated/` and `argocd/`, by the cluster that should have them."""
    cluster_by_region = {region.name: region.cluster for region in fleet.regions}
    tree: dict[Key, Object] = {}
    for region in read_regions(root / "generated"):
        for file in region.files:
            layer = file.path.relative_to(root).parts[3]
            cluster = sources.KARMADA if layer == names.FEDERATION else cluster_by_region[region.region]
            tree[cluster, ObjectId.of(file.object)] = file.object
    optional = optional_objects(root)
    for path in sorted((root / "argocd").rglob("*.yaml")):
        for manifest in yaml.load_all(path.read_bytes(), yaml.CSafeLoader):
            if manifest["kind"] not in not_installed and ObjectId.of(manifest) not in optional:
                tree[EAST.cluster, ObjectId.of(manifest)] = manifest
    return tree


def verdicts_by_key(root: Path, verdicts: Iterable[Object]) -> dict[Key, Object]:
    optional = optional_objects(root)
    by_key = {}
    for verdict in verdicts:
        identity = ObjectId.read(verdict["object"])
        assert identity, verdict["object"]
        if identity in optional:
            continue
        # The diff lists an add-on's Application under its region if the add-on has a risk there.
        is_add_on = identity.kind == "Application" and not any(verdict["places"])
        is_on_hub = is_add_on or verdict["clusters"] == ["argocd"]
        for cluster in [EAST.cluster] if is_on_hub else verdict["places"]:
            by_key[cluster, identity] = verdict
    return by_key


def _list(plane: ControlPlane, api_version: str, kind: str) -> list[Object]:
    prefix = "apis" if "/" in api_version else "api"
    plural = kind.lower().removesuffix("y") + ("ies" if kind[-1] == "y" else "es" if kind[-1] == "s" else "s")
    try:
        items: list[Object] = plane.request(f"/{prefix}/{api_version}/{plural}")["items"]
    except HTTPError as error:
        if error.code == HTTPStatus.NOT_FOUND:  # the kind's CRD does not exist
            return []
        raise
    return items


def start_clusters(suite: Suite, name: str, setups: Collection[sources.Setup], stack: ExitStack) -> Clusters:
    """Start Argo CD and the clusters that these setups need. Without the runtime, also start the nodes."""
    features = {feature for setup in setups for feature in (*setup.features, *setup.toggles)}
    has_runtime = any(setup.runtime for setup in setups)
    count = max(2 if setup.changes_regions else len(setup.regions) for setup in setups)
    planes = {}
    for region in (EAST, WEST, NORTH)[:count]:
        plane = planes[region.cluster] = suite.start_cluster(f"{name}-{region.cluster}")
        for feature in features & _CRDS_BY_FEATURE.keys():
            apply.apply_crds(plane.kubectl, _load_crds(suite, _CRDS_BY_FEATURE[feature]))
        plane.kubectl.apply(sources.neighbours())
        stack.enter_context(FakeMetricsApi.serving(plane))
    if sources.FEDERATION in features:
        planes[sources.KARMADA] = suite.start_cluster(f"{name}-{sources.KARMADA}")
        apply.apply_crds(planes[sources.KARMADA].kubectl, _load_crds(suite, _KARMADA_CRDS))
    charts_url = stack.enter_context(chart_repository(suite.supervisor.directory / f"{name}-charts"))
    argocd = argo.start_argo(
        suite.supervisor,
        planes[EAST.cluster].kubectl,
        load_argo_crds(suite),
        name=f"{name}-argo",
        tool=suite.argocd,
        variables={
            "ARGOCD_RECONCILIATION_TIMEOUT": f"{suite.poll_seconds}s",
            # As in production, the Applications notice a commit in a random order.
            "ARGOCD_RECONCILIATION_JITTER": "1s",
            "ARGOCD_APPLICATION_CONTROLLER_SELF_HEAL_BACKOFF_CAP_SECONDS": "2",
            "GOGC": "400",  # less garbage collection leaves more CPU for the syncs
        },
    )
    clusters = Clusters(
        planes=planes,
        argocd=argocd,
        supervisor=suite.supervisor,
        git=new_repository(suite, name),
        charts_url=charts_url,
        poll_seconds=suite.poll_seconds,
    )
    if any(setup.mode == "hub" for setup in setups):
        for cluster in planes:
            clusters.register(cluster)
    if not has_runtime:
        start_simulated_nodes(suite, clusters, {})
    return clusters


def new_repository(suite: Suite, name: str) -> GitRepository:
    return GitRepository(Path(tempfile.mkdtemp(prefix=f"{name}-fleet-", dir=suite.supervisor.directory)))


def start_simulated_nodes(suite: Suite, clusters: Clusters, tree: Mapping[Key, Object]) -> None:
    """Start KWOK in each region, after creating NovaCron's CRDs, whose objects it also marks as ready."""
    for name, plane in clusters.region_planes.items():
        crds = [
            manifest
            for (cluster, identity), manifest in tree.items()
            if cluster == name
            and identity.name.endswith(f"s.{names.API_GROUP}")
            and "names" in manifest["spec"]
        ]
        apply.apply_crds(plane.kubectl, crds)
        start_nodes(suite.supervisor, plane, nodes(name, [f"{name}-a"])[:2])


def load_argo_crds(suite: Suite) -> list[Object]:
    """Return Argo CD's CRDs with only the `list` generator. The others slow down the API server."""
    crds = _load_crds(suite, _ARGO_CRDS)
    for crd in crds:
        if crd["spec"]["names"]["kind"] == "ApplicationSet":
            spec = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
            generator = spec["properties"]["generators"]["items"]
            generator["properties"] = {"list": generator["properties"]["list"]}
    return crds


def _load_crds(suite: Suite, kinds_by_group: Mapping[str, Collection[str]]) -> list[Object]:
    crds = suite.load_crds(kinds_by_group).in_groups(kinds_by_group)
    return [crd for crd in crds if crd["spec"]["names"]["kind"] in kinds_by_group[crd["spec"]["group"]]]


class _QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def chart_repository(directory: Path) -> Iterator[str]:
    """Serve a Helm repository with a stand-in for one add-on's chart, and yield its URL."""
    (chart,) = next(add_on for add_on in ADD_ONS if add_on.field == "vertical_pod_autoscaler").charts
    metadata = {"apiVersion": "v2", "name": chart.name, "version": chart.version}
    directory.mkdir()
    with tarfile.open(directory / "chart.tgz", "w:gz") as archive:
        for name, documents in (("Chart.yaml", [metadata]), ("templates/all.yaml", sources.add_on_objects())):
            content = yaml.safe_dump_all(documents).encode()
            member = tarfile.TarInfo(f"{chart.name}/{name}")
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    index = {"apiVersion": "v1", "entries": {chart.name: [{**metadata, "urls": ["chart.tgz"]}]}}
    (directory / "index.yaml").write_text(yaml.safe_dump(index))
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(_QuietHandler, directory=directory)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
