"""Simulate a third-party tool that backs up, mirrors, snapshots and freezes a VM through QMP.

It verifies its own results: a backup must equal the disk at the time it started, byte for byte.
"""

from __future__ import annotations

import filecmp
import json
import secrets
import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any

from tests.harness.wait import wait_until
from tests.vm.qemu_vm import QemuVm

JOB_BYTES_PER_SECOND = 2 << 20
"""Slow enough that a job keeps running until the test ends it."""


class QmpError(Exception):
    """QEMU or the guest agent refused a command."""


class QmpConnection:
    """A connection to QEMU's monitor or guest agent, which both exchange one JSON object per line."""

    def __init__(self, path: Path, *, seconds: float = 120) -> None:
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(seconds)
        self._socket.connect(str(path))
        self._lines = self._socket.makefile("rw", errors="replace")

    def read(self) -> dict[str, Any]:
        message: dict[str, Any] = json.loads(self._lines.readline())
        return message

    def write(self, command: str, **arguments: Any) -> None:
        qmp_arguments = {name.replace("_", "-"): value for name, value in arguments.items()}
        self._lines.write(json.dumps({"execute": command, "arguments": qmp_arguments}) + "\n")
        self._lines.flush()

    def execute(self, command: str, **arguments: Any) -> Any:
        self.write(command, **arguments)
        while "event" in (response := self.read()):
            pass
        if "error" in response:
            raise QmpError(f"{command}: {response['error']['desc']}")
        return response["return"]

    def close(self) -> None:
        self._lines.close()
        self._socket.close()


def _connect_agent(path: Path) -> QmpConnection:
    """Connect to the guest agent, and skip the responses that earlier clients left unread."""
    connection = QmpConnection(path)
    connection.write("guest-sync", id=(number := secrets.randbelow(1 << 30)))
    while connection.read().get("return") != number:
        pass
    return connection


class OtherTool:
    """Runs one block job at a time on the VM's first disk.

    With `by_drive`, it addresses the disk by drive name, as older QMP commands do. Otherwise it uses the node
    name.
    """

    def __init__(self, vm: QemuVm, image: Path, *, by_drive: bool) -> None:
        self._vm = vm
        self._by_drive = by_drive
        self._file_count = 0
        self._directory = image.parent
        # The backing chain from the base to the active image, as (node name, path).
        self._chain = [("disk-a", image)]
        self._end_job: Callable[[bool], None] | None = None
        self.is_frozen = False
        self.stream_was_refused = False
        self.monitor = QmpConnection(vm.second_qmp)
        self.monitor.read()
        self.monitor.execute("qmp_capabilities")

    @property
    def has_job(self) -> bool:
        return self._end_job is not None

    @property
    def has_snapshots(self) -> bool:
        return len(self._chain) > 1

    @property
    def _device(self) -> str:
        return "disk-a" if self._by_drive else self._chain[-1][0]

    def _new_image(self, kind: str) -> tuple[str, Path]:
        self._file_count += 1
        name = f"{kind}-{self._file_count}"
        return name, self._directory / f"{self._vm.qmp.stem}-{name}.qcow2"

    def end_job(self, *, complete: bool) -> None:
        """Let the current job finish if `complete` is true, and otherwise cancel it."""
        assert self._end_job
        end, self._end_job = self._end_job, None
        end(complete)

    def backup(self) -> None:
        name, target = self._new_image("backup")
        with self.paused():
            self._start_job(
                "drive-backup",
                name,
                target=str(target),
                format="qcow2",
                sync="full",
                speed=JOB_BYTES_PER_SECOND,
            )
            before = self.export_disk()

        def end(complete: bool) -> None:
            if self._finish(name, complete):
                self._assert_same(before, target)

        self._end_job = end

    def mirror(self) -> None:
        name, target = self._new_image("mirror")
        node = {} if self._by_drive else {"node-name": name}
        arguments = {
            "target": str(target),
            "format": "qcow2",
            "sync": "full",
            "speed": JOB_BYTES_PER_SECOND,
            **node,
        }
        self._start_job("drive-mirror", name, **arguments)

        def end(complete: bool) -> None:
            self._wait_until_ready(name)
            if complete:
                self.monitor.execute("job-complete", id=name)
                self._dismiss(name)
                self._chain = [(name, target)]
                # The old disk is now unused, unless another client still holds it.
                with suppress(QmpError):
                    self.monitor.execute("blockdev-del", node_name="disk-a")
                return
            with self.paused():
                # Canceling a ready mirror stops it when source and target are identical.
                self.monitor.execute("block-job-cancel", device=name)
                self._dismiss(name)
                self._assert_same(self.export_disk(), target)

        self._end_job = end

    def snapshot(self) -> None:
        name, overlay = self._new_image("snapshot")
        names = {} if self._by_drive else {"node-name": self._device, "snapshot-node-name": name}
        device = {"device": self._device} if self._by_drive else {}
        self.monitor.execute("blockdev-snapshot-sync", **names, **device, snapshot_file=str(overlay))
        self._chain.append((name, overlay))

    def commit(self) -> None:
        name, _ = self._new_image("commit")
        self._start_job("block-commit", name, speed=JOB_BYTES_PER_SECOND)

        def end(complete: bool) -> None:
            self._wait_until_ready(name)
            self.monitor.execute("job-complete" if complete else "job-cancel", id=name)
            self._dismiss(name)
            if complete:
                self._chain = self._chain[:1]

        self._end_job = end

    def stream(self) -> None:
        name, _ = self._new_image("stream")
        self._start_job("block-stream", name, speed=JOB_BYTES_PER_SECOND)

        def end(complete: bool) -> None:
            if self._finish(name, complete):
                self._chain = self._chain[-1:]

        self._end_job = end

    def freeze(self) -> None:
        with closing(_connect_agent(self._vm.agent)) as agent:
            assert agent.execute("guest-fsfreeze-freeze") > 0
        self.is_frozen = True

    def thaw(self) -> None:
        with closing(_connect_agent(self._vm.agent)) as agent:
            assert agent.execute("guest-fsfreeze-status") == "frozen", "another program thawed the guest"
            agent.execute("guest-fsfreeze-thaw")
        self.is_frozen = False

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Pause the VM, so that its image files contain all its writes."""
        self.monitor.execute("stop")
        try:
            yield
        finally:
            self.monitor.execute("cont")

    def export_disk(self) -> Path:
        """Export the disk of the paused VM to a raw file, and return its path."""
        _, exported = self._new_image("content")
        image = self._chain[-1][1]
        subprocess.run(["qemu-img", "convert", "-U", "-O", "raw", str(image), str(exported)], check=True)
        return exported

    def _assert_same(self, raw: Path, image: Path) -> None:
        converted = raw.with_suffix(".made")
        subprocess.run(["qemu-img", "convert", "-O", "raw", image, converted], check=True)
        assert filecmp.cmp(raw, converted, shallow=False), f"{image.name} differs from the disk"
        for path in (raw, converted, image):
            path.unlink()

    def _start_job(self, command: str, name: str, **arguments: Any) -> None:
        self.monitor.execute(command, device=self._device, job_id=name, auto_dismiss=False, **arguments)

    def _job(self, name: str) -> dict[str, Any]:
        (job,) = (each for each in self.monitor.execute("query-jobs") if each["id"] == name)
        return dict(job)

    def _wait_until_ready(self, name: str) -> None:
        self.monitor.execute("block-job-set-speed", device=name, speed=0)
        wait_until(f"{name} is ready", lambda: self._job(name)["status"] == "ready", seconds=180)

    def _finish(self, name: str, complete: bool) -> bool:
        """End a job, and return whether it succeeded. It may have finished already."""
        with suppress(QmpError):
            if complete:
                self.monitor.execute("block-job-set-speed", device=name, speed=0)
            else:
                self.monitor.execute("job-cancel", id=name)
        error = self._dismiss(name).get("error")
        assert not (complete and error), error
        return not error

    def _dismiss(self, name: str) -> dict[str, Any]:
        wait_until(f"{name} concludes", lambda: self._job(name)["status"] == "concluded", seconds=180)
        job = self._job(name)
        self.monitor.execute("job-dismiss", id=name)
        return job
