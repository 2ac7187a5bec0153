"""Machines that run under Proxmox VE.

Their QEMU is looked at by the monitor that Proxmox uses, too, and under the lock that Proxmox takes before
it changes a machine: `lock_config` in its src/PVE/AbstractConfig.pm. As soon as somebody waits for that lock,
the view ends.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import re
import shlex
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import IO, Final

from dwcp_runtime.vms import qemu_options
from dwcp_runtime.vms.errors import AwayError, BusyError, NeverError, NotNowError
from dwcp_runtime.vms.protect.point_in_time import View
from dwcp_runtime.vms.protect.qemu import QemuMachine
from dwcp_runtime.vms.recovery_points import proxmox_config

ROOT: Final = Path(os.environ.get("DWCP_PROXMOX_ROOT", "/"))
"""Tests have a host of their own below another folder."""

_MACHINES: Final = "etc/pve/qemu-server"
"""Configurations of the machines of this node. One that moves away takes its own along."""
_LOCKS: Final = "var/lock/qemu-server"
_RUNNING: Final = "var/run/qemu-server"

WANTED_SECONDS: Final = 0.5
"""From one look at who waits for the lock to the next. Proxmox gives up after 10."""


def is_here() -> bool:
    return (ROOT / "etc/pve").is_dir()


class ProxmoxMachine:
    """The one with this number. `key`, `scratch` and `without` are those of `QemuMachine`."""

    def __init__(self, number: str, *, key: str, scratch: Path, without: Sequence[str] = ()) -> None:
        self._number = number
        self._key = key
        self._scratch = scratch
        self._without = without

    @asynccontextmanager
    async def view(self, mark: str, *, since: str | None) -> AsyncIterator[View]:
        if not self._number.isdecimal():
            raise NeverError(
                f"{self._number!r} is not a valid Proxmox VE VM ID; expected a number, for example 101"
            )
        with _locked(self._number) as lock:
            text = _configuration(self._number)
            options = proxmox_config.options(text)
            if why := options.get("lock"):
                raise NotNowError(f"Proxmox VE has locked the VM: {why}")
            uuid = proxmox_config.identity(self._number, text)
            if uuid is None:
                raise NeverError(
                    "the VM has no UUID, so it cannot be distinguished from a later VM with the same ID. "
                    f"Run `qm set {self._number} --vmgenid 1`, then stop and start the VM"
                )
            machine = QemuMachine(
                path=ROOT / _RUNNING / f"{self._number}.qmp",
                key=self._key,
                scratch=self._scratch,
                lock=lock.fileno(),
                without=self._without,
                unfrozen_why=None
                if proxmox_config.may_freeze(options)
                else "the VM's `agent` option disables freezing",
            )
            async with machine.view(mark, since=since) as view:
                yield replace(
                    view,
                    uuid=uuid,
                    hypervisor="proxmox",
                    definition=without_passwords(text),
                    given_up=lambda: _given_up(view, lock),
                    # Proxmox makes one whenever somebody looks.
                    display_password=False,
                )


def vms() -> Iterator[tuple[str, str, bool]]:
    """The ID and UUID of each VM on this host, and whether it is running."""
    for path in (ROOT / _MACHINES).glob("*.conf"):
        # One may go meanwhile.
        with suppress(OSError):
            uuid = proxmox_config.identity(path.stem, path.read_text(errors="replace"))
            yield path.stem, uuid or "", _is_running(path.stem)


def _is_running(number: str) -> bool:
    try:
        return (Path("/proc") / (ROOT / _RUNNING / f"{number}.pid").read_text().strip()).exists()
    except OSError:
        return False


def _configuration(number: str) -> str:
    try:
        return (ROOT / _MACHINES / f"{number}.conf").read_text(errors="replace")
    except FileNotFoundError:
        raise AwayError(f"this host has no VM {number}") from None


def without_passwords(text: str) -> str:
    """What a copy has of a configuration."""
    lines = []
    for line in proxmox_config.first_part(text).splitlines():
        name, _, value = line.partition(":")
        if name == "args":
            line = f"args: {shlex.join(qemu_options.without(proxmox_config.words(value)))}"
        if name != "cipassword":
            lines.append(f"{line}\n")
    return "".join(lines)


@contextmanager
def _locked(number: str) -> Iterator[IO[str]]:
    with (ROOT / _LOCKS / f"lock-{number}.conf").open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise BusyError("Proxmox VE is running an operation on the VM") from None
        try:
            yield file
        finally:
            # Who tidies up if this process is killed has the file, too, for a moment more.
            fcntl.flock(file, fcntl.LOCK_UN)


async def _given_up(view: View, lock: IO[str]) -> str:
    other = asyncio.ensure_future(view.given_up())
    try:
        while not other.done():
            if is_wanted(os.fstat(lock.fileno()), Path("/proc/locks").read_text()):
                return "Proxmox VE is waiting to run an operation on the VM"
            await asyncio.wait({other}, timeout=WANTED_SECONDS)
        return other.result()
    finally:
        other.cancel()


def is_wanted(file: os.stat_result, locks: str) -> bool:
    """Whether somebody waits for a lock on the file, by what proc_locks(5) tells."""
    device = f"{os.major(file.st_dev):02x}:{os.minor(file.st_dev):02x}"
    return re.search(rf"^\d+: +-> .* {device}:{file.st_ino} ", locks, re.MULTILINE) is not None
