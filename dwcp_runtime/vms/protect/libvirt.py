"""Point-in-time views of a running libvirt domain, using pull backups and checkpoints.

During a backup, QEMU copies the blocks that the guest overwrites to scratch files. If a scratch file cannot
grow, libvirt fails the guest's write. Space is therefore reserved in advance, and the backup is aborted
before it runs out, or when this process is killed.
"""

from __future__ import annotations

import asyncio
import os
import re
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.errors import (
    NoDisksError,
    PermanentError,
    RetryableError,
    ShutOffError,
    VmUnavailableError,
)
from dwcp_runtime.vms.protect import (
    checkpoints,
    firmware_reader,
    host_encryption,
    scratch_space,
    stale_bitmaps,
)
from dwcp_runtime.vms.protect import domain as domains
from dwcp_runtime.vms.protect.disk_identity import bitmap_name, fingerprint, inspect_process
from dwcp_runtime.vms.protect.domain import BITMAP, Domain, DomainDisk
from dwcp_runtime.vms.protect.host_resources import exclusive_lock, run_if_killed
from dwcp_runtime.vms.protect.nbd import ALLOCATION, Connection, connect
from dwcp_runtime.vms.protect.point_in_time import DiskView, FirmwareState, PointInTimeView
from dwcp_runtime.vms.protect.qemu_graph import PREFIX
from dwcp_runtime.vms.protect.scratch_space import ScratchFile
from dwcp_runtime.vms.protect.virsh import PROGRAM, VirshError, checked, frozen, virsh, virsh_batch
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM

BACKUP_BEGIN_TIMEOUT_SECONDS: Final = 10.0
"""Short, because the guest may be frozen while the backup begins."""

BACKUP_ABORT_TIMEOUT_SECONDS: Final = 30.0

MIN_QEMU_VERSION_WITH_IOTHREADS: Final = (9, 0)
"""From 7.2.14 up to this version, QEMU aborts, and takes the VM with it, when an NBD client of a disk with an
I/O thread disconnects. See `nbd_blockdev_client_closed` in QEMU's blockdev-nbd.c.
"""

_DIRTY_CONTEXT: Final = f"qemu:dirty-bitmap:{BITMAP}"

_DOMAIN_DIRS: Final = (Path("/var/lib/libvirt/qemu"), Path("~/.config/libvirt/qemu/lib"))
"""Where libvirt stores the files of running domains: for root, and for other users."""

_TPM_DIRS: Final = (Path("/var/lib/libvirt/swtpm"), Path("~/.config/libvirt/qemu/swtpm"))
"""Where libvirt stores TPM state by UUID: for root, and for other users."""

_TPM_FILE: Final = "tpm2/tpm2-00.permall"

ABORT_OWN_BACKUP_COMMAND: Final = (
    *("/bin/sh", "-c", f'{PROGRAM} backup-dumpxml "$1" | grep -qF "$2" && {PROGRAM} domjobabort "$1"'),
    "dwcp-end-own",
)
"""Aborts the backup of the domain `$1`, but only if it is exported on our socket `$2`."""


class LibvirtVm:
    """A libvirt domain as a source of replication.

    Args:
        key: Distinguishes the checkpoints for one receiver from those for others.
        excluded_disks: Shell patterns for the names of disks that are not replicated.
        allow_plaintext: Whether disks that the host encrypts may be replicated.
        known_keys: See `stale_bitmaps.abandoned_prefixes`.
    """

    def __init__(
        self,
        name: str,
        *,
        key: str,
        excluded_disks: Sequence[str] = (),
        exclude_tpm: bool = False,
        allow_plaintext: bool = False,
        known_keys: Callable[[], Mapping[str, str]] = dict,
    ) -> None:
        self.name = name
        self.excluded_disks = excluded_disks
        self.exclude_tpm = exclude_tpm
        self.allow_plaintext = allow_plaintext
        self.prefix = f"{PREFIX}{key}-"
        self._known_keys = known_keys

    async def read_uuid(self) -> str | None:
        return (await virsh("domuuid", self.name)).strip()

    @asynccontextmanager
    async def view(self, checkpoint_id: str, *, since: str | None) -> AsyncIterator[PointInTimeView]:
        inspection = await self._inspect(checkpoint_id, since)
        with exclusive_lock(inspection.domain.uuid):
            directory = _domain_dir(inspection.domain)
            if inspection.backup is not None:
                await self._abort_own_backup(directory)
            if (
                inspection.outdated
                and inspection.base_checkpoints.keys() != inspection.new_checkpoints.keys()
            ):
                # After a snapshot, the old bitmaps are in a backing file. Deleting them later would change
                # its fingerprint again, and cause a second full read.
                with suppress(VirshError):
                    await checkpoints.delete(self.name, inspection.outdated, inspection.bitmap_disks)
                inspection = await self._inspect(checkpoint_id, since)
            for stale_file in (
                _socket_path(directory),
                *_scratch_paths(inspection.domain, directory).values(),
            ):
                stale_file.unlink(missing_ok=True)
            await asyncio.to_thread(scratch_space.require_space, directory)
            connections: list[Connection] = []
            with run_if_killed([*ABORT_OWN_BACKUP_COMMAND, self.name, str(_socket_path(directory))]):
                try:
                    view = await self._open_view(inspection, directory, connections)
                    files = _scratch_files(inspection.domain, directory, view)
                    await asyncio.to_thread(scratch_space.require_space, directory, files)
                    end_backup = partial(self._end_backup, inspection, connections)
                    async with scratch_space.guard(directory, files, end_backup) as reason:
                        yield replace(view, wait_for_abort=lambda: asyncio.shield(reason))
                except DwcpError as error:
                    # If the VM has stopped, report that as the cause instead.
                    await self._inspect(checkpoint_id, None)
                    raise error from None
                finally:
                    # Stop the NBD server before disconnecting its clients.
                    await asyncio.shield(self._close_view(inspection, directory, connections))

    async def _inspect(self, checkpoint_id: str, since: str | None) -> _Inspection:
        name = self.name
        state, info, job, xml, secure_xml, definition, backup, checkpoint_list = await virsh_batch(
            ("domstate", name),
            ("dominfo", name),
            ("domjobinfo", name),
            ("dumpxml", name),
            # Only this dump shows whether a display has a password. Not every user may request it.
            ("dumpxml", name, "--security-info"),
            ("dumpxml", name, "--migratable"),
            ("backup-dumpxml", name),
            ("checkpoint-list", name, "--name", "--topological"),
        )
        if isinstance(state, VirshError) and "failed to get domain" in str(state):
            raise VmUnavailableError(f"libvirt has no VM named {name} on this host") from state
        if (state_name := checked(state).strip()) not in ("running", "paused", "idle", "pmsuspended"):
            error_class = ShutOffError if state_name == "shut off" else VmUnavailableError
            raise error_class(f"the VM is not running (libvirt state: {state_name})")
        if "None" not in checked(job) and "Backup" not in checked(job):
            raise VmUnavailableError("libvirt is migrating or saving the VM")
        xml = checked(xml) if isinstance(secure_xml, VirshError) else secure_xml
        full_domain = await asyncio.to_thread(_disable_bitmaps_on_old_qcow2, domains.parse_domain(xml))
        domain = domains.exclude_disks(full_domain, self.excluded_disks)
        if not domain.disks:
            raise NoDisksError("the VM has no disk to replicate, or all of its disks are excluded")
        domain = await asyncio.to_thread(mark_dm_crypt, domain)
        host_encryption.require_permission(domain.encrypted_disks, is_allowed=self.allow_plaintext)
        if domain.has_iothreads:
            await _check_iothread_support(domain)
        existing = checked(checkpoint_list).split()
        ours = await asyncio.to_thread(self._own_bitmaps, full_domain, existing)
        images = await asyncio.to_thread(_fingerprints, domain)

        def names(checkpoint: str) -> dict[str, str]:
            return {disk: bitmap_name(self.prefix + checkpoint, disk, each) for disk, each in images.items()}

        usable = {disk: each for disk, each in names(since).items() if each in existing} if since else {}
        return _Inspection(
            domain=domain,
            definition=checked(definition),
            autostart=domains.has_autostart(checked(info)),
            backup=None if isinstance(backup, VirshError) else backup,
            base_checkpoints=usable,
            new_checkpoints=names(checkpoint_id),
            outdated=tuple(each for each in ours if each not in usable.values()),
            bitmap_disks=tuple(each.name for each in full_domain.disks if each.supports_bitmaps),
        )

    def _own_bitmaps(self, domain: Domain, checkpoint_names: Sequence[str]) -> list[str]:
        """Return the checkpoints and bitmaps of this replication, including those that libvirt forgot."""
        prefixes = (self.prefix, *stale_bitmaps.abandoned_prefixes(self._known_keys(), domain))
        names = dict.fromkeys([*checkpoint_names, *stale_bitmaps.stored_bitmaps(domain)])
        return [name for name in names if name.startswith(prefixes)]

    async def _abort_own_backup(self, directory: Path) -> None:
        """Abort our backup job, whether this run or a killed run started it."""
        deadline = asyncio.get_running_loop().time() + BACKUP_ABORT_TIMEOUT_SECONDS
        while True:
            try:
                running = await virsh("backup-dumpxml", self.name)
            except VirshError:
                return
            if str(_socket_path(directory)) not in running:
                raise RetryableError("another program is backing up the VM")
            if asyncio.get_running_loop().time() > deadline:
                raise RetryableError(
                    "libvirt has not stopped the backup job of the previous sync; run `virsh domjobabort "
                    f"{self.name}`"
                )
            with suppress(VirshError):
                await virsh("domjobabort", self.name)
            await asyncio.sleep(0.05)

    async def _end_backup(self, inspection: _Inspection, connections: Sequence[Connection]) -> None:
        """Abort this run's backup, and delete the checkpoints that are older than its base."""
        # A live connection proves that the backup is ours, so its owner need not be checked.
        if connections[0].is_connected():
            with suppress(VirshError):
                abort = [("domjobabort", self.name)]
                await checkpoints.delete(self.name, inspection.outdated, inspection.bitmap_disks, first=abort)

    async def _close_view(
        self, inspection: _Inspection, directory: Path, connections: Sequence[Connection]
    ) -> None:
        """End the backup, wait until libvirt has stopped it, and close the connections."""
        try:
            if connections and connections[0].is_connected():
                await self._end_backup(inspection, connections)
                waits = [
                    asyncio.to_thread(connection.wait_closed, BACKUP_ABORT_TIMEOUT_SECONDS)
                    for connection in connections
                ]
                if all(await asyncio.gather(*waits)):
                    return
            await self._abort_own_backup(directory)
            if not connections and inspection.new_checkpoints:
                # Otherwise every failed attempt would add checkpoints.
                with suppress(VirshError):
                    await checkpoints.delete(
                        self.name, list(inspection.new_checkpoints.values()), inspection.bitmap_disks
                    )
        finally:
            for connection in connections:
                connection.close()

    async def _open_view(
        self, inspection: _Inspection, directory: Path, connections: list[Connection]
    ) -> PointInTimeView:
        disks = inspection.domain.disks
        scratch = _scratch_paths(inspection.domain, directory)

        async def start(since: Mapping[str, str]) -> tuple[datetime, str | None]:
            xml = domains.backup_xml(disks, socket=_socket_path(directory), scratch=scratch, since=since)
            with checkpoints.xml_files(xml) as files:
                return await self._begin_backup(files)

        # The bitmaps start shortly before the view, so the next sync reads the writes in between again.
        await checkpoints.create(self.name, inspection.new_checkpoints)
        base_checkpoints = inspection.base_checkpoints
        try:
            timestamp, not_frozen_reason = await start(base_checkpoints)
        except VirshError as error:
            if not base_checkpoints or "bitmap" not in str(error):
                raise
            # A disk lacks its bitmap: QEMU was killed, or another image is attached under the disk's name.
            await checkpoints.delete(self.name, list(base_checkpoints.values()), inspection.bitmap_disks)
            base_checkpoints = {}
            timestamp, not_frozen_reason = await start(base_checkpoints)
        firmware = await asyncio.to_thread(
            read_firmware_state, inspection.domain, exclude_tpm=self.exclude_tpm
        )
        disk_views = []
        for disk in disks:
            dirty_context = _DIRTY_CONTEXT if disk.name in base_checkpoints else None
            disk_connections = await connect(
                _socket_path(directory), disk.name, [ALLOCATION, *([dirty_context] if dirty_context else [])]
            )
            connections += disk_connections
            disk_views.append(
                DiskView(
                    name=disk.name,
                    connections=disk_connections,
                    dirty_context=dirty_context,
                    supports_bitmaps=disk.supports_bitmaps,
                    encrypted=disk.encrypted,
                )
            )
        return PointInTimeView(
            timestamp=timestamp,
            uuid=inspection.domain.uuid,
            disks=tuple(disk_views),
            hypervisor="libvirt",
            definition=inspection.definition,
            not_frozen_reason=not_frozen_reason,
            # This never returns. `view` replaces it once the scratch space is guarded.
            wait_for_abort=asyncio.Future,
            firmware_state=firmware,
            display_password=inspection.domain.display_password,
            autostart=inspection.autostart,
        )

    async def _begin_backup(self, files: Sequence[str]) -> tuple[datetime, str | None]:
        """Begin the backup that the XML files describe, while the guest is frozen.

        Return the timestamp, and the reason if the guest could not be frozen.
        """
        async with frozen(self.name) as freeze:
            timestamp = datetime.now(UTC)
            thaw = [("domfsthaw", self.name)] if freeze.failure is None else []
            begin_result, *thawed = await virsh_batch(
                ("backup-begin", self.name, *files), *thaw, timeout=BACKUP_BEGIN_TIMEOUT_SECONDS
            )
            freeze.is_thawed = not any(isinstance(each, VirshError) for each in thawed)
        checked(begin_result)
        return timestamp, freeze.failure


@dataclass(frozen=True, kw_only=True)
class _Inspection:
    domain: Domain
    definition: str
    """The domain XML in migratable form."""
    autostart: bool
    backup: str | None
    base_checkpoints: Mapping[str, str]
    """By disk, the checkpoint of the previous view, if it exists and the backing images are unchanged."""
    new_checkpoints: Mapping[str, str]
    """By disk, the checkpoint that this view creates."""
    outdated: tuple[str, ...]
    bitmap_disks: tuple[str, ...]
    """The disks that can have a dirty bitmap, including excluded disks."""


def _fingerprints(domain: Domain) -> dict[str, str]:
    """Only backing images count: the bitmap is stored in the top image, and so identifies that image."""
    qemu = inspect_process(_pid(domain))
    return {disk.name: fingerprint(disk.backing, qemu) for disk in domain.disks if disk.supports_bitmaps}


def _pid(domain: Domain) -> int | None:
    """The process ID of the domain's QEMU."""
    session = Path(os.environ.get("XDG_RUNTIME_DIR") or Path.home() / ".cache") / "libvirt/qemu/run"
    directory = Path("/run/libvirt/qemu") if os.geteuid() == 0 else session
    with suppress(OSError, ValueError):
        return int((directory / f"{domain.name}.pid").read_text())
    return None


def _disable_bitmaps_on_old_qcow2(domain: Domain) -> Domain:
    """Return the domain with bitmaps disabled on the qcow2 files whose version does not support them."""

    def is_old(disk: DomainDisk) -> bool:
        # A disk that cannot be opened here is on the network. libvirt will report any problem with it.
        with suppress(OSError), Path(disk.path or "").open("rb") as file:
            return domains.is_old_qcow2(file.read(8))
        return False

    disks = [
        replace(each, supports_bitmaps=each.supports_bitmaps and not is_old(each)) for each in domain.disks
    ]
    return replace(domain, disks=tuple(disks))


def mark_dm_crypt(domain: Domain) -> Domain:
    """Return the domain with `encrypted` also set on the disks that the host's kernel decrypts."""
    disks = [
        replace(disk, encrypted=True)
        if host_encryption.any_is_dm_crypt([disk.path, *(layer.path for layer in disk.backing)])
        else disk
        for disk in domain.disks
    ]
    return replace(domain, disks=tuple(disks))


def _domain_dir(domain: Domain) -> Path:
    """Return the domain's own libvirt directory, which QEMU may write to even under AppArmor and SELinux."""
    for directory in _DOMAIN_DIRS:
        for path in directory.expanduser().glob(f"domain-{domain.domain_id}-*"):
            return path
    raise PermanentError(
        f"cannot find the VM's libvirt directory in {' or '.join(map(str, _DOMAIN_DIRS))}; run this command "
        "as root on the VM's host"
    )


def read_firmware_state(domain: Domain, *, exclude_tpm: bool) -> FirmwareState:
    """Read the domain's UEFI variables and TPM state."""
    files = []
    if domain.nvram_path is not None:
        files.append(
            (NVRAM, domains.NVRAM_LABEL, partial(firmware_reader.read_regular_file, Path(domain.nvram_path)))
        )
    if domain.has_tpm and not exclude_tpm:
        path = _TPM_DIRS[os.geteuid() != 0].expanduser() / domain.uuid / _TPM_FILE
        files.append((TPM, domains.TPM_LABEL, partial(firmware_reader.read_regular_file, path)))
    return firmware_reader.collect_state(files, domain.unsupported_state)


def _socket_path(directory: Path) -> Path:
    return directory / f"{PREFIX}nbd"


def _scratch_paths(domain: Domain, directory: Path) -> Mapping[str, Path]:
    return {disk.name: directory / f"{PREFIX}{disk.name}" for disk in domain.disks}


def _max_scratch_size(disk_size: int) -> int:
    """Return the size in bytes of a qcow2 file that holds the whole disk, including its metadata."""
    return disk_size + disk_size // 100 + (1 << 20)


def _scratch_files(domain: Domain, directory: Path, view: PointInTimeView) -> list[ScratchFile]:
    paths = _scratch_paths(domain, directory)
    return [
        ScratchFile(path=paths[disk.name], max_size=_max_scratch_size(disk.connections[0].size))
        for disk in view.disks
    ]


async def _check_iothread_support(domain: Domain) -> None:
    version = None
    with suppress(OSError):
        # Query the binary that is running, because a newer one may have been installed since.
        process = await asyncio.create_subprocess_exec(
            f"/proc/{_pid(domain)}/exe", "--version", stdout=asyncio.subprocess.PIPE
        )
        output, _ = await process.communicate()
        version = re.search(rb"version (\d+)\.(\d+)", output)
    if version is None or (int(version[1]), int(version[2])) < MIN_QEMU_VERSION_WITH_IOTHREADS:
        raise PermanentError(
            "a disk of the VM uses an I/O thread, and QEMU before 9.0 would crash at the end of a sync. "
            "Restart the VM with a newer QEMU or without <iothreads>"
        )
