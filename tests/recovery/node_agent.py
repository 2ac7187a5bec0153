"""Simulate Velero's node agent, which copies pod volumes. Here the volumes are local directories.

The real agent needs a kubelet whose pods have volumes. The Velero server's side is real: it looks for the
agent's pod, creates a PodVolumeBackup or PodVolumeRestore, and waits for its status.
"""

from __future__ import annotations

import shutil
import threading
from pathlib import Path

from tests.e2e.control_plane import ControlPlane
from tests.e2e.kubectl import Object

_VELERO = "/apis/velero.io/v1/namespaces/velero"
_LABELS = {"name": "node-agent", "role": "node-agent", "component": "velero"}

DAEMON_SET: Object = {
    "apiVersion": "apps/v1",
    "kind": "DaemonSet",
    "metadata": {"name": "node-agent", "namespace": "velero"},
    "spec": {
        "selector": {"matchLabels": _LABELS},
        "template": {
            "metadata": {"labels": _LABELS},
            "spec": {"containers": [{"name": "node-agent", "image": "placeholder"}]},
        },
    },
}


class FakeNodeAgent:
    """Backs up and restores `volumes`, which has one directory for each namespace."""

    def __init__(self, cluster: ControlPlane, volumes: Path, backups: Path) -> None:
        self._cluster = cluster
        self._volumes = volumes
        self._backups = backups
        backups.mkdir()

    def run(self, stop: threading.Event) -> None:
        """Process the Velero server's requests until `stop` is set."""
        while not stop.wait(0.3):
            for request in self._pending("podvolumebackups"):
                name = request["metadata"]["name"]
                shutil.copytree(self._volumes / request["spec"]["pod"]["namespace"], self._backups / name)
                self._mark_completed("podvolumebackups", name, snapshotID=name)
            for request in self._pending("podvolumerestores"):
                staging = self._backups / f"{request['metadata']['name']}.new"
                shutil.copytree(self._backups / request["spec"]["snapshotID"], staging)
                volume = self._volumes / request["spec"]["pod"]["namespace"]
                shutil.rmtree(volume, ignore_errors=True)
                staging.rename(volume)
                self._mark_completed("podvolumerestores", request["metadata"]["name"])

    def _pending(self, plural: str) -> list[Object]:
        requests: list[Object] = self._cluster.request(f"{_VELERO}/{plural}")["items"]
        return [request for request in requests if request.get("status", {}).get("phase") != "Completed"]

    def _mark_completed(self, plural: str, name: str, **status: str) -> None:
        self._cluster.request(f"{_VELERO}/{plural}/{name}", {"status": {"phase": "Completed", **status}})
