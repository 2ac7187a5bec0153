"""Run the containers of the etcd members and of the backup pods as local processes, as a kubelet would."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from charts_py.contract import names
from tests import worker
from tests.harness.apply import scale_consensus
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object
from tests.harness.kwok import LocalCommands
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.recovery.cache import Cache
from tests.recovery.mounts import Mounts, link
from tests.recovery.storage import Storage
from tests.repository import write_program

MEMBERS = 3

# KWOK does not tell a command its pod. In `novacron`, only `save` and `rehearse` run in the backup pod.
_TRANSLATE_PATHS = """\
for argument; do
  shift
  set -- "$@" "$(printf %s "$argument" | sed "s|/var/lib/novacron|$DATA|g")"
done
"""
_SHELL = _TRANSLATE_PATHS + 'exec /bin/sh "$@"'
_PYTHON = 'exec "$PYTHON" "$1" "$2" "$(realpath "$CLAIMS/${3#/restores/}")"'
"""A restore's helper pod mounts each volume under the UID of its PVC."""
_RUNTIME = (
    _TRANSLATE_PATHS
    + """\
case "$2" in
save) set -- "$@" --insecure --to "$SCRATCH" --tools "$TOOLS" ;;
rehearse) set -- "$@" --from "$SCRATCH" --tools "$TOOLS" ;;
status) set -- "$@" --agent "$AGENT" ;;
*) set -- "$@" --insecure --data "$DATA" --tools "$TOOLS" ;;
esac
exec "$PYTHON" -P "$ENTRY_POINT" "$@"
"""
)


class Containers:
    """`releases` has the source directory for each image tag of an earlier release."""

    def __init__(
        self,
        supervisor: Supervisor,
        cluster: ControlPlane,
        storage: Storage,
        mounts: Mounts,
        releases: Mapping[str, Path],
    ) -> None:
        self._releases = releases
        self._supervisor = supervisor
        self._cluster = cluster
        self._cache = Cache(cluster)
        self._storage = storage
        self._directory = supervisor.directory / cluster.name
        self._network = worker.network()
        self._members: dict[str, Process] = {}
        self._variables = {
            "PEERS": f"{names.CONSENSUS}-{{i}}={self._network}.{{i+1}}",
            "AGENT": self.client_endpoint(0)[0],
            "CLAIMS": str(mounts.claims),
            "TOOLS": str(BINARIES),
            "PYTHON": sys.executable,
            "ENTRY_POINT": str(Path(__file__).with_name("pod_runtime.py")),
            "API_SERVER": cluster.server,
            "ACCOUNT": str(self._directory / "account"),
            "POD_NAME": f"{names.CONSENSUS}-0",
            "POD_NAMESPACE": names.NAMESPACE,
        }
        write_program(self._directory / "programs/sh", _SHELL)
        write_program(self._directory / "programs/python3", _PYTHON)
        write_program(self._directory / "programs/dwcp-runtime", _RUNTIME)

    def client_endpoint(self, ordinal: int) -> tuple[str, None]:
        return f"http://{self._network}.{ordinal + 1}:9090", None

    def local_commands(self) -> LocalCommands:
        variables = {}
        for namespace in (names.NAMESPACE, names.DRILL_NAMESPACE, names.RESTORE_NAMESPACE):
            scratch = str(self._directory / namespace)
            variables[namespace] = {
                **self._variables,
                "SCRATCH": scratch,
                "DATA": scratch,
                "PYTHONPATH": f"{scratch}-image",
            }
        variables[names.NAMESPACE]["DATA"] = str(self._directory / f"{names.CONSENSUS}-0")
        variables[""] = variables.pop(names.RESTORE_NAMESPACE)
        return LocalCommands(port=worker.port(), programs=self._directory / "programs", variables=variables)

    def reconcile(self, scheduled: Sequence[Object]) -> None:
        newest = {}
        for pod in _pods_of(names.CONSENSUS_BACKUP, scheduled):
            namespace = pod["metadata"]["namespace"]
            newest[
                names.RESTORE_NAMESPACE if namespace.startswith(names.RESTORE_NAMESPACE) else namespace
            ] = pod
        for namespace, pod in newest.items():
            self._mount(namespace, self._storage.scratch_volume(pod["metadata"]["uid"]))
            self._mount(f"{namespace}-image", self._source(pod))

        pods = {}
        for pod in _pods_of(names.CONSENSUS, scheduled):
            if pod["metadata"]["namespace"] == names.NAMESPACE and pod["status"]["phase"] == "Running":
                pods[pod["metadata"]["uid"]] = pod
        for uid in self._members.keys() - pods.keys():
            self._members.pop(uid).kill()
        for uid in pods.keys() - self._members.keys():
            self._members[uid] = self._start_member(pods[uid])

        for each in self._cache.items(f"/apis/apps/v1/namespaces/{names.NAMESPACE}/statefulsets"):
            if each["metadata"]["name"] == names.CONSENSUS and each["spec"]["replicas"] < MEMBERS:
                scale_consensus(self._cluster.kubectl, MEMBERS)

    def _source(self, pod: Object) -> Path:
        tag = pod["spec"]["containers"][0]["image"].rpartition(":")[2]
        return self._releases.get(tag, CHECKOUT)

    def _start_member(self, pod: Object) -> Process:
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        volume = self._storage.volume(names.NAMESPACE, names.consensus_claim(name))
        self._mount(name, volume)
        self._cluster.write_service_account(self._directory / "account", names.CONSENSUS, names.NAMESPACE)
        return self._supervisor.start(
            f"{self._cluster.name}-{name}-{uid[:4]}",
            [self._directory / "programs/dwcp-runtime", "consensus", "--unsafe-no-fsync"],
            environment={
                **self._variables,
                "POD_NAME": name,
                "DATA": str(volume),
                "PYTHONPATH": str(self._source(pod)),
            },
        )

    def _mount(self, name: str, volume: Path) -> None:
        link(self._directory / name, volume)


def _pods_of(app: str, pods: Sequence[Object]) -> list[Object]:
    """Return the app's pods, oldest first."""
    matching = [pod for pod in pods if pod["metadata"].get("labels", {}).get("app") == app]
    return sorted(matching, key=lambda pod: pod["metadata"]["creationTimestamp"])
