"""The tutorial's prerequisites: a workstation, a cluster with Argo CD, a registry and a Git repository."""

from __future__ import annotations

import shlex
import shutil
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract import names
from images.architecture import native
from images.build import ETCD_PROGRAMS, STATE_DIR
from tests.docs.tutorial import FIRST_PAGE, ORIGIN, TutorialUser, blocks
from tests.harness.argo import Argo
from tests.harness.crds import CrdSet
from tests.harness.kubectl import Kubectl, Object, run
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until
from tests.platform import held_cluster
from tests.platform.cluster import start_polling_argo
from tests.pods import private_servers
from tests.pods.installation import WHEELS
from tests.pods.local_cluster import Cluster, host_path_volume, member_host
from tests.pods.node import PAUSE, Node
from tests.pods.private_servers import GIT_HOST, GIT_TOKEN, GIT_USER
from tests.publishing import registry
from tests.repository import GIT_ENVIRONMENT, SYSTEM_PATH, write_program

REGION: Final = "eu-west-1"
TIMEOUT_SECONDS: Final = 600

SIMULATED: Final = {
    "CoreDNS": "a placeholder pod for novacron doctor; the DNS server is not a pod",
    "Argo CD's add-ons": "none: the test provides them",
    "Git server": "git http-backend with TLS and a password, which Argo CD polls more often than by default",
    "PyPI": "after the installation, a directory with the wheels of the image builder's tools",
    "github.com": "pip clones a copy of this checkout",
    "Downloads of the image build": "the packages, layers and etcd of this checkout's last build",
}


@dataclass(frozen=True, kw_only=True)
class TutorialLab:
    """A reader of the tutorial, and the infrastructure that the reader deploys to."""

    cluster: Cluster
    argo: Argo
    crds: CrdSet
    user: TutorialUser
    directory: Path
    """Contains the reader's clone, keys and home directory."""

    @property
    def kubeconfig(self) -> Path:
        return Path(self.user.environment["KUBECONFIG"])

    @property
    def bare_repository(self) -> Path:
        return self.directory / "git" / private_servers.GIT_PATH

    def call_api(self) -> None:
        """Wait until the last request of the first page prints the documented response."""
        call = blocks(FIRST_PAGE)[-1]
        request = partial(self.user.run, call.text[call.text.index(f"kubectl --context {REGION} exec") :])
        wait_until(
            "the API reports no problems",
            lambda: call.matches_output(request()),
            seconds=TIMEOUT_SECONDS,
            details=request,
            interval=3,
        )

    def fill_build_cache(self) -> None:
        """Reuse the downloads of this checkout's last image build, because the sandbox has no network."""
        architecture = native()
        assert architecture
        cache = self.user.directory / ".novacron/images"
        etcd = cache / "etcd" / architecture.name
        shutil.copytree(BINARIES / ".stamps", etcd / ".stamps")
        for program in ETCD_PROGRAMS:
            shutil.copy(BINARIES / program, etcd)
        for name in ("debian", "layers"):
            (cache / name).symlink_to(STATE_DIR / name)


def start(cluster: Cluster, crds: CrdSet, installation: Path, stack: ExitStack) -> TutorialLab:
    """Start the servers and prepare the reader's shell. `installation` is NovaCron's virtual environment."""
    directory = cluster.supervisor.directory / "tutorial"
    for name in ("work", "bin", "home"):
        (directory / name).mkdir(parents=True)
    volumes = [host_path_volume(cluster.supervisor.directory / "large", each, "20Gi") for each in range(3)]
    cluster.kubectl.apply([*volumes, _dns_placeholder_pod()])

    private_servers.resolve_names(cluster, directory)
    argo = start_polling_argo(cluster.supervisor, cluster.kubectl, crds)
    environment = _prepare_workstation(directory, cluster.kubectl, installation)
    environment["SSL_CERT_FILE"] = str(private_servers.start_registry(cluster))
    environment["GIT_SSL_CAINFO"] = str(private_servers.start_git_server(directory / "git", argo, stack))
    user = _reader(directory, environment)
    return TutorialLab(cluster=cluster, argo=argo, crds=crds, user=user, directory=directory)


def publish(lab: TutorialLab) -> None:
    """Let other processes attach to the lab, and print the command that opens the reader's shell."""
    held_cluster.write_state(
        {
            "kubectl": dict(lab.cluster.kubectl.environment),
            "nodes": [vars(node) for node in lab.cluster.nodes],
            "argo": {key: value for key, value in vars(lab.argo).items() if key != "kubectl"},
            "directory": lab.directory,
            "environment": lab.user.environment,
        }
    )
    variables = [f"{name}={value}" for name, value in lab.user.environment.items()]
    command = shlex.join(["env", "-i", f"--chdir={lab.user.directory}", *variables, "bash"])
    shell = lab.directory / "shell"
    write_program(shell, f'exec {command} "$@"')
    print(f"The reader's shell: python -m tests.pods --exec {shell}", flush=True)


def attach(supervisor: Supervisor, crds: CrdSet) -> TutorialLab:
    """Return the published lab. This process must have been started by `held_cluster.enter`."""
    state = held_cluster.read_state()
    kubectl = Kubectl(environment=state["kubectl"])
    nodes = [Node(**{**node, "socket": Path(node["socket"])}) for node in state["nodes"]]
    directory = Path(state["directory"])
    return TutorialLab(
        cluster=Cluster(kubectl=kubectl, member_host=member_host, supervisor=supervisor, nodes=nodes),
        argo=Argo(kubectl=kubectl, **state["argo"]),
        crds=crds,
        user=_reader(directory, state["environment"]),
        directory=directory,
    )


def _reader(directory: Path, environment: dict[str, str]) -> TutorialUser:
    return TutorialUser(directory=directory / "work", origin=ORIGIN, environment=environment, inherited={})


def _prepare_workstation(directory: Path, kubectl: Kubectl, installation: Path) -> dict[str, str]:
    """Write the reader's configuration files, and return the complete environment of the reader's shell."""
    home = directory / "home"
    (home / ".gitconfig").write_text("[credential]\nhelper = store\n")
    (home / ".git-credentials").write_text(f"https://{GIT_USER}:{GIT_TOKEN}@{GIT_HOST}\n")

    (directory / "bin/kubectl").symlink_to(BINARIES / "kubectl")
    kubeconfig = directory / "kubeconfig"
    kubeconfig.write_text(kubectl("config", "view", "--raw", "--flatten"))
    kubectl("config", "rename-context", "region", REGION, f"--kubeconfig={kubeconfig}")

    return {
        **GIT_ENVIRONMENT,
        "GIT_CONFIG_GLOBAL": str(home / ".gitconfig"),
        "HOME": str(home),
        "KUBECONFIG": str(kubeconfig),
        "LANG": "C.UTF-8",
        "PATH": f"{installation / 'bin'}:{directory / 'bin'}:{SYSTEM_PATH}",
        "TMPDIR": tempfile.gettempdir(),
        # skopeo stores its login here.
        "XDG_RUNTIME_DIR": str(home),
        # The sandbox has no network access, and `make images` has cached the runtime's dependencies.
        "UV_OFFLINE": "1",
        "UV_CACHE_DIR": run([sys.executable, "-m", "uv", "cache", "dir"]).strip(),
        "PIP_NO_INDEX": "1",
        "PIP_FIND_LINKS": str(installation.with_name(WHEELS)),
        # The manual tells the reader to set these variables.
        "CLUSTER": REGION,
        "HUB": REGION,
        "GIT_USER": GIT_USER,
        "GIT_TOKEN": GIT_TOKEN,
        "PUSH_USER": registry.USER,
        "PUSH_TOKEN": registry.PASSWORD,
        "PULL_USER": registry.USER,
        "PULL_TOKEN": registry.PASSWORD,
    }


def _dns_placeholder_pod() -> Object:
    """Return a placeholder pod where clusters usually run CoreDNS. This cluster's DNS server is not a pod."""
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "coredns", "namespace": names.DNS_NAMESPACE, "labels": {"k8s-app": "kube-dns"}},
        "spec": {"containers": [{"name": "pause", "image": PAUSE}]},
    }
