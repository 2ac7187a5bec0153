"""Shared fixtures of the VM scenarios: the scenario registry, a source site, and a receiving region."""

from __future__ import annotations

import json
import os
import re
import secrets
import subprocess
import sys
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.vms.recovery_points import store_layout
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint
from tests import worker
from tests.harness.processes import DWCP, RUNTIME, Process, Supervisor
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import responds_ok, wait_until
from tests.vm.guest import Guest, make_disk
from tests.vm.libvirt import STATE_DIR, Libvirt
from tests.vm.qemu_vm import Console, QemuVm, start

DWCP_COMMAND = (sys.executable, "-m", DWCP)
CHECKOUT_ENV = {"PYTHONPATH": str(CHECKOUT)}

SCENARIOS: Final[dict[str, Callable[[Site], None]]] = {}
"""All registered scenarios, by name."""


def scenario[F: Callable[..., None]](name: str, **options: Any) -> Callable[[F], F]:
    """Register the decorated function as the scenario `name`, to be called with a `Site` and `options`."""

    def register(function: F) -> F:
        SCENARIOS[name] = partial(function, **options)
        return function

    return register


@dataclass(kw_only=True)
class Region:
    """A region that stores recovery points. Its replica store and API are real, restartable processes."""

    supervisor: Supervisor
    directory: Path
    """The data directory of the replica store."""
    port: int
    """The port on which the replica store receives recovery points."""
    settings: str = ""
    """Additional YAML for the configuration of the replica store."""

    def __post_init__(self) -> None:
        self.name = self.directory.name
        self._admin, self._http, self._metrics = (f"127.0.0.1:{worker.port()}" for _ in range(3))
        self._configuration = self.directory.with_suffix(".yaml")
        self._configuration.write_text(f"environment: lab\nregion: lab-2\n{self.settings}")
        self._tokens = self.directory.with_suffix(".tokens")
        args = ("api", "token", "ann", "--role", "admin", "--json", "--into", self._tokens)
        result = subprocess.run(
            [sys.executable, "-m", RUNTIME, *args], capture_output=True, check=True, cwd=CHECKOUT
        )
        self.token: str = json.loads(result.stdout)["token"]
        token_file = self.directory.with_suffix(".token")
        token_file.write_text(f"{self.token}\n")
        self._store_token = self.directory.with_suffix(".store-token")
        self._store_token.write_text(secrets.token_hex(32))
        self.start_store()
        self.start_api()
        self.options = ("--api", self.url, "--token-file", str(token_file))
        """The options that point `dwcp` at this region's API."""

    @property
    def url(self) -> str:
        return f"http://{self._http}"

    def start_store(self) -> None:
        """Start or restart the replica store, and wait until it is ready."""
        self.store = self.supervisor.start_runtime(
            f"{self.name}-store",
            *("network", "--config", self._configuration, "--insecure", "--data", self.directory),
            *(
                "--listen",
                f"127.0.0.1:{self.port}",
                "--admin",
                self._admin,
                "--token-file",
                self._store_token,
            ),
        )
        self.supervisor.wait_ready(self.store, lambda: responds_ok(f"http://{self._admin}/ready"))

    def start_api(self) -> None:
        """Start or restart the API, and wait until it is ready."""
        self.api = self.supervisor.start_runtime(
            f"{self.name}-api",
            *("api", "--listen", self._http, "--metrics", self._metrics, "--tokens", self._tokens),
            *("--agents", self._admin, "--store", self._admin, "--consensus", self._admin),
            *("--store-token", self._store_token),
        )
        self.supervisor.wait_ready(self.api, lambda: responds_ok(f"{self.url}/ready"))

    def request(self, path: str, *, method: str = "GET", accept: str = "application/json") -> str:
        headers = {"Authorization": f"Bearer {self.token}", "Accept": accept}
        request = urllib.request.Request(f"{self.url}{path}", method=method, headers=headers)
        with urllib.request.urlopen(request, timeout=60) as response:
            return str(response.read().decode())

    def vms(self) -> Mapping[str, dict[str, Any]]:
        """Return the status of every VM that is replicated to this region, by name."""
        return {each["name"]: each for each in json.loads(self.request("/v1/vms"))["vms"]}

    def vm(self, name: str) -> dict[str, Any]:
        return self.vms()[name]

    def points(self, name: str) -> list[str]:
        if name not in self.vms():
            return []
        return [each["point"] for each in json.loads(self.request(f"/v1/vms/{name}"))["points"]]

    def start_script(self, name: str, hypervisor: str, query: str = "") -> Path:
        """Save the script that starts the VM on `hypervisor`, and return its path.

        `query` extends the URL.
        """
        path = self.supervisor.directory / f"{self.name}-start-{name}-{hypervisor}.sh"
        path.write_text(self.request(f"/v1/vms/{name}/start?for={hypervisor}{query}", accept="text/plain"))
        return path

    def fail_over(self, host: Libvirt, name: str, query: str = "", code: int = 0) -> str:
        """Run the script that starts the VM under libvirt on `host`, and return its output."""
        script = self.start_script(name, "libvirt", query)
        result = subprocess.run([*host.prefix, "sh", script], capture_output=True, text=True)
        assert result.returncode == code, f"{result.stdout}{result.stderr}"
        return result.stdout + result.stderr


@dataclass(kw_only=True)
class Site:
    """The environment of one scenario: a source host with VMs, and the receiver that they replicate to."""

    supervisor: Supervisor
    guest: Guest
    name: str
    """The name of the VM, and the prefix of all files and processes that are created for it."""
    port: int = field(default_factory=worker.port)
    host: str = ""
    """Distinguishes hosts if the VM runs on several. Each host has its own replication state."""

    @property
    def received_dir(self) -> Path:
        return self.supervisor.directory / f"{self.name}-received"

    def start_receiver(self) -> Process:
        """Start `dwcp receive`, and wait until it is listening."""
        args = ("receive", self.received_dir, "--insecure", "--listen", f"127.0.0.1:{self.port}")
        process = self.supervisor.start_runtime(f"{self.name}-receiver", *args, module=DWCP)
        self.supervisor.wait_ready(process, lambda: "listening on" in process.log.read_text())
        return process

    def start_region(self, settings: str = "") -> Region:
        """Start a replica store and an API instead of a plain receiver."""
        return Region(
            supervisor=self.supervisor, directory=self.received_dir, port=self.port, settings=settings
        )

    def start_second_region(self) -> tuple[Site, Region]:
        """Start another region for the same VM. Return a site that replicates to it, and the region."""
        other, home = replace(self, port=worker.port()), self.supervisor.directory / f"{self.name}-home"
        return other, Region(supervisor=self.supervisor, directory=home, port=other.port)

    def create_images(self, disks: int = 1, *, mebibytes: int = 16, random: int = 0) -> list[Path]:
        paths = [self.supervisor.directory / f"{self.name}-{number}.qcow2" for number in range(disks)]
        for image in paths:
            make_disk(image, mebibytes=mebibytes, random=random)
        return paths

    def start_new_vm(self, *, disks: int = 1, mebibytes: int = 16, **options: Any) -> QemuVm:
        """Start a VM with new disks, and wait until it is counting."""
        return self.start(self.create_images(disks, mebibytes=mebibytes), **options)

    def start(self, images: Sequence[Path], **options: Any) -> QemuVm:
        vm = start(self.supervisor, self.guest, self.name, images, **options)
        vm.wait_for_count()
        return vm

    def libvirt(self, suffix: str = "") -> Libvirt:
        return Libvirt(self.supervisor, f"{self.name}{suffix}")

    def start_domain(
        self, images: Sequence[Path], *, beyond: int = 0, **options: Any
    ) -> tuple[Libvirt, Console]:
        """Start the VM under a new libvirtd, and wait until it is counting."""
        host = self.libvirt()
        console = host.start(self.guest, self.name, images, **options)
        console.wait_for_count(beyond=beyond)
        return host, console

    def install_kernel(self, target: Path | Libvirt) -> None:
        """Copy the kernel and the initramfs that the start script needs to a directory or a libvirt host."""
        prefix = target.prefix if isinstance(target, Libvirt) else ()
        directory = STATE_DIR / "images" / self.name if isinstance(target, Libvirt) else target
        subprocess.run([*prefix, "mkdir", "-p", directory], check=True)
        subprocess.run([*prefix, "cp", self.guest.kernel, self.guest.initramfs, directory], check=True)

    def fail_over_to_qemu(
        self, region: Region, suffix: str = "elsewhere", script: Path | None = None
    ) -> QemuVm:
        """Start the VM under plain QEMU with the region's start script."""
        directory = self.supervisor.directory / f"{self.name}-{suffix}"
        vm_dir = directory / self.name
        self.install_kernel(vm_dir)
        script = script or region.start_script(self.name, "qemu")
        process = self.supervisor.start(directory.name, ["sh", script], cwd=directory)
        return QemuVm(process, *(vm_dir / f"{self.name}.{each}" for each in ("qmp", "others", "agent")))

    def protect_command(self, source: QemuVm | Libvirt, *args: str) -> list[str]:
        state = self.supervisor.directory / f"{self.name}{self.host}-state"
        command = [*DWCP_COMMAND, "protect", self.name, f"127.0.0.1:{self.port}", "--insecure"]
        command += ["--state", str(state), *args]
        if isinstance(source, QemuVm):
            return [*command, "--qmp", str(source.qmp)]
        return [*source.prefix, *command]

    def protect(self, source: QemuVm | Libvirt, *args: str, code: int = 0) -> dict[str, Any]:
        """Create one recovery point, and return the JSON output."""
        return run_json(self.protect_command(source, "--once", "--json", *args), code)

    def drill(self, *args: str | Path, vm: str | None = None) -> dict[str, Any]:
        return run_json([*DWCP_COMMAND, "drill", vm or self.name, "--json", *map(str, args)])

    def start_sender(self, source: QemuVm | Libvirt, *args: str) -> Process:
        command = self.protect_command(source, *args)
        return self.supervisor.start(f"{self.name}-protect", command, environment=CHECKOUT_ENV)

    def wait_for_partial_sync(self) -> None:
        incoming = self.received_dir / ".dwcp/incoming"
        wait_until(
            "part of a recovery point arrives",
            lambda: any(each.stat().st_blocks > 2048 for each in incoming.glob("*")),
            seconds=60,
        )

    def newest_point(self) -> StoredPoint:
        point = store_layout.find_newest_point(self.received_dir, self.name)
        assert point, "the receiver has no complete recovery point"
        return point


def run_json(
    command: Sequence[str], code: int = 0, environment: Mapping[str, str] = CHECKOUT_ENV
) -> dict[str, Any]:
    """Run a command, check its exit code, and return its JSON output with an additional key `stderr`."""
    env = {**os.environ, **environment}
    result = subprocess.run(command, capture_output=True, text=True, env=env, timeout=400)
    message = f"{' '.join(command)} exited with {result.returncode}: {result.stderr}{result.stdout}"
    assert result.returncode == code, message
    return {**json.loads(result.stdout), "stderr": result.stderr}


def count_at_boot(console: Console, *, seconds: float = 180) -> int:
    """Wait until the VM has booted, and return the last number that it found on its disk."""
    match = wait_until(
        "the VM is up",
        lambda: re.search(r"up, last count (\d+)", console.text),
        seconds=seconds,
        details=lambda: console.text[-1000:],
    )
    return int(match[1])
