"""KubeVirt, the storage below it, and a kubelet that runs the pods which send copies, all played.

Disks are files. A snapshot is a copy of one as of when it is cut. A pod runs as a process of this machine, by
the words and variables of its manifest.
"""

from __future__ import annotations

import json
import shutil
import sys
import threading
import urllib.error
import urllib.request
from base64 import b64decode
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from charts_py.contract import names
from dwcp_runtime.operator.decisions import vm_backup
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.vms.protect.nbd import DIRTY, Extent
from tests.e2e.control_plane import ControlPlane
from tests.e2e.fake_metrics_api import SERVICE, registration
from tests.e2e.json_server import JsonServer
from tests.e2e.kubectl import Object
from tests.fakes import kubevirt_api
from tests.fakes.kubevirt_export import KubeVirtExport
from tests.harness.background import background
from tests.harness.processes import RUNTIME, Process, Supervisor
from tests.harness.toolchain import CHECKOUT

SUBRESOURCES = "subresources.kubevirt.io/v1"
SNAPSHOTS = "/apis/snapshot.storage.k8s.io/v1"
BACKUPS = f"/apis/{vm_backup.VERSION}"
CLASS = "fast"
NO_DEFAULT_CLASS = "Failed to set default snapshot class with error cannot find default snapshot class"


class PlayedKubeVirt:
    def __init__(self, supervisor: Supervisor, cluster: ControlPlane, namespace: str, *, tls: Path) -> None:
        """tls: what the Secret of the pods has."""
        self.events: list[str] = []
        """What happened to guests and disks, in order: `freeze db`, `cut root`, `unfreeze db`."""
        self.stuck: set[str] = set()
        """Claims of which no snapshot is cut."""
        self.default_snapshot_class: str | None = CLASS
        """Without a default class, the snapshot controller rejects every snapshot that names no class."""
        self.unready: set[str] = set()
        """Those whose snapshots are cut, and don't get ready."""
        self.order: Callable[[str, str], object] = lambda name, order: None
        """What a guest does that is to `freeze` or `unfreeze`."""
        self.folder = supervisor.folder / f"volumes-{namespace}"
        self.folder.mkdir()
        self._supervisor = supervisor
        self._cluster = cluster
        self._namespace = namespace
        self._tls = tls
        self._running: dict[str, Process] = {}
        self.export = KubeVirtExport()
        self._kept: dict[str, bytes] = {}
        """The disk as of each mark of a backup."""
        self._backups: dict[str, tuple[str, str]] = {}
        """Those that are served: the tracker of each, and its mark."""

    def add_machine(
        self,
        name: str,
        disks: dict[str, tuple[bytes | Path, str]],
        *,
        labels: dict[str, str],
        notes: bool = False,
    ) -> None:
        """One that runs, with a guest agent. disks: the content and the mode of each. A file is read when a
        snapshot is cut. notes: whether KubeVirt notes what the machine writes."""
        claims, volumes = [], []
        for disk, (content, mode) in disks.items():
            claim = f"{name}-{disk}"
            path = self.disk(claim, mode)
            path.parent.mkdir(exist_ok=True)
            if isinstance(content, Path):
                path.symlink_to(content)
            else:
                path.write_bytes(content)
            spec = {
                "accessModes": ["ReadWriteOnce"],
                "storageClassName": CLASS,
                "volumeMode": mode,
                "resources": {"requests": {"storage": str(path.stat().st_size)}},
            }
            claims.append(self._object("v1", "PersistentVolumeClaim", claim, spec=spec))
            volumes.append({"name": disk, "persistentVolumeClaim": {"claimName": claim}})
        devices = {"disks": [{"name": disk, "disk": {"bus": "virtio"}} for disk in disks]}
        domain = {"devices": devices, "memory": {"guest": "256Mi"}, "cpu": {"cores": 1}}
        template = {"metadata": {"labels": labels}, "spec": {"domain": domain, "volumes": volumes}}
        machine = self._object(
            "kubevirt.io/v1", "VirtualMachine", name, spec={"runStrategy": "Always", "template": template}
        )
        machine["metadata"]["labels"] = labels
        self._cluster.kubectl.apply([*claims, machine])
        self.start(name, notes=notes)

    def start(self, name: str, *, notes: bool = False) -> None:
        machine = self._cluster.kubectl.get("virtualmachine", name, "-n", self._namespace)
        owner = {"apiVersion": "kubevirt.io/v1", "kind": "VirtualMachine", "name": name}
        instance = self._object(
            "kubevirt.io/v1", "VirtualMachineInstance", name, spec=machine["spec"]["template"]["spec"]
        )
        instance["metadata"]["ownerReferences"] = [{**owner, "uid": machine["metadata"]["uid"]}]
        instance["status"] = {
            "phase": "Running",
            "nodeName": "node-1",
            "conditions": [{"type": "AgentConnected", "status": "True"}],
            **({"changedBlockTracking": {"state": "Enabled"}} if notes else {}),
        }
        self._cluster.kubectl.apply([instance])

    def disk(self, claim: str, mode: str) -> Path:
        return self.folder / claim if mode == "Block" else self.folder / claim / "disk.img"

    def objects(self, path: str) -> list[Object]:
        """Of the namespace; `path` is that of a group and a plural."""
        group, _, plural = path.rpartition("/")
        items: list[Object] = self._cluster.ask(f"{group}/namespaces/{self._namespace}/{plural}")["items"]
        return items

    @contextmanager
    def works(self) -> Iterator[None]:
        identity = self._cluster.certificate, self._cluster.key
        with (
            self.export,
            JsonServer(self._answer, identity, kubevirt_api.rejection) as server,
            background(self._live),
        ):
            service = {"type": "ExternalName", "externalName": "localhost"}
            self._cluster.kubectl.apply(
                [
                    {"apiVersion": "v1", "kind": "Service", "metadata": SERVICE, "spec": service},
                    registration(SUBRESOURCES, server.port),
                ]
            )
            yield

    def _answer(self, path: str, _body: bytes) -> Object:
        """As KubeVirt does: nothing to an order."""
        *_, name, order = path.partition("?")[0].split("/")
        if "virtualmachineinstances" not in path:
            return {
                "kind": "APIResourceList",
                "apiVersion": "v1",
                "groupVersion": SUBRESOURCES,
                "resources": [],
            }
        self.order(name, order)
        self.events.append(f"{order} {name}")
        return {}

    def _live(self, stop: threading.Event) -> None:
        while not stop.wait(0.1):
            # What is looked at may be deleted meanwhile.
            with suppress(urllib.error.HTTPError):
                self._cut()
                self._bind()
                self._back_up()
                self._run_pods()

    def _cut(self) -> None:
        for each in self.objects(f"{SNAPSHOTS}/volumesnapshots"):
            source, status = each["spec"]["source"]["persistentVolumeClaimName"], each.get("status") or {}
            name, path = each["metadata"]["name"], self._path("volumesnapshots", each, SNAPSHOTS)
            if each["spec"].get("volumeSnapshotClassName", self.default_snapshot_class) is None:
                self._cluster.ask(f"{path}/status", {"status": {"error": {"message": NO_DEFAULT_CLASS}}})
            elif "creationTime" not in status and source not in self.stuck:
                shutil.copyfile(self._content(source), self.folder / f"snapshot-{name}")
                self.events.append(f"cut {source}")
                now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
                self._cluster.ask(f"{path}/status", {"status": {"creationTime": now, "readyToUse": False}})
            elif "creationTime" in status and not status["readyToUse"] and source not in self.unready:
                size = (self.folder / f"snapshot-{name}").stat().st_size
                ready = {"readyToUse": True, "restoreSize": str(size)}
                self._cluster.ask(f"{path}/status", {"status": ready})

    def _content(self, claim: str) -> Path:
        path = self.folder / claim
        return path / "disk.img" if path.is_dir() else path

    def _bind(self) -> None:
        for each in self.objects("/api/v1/persistentvolumeclaims"):
            metadata, spec = each["metadata"], each["spec"]
            if each["status"]["phase"] != "Pending" or "deletionTimestamp" in metadata:
                continue
            if "dataSource" in spec:
                path = self.disk(metadata["name"], spec["volumeMode"])
                path.parent.mkdir(exist_ok=True)
                shutil.copyfile(self.folder / f"snapshot-{spec['dataSource']['name']}", path)
            elif spec["volumeMode"] == "Filesystem":
                (self.folder / metadata["name"]).mkdir(exist_ok=True)
            owner = {key: metadata[key] for key in ("name", "namespace", "uid")}
            volume = {
                "apiVersion": "v1",
                "kind": "PersistentVolume",
                "metadata": {"name": f"pv-{metadata['uid']}"},
                "spec": {
                    "capacity": spec["resources"]["requests"],
                    **{key: spec[key] for key in ("accessModes", "storageClassName", "volumeMode")},
                    "persistentVolumeReclaimPolicy": "Retain",
                    "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **owner},
                    "csi": {"driver": "played.novacron.io", "volumeHandle": metadata["uid"]},
                },
            }
            with suppress(urllib.error.HTTPError):
                self._post("/api/v1/persistentvolumes", volume)

    def _back_up(self) -> None:
        """One disk, on the claim `MACHINE-root`."""
        backups = {
            each["metadata"]["name"]: each for each in self.objects(f"{BACKUPS}/virtualmachinebackups")
        }
        trackers = {
            each["metadata"]["name"]: each for each in self.objects(f"{BACKUPS}/virtualmachinebackuptrackers")
        }
        for name in self._backups.keys() - backups.keys():
            tracker, mark = self._backups.pop(name)
            if tracker in trackers:
                path = self._path("virtualmachinebackuptrackers", trackers[tracker], BACKUPS)
                self._cluster.ask(f"{path}/status", {"status": {"latestCheckpoint": {"name": mark}}})
        for name, each in backups.items():
            tracker = trackers[each["spec"]["source"]["name"]]
            machine = tracker["spec"]["source"]["name"]
            before = (tracker.get("status") or {}).get("latestCheckpoint", {}).get("name")
            if name in self._backups or not (secret := self._secret(each["spec"]["tokenSecretRef"])):
                continue
            self.export.token, mark = secret, f"{name}-mark"
            content = self._content(f"{machine}-root").read_bytes()
            self._kept[mark] = content
            self._backups[name] = tracker["metadata"]["name"], mark
            data, written = self.export.urls("root")
            self.export.disks["root"] = content, _written(content, self._kept.get(before, b""))
            volume = {"volumeName": "root", "diskTarget": "vda", "dataEndpoint": data, "mapEndpoint": written}
            status = {
                "type": "Incremental" if before else "Full",
                "checkpointName": mark,
                "endpointCert": self.export.authority,
                "includedVolumes": [volume],
            }
            path = self._path("virtualmachinebackups", each, BACKUPS)
            self._cluster.ask(f"{path}/status", {"status": status})
            self.events.append(f"back up {machine}")

    def _secret(self, name: str) -> str | None:
        found = [each for each in self.objects("/api/v1/secrets") if each["metadata"]["name"] == name]
        return b64decode(found[0]["data"]["token"]).decode() if found else None

    def _run_pods(self) -> None:
        found = {
            each["metadata"]["name"]: each
            for each in self.objects("/api/v1/pods")
            if each["spec"].get("serviceAccountName") == names.VMS
        }
        for name in self._running.keys() - found.keys():
            self._running.pop(name).kill()
        for name, each in found.items():
            path = f"{self._path('pods', each, '/api/v1')}/status"
            if name not in self._running and each["status"]["phase"] == "Pending":
                self._running[name] = self._start(each)
                self._cluster.ask(path, {"status": {"phase": "Running"}})
            elif name in self._running and each["status"]["phase"] == "Running":
                process = self._running[name]
                if (code := process.handle.poll()) is None:
                    continue
                ended = {"exitCode": code, **({"message": process.log.read_text()[-2048:]} if code else {})}
                container = {
                    "name": names.VM_CONTAINER,
                    "image": "",
                    "imageID": "",
                    "ready": False,
                    "restartCount": 0,
                    "state": {"terminated": ended},
                }
                phase = "Failed" if code else "Succeeded"
                self._cluster.ask(path, {"status": {"phase": phase, "containerStatuses": [container]}})

    def _start(self, pod: Object) -> Process:
        (container,) = pod["spec"]["containers"]
        claims = {
            volume["name"]: volume["persistentVolumeClaim"]["claimName"]
            for volume in pod["spec"]["volumes"]
            if "persistentVolumeClaim" in volume
        }
        places = {"/etc/novacron-tls": self._tls}
        for each in pod["spec"]["volumes"]:
            if each["name"] == "token":
                places[vm_backup.TOKEN] = self.folder / each["secret"]["secretName"]
                places[vm_backup.TOKEN].mkdir(exist_ok=True)
                (places[vm_backup.TOKEN] / "token").write_text(self.export.token)
        for key, field in (("volumeDevices", "devicePath"), ("volumeMounts", "mountPath")):
            for each in container.get(key, ()):
                if each["name"] in claims:
                    places[each[field]] = self.folder / claims[each["name"]]

        def here(text: str) -> str:
            for place, path in places.items():
                text = text.replace(place, str(path))
            return text

        environment = {}
        for each in container["env"]:
            field = each["valueFrom"]["fieldRef"]["fieldPath"]
            key = field.removeprefix("metadata.annotations['").removesuffix("']")
            environment[each["name"]] = here(pod["metadata"]["annotations"][key])
        words = [here(each) for each in container["args"]]
        command = [sys.executable, "-m", RUNTIME, *words]
        environment["PYTHONPATH"] = str(CHECKOUT)
        return self._supervisor.start(pod["metadata"]["name"], command, environment=environment)

    def _path(self, plural: str, of: Object, group: str) -> str:
        return f"{group}/namespaces/{self._namespace}/{plural}/{of['metadata']['name']}"

    def _object(self, version: str, kind: str, name: str, **body: Any) -> Object:
        return Kind(version, kind, self._namespace).made(name, **body)

    def _post(self, path: str, body: Object) -> None:
        request = urllib.request.Request(
            f"{self._cluster.server}{path}",
            method="POST",
            data=json.dumps(body).encode(),
            headers={"Authorization": f"Bearer {self._cluster.token}", "Content-Type": "application/json"},
        )
        urllib.request.urlopen(request, timeout=30, context=self._cluster.trust).close()


def _written(content: bytes, before: bytes) -> list[Extent]:
    """In parts of 64 KiB, as KubeVirt's notes are."""
    parts = range(0, len(content), 1 << 16)
    return [
        Extent(at, 1 << 16, 0 if content[at : at + (1 << 16)] == before[at : at + (1 << 16)] else DIRTY)
        for at in parts
    ]
