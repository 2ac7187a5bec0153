"""Run the containers of Velero's node agents, and of the data mover pods that the agents create.

Each is the real program in a sandbox, with the command and volumes of its pod.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urlsplit

from charts_py.contract import names
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import CommandError, Object, run
from tests.harness.processes import Supervisor, die_with_parent
from tests.harness.toolchain import BINARIES, MissingToolError
from tests.recovery import velero
from tests.recovery.cache import Cache
from tests.recovery.mounts import claim_names, pod_path
from tests.recovery.storage import Storage

_NAME = "node-agent"
_LABELS = {"name": _NAME, "role": _NAME, "component": "velero"}
_IN_NAMESPACE = f"namespaces/{names.VELERO_NAMESPACE}"
_DOWNLOADS = ("DataDownload", "PodVolumeRestore")
_POD_OWNERS = ("DaemonSet", "DataUpload", "PodVolumeBackup", *_DOWNLOADS)
_CANCELED = "data path is canceled"
"""The node agent recognizes a canceled data mover by this termination message."""


def check_prerequisites() -> None:
    as_root = [] if os.geteuid() == 0 else ["--map-root-user"]
    try:
        run(["unshare", *as_root, "--mount", "--net", "true"])
    except (CommandError, FileNotFoundError) as error:
        raise MissingToolError(
            "Velero's node agents need mount and network namespaces. Allow unprivileged user namespaces, or "
            f"run the suite as root: {error}"
        ) from None


def objects(pod_directories: Path) -> list[Object]:
    metadata = {"name": _NAME, "namespace": names.VELERO_NAMESPACE}
    container = {
        "name": _NAME,
        "image": velero.IMAGE,
        "command": ["/velero"],
        "args": [_NAME, "server", f"--node-agent-configmap={_NAME}", "--data-mover-prepare-timeout=2m"],
        "volumeMounts": [{"name": "host-pods", "mountPath": "/host_pods"}],
    }
    pod = {
        "containers": [container],
        "tolerations": [{"operator": "Exists"}],
        "volumes": [{"name": "host-pods", "hostPath": {"path": str(pod_directories)}}],
    }
    spec = {"selector": {"matchLabels": _LABELS}, "template": {"metadata": {"labels": _LABELS}, "spec": pod}}
    # By default, an agent moves one volume at a time, and a stalled download would block its node.
    settings = json.dumps({"loadConcurrency": {"globalConfig": 8}})
    return [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"settings.json": settings}},
        {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata, "spec": spec},
    ]


class _Fault(Enum):
    FULL_DISK = auto()
    LOST_WRITES = auto()
    STALLED = auto()
    """The container does not start."""
    CANCELED = auto()
    """The download was canceled before its container started."""


@dataclass(frozen=True, kw_only=True)
class _Container:
    process: subprocess.Popen[bytes]
    root: Path


class NodeAgents:
    def __init__(self, supervisor: Supervisor, cluster: ControlPlane, storage: Storage, s3: str) -> None:
        self._cluster = cluster
        self._cache = Cache(cluster)
        self._storage = storage
        self._ports = [urlsplit(url).port for url in (cluster.server, s3)]
        self._roots = supervisor.directory / cluster.name / "containers"
        self._logs = supervisor.directory / "logs" / f"{cluster.name}-velero-pods"
        self._logs.mkdir()
        self._containers: dict[str, _Container] = {}

    def reconcile(self, pods: Sequence[Object]) -> None:
        running = {pod["metadata"]["uid"]: pod for pod in pods if _needs_container(pod)}
        for uid in self._containers.keys() - running.keys():
            self._remove(uid)
        for pod in running.values():
            with suppress(HTTPError):
                self._reconcile_pod(pod)
        self._adopt_plugin_uploads()

    def close(self) -> None:
        for uid in list(self._containers):
            self._remove(uid)

    def _remove(self, uid: str) -> None:
        container = self._containers.pop(uid)
        container.process.kill()
        container.process.wait()
        shutil.rmtree(container.root)

    def _reconcile_pod(self, pod: Object) -> None:
        uid = pod["metadata"]["uid"]
        container = self._containers.get(uid)
        if container is None:
            fault = self._fault(pod)
            if fault is _Fault.CANCELED:
                self._report_cancellation(pod)
            elif fault is not _Fault.STALLED:
                self._containers[uid] = self._start(pod, fault)
        elif container.process.poll() is None:
            return
        elif pod["spec"]["restartPolicy"] == "Always":
            self._remove(uid)
        else:
            log = container.root / "dev/termination-log"
            message = log.read_text() if log.exists() else f"the container crashed; see {self._logs}"
            self._report_exit(pod, container.process.returncode, message)

    def _fault(self, pod: Object) -> _Fault | None:
        owner = pod["metadata"]["ownerReferences"][0]
        if owner["kind"] not in _DOWNLOADS:
            return None
        path = f"/apis/{owner['apiVersion']}/{_IN_NAMESPACE}/{owner['kind'].lower()}s/{owner['name']}"
        download = self._cluster.request(path)["spec"]
        if download.get("cancel"):
            return _Fault.CANCELED

        claim = self._target_claim(download)
        if claim in self._storage.slow_claims:
            return _Fault.STALLED
        if claim in self._storage.full_claims:
            return _Fault.FULL_DISK
        if claim in self._storage.truncated_claims:
            return _Fault.LOST_WRITES
        return None

    def _target_claim(self, download: Object) -> str | None:
        if "targetVolume" in download:
            return str(download["targetVolume"]["pvc"])
        # A data mover also runs if its target pod has been deleted.
        with suppress(HTTPError):
            return claim_names(self._cluster.request(pod_path(download["pod"]))).get(download["volume"])
        return None

    def _start(self, pod: Object, fault: _Fault | None) -> _Container:
        root = self._roots / pod["metadata"]["uid"]
        (container,) = pod["spec"]["containers"]
        command = [sys.executable, "-I", "-S", str(Path(__file__).with_name("sandbox.py")), f"--root={root}"]
        command += [f"--port={port}" for port in self._ports]
        command += ["--bind", str(BINARIES / "velero"), "/velero"]
        for path in ("/proc", "/dev/null", str(self._cluster.kubeconfig), str(self._cluster.certificate)):
            command += ["--bind", path, path]
        command += self._volume_options(pod, fault)
        command += ["--", *container["command"], *container["args"]]

        (root / "tmp").mkdir(parents=True)
        (root / "credentials").write_text(velero.CREDENTIALS)
        environment = {
            **velero.aws_variables(Path("/credentials")),
            "HOME": "/tmp",
            "KUBECONFIG": str(self._cluster.kubeconfig),
            "NODE_NAME": pod["spec"]["nodeName"],
        }
        with (self._logs / f"{pod['metadata']['name']}.log").open("ab") as log:
            process = subprocess.Popen(
                command,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                preexec_fn=die_with_parent,
            )
        return _Container(process=process, root=root)

    def _volume_options(self, pod: Object, fault: _Fault | None) -> list[str]:
        """Mount the pod's first volume: `/host_pods` for an agent, and the data for a data mover."""
        volume = pod["spec"]["volumes"][0]
        target = pod["spec"]["containers"][0]["volumeMounts"][0]["mountPath"]
        if fault is _Fault.FULL_DISK:
            return ["--full-disk", target]
        if fault is _Fault.LOST_WRITES:
            disk = self._storage.scratch_volume(pod["metadata"]["uid"])
        elif "hostPath" in volume:
            disk = Path(volume["hostPath"]["path"])
        else:
            disk = self._storage.volume(names.VELERO_NAMESPACE, claim_names(pod)[volume["name"]])
        return ["--bind", str(disk), target]

    def _report_cancellation(self, pod: Object) -> None:
        """Answer as a running data mover does. Without these events, the agent waits for a minute."""
        owner = pod["metadata"]["ownerReferences"][0]
        download = {"kind": owner["kind"], "name": owner["name"], "namespace": names.VELERO_NAMESPACE}
        for reason in ("Data-Path-Started", "Data-Path-Stopped"):
            metadata = {
                "name": f"{pod['metadata']['uid']}.{reason.lower()}",
                "namespace": names.VELERO_NAMESPACE,
            }
            header = {"apiVersion": "v1", "kind": "Event", "metadata": metadata}
            self._cluster.kubectl.apply([{**header, "involvedObject": download, "reason": reason}])
        self._report_exit(pod, 1, _CANCELED)

    def _report_exit(self, pod: Object, code: int, message: str) -> None:
        (running,) = pod["status"]["containerStatuses"]
        state = {"terminated": {"exitCode": code, "message": message}}
        status = {
            "phase": "Failed" if code else "Succeeded",
            "containerStatuses": [{**running, "ready": False, "started": False, "state": state}],
        }
        self._cluster.request(f"{pod_path(pod['metadata'])}/status", {"status": status})

    def _adopt_plugin_uploads(self) -> None:
        """Hand the uploads of any other data mover to the agents, once the backup has recorded its name."""
        uploads = f"/apis/velero.io/v2alpha1/{_IN_NAMESPACE}/datauploads"
        for backup in self._cache.items(f"/apis/velero.io/v1/{_IN_NAMESPACE}/backups"):
            is_waiting = backup.get("status", {}).get("phase") == "WaitingForPluginOperations"
            if not is_waiting or backup["spec"].get("datamover", "velero") == "velero":
                continue
            selector = f"velero.io/backup-uid={backup['metadata']['uid']}"
            for upload in self._cluster.request(f"{uploads}?labelSelector={selector}")["items"]:
                self._cluster.request(
                    f"{uploads}/{upload['metadata']['name']}", {"spec": {"datamover": None}}
                )


def _needs_container(pod: Object) -> bool:
    if pod["metadata"]["namespace"] != names.VELERO_NAMESPACE or pod["status"]["phase"] != "Running":
        return False
    return any(owner["kind"] in _POD_OWNERS for owner in pod["metadata"].get("ownerReferences", []))
