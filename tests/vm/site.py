"""What the scenarios of a run share: guests to start, and what keeps their copies."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar

from dwcp_runtime.vms.recovery_points import store_layout
from dwcp_runtime.vms.recovery_points.store_layout import Point
from tests import worker
from tests.harness.processes import DWCP, RUNTIME, Process, Supervisor
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import answers, until
from tests.vm.guest import Guest, make_disk
from tests.vm.libvirt import STATE, Libvirt
from tests.vm.qemu_vm import Console, Running, start

COMMAND = (sys.executable, "-m", DWCP)
HERE = {"PYTHONPATH": str(CHECKOUT)}

SCENARIOS: Final[dict[str, Callable[[Site], None]]] = {}
"""By what holds in words."""

_F = TypeVar("_F", bound=Callable[..., None])


def scenario(what: str, **how: Any) -> Callable[[_F], _F]:
    """Have a function run for this, with these arguments."""

    def noted(function: _F) -> _F:
        SCENARIOS[what] = partial(function, **how)
        return function

    return noted


@dataclass(kw_only=True)
class Region:
    """One that keeps copies: its store and its API, as real processes, which may be killed and started
    again."""

    supervisor: Supervisor
    folder: Path
    """Of the store."""
    port: int
    """Where the store takes copies."""
    settings: str = ""
    """More lines for the configuration of the store."""

    def __post_init__(self) -> None:
        self.name = self.folder.name
        self._admin, self._http, self._metrics = (f"127.0.0.1:{worker.port()}" for _ in range(3))
        self._configuration = self.folder.with_suffix(".yaml")
        self._configuration.write_text(f"environment: lab\nregion: lab-2\n{self.settings}")
        self._tokens = self.folder.with_suffix(".tokens")
        words = ("api", "token", "ann", "--role", "admin", "--json", "--into", self._tokens)
        made = subprocess.run(
            [sys.executable, "-m", RUNTIME, *words], capture_output=True, check=True, cwd=CHECKOUT
        )
        self.token: str = json.loads(made.stdout)["token"]
        token_file = self.folder.with_suffix(".token")
        token_file.write_text(f"{self.token}\n")
        self.start_store()
        self.start_api()
        self.options = ("--api", self.url, "--token-file", str(token_file))
        """By which `dwcp` asks it."""

    @property
    def url(self) -> str:
        return f"http://{self._http}"

    def start_store(self) -> None:
        """Start the store, also after it was killed; it listens when this returns."""
        self.store = self.supervisor.start_runtime(
            f"{self.name}-store",
            *("network", "--config", self._configuration, "--insecure", "--data", self.folder),
            *("--listen", f"127.0.0.1:{self.port}", "--admin", self._admin),
        )
        self.supervisor.ready(self.store, lambda: answers(f"http://{self._admin}/ready"))

    def start_api(self) -> None:
        """The same for the API."""
        self.api = self.supervisor.start_runtime(
            f"{self.name}-api",
            *("api", "--listen", self._http, "--metrics", self._metrics, "--tokens", self._tokens),
            *("--agents", self._admin, "--store", self._admin, "--consensus", self._admin),
        )
        self.supervisor.ready(self.api, lambda: answers(f"{self.url}/ready"))

    def ask(self, path: str, *, method: str = "GET", accept: str = "application/json") -> str:
        headers = {"Authorization": f"Bearer {self.token}", "Accept": accept}
        request = urllib.request.Request(f"{self.url}{path}", method=method, headers=headers)
        with urllib.request.urlopen(request, timeout=60) as answer:
            return str(answer.read().decode())

    def vms(self) -> Mapping[str, dict[str, Any]]:
        """All machines of which it has copies."""
        return {each["name"]: each for each in json.loads(self.ask("/v1/vms"))["vms"]}

    def vm(self, name: str) -> dict[str, Any]:
        return self.vms()[name]

    def points(self, name: str) -> list[str]:
        if name not in self.vms():
            return []
        return [each["point"] for each in json.loads(self.ask(f"/v1/vms/{name}"))["points"]]

    def script(self, name: str, place: str, wishes: str = "") -> Path:
        """What starts the machine there, as a file. `wishes` are further words of the query."""
        path = self.supervisor.folder / f"{self.name}-start-{name}-{place}.sh"
        path.write_text(self.ask(f"/v1/vms/{name}/start?for={place}{wishes}", accept="text/plain"))
        return path

    def start(self, host: Libvirt, name: str, wishes: str = "", code: int = 0) -> str:
        """Run the commands that start the machine under libvirt; what they say."""
        script = self.script(name, "libvirt", wishes)
        done = subprocess.run([*host.inside, "sh", script], capture_output=True, text=True)
        assert done.returncode == code, f"{done.stdout}{done.stderr}"
        return done.stdout + done.stderr


@dataclass(kw_only=True)
class Site:
    """One scenario's place: a region that receives, and a host with machines."""

    supervisor: Supervisor
    guest: Guest
    name: str
    """The machine's, and that of all that is made for it."""
    port: int = field(default_factory=worker.port)
    host: str = ""
    """Where the machine runs, if there are several: each remembers for itself what was sent."""

    @property
    def received(self) -> Path:
        return self.supervisor.folder / f"{self.name}-received"

    def receive(self) -> Process:
        """Start the receiver; it listens when this returns."""
        words = ("receive", self.received, "--insecure", "--listen", f"127.0.0.1:{self.port}")
        process = self.supervisor.start_runtime(f"{self.name}-receiver", *words, module=DWCP)
        self.supervisor.ready(process, lambda: "listening on" in process.log.read_text())
        return process

    def region(self, settings: str = "") -> Region:
        """Start a store and an API that keep the copies, in the place of the receiver."""
        return Region(supervisor=self.supervisor, folder=self.received, port=self.port, settings=settings)

    def second(self) -> tuple[Site, Region]:
        """Another region that keeps copies of the same machine."""
        other, home = replace(self, port=worker.port()), self.supervisor.folder / f"{self.name}-home"
        return other, Region(supervisor=self.supervisor, folder=home, port=other.port)

    def images(self, disks: int = 1, *, mebibytes: int = 16, random: int = 0) -> list[Path]:
        found = [self.supervisor.folder / f"{self.name}-{number}.qcow2" for number in range(disks)]
        for image in found:
            make_disk(image, mebibytes=mebibytes, random=random)
        return found

    def machine(self, *, disks: int = 1, mebibytes: int = 16, **how: Any) -> Running:
        """Start a machine with new disks; it counts when this returns."""
        return self.start(self.images(disks, mebibytes=mebibytes), **how)

    def start(self, images: Sequence[Path], **how: Any) -> Running:
        running = start(self.supervisor, self.guest, self.name, images, **how)
        running.counts_on()
        return running

    def libvirt(self, where: str = "") -> Libvirt:
        return Libvirt(self.supervisor, f"{self.name}{where}")

    def domain(self, images: Sequence[Path], *, beyond: int = 0, **how: Any) -> tuple[Libvirt, Console]:
        """The same under a libvirt of its own."""
        host = self.libvirt()
        console = host.start(self.guest, self.name, images, **how)
        console.counts_on(beyond=beyond)
        return host, console

    def bring_kernel(self, place: Path | Libvirt) -> None:
        """What the region's commands say that has to be there: in a folder, or for this libvirt."""
        inside = place.inside if isinstance(place, Libvirt) else ()
        folder = STATE / "images" / self.name if isinstance(place, Libvirt) else place
        subprocess.run([*inside, "mkdir", "-p", folder], check=True)
        subprocess.run([*inside, "cp", self.guest.kernel, self.guest.first_files, folder], check=True)

    def elsewhere(self, region: Region, where: str = "elsewhere", script: Path | None = None) -> Running:
        """The machine as the region's commands start it under a plain QEMU."""
        folder = self.supervisor.folder / f"{self.name}-{where}"
        own = folder / self.name
        self.bring_kernel(own)
        script = script or region.script(self.name, "qemu")
        process = self.supervisor.start(folder.name, ["sh", script], cwd=folder)
        return Running(process, *(own / f"{self.name}.{each}" for each in ("qmp", "others", "agent")))

    def command(self, machine: Running | Libvirt, *words: str) -> list[str]:
        state = self.supervisor.folder / f"{self.name}{self.host}-state"
        command = [*COMMAND, "protect", self.name, f"127.0.0.1:{self.port}", "--insecure"]
        command += ["--state", str(state), *words]
        if isinstance(machine, Running):
            return [*command, "--qmp", str(machine.qmp)]
        return [*machine.inside, *command]

    def protect(self, machine: Running | Libvirt, *words: str, code: int = 0) -> dict[str, Any]:
        """Make one copy, and return what its line of JSON says."""
        return told(self.command(machine, "--once", "--json", *words), code)

    def drill(self, *words: str | Path, vm: str | None = None) -> dict[str, Any]:
        return told([*COMMAND, "drill", vm or self.name, "--json", *map(str, words)])

    def protecting(self, machine: Running | Libvirt, *words: str) -> Process:
        command = self.command(machine, *words)
        return self.supervisor.start(f"{self.name}-protect", command, environment=HERE)

    def arrives(self) -> None:
        stages = self.received / ".dwcp/incoming"
        until(
            "a part of a copy arrives",
            lambda: any(each.stat().st_blocks > 2048 for each in stages.glob("*")),
            seconds=60,
        )

    def newest(self) -> Point:
        found = store_layout.newest(self.received, self.name)
        assert found, "the receiver has no complete copy"
        return found


def told(command: Sequence[str], code: int = 0, environment: Mapping[str, str] = HERE) -> dict[str, Any]:
    """What its line of JSON says, and all that it says to people."""
    whole = {**os.environ, **environment}
    done = subprocess.run(command, capture_output=True, text=True, env=whole, timeout=400)
    said = f"{' '.join(command)} ended with {done.returncode}: {done.stderr}{done.stdout}"
    assert done.returncode == code, said
    return {**json.loads(done.stdout), "said": done.stderr}


def last_count(console: Console, *, seconds: float = 180) -> int:
    """The last number that the machine found on its disk when it came up."""
    found = until(
        "the machine is up",
        lambda: re.search(r"up, last count (\d+)", console.text),
        seconds=seconds,
        seen=lambda: console.text[-1000:],
    )
    return int(found[1])
