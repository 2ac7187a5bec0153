"""Provide each pod's volumes as a kubelet would, and keep a pod initializing while Velero fills them."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from urllib.error import HTTPError

from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object
from tests.recovery.storage import Storage

_WAIT_CONTAINER = "restore-wait"
"""The node agent starts a file system download only while the pod runs this init container."""

IS_INITIALIZED: Object = {
    "key": "select(.status.initContainerStatuses[0].state.terminated == null)"
    f' | .spec.initContainers[0].name | select(. == "{_WAIT_CONTAINER}")',
    "operator": "DoesNotExist",
}
"""The KWOK expression that matches the pods that wait for no download."""


class Mounts:
    def __init__(self, cluster: ControlPlane, storage: Storage, directory: Path) -> None:
        self._cluster = cluster
        self._storage = storage
        self._mounted: dict[str, dict[str, Path]] = {}
        self.pods = directory / "pods"
        """Has the layout of `/var/lib/kubelet/pods`, in which the node agents look for volumes."""
        self.claims = directory / "claims"
        """Has a link to the disk of each PVC that a pod has mounted, named by the PVC's UID."""
        self.pods.mkdir()
        self.claims.mkdir()

    def reconcile(self, pods: Sequence[Object]) -> None:
        for pod in pods:
            uid = pod["metadata"]["uid"]
            with suppress(HTTPError):
                if uid not in self._mounted:
                    self._mount(pod)
                if uid in self._mounted and pod["status"]["phase"] == "Pending":
                    self._run_wait_container(pod, self._mounted[uid])

    def _mount(self, pod: Object) -> None:
        uid = pod["metadata"]["uid"]
        directory = self.pods / uid / "volumes"
        directory.mkdir(parents=True, exist_ok=True)
        disks = {}
        for name, claim_name in claim_names(pod).items():
            claim = self._storage.claim(pod["metadata"]["namespace"], claim_name)
            if claim["status"]["phase"] != "Bound":
                return
            volume_name = claim["spec"]["volumeName"]
            disks[name] = self._storage.disk(volume_name)
            # A kubelet creates no directory for a hostPath volume.
            source = self._storage.persistent_volume(volume_name)["spec"]
            if "csi" in source:
                link(directory / "kubernetes.io~csi" / volume_name / "mount", disks[name])
            elif "local" in source:
                link(directory / "kubernetes.io~local-volume" / volume_name, disks[name])
            link(self.claims / claim["metadata"]["uid"], disks[name])

        for volume in pod["spec"].get("volumes", []):
            if "emptyDir" in volume:
                disks[volume["name"]] = self._storage.scratch_volume(uid)
                link(directory / "kubernetes.io~empty-dir" / volume["name"], disks[volume["name"]])
        self._mounted[uid] = disks

    def _run_wait_container(self, pod: Object, disks: dict[str, Path]) -> None:
        container = pod["spec"].get("initContainers", [{}])[0]
        if container.get("name") != _WAIT_CONTAINER:
            return
        if not pod["status"].get("initContainerStatuses"):
            self._set_init_state(pod, {"running": {}})
        program, *arguments = container["command"] + container.get("args", [])
        if program != "/velero-restore-helper":
            return

        # Velero's helper exits when each volume has a file that is named by the Restore's UID.
        mounted = {mount["name"] for mount in container["volumeMounts"]}
        markers = {disk / ".velero" for name, disk in disks.items() if name in mounted}
        if all((each / arguments[0]).exists() for each in markers):
            self._set_init_state(pod, {"terminated": {"exitCode": 0}})
            for each in markers:
                shutil.rmtree(each)

    def _set_init_state(self, pod: Object, state: Object) -> None:
        status = {"initContainerStatuses": [{"name": _WAIT_CONTAINER, "state": state}]}
        patch = {"metadata": {"uid": pod["metadata"]["uid"]}, "status": status}
        self._cluster.request(f"{pod_path(pod['metadata'])}/status", patch)


def link(path: Path, target: Path) -> None:
    """Create or replace a symbolic link atomically."""
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(f"{path.name}.new")
    new.symlink_to(target)
    new.replace(path)


def pod_path(reference: Object) -> str:
    return f"/api/v1/namespaces/{reference['namespace']}/pods/{reference['name']}"


def claim_names(pod: Object) -> dict[str, str]:
    """Return the names of the pod's PVCs by volume name."""
    claims = {}
    for volume in pod["spec"].get("volumes", []):
        if "persistentVolumeClaim" in volume:
            claims[volume["name"]] = volume["persistentVolumeClaim"]["claimName"]
        elif "ephemeral" in volume:
            claims[volume["name"]] = f"{pod['metadata']['name']}-{volume['name']}"
    return claims
