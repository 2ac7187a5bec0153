"""Point-in-time views of a VM under Proxmox VE.

The VM's QEMU is controlled through the QMP socket that Proxmox VE also uses, while holding the lock that
Proxmox VE takes before it changes a VM (`lock_config` in its src/PVE/AbstractConfig.pm). The view is aborted
as soon as another process waits for that lock.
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

from charts_py.contract import path_checks
from dwcp_runtime.vms import qemu_options
from dwcp_runtime.vms.errors import PermanentError, RetryableError, VmBusyError, VmUnavailableError
from dwcp_runtime.vms.protect.point_in_time import PointInTimeView
from dwcp_runtime.vms.protect.qemu import QemuVm
from dwcp_runtime.vms.recovery_points import proxmox_config

ROOT: Final = Path(os.environ.get("DWCP_PROXMOX_ROOT", "/"))
"""Tests set this to the directory of a fake host."""

_CONFIG_DIR: Final = "etc/pve/qemu-server"
"""The configurations of this node's VMs. A VM that migrates away takes its file along."""
_FIREWALL_DIR: Final = "etc/pve/firewall"
_LOCK_DIR: Final = "var/lock/qemu-server"
_RUN_DIR: Final = "var/run/qemu-server"

_FIREWALL_ENABLED: Final = re.compile(r"^\s*enable:\s*0*[1-9]", re.MULTILINE | re.IGNORECASE)

LOCK_POLL_INTERVAL_SECONDS: Final = 0.5
"""How often to check for lock waiters. Proxmox VE gives up after 10 seconds."""


def is_proxmox_host() -> bool:
    return path_checks.is_dir(ROOT / "etc/pve")


class ProxmoxVm:
    """The Proxmox VE VM with this ID. For the other arguments, see `QemuVm`."""

    def __init__(
        self,
        vmid: str,
        *,
        key: str,
        scratch: Path,
        excluded_disks: Sequence[str] = (),
        allow_plaintext: bool = False,
    ) -> None:
        self._vmid = vmid
        self._key = key
        self._scratch = scratch
        self._excluded_disks = excluded_disks
        self._allow_plaintext = allow_plaintext

    async def read_uuid(self) -> str | None:
        return proxmox_config.identity(self._vmid, _read_config(self._vmid))

    @asynccontextmanager
    async def view(self, checkpoint_id: str, *, since: str | None) -> AsyncIterator[PointInTimeView]:
        if not self._vmid.isdecimal():
            raise PermanentError(
                f"{self._vmid!r} is not a valid Proxmox VE VM ID; expected a number, for example 101"
            )
        with _locked(self._vmid) as lock:
            text = _read_config(self._vmid)
            options = proxmox_config.options(text)
            if reason := options.get("lock"):
                raise RetryableError(f"Proxmox VE has locked the VM: {reason}")
            uuid = proxmox_config.identity(self._vmid, text)
            if uuid is None:
                raise PermanentError(
                    "the VM has no UUID, so it cannot be distinguished from a later VM with the same ID. "
                    f"Run `qm set {self._vmid} --vmgenid 1`, then stop and start the VM"
                )
            definition = proxmox_config.with_firewall_state(
                without_passwords(text), is_enabled=is_firewall_enabled(self._vmid)
            )
            qemu_vm = QemuVm(
                path=ROOT / _RUN_DIR / f"{self._vmid}.qmp",
                key=self._key,
                scratch=self._scratch,
                lock=lock.fileno(),
                excluded_disks=self._excluded_disks,
                allow_plaintext=self._allow_plaintext,
                no_freeze_reason=None
                if proxmox_config.may_freeze(options)
                else "the VM's `agent` option disables freezing",
            )
            async with qemu_vm.view(checkpoint_id, since=since) as view:
                yield replace(
                    view,
                    uuid=uuid,
                    hypervisor="proxmox",
                    definition=definition,
                    wait_for_abort=lambda: _wait_for_abort(view, lock),
                    # Proxmox VE generates a new password for each console session.
                    display_password=False,
                )


def list_vms() -> Iterator[tuple[str, str, bool]]:
    """Yield the ID and UUID of each VM on this host, and whether it is running."""
    for path in (ROOT / _CONFIG_DIR).glob("*.conf"):
        # A VM may be removed in the meantime.
        with suppress(OSError):
            uuid = proxmox_config.identity(path.stem, path.read_text(errors="replace"))
            yield path.stem, uuid or "", _is_running(path.stem)


def _is_running(vmid: str) -> bool:
    try:
        return path_checks.exists(Path("/proc") / (ROOT / _RUN_DIR / f"{vmid}.pid").read_text().strip())
    except OSError:
        return False


def _read_config(vmid: str) -> str:
    try:
        return (ROOT / _CONFIG_DIR / f"{vmid}.conf").read_text(errors="replace")
    except FileNotFoundError:
        raise VmUnavailableError(f"this host has no VM {vmid}") from None


def is_firewall_enabled(vmid: str) -> bool:
    """Both the cluster and the VM must enable it: see `compile` in pve-firewall's src/PVE/Firewall.pm."""
    try:
        files = [ROOT / _FIREWALL_DIR / f"{name}.fw" for name in ("cluster", vmid)]
        return all(_FIREWALL_ENABLED.search(each.read_text(errors="replace")) for each in files)
    except FileNotFoundError:
        return False


def without_passwords(text: str) -> str:
    """Return the current part of a VM configuration, without its secrets, for the recovery point."""
    lines = []
    for line in proxmox_config.strip_sections(text).splitlines():
        name, _, value = line.partition(":")
        if name == "args":
            line = f"args: {shlex.join(qemu_options.strip_passwords(proxmox_config.split_args(value)))}"
        if name != "cipassword":
            lines.append(f"{line}\n")
    return "".join(lines)


@contextmanager
def _locked(vmid: str) -> Iterator[IO[str]]:
    with (ROOT / _LOCK_DIR / f"lock-{vmid}.conf").open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise VmBusyError("Proxmox VE is running an operation on the VM") from None
        try:
            yield file
        finally:
            # Unlock explicitly, because the cleanup watchdog keeps the file open a moment longer.
            fcntl.flock(file, fcntl.LOCK_UN)


async def _wait_for_abort(view: PointInTimeView, lock: IO[str]) -> str:
    view_aborted = asyncio.ensure_future(view.wait_for_abort())
    try:
        while not view_aborted.done():
            if has_lock_waiter(os.fstat(lock.fileno()), Path("/proc/locks").read_text()):
                return "Proxmox VE is waiting to run an operation on the VM"
            await asyncio.wait({view_aborted}, timeout=LOCK_POLL_INTERVAL_SECONDS)
        return view_aborted.result()
    finally:
        view_aborted.cancel()


def has_lock_waiter(file: os.stat_result, locks: str) -> bool:
    """Return whether a process waits for a lock on the file. `locks` is the content of proc_locks(5)."""
    device = f"{os.major(file.st_dev):02x}:{os.minor(file.st_dev):02x}"
    return re.search(rf"^\d+: +-> .* {device}:{file.st_ino} ", locks, re.MULTILINE) is not None
