"""A small machine beside the lab, protected as a company's are: its host is let in, and its copies arrive."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from tests.e2e.kubectl import CommandError, run
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import until
from tests.pods.delivery import Delivery
from tests.pods.fleet import GATEWAY
from tests.vm import qemu_vm
from tests.vm.guest import Guest, guest, make_disk, missing

HOST: Final = "kvm-1"
MACHINE: Final = "web-1"
PROGRAMS: Final = CHECKOUT / ".venv/bin"
CERTIFICATE_SECONDS: Final = 120
"""The operator issues it soon after the push."""


def find() -> Guest | None:
    """What a machine is made of. Where that can't be had, a line says so, and the lab does without."""
    lacks = missing()
    if lacks is None:
        try:
            return guest()
        except AssertionError as error:
            lacks = str(error)
    print(f"The lab will run without a test VM: {lacks}", flush=True)
    return None


def start(delivery: Delivery, parts: Guest) -> None:
    """Let the host in, and go on without waiting for the first copy."""
    supervisor = delivery.site.supervisor
    folder = supervisor.folder / HOST
    folder.mkdir()
    disk = folder / "disk.qcow2"
    make_disk(disk, mebibytes=64)
    machine = qemu_vm.start(supervisor, parts, MACHINE, [disk], agent=True)
    root = delivery.fleet.copy.root

    def invitation() -> str | None:
        try:
            return run(
                [PROGRAMS / "novacron", "host", HOST, "--root", root],
                environment=delivery.kubectl.environment,
            )
        except CommandError:
            return None

    invited = until(f"{HOST} has a certificate", invitation, seconds=CERTIFICATE_SECONDS, interval=1)
    run([PROGRAMS / "dwcp", "join", "--tls", folder / "tls"], stdin=invited)
    command: list[str | Path] = [PROGRAMS / "dwcp", "protect", MACHINE, GATEWAY, "--qmp", machine.qmp]
    supervisor.start(f"{HOST}-protect", [*command, "--tls", folder / "tls", "--state", folder])
