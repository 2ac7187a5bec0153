"""Another program that works with a machine: it makes backups, mirrors and snapshots, and freezes the guest.

It checks what it made: a backup has to be the disk as it was, byte for byte.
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

from tests.harness.wait import until
from tests.vm.qemu_vm import Running

SLOW = 2 << 20
"""Bytes per second: a job goes on until it is told to end."""


class RefusedError(Exception):
    """QEMU or the guest agent refused a command."""


class Line:
    """Commands and their answers as JSON, one a line: QEMU and its guest agent speak so."""

    def __init__(self, path: Path, *, seconds: float = 120) -> None:
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(seconds)
        self._socket.connect(str(path))
        self._lines = self._socket.makefile("rw", errors="replace")

    def read(self) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(self._lines.readline())
        return found

    def write(self, command: str, **arguments: Any) -> None:
        given = {name.replace("_", "-"): value for name, value in arguments.items()}
        self._lines.write(json.dumps({"execute": command, "arguments": given}) + "\n")
        self._lines.flush()

    def do(self, command: str, **arguments: Any) -> Any:
        self.write(command, **arguments)
        while "event" in (answer := self.read()):
            pass
        if "error" in answer:
            raise RefusedError(f"{command}: {answer['error']['desc']}")
        return answer["return"]

    def close(self) -> None:
        self._lines.close()
        self._socket.close()


def _agent(path: Path) -> Line:
    """The guest agent, past the answers that others didn't wait for."""
    line = Line(path)
    line.write("guest-sync", id=(number := secrets.randbelow(1 << 30)))
    while line.read().get("return") != number:
        pass
    return line


class OtherTool:
    """`by_drive`: it names the disk by its drive, as QEMU's older commands do, else by its node."""

    def __init__(self, machine: Running, image: Path, *, by_drive: bool) -> None:
        self._machine = machine
        self._by_drive = by_drive
        self._made = 0
        self._folder = image.parent
        # From the first image to the one that is written to, with the names of their nodes.
        self._chain = [("disk-a", image)]
        self._end: Callable[[bool], None] | None = None
        self.is_frozen = False
        self.was_refused_a_stream = False
        self.monitor = Line(machine.others)
        self.monitor.read()
        self.monitor.do("qmp_capabilities")

    @property
    def works(self) -> bool:
        return self._end is not None

    @property
    def has_snapshots(self) -> bool:
        return len(self._chain) > 1

    @property
    def _name(self) -> str:
        return "disk-a" if self._by_drive else self._chain[-1][0]

    def _new(self, kind: str) -> tuple[str, Path]:
        self._made += 1
        name = f"{kind}-{self._made}"
        return name, self._folder / f"{self._machine.qmp.stem}-{name}.qcow2"

    def end(self, *, gently: bool) -> None:
        """End its job: `gently` lets it finish, else it is cancelled."""
        assert self._end
        end, self._end = self._end, None
        end(gently)

    def backup(self) -> None:
        name, target = self._new("backup")
        with self.paused():
            self._begin("drive-backup", name, target=str(target), format="qcow2", sync="full", speed=SLOW)
            before = self.content()

        def end(gently: bool) -> None:
            if self._finish(name, gently):
                self._is_same(before, target)

        self._end = end

    def mirror(self) -> None:
        name, target = self._new("mirror")
        node = {} if self._by_drive else {"node-name": name}
        what = {"target": str(target), "format": "qcow2", "sync": "full", "speed": SLOW, **node}
        self._begin("drive-mirror", name, **what)

        def end(gently: bool) -> None:
            self._is_ready(name)
            if gently:
                self.monitor.do("job-complete", id=name)
                self._dismiss(name)
                self._chain = [(name, target)]
                # The disk that it had is free, unless somebody still holds it.
                with suppress(RefusedError):
                    self.monitor.do("blockdev-del", node_name="disk-a")
                return
            with self.paused():
                # It is told to stop when both are the same.
                self.monitor.do("block-job-cancel", device=name)
                self._dismiss(name)
                self._is_same(self.content(), target)

        self._end = end

    def snapshot(self) -> None:
        name, overlay = self._new("snapshot")
        names = {} if self._by_drive else {"node-name": self._name, "snapshot-node-name": name}
        device = {"device": self._name} if self._by_drive else {}
        self.monitor.do("blockdev-snapshot-sync", **names, **device, snapshot_file=str(overlay))
        self._chain.append((name, overlay))

    def commit(self) -> None:
        name, _ = self._new("commit")
        self._begin("block-commit", name, speed=SLOW)

        def end(gently: bool) -> None:
            self._is_ready(name)
            self.monitor.do("job-complete" if gently else "job-cancel", id=name)
            self._dismiss(name)
            if gently:
                self._chain = self._chain[:1]

        self._end = end

    def stream(self) -> None:
        name, _ = self._new("stream")
        self._begin("block-stream", name, speed=SLOW)

        def end(gently: bool) -> None:
            if self._finish(name, gently):
                self._chain = self._chain[-1:]

        self._end = end

    def freeze(self) -> None:
        with closing(_agent(self._machine.agent)) as agent:
            assert agent.do("guest-fsfreeze-freeze") > 0
        self.is_frozen = True

    def thaw(self) -> None:
        with closing(_agent(self._machine.agent)) as agent:
            assert agent.do("guest-fsfreeze-status") == "frozen", "somebody else has thawed the guest"
            agent.do("guest-fsfreeze-thaw")
        self.is_frozen = False

    @contextmanager
    def paused(self) -> Iterator[None]:
        """The machine stands still, and its files have all that it wrote."""
        self.monitor.do("stop")
        try:
            yield
        finally:
            self.monitor.do("cont")

    def content(self) -> Path:
        """What the disk of a machine that stands still has."""
        _, found = self._new("content")
        image = self._chain[-1][1]
        subprocess.run(["qemu-img", "convert", "-U", "-O", "raw", str(image), str(found)], check=True)
        return found

    def _is_same(self, raw: Path, image: Path) -> None:
        made = raw.with_suffix(".made")
        subprocess.run(["qemu-img", "convert", "-O", "raw", image, made], check=True)
        assert filecmp.cmp(raw, made, shallow=False), f"{image.name} isn't the disk as it was"
        for each in (raw, made, image):
            each.unlink()

    def _begin(self, command: str, name: str, **what: Any) -> None:
        self.monitor.do(command, device=self._name, job_id=name, auto_dismiss=False, **what)

    def _job(self, name: str) -> dict[str, Any]:
        (found,) = (each for each in self.monitor.do("query-jobs") if each["id"] == name)
        return dict(found)

    def _is_ready(self, name: str) -> None:
        self.monitor.do("block-job-set-speed", device=name, speed=0)
        until(f"{name} is ready", lambda: self._job(name)["status"] == "ready", seconds=180)

    def _finish(self, name: str, gently: bool) -> bool:
        """Whether it did all that it had to do. It may be over before it is told anything."""
        with suppress(RefusedError):
            if gently:
                self.monitor.do("block-job-set-speed", device=name, speed=0)
            else:
                self.monitor.do("job-cancel", id=name)
        error = self._dismiss(name).get("error")
        assert not (gently and error), error
        return not error

    def _dismiss(self, name: str) -> dict[str, Any]:
        until(f"{name} ends", lambda: self._job(name)["status"] == "concluded", seconds=180)
        found = self._job(name)
        self.monitor.do("job-dismiss", id=name)
        return found
