"""The fleet, buckets, hub and clusters of the scenarios, and the terminal of their user."""

from __future__ import annotations

import copy
import os
import shlex
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from urllib.error import HTTPError

import yaml

from charts_py.contract import names
from tests.e2e.history.pull_requests import export_release
from tests.harness import argo
from tests.harness.apply import apply_crds
from tests.harness.background import background
from tests.harness.control_plane import ControlPlane, start_control_plane, write_kubeconfig
from tests.harness.crds import CrdSet
from tests.harness.git_repository import GitRepository
from tests.harness.kubectl import CommandError, Kubectl, Object, run
from tests.harness.kwok import nodes, start_nodes
from tests.harness.processes import Supervisor
from tests.harness.report import CheckError
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.harness.wait import wait_until
from tests.platform import guides
from tests.recovery import node_agent, storage, velero
from tests.recovery.cache import Cache
from tests.recovery.containers import MEMBERS, Containers
from tests.recovery.mounts import IS_INITIALIZED, Mounts
from tests.recovery.node_agent import NodeAgents
from tests.recovery.storage import Storage
from tests.repository import NOVACRON

REGION = "us-east-1"
OTHER_REGION = "eu-west-1"
"""With a second region, a rollout pins each commit. This region counts as lost while it has no cluster."""
TIMEOUT_SECONDS = 400
PULL_SECRET = "registry"

_RELEASES = {"3.3.0": "d1bf0da9", "3.4.0": "4319e97c", "3.5.0": "847cab96"}
_INSTALL_EARLIER_RELEASE = """\
kubectl --context $HUB apply --server-side --field-manager=novacron -f argocd/install
kubectl --context $HUB apply -f argocd
"""
"""3.3.0 and 3.4.0 have no `novacron connect`."""
_ADD_ONS = ("certManager", "externalDns", "metricsServer", "snapshotController", "velero")
"""The suite provides or omits these add-ons, so that Argo CD downloads no chart."""
_ISSUER = {
    "apiVersion": "cert-manager.io/v1",
    "kind": "ClusterIssuer",
    "metadata": {"name": "novacron-ca"},
    "spec": {"ca": {"secretName": "novacron-ca"}},
}

_cluster_numbers = count(1)


@dataclass(frozen=True, kw_only=True)
class Site:
    """A region's cluster."""

    plane: ControlPlane
    kubectl: Kubectl
    storage: Storage
    mounts: Mounts
    containers: Containers
    agents: NodeAgents

    def provide_credentials(self, *namespaces: str) -> None:
        """Create the objects that neither Git nor a backup has, and the pull Secret in `namespaces`."""
        self.kubectl("wait", f"namespace/{names.DRILL_NAMESPACE}", "--for=create", "--timeout=3m")
        objects: list[Object] = [_ISSUER]
        for namespace in (names.DRILL_NAMESPACE, *namespaces):
            secret = _secret(namespace, PULL_SECRET, {".dockerconfigjson": "{}"})
            objects.append({**secret, "type": "kubernetes.io/dockerconfigjson"})
        self.kubectl.apply(objects)

    def simulate(self, stop: threading.Event) -> None:
        cache = Cache(self.plane)
        while not stop.wait(0.25):
            # Like a real controller, try again if an object is missing or has just been deleted.
            with suppress(HTTPError, CommandError):
                self.storage.reconcile()
            with suppress(HTTPError):
                self._run_pods(cache.items("/api/v1/pods"))

    def _run_pods(self, pods: list[Object]) -> None:
        scheduled = [pod for pod in pods if "nodeName" in pod["spec"]]
        for controller in (self.containers, self.mounts, self.agents):
            with suppress(HTTPError, CommandError):
                controller.reconcile(scheduled)


def _secret(namespace: str, name: str, values: dict[str, str]) -> Object:
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": values}


def _schedule_only_shop(region: Object) -> None:
    """Let synth find `shop` by its PVCs, and keep `blog` out as the team that no restore may touch."""
    listed = region["backup"].get("namespaces", [])
    region["backup"]["namespaces"] = [each for each in listed if each != "shop"]
    patch = {"spec": {"template": {"excludedNamespaces": ["blog"]}}}
    for name in names.BACKUP_SCHEDULES:
        region.setdefault("patches", {})[f"Schedule/{name}"] = copy.deepcopy(patch)
    region["checks"] = {"rules": {"backup-skips-volume": "warning"}}


class Lab:
    site: Site
    kopia_password: str | None = "our own"
    """The backup password of the next cluster. Without one, Velero stores its public password."""
    newest_command: int
    """The process group of the command that `shell` started last."""

    def __init__(self, supervisor: Supervisor, etcd: str, crds: CrdSet, name: str) -> None:
        self.supervisor = supervisor
        self.crds = crds
        self._etcd = etcd
        self._hub_processes = ExitStack()
        self._cluster_processes = ExitStack()
        self._generator = CHECKOUT
        self._releases: dict[str, Path] = {}
        self.is_deployed = False
        self.directory = supervisor.directory / name
        self.directory.mkdir()
        self.git = GitRepository(self.directory)
        self.environment = {
            "PATH": os.pathsep.join([str(Path(sys.executable).parent), str(BINARIES), os.environ["PATH"]]),
            "HOME": str(self.directory),
            "KUBECONFIG": str(self.directory / "kubeconfig"),
        }

        endpoint = velero.start_s3_server(supervisor, self.directory / "s3")
        self._s3 = endpoint
        self.fleet = yaml.safe_load((CHECKOUT / "fleet/example.yaml").read_text())
        self.primary_bucket = self.directory / "s3" / velero.BUCKET
        self._version = self.fleet["version"]
        self.fleet |= {"environment": "production", "argocd": {"mode": "hub", "repoURL": self.git.url}}
        self.region = self.fleet["regions"][0]
        self.region |= {
            "name": REGION,
            "drill": {},
            "dwcp": {"acp": {"nodes": MEMBERS}},
            "addOns": {name: {"managed": False} for name in _ADD_ONS},
            # Synth does not know the driver of this class, so the pods' annotations select the backup method.
            "existing": {"VolumeSnapshotClass.snapshot.storage.k8s.io standard": "the lab"},
            "dns": {"provider": "route53"},
            "network": {"dwcpEndpoint": f"dwcp.{REGION}.novacron.example:8888"},
            "pods": {"imagePullSecrets": [PULL_SECRET]},
            "security": {"certificates": "cert-manager", "issuer": {"name": "novacron-ca"}},
        }
        self.region["backup"] = {
            "enabled": True,
            "bucket": {"name": velero.BUCKET, "region": REGION, "endpoint": endpoint},
            "crossRegion": {"name": velero.CROSS_REGION_BUCKET, "region": REGION, "endpoint": endpoint},
            "namespaces": ["shop"],
        }
        self.other_region = {**copy.deepcopy(self.region), "name": OTHER_REGION}
        self.other_region["network"] = {"dwcpEndpoint": f"dwcp.{OTHER_REGION}.novacron.example:8888"}
        self.fleet["regions"].append(self.other_region)
        shutil.copytree(CHECKOUT / "schemas", self.git.work / "schemas")
        manifests = self.git.work / "fleet/manifests/production"
        manifests.mkdir(parents=True)
        shutil.copy(Path(__file__).with_name("teams.yaml"), manifests)

    def use_release(self, version: str) -> None:
        """Use the generator and the images of a release. 3.3.0 cannot back up teams' namespaces."""
        self._generator = export_release(_RELEASES[version], self.directory, "dwcp_runtime")
        self._releases[version] = self._generator
        self.fleet["version"] = version
        for region in self.fleet["regions"] if version == "3.3.0" else ():
            del region["backup"]["namespaces"]

    def with_release(self, command: str, version: str) -> str:
        """Return the command as a release runs it."""
        source = export_release(_RELEASES[version], self.directory, "dwcp_runtime")
        return f"PYTHONPATH={shlex.quote(str(source))} {command}"

    def upgrade_images(self) -> None:
        """The current generator and `novacron restore` refuse the images of these releases."""
        self.fleet["version"] = self._version

    def upgrade_generator(self) -> None:
        self._generator = CHECKOUT
        self.upgrade_images()

    def upgrade_fleet(self) -> None:
        self.region["backup"]["namespaces"] = ["shop"]
        # No operator runs here, so Kubernetes has to bring the new image to the etcd members.
        rolling = {"spec": {"updateStrategy": {"type": "RollingUpdate"}}}
        self.region.setdefault("patches", {})[f"StatefulSet/{names.CONSENSUS}"] = rolling

    def merge(self, *, recovering: bool = False, lost: bool = False) -> None:
        fleet = copy.deepcopy(self.fleet)
        if recovering:
            fleet["regions"][0]["backup"]["recovering"] = True
        lost_regions = [REGION] if lost else []
        if self.region is not self.other_region:
            lost_regions.append(OTHER_REGION)
        if self._generator != self._releases.get("3.3.0"):
            fleet["argocd"]["lostRegions"] = lost_regions
        if self._generator == CHECKOUT:
            for region in fleet["regions"]:
                _schedule_only_shop(region)
        (self.git.work / "fleet/production.yaml").write_text(yaml.safe_dump(fleet))
        run([*NOVACRON, "synth"], cwd=self.git.work, environment={"PYTHONPATH": str(self._generator)})
        self.git.push("Change the fleet")

    def _start(self, script: str, answer: str, **environment: str) -> subprocess.Popen[str]:
        """Start a command in the fleet repository, and type `answer` at its prompt."""
        typed = self.directory / "typed"
        typed.write_text(f"{answer}\n")
        with typed.open() as stdin:
            return subprocess.Popen(
                ["bash", "-euc", script],
                cwd=self.git.work,
                env={**os.environ, **self.environment, **environment},
                stdin=stdin,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                start_new_session=True,
            )

    def shell(
        self,
        script: str,
        *,
        code: int = 0,
        answer: str = REGION,
        kill_at: Callable[[str], bool] | None = None,
        **environment: str,
    ) -> str:
        """Run a command, check its exit code, and return its output, which also goes to `terminal.log`.

        The command gets SIGKILL as soon as it prints a line for which `kill_at` is true.
        """
        log = self.supervisor.directory / "logs/terminal.log"
        output = ""
        with self._start(script, answer, **environment) as process, log.open("a", buffering=1) as terminal:
            self.newest_command = process.pid
            watchdog = threading.Timer(TIMEOUT_SECONDS, os.killpg, (process.pid, signal.SIGKILL))
            watchdog.start()
            try:
                terminal.write(f"$ {script}\n")
                for line in process.stdout or ():
                    terminal.write(line)
                    output += line
                    if kill_at is not None and kill_at(line):
                        os.killpg(process.pid, signal.SIGKILL)
                        return output
            except BaseException:
                os.killpg(process.pid, signal.SIGKILL)
                raise
            finally:
                watchdog.cancel()
        if process.returncode != code:
            raise CheckError(
                f"`{script}` exited with {process.returncode}, expected {code}\n{output[-3000:]}"
            )
        return output

    def close(self) -> None:
        """Destroy the cluster and the hub."""
        self.destroy_cluster()
        self._hub_processes.close()

    def destroy_cluster(self) -> None:
        self._cluster_processes.close()

    def create_hub(self) -> None:
        self._hub_processes.enter_context(self._hub())

    def create_cluster(self) -> None:
        self.site = self._cluster_processes.enter_context(self._cluster())

    @contextmanager
    def _hub(self) -> Iterator[None]:
        """Install Argo CD in a new cluster."""
        name = f"hub-{next(_cluster_numbers)}"
        with self.supervisor.scope():
            plane = start_control_plane(self.supervisor, self._etcd, name, controllers=False)
            crds = self.crds.in_groups({"argoproj.io"})
            self.argo = argo.start_argo(
                self.supervisor,
                plane.kubectl,
                crds,
                name=f"{name}-argo",
                variables={"ARGOCD_RECONCILIATION_TIMEOUT": "15s"},
            )
            self.environment["ARGOCD_OPTS"] = f"--server {self.argo.server} --plaintext"
            self._hub_kubeconfig = write_kubeconfig(
                self.directory / name, "hub", plane.server, plane.certificate, plane.token
            )
            yield

    @contextmanager
    def _cluster(self) -> Iterator[Site]:
        """Create an empty cluster with Velero. The user's kubeconfig context has the region's name."""
        name = f"cluster-{next(_cluster_numbers)}"
        with self.supervisor.scope():
            # By default, a PVC that names its volume can wait 15 seconds to be bound.
            binder = ["--pvclaimbinder-sync-period=2s"]
            plane = start_control_plane(self.supervisor, self._etcd, name, manager_options=binder)
            write_kubeconfig(
                self.directory / "kubeconfig",
                self.region["name"],
                plane.server,
                plane.certificate,
                plane.token,
            )
            apply_crds(plane.kubectl, self.crds.in_groups({"snapshot.storage.k8s.io", "cert-manager.io"}))
            volumes = Storage(plane, self.supervisor.directory / name)
            mounts = Mounts(plane, volumes, self.supervisor.directory / name)
            containers = Containers(self.supervisor, plane, volumes, mounts, self._releases)
            agents = NodeAgents(self.supervisor, plane, volumes, self._s3)
            commands = containers.local_commands()
            start_nodes(
                self.supervisor,
                plane,
                nodes(REGION, ["a", "b", "c"])[::2],
                commands=commands,
                omitted_stages=["volume-provision", "schedule-enabled"],
                start_conditions=[IS_INITIALIZED],
            )
            plane.kubectl("create", "namespace", names.VELERO_NAMESPACE)
            plane.kubectl.apply([*storage.OBJECTS, *node_agent.objects(mounts.pods), velero.DEPLOYMENT])
            if self.kopia_password is not None:
                velero.set_password(plane.kubectl, self.kopia_password)
            velero.start_velero(self.supervisor, plane)
            site = Site(
                plane=plane,
                kubectl=plane.kubectl,
                storage=volumes,
                mounts=mounts,
                containers=containers,
                agents=agents,
            )
            with closing(agents), background(site.simulate):
                yield site

    def register(self) -> None:
        """Add the cluster to Argo CD and install the fleet, with the steps of the guide to a lost hub."""
        name = self.region["name"]
        for substring in ("serviceaccount/argocd-manager", "argocd cluster add"):
            self.shell(guides.command("rebuild-hub", substring), CLUSTER=name, NAME=name)

        connect = guides.command("rebuild-hub", "novacron connect")
        script = connect if self._generator == CHECKOUT else _INSTALL_EARLIER_RELEASE
        self.shell(script, HUB="hub", KUBECONFIG=str(self._hub_kubeconfig))

    def wait_until_rolled_out(self) -> None:
        """Wait until the region's Applications target the last commit, as the guide tells the user to."""
        revision = self.git.head

        def is_rolled_out() -> bool:
            applications = self.argo.applications()
            sources = [applications[name]["spec"]["source"] for name in self._application_names()]
            return all(source["targetRevision"] == revision for source in sources)

        wait_until("the commit is rolled out", is_rolled_out, seconds=TIMEOUT_SECONDS, interval=2)

    def _application_names(self) -> list[str]:
        return [
            names.region_application("production", self.region["name"], layer) for layer in ("core", "dwcp")
        ]

    def wait_until_synced(self) -> None:
        revision = self.git.head

        def unsynced() -> str:
            applications = self.argo.applications()
            for name in self._application_names():
                sync = applications.get(name, {}).get("status", {}).get("sync", {})
                if (sync.get("status"), sync.get("revision")) != ("Synced", revision):
                    return argo.describe(applications.get(name), name)
            return ""

        wait_until(
            "the region is Synced",
            lambda: not unsynced(),
            seconds=TIMEOUT_SECONDS,
            details=unsynced,
            interval=2,
        )
