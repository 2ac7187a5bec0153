"""Run a real Argo CD as local processes: the repository server, two controllers, the API server and Redis."""

from __future__ import annotations

import base64
import json
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.error import HTTPError

import yaml

from tests import worker
from tests.harness.apply import apply_crds
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Kubectl, Object, run
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT, find_toolchain
from tests.harness.wait import responds_ok, wait_until
from tests.repository import write_program

NAMESPACE = "argocd"
APPLICATIONS = f"/apis/argoproj.io/v1alpha1/namespaces/{NAMESPACE}/applications"

CONTROLLER, CACHE, SERVER = "argocd-application-controller", "redis", "argocd-server"
"""The names of Argo CD's processes in the supervisor."""

NEWEST, OLDEST = "argocd", "argocd-oldest"
"""The supported versions of Argo CD, by their names in `tools/build.py`."""

POLL_SECONDS = 5
"""How often Argo CD polls Git. Production installations poll every 2 to 3 minutes."""

SIMULATED = {
    "Argo CD's installation": "local processes with administrator credentials, without TLS and sign-in",
    "Argo CD's Redis": "miniredis",
    "Git server": "a local directory, which Argo CD polls more often than by default",
}


@dataclass(frozen=True, kw_only=True)
class Argo:
    """A running Argo CD.

    `kubectl` points to the cluster that holds its Applications. `server` is the address of Argo CD's API
    server.
    """

    kubectl: Kubectl
    server: str
    repo_server: str
    environment: dict[str, str]

    def cli(self, *args: str) -> str:
        return run(
            [BINARIES / "argocd", *args, "--server", self.server, "--plaintext"],
            environment=self.environment,
            seconds=300,
        )

    def applications(self) -> dict[str, Object]:
        apps = self.kubectl.items("applications.argoproj.io", "-n", NAMESPACE)
        return {app["metadata"]["name"]: app for app in apps}

    def application(self, name: str) -> Object:
        return self.kubectl.get("applications.argoproj.io", name, "-n", NAMESPACE)

    def wait_until_settled(
        self, names: Sequence[str], *, seconds: float, revision: str | None = None
    ) -> None:
        def settled() -> bool:
            current = self.applications()
            return all(name in current and is_settled(current[name], revision) for name in names)

        def details() -> str:
            current = self.applications()
            return "\n".join(describe(current.get(name), name) for name in names)

        wait_until("Applications Synced and Healthy", settled, seconds=seconds, details=details, interval=1)


def is_settled(app: Object, revision: str | None = None) -> bool:
    """Return whether the Application is Synced, Healthy and idle, at `revision` if given."""
    status = app.get("status", {})
    sync = status.get("sync", {})
    running = "operation" in app or status.get("operationState", {}).get("phase") == "Running"
    return bool(
        sync.get("status") == "Synced"
        and status.get("health", {}).get("status") == "Healthy"
        and not running
        and (revision is None or sync.get("revision") == revision)
    )


def operation_revision(app: Object) -> str:
    """Return the commit that the latest sync operation applies, or "" if it has not resolved one yet."""
    return str(app.get("status", {}).get("operationState", {}).get("syncResult", {}).get("revision", ""))


def is_outdated(app: Object) -> bool:
    """Return whether a sync operation is running at an older commit than Argo CD has since compared."""
    revision = operation_revision(app)
    if "operation" not in app or not revision or app["status"]["operationState"]["phase"] != "Running":
        return False
    return bool(revision != app["status"].get("sync", {}).get("revision"))


def patch_application(hub: ControlPlane, name: str, patch: Object) -> bool:
    """Send a merge patch. Return False if Argo CD has just changed or deleted the Application."""
    with suppress(HTTPError):
        hub.request(f"{APPLICATIONS}/{name}", patch)
        return True
    return False


def patch_if_unchanged(hub: ControlPlane, app: Object, patch: Object) -> bool:
    """Patch an Application unless it has changed since it was read, and return whether it was patched."""
    metadata = {**patch.get("metadata", {}), "resourceVersion": app["metadata"]["resourceVersion"]}
    return patch_application(hub, app["metadata"]["name"], {**patch, "metadata": metadata})


def describe(app: Object | None, name: str) -> str:
    """Describe the state of an Application and what it is waiting for."""
    if app is None:
        return f"{name}: does not exist"
    status = app.get("status", {})
    sync = status.get("sync", {})
    health = status.get("health", {}).get("status")
    lines = [f"{name}: {sync.get('status')} {health} at {sync.get('revision', '')[:8]}"]
    operation = status.get("operationState", {})
    if operation.get("phase") not in (None, "Succeeded"):
        lines.append(f"  operation {operation['phase']}: {operation.get('message', '')[:1500]}")
    lines += [f"  {c['type']}: {c['message'][:600]}" for c in status.get("conditions", [])]
    lines += [
        f"  {each['kind']} {each.get('namespace', '')}/{each['name']}: {each.get('message', '')[:600]}"
        for each in operation.get("syncResult", {}).get("resources", [])
        if each.get("hookPhase") in ("Failed", "Error")
    ]
    for resource in status.get("resources", []):
        health = resource.get("health", {}).get("status", "Healthy")
        if resource.get("status") != "Synced" or health != "Healthy":
            qualified_name = f"{resource.get('namespace', '')}/{resource['name']}"
            lines.append(f"  {resource['kind']} {qualified_name}: {resource.get('status')} {health}")
    return "\n".join(lines[:25])


def start_argo(
    supervisor: Supervisor,
    kubectl: Kubectl,
    crds: Sequence[Object],
    settings: dict[str, str] | None = None,
    *,
    name: str = "argo",
    tool: str = NEWEST,
    variables: Mapping[str, str] | None = None,
) -> Argo:
    """Start Argo CD, and create its namespace and CRDs in the hub cluster.

    Args:
        supervisor: Owns the Argo CD processes.
        kubectl: Points to the hub cluster, which stores Argo CD's objects.
        crds: Argo CD's CRDs.
        settings: Entries of `argocd-cm` in addition to those of Argo CD's own installation.
        name: Name of the working directory. It must be unique for each Argo CD in a run.
        tool: The version of the servers. The CLI is always the newest.
        variables: Environment variables of the Argo CD processes. They override the defaults.
    """
    directory = supervisor.directory / name
    (directory / "tmp").mkdir(parents=True)
    apply_crds(kubectl, crds)
    kubectl.apply(_base_objects(standard_settings(find_toolchain().go, tool) | (settings or {})))
    kubeconfig = kubectl.environment["KUBECONFIG"]
    environment = {**_environment(kubeconfig, directory), **(variables or {})}
    redis, repo, api, *other_ports = (worker.port() for _ in range(9))
    log = ["--logformat=text", "--loglevel=info"]
    cache = f"--redis=127.0.0.1:{redis}"
    repo_server = f"--repo-server=127.0.0.1:{repo}"
    hub = [f"--kubeconfig={kubeconfig}", f"--namespace={NAMESPACE}", "--repo-server-plaintext"]
    programs = {
        "argocd-repo-server": [
            *("--address=127.0.0.1", f"--port={repo}", "--disable-tls", cache),
            *(["--client-ca-path="] if tool == NEWEST else []),
            *("--metrics-address=127.0.0.1", f"--metrics-port={other_ports[0]}"),
        ],
        CONTROLLER: [*hub, cache, repo_server, f"--metrics-port={other_ports[1]}"],
        "argocd-applicationset-controller": [
            *(*hub, f"--argocd-repo-server=127.0.0.1:{repo}"),
            *(f"--metrics-addr=127.0.0.1:{other_ports[2]}", f"--probe-addr=127.0.0.1:{other_ports[3]}"),
            f"--webhook-addr=127.0.0.1:{other_ports[4]}",
        ],
        SERVER: [
            *(*hub, cache, repo_server, "--insecure", "--disable-auth"),
            *("--address=127.0.0.1", f"--port={api}"),
            *("--metrics-address=127.0.0.1", f"--metrics-port={other_ports[5]}"),
        ],
    }
    supervisor.start(CACHE, [BINARIES / "redis-server", f"-port={redis}"])
    for program, options in programs.items():
        (directory / program).symlink_to(BINARIES / tool)  # the name selects the component
        server = supervisor.start(program, [directory / program, *options, *log], environment=environment)
    supervisor.wait_ready(server, lambda: responds_ok(f"http://127.0.0.1:{api}/healthz"), seconds=90)
    supervisor.assert_all_running()
    return Argo(
        kubectl=kubectl, server=f"127.0.0.1:{api}", repo_server=f"127.0.0.1:{repo}", environment=environment
    )


def application_crds() -> list[Object]:
    """Return the CRDs of Application and AppProject, for a hub in which no Argo CD runs."""
    directory = source_directory(NEWEST, find_toolchain().go) / "manifests/crds"
    return [
        yaml.safe_load((directory / f"{kind}-crd.yaml").read_text()) for kind in ("application", "appproject")
    ]


def source_directory(tool: str, go: Path | None) -> Path:
    """Return the source of the Argo CD version that `tools/go/` pins. Download it if necessary."""
    command = [go or "go", "mod", "download", "-json", "github.com/argoproj/argo-cd/v3"]
    output = run(command, environment={"GOTOOLCHAIN": "local"}, cwd=CHECKOUT / "tools/go" / tool)
    return Path(json.loads(output)["Dir"])


def standard_settings(go: Path | None, tool: str = NEWEST) -> dict[str, str]:
    """Return the `argocd-cm` entries of Argo CD's own installation, which exclude and ignore some updates."""
    source = source_directory(tool, go)
    return dict(yaml.safe_load((source / "manifests/base/config/argocd-cm.yaml").read_text())["data"])


def cluster_secret(name: str, cluster: ControlPlane) -> Object:
    """Return the Secret that registers a cluster with Argo CD, as `argocd cluster add` writes it."""
    ca_data = base64.b64encode(cluster.certificate.read_bytes()).decode()
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {
            "name": f"cluster-{name}",
            "namespace": NAMESPACE,
            "labels": {"argocd.argoproj.io/secret-type": "cluster"},
        },
        "stringData": {
            "name": name,
            "server": cluster.server,
            "config": json.dumps({"bearerToken": cluster.token, "tlsClientConfig": {"caData": ca_data}}),
        },
    }


def _base_objects(settings: dict[str, str]) -> list[Object]:
    labels = {"app.kubernetes.io/part-of": "argocd"}

    def config_map(name: str, data: dict[str, str]) -> Object:
        metadata = {"name": name, "namespace": NAMESPACE, "labels": labels}
        # Omit empty `data`, as Argo CD's installation does: a field manager that applies empty `data` owns
        # all of it.
        content = {"data": data} if data else {}
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, **content}

    def secret(name: str, data: dict[str, str]) -> Object:
        metadata = {"name": name, "namespace": NAMESPACE, "labels": labels}
        return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data}

    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}},
        config_map("argocd-cm", settings),
        *(
            config_map(f"argocd-{name}-cm", {})
            for name in ("rbac", "ssh-known-hosts", "tls-certs", "gpg-keys", "cmd-params")
        ),
        secret("argocd-secret", {"server.secretkey": base64.b64encode(os.urandom(32)).decode()}),
        secret("argocd-redis", {"auth": ""}),
    ]


def _environment(kubeconfig: str, directory: Path) -> dict[str, str]:
    # Argo CD's image includes this wrapper, which treats a missing signature as a result instead of an error.
    write_program(directory / "git-verify-wrapper.sh", 'git verify-commit "$@" 2>&1 || :')
    return {
        "KUBECONFIG": kubeconfig,
        "HOME": str(directory),
        "TMPDIR": str(directory / "tmp"),
        "PATH": f"{directory}{os.pathsep}{BINARIES}{os.pathsep}{os.environ.get('PATH', '')}",
        "GIT_CONFIG_GLOBAL": "/dev/null",
        "GIT_CONFIG_NOSYSTEM": "1",
        # Treat the kubeconfig's cluster as the local cluster, although Argo CD does not run in a pod.
        "ARGOCD_FAKE_IN_CLUSTER": "true",
        # The default is one path in /tmp, so Git would ask another Argo CD for a repository's password.
        "ARGOCD_ASK_PASS_SOCK": str(directory / "ask-pass.sock"),
        "ARGOCD_GPG_ENABLED": "false",
        "ARGOCD_PLUGINSOCKFILEPATH": str(directory / "tmp"),
        "ARGOCD_SSH_DATA_PATH": str(directory / "tmp"),
        "ARGOCD_TLS_DATA_PATH": str(directory / "tmp"),
        "ARGOCD_RECONCILIATION_TIMEOUT": f"{POLL_SECONDS}s",
        "ARGOCD_RECONCILIATION_JITTER": "0s",
    }
