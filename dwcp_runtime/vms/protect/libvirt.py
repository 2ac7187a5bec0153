"""A machine that runs under libvirt: its own pull backup shows the disks, its checkpoints tell what changed.

QEMU copies what the guest overwrites to scratch files. When one of them can't take it, libvirt lets the
guest's write fail, so there is always room ahead, and the view ends before it is used up, also when this
process is killed.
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
from dwcp_runtime.vms.errors import AwayError, EmptyError, NeverError, NotNowError, ShutOffError
from dwcp_runtime.vms.protect import checkpoints, firmware_reader, stale_bitmaps
from dwcp_runtime.vms.protect import domain as domains
from dwcp_runtime.vms.protect.disk_identity import bitmap_name, fingerprint, inspect_process
from dwcp_runtime.vms.protect.domain import BITMAP, Domain, DomainDisk
from dwcp_runtime.vms.protect.host_resources import alone, last_will, no_space, reserve
from dwcp_runtime.vms.protect.nbd import ALLOCATION, Connection, connect
from dwcp_runtime.vms.protect.point_in_time import Kept, View, ViewedDisk
from dwcp_runtime.vms.protect.qemu_graph import PREFIX
from dwcp_runtime.vms.protect.virsh import PROGRAM, VirshError, checked, frozen, virsh, virsh_each
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM

BEGIN_SECONDS: Final = 10.0
"""The guest may be frozen meanwhile."""

END_SECONDS: Final = 30.0

LOOK_SECONDS: Final = 0.5

LEAST_QEMU_WITH_THREADS: Final = (9, 0)
"""From 7.2.14 on and below this, QEMU aborts when a reader of a disk with an I/O thread goes away, and the
machine with it: `nbd_blockdev_client_closed` in its blockdev-nbd.c."""

_CHANGES: Final = f"qemu:dirty-bitmap:{BITMAP}"

_FOLDERS: Final = (Path("/var/lib/libvirt/qemu"), Path("~/.config/libvirt/qemu/lib"))
"""Where libvirt keeps what belongs to a running machine: as root, and for other users."""

_TPM_FOLDERS: Final = (Path("/var/lib/libvirt/swtpm"), Path("~/.config/libvirt/qemu/swtpm"))
"""And what belongs to their TPMs, by UUID: also as root, and for other users."""

_TPM_FILE: Final = "tpm2/tpm2-00.permall"

END_OWN: Final = (
    *("/bin/sh", "-c", f'{PROGRAM} backup-dumpxml "$1" | grep -qF "$2" && {PROGRAM} domjobabort "$1"'),
    "dwcp-end-own",
)
"""Ends the backup of a machine if it is served at our socket."""


class LibvirtMachine:
    """A libvirt domain. `key` tells the checkpoints of one protection from those of others. `without` are
    patterns of the names of disks that are left out. For `known_keys`, see `leftovers.abandoned_prefixes`."""

    def __init__(
        self,
        name: str,
        *,
        key: str,
        without: Sequence[str] = (),
        without_tpm: bool = False,
        known_keys: Callable[[], Mapping[str, str]] = dict,
    ) -> None:
        self.name = name
        self.without = without
        self.without_tpm = without_tpm
        self.prefix = f"{PREFIX}{key}-"
        self._known_keys = known_keys

    @asynccontextmanager
    async def view(self, mark: str, *, since: str | None) -> AsyncIterator[View]:
        found = await self._inspect(mark, since)
        with alone(found.domain.uuid):
            folder = _folder(found.domain)
            if found.backup is not None:
                await self._end(folder)
            if found.outdated and found.since.keys() != found.new.keys():
                # After a snapshot, the old bitmaps are in a backing file. Deleting them later would change
                # its fingerprint again, and cause a second full read.
                with suppress(VirshError):
                    await checkpoints.delete(self.name, found.outdated, found.with_bitmaps)
                found = await self._inspect(mark, since)
            for left in (_socket(folder), *_scratch(found.domain, folder).values()):
                left.unlink(missing_ok=True)
            connections: list[Connection] = []
            with last_will([*END_OWN, self.name, str(_socket(folder))]):
                try:
                    yield await self._begin(found, folder, connections)
                except DwcpError as error:
                    # Where the machine stopped, that is the reason.
                    await self._inspect(mark, None)
                    raise error from None
                finally:
                    # First the server ends, then its readers.
                    await asyncio.shield(self._finish(found, folder, connections))

    async def _inspect(self, mark: str, since: str | None) -> _Found:
        name = self.name
        state, info, job, shown, secure, definition, backup, listed = await virsh_each(
            ("domstate", name),
            ("dominfo", name),
            ("domjobinfo", name),
            ("dumpxml", name),
            # By this alone libvirt tells that a display has a password. Not everybody may ask.
            ("dumpxml", name, "--security-info"),
            ("dumpxml", name, "--migratable"),
            ("backup-dumpxml", name),
            ("checkpoint-list", name, "--name", "--topological"),
        )
        if isinstance(state, VirshError) and "failed to get domain" in str(state):
            raise AwayError(f"libvirt has no VM named {name} on this host") from state
        if (now := checked(state).strip()) not in ("running", "paused", "idle", "pmsuspended"):
            kind = ShutOffError if now == "shut off" else AwayError
            raise kind(f"the VM is not running (libvirt state: {now})")
        if "None" not in checked(job) and "Backup" not in checked(job):
            raise AwayError("libvirt is migrating or saving the VM")
        shown = checked(shown) if isinstance(secure, VirshError) else secure
        whole = await asyncio.to_thread(_with_old_files, domains.domain(shown))
        domain = domains.without(whole, self.without)
        if not domain.disks:
            raise EmptyError("the VM has no disk to replicate, or all of its disks are excluded")
        if domain.has_threads:
            await _check_threads(domain)
        existing = checked(listed).split()
        ours = await asyncio.to_thread(self._own_bitmaps, whole, existing)
        images = await asyncio.to_thread(_fingerprints, domain)

        def names(of: str) -> dict[str, str]:
            return {disk: bitmap_name(self.prefix + of, disk, each) for disk, each in images.items()}

        usable = {disk: each for disk, each in names(since).items() if each in existing} if since else {}
        return _Found(
            domain=domain,
            definition=checked(definition),
            autostart=domains.has_autostart(checked(info)),
            backup=None if isinstance(backup, VirshError) else backup,
            since=usable,
            new=names(mark),
            outdated=tuple(each for each in ours if each not in usable.values()),
            with_bitmaps=tuple(each.name for each in whole.disks if each.remembers),
        )

    def _own_bitmaps(self, domain: Domain, checkpoint_names: Sequence[str]) -> list[str]:
        """Return the checkpoints and bitmaps of this replication, including those that libvirt forgot."""
        prefixes = (self.prefix, *stale_bitmaps.abandoned_prefixes(self._known_keys(), domain))
        names = dict.fromkeys([*checkpoint_names, *stale_bitmaps.stored_bitmaps(domain)])
        return [name for name in names if name.startswith(prefixes)]

    async def _end(self, folder: Path) -> None:
        """End our own backup, whether it is this run's or that of one that was killed."""
        deadline = asyncio.get_running_loop().time() + END_SECONDS
        while True:
            try:
                running = await virsh("backup-dumpxml", self.name)
            except VirshError:
                return
            if str(_socket(folder)) not in running:
                raise NotNowError("another program is backing up the VM")
            if asyncio.get_running_loop().time() > deadline:
                raise NotNowError(
                    "libvirt has not stopped the backup job of the previous sync; run `virsh domjobabort "
                    f"{self.name}`"
                )
            with suppress(VirshError):
                await virsh("domjobabort", self.name)
            await asyncio.sleep(0.05)

    async def _finish(self, found: _Found, folder: Path, connections: Sequence[Connection]) -> None:
        """End the backup of this run, and drop what is older than the checkpoint that it asked for."""
        try:
            # While it is served the backup is ours, so there is no need to ask whose it is.
            if connections and connections[0].is_served():
                with suppress(VirshError):
                    abort = [("domjobabort", self.name)]
                    await checkpoints.delete(self.name, found.outdated, found.with_bitmaps, first=abort)
                ended = [asyncio.to_thread(each.wait_ended, END_SECONDS) for each in connections]
                if all(await asyncio.gather(*ended)):
                    return
            await self._end(folder)
            if not connections and found.new:
                # Otherwise every failed attempt would add checkpoints.
                with suppress(VirshError):
                    await checkpoints.delete(self.name, list(found.new.values()), found.with_bitmaps)
        finally:
            for each in connections:
                each.close()

    async def _begin(self, found: _Found, folder: Path, connections: list[Connection]) -> View:
        disks = found.domain.disks
        scratch = _scratch(found.domain, folder)

        async def start(since: Mapping[str, str]) -> tuple[datetime, str | None]:
            wanted = domains.backup(disks, socket=_socket(folder), scratch=scratch, since=since)
            with checkpoints.xml_files(wanted) as files:
                return await self._start(files)

        # They begin shortly before the view, so the next view reads the writes in between again.
        await checkpoints.create(self.name, found.new)
        known = found.since
        try:
            instant, not_frozen_why = await start(known)
        except VirshError as error:
            if not known or "bitmap" not in str(error):
                raise
            # A disk lacks its bitmap: QEMU was killed, or another image is attached under the disk's name.
            await checkpoints.delete(self.name, list(known.values()), found.with_bitmaps)
            known = {}
            instant, not_frozen_why = await start(known)
        kept = await asyncio.to_thread(firmware_state, found.domain, without_tpm=self.without_tpm)
        shown = []
        for disk in disks:
            changes = _CHANGES if disk.name in known else None
            own = await connect(_socket(folder), disk.name, [ALLOCATION, *([changes] if changes else [])])
            connections += own
            shown.append(
                ViewedDisk(
                    name=disk.name,
                    connections=own,
                    changes=changes,
                    remembers=disk.remembers,
                    encrypted=disk.encrypted,
                )
            )
        files = [(scratch[each.name], _largest(each.connections[0].size)) for each in shown]
        if not await asyncio.to_thread(reserve, files):
            raise NotNowError(no_space(folder))
        return View(
            instant=instant,
            uuid=found.domain.uuid,
            disks=tuple(shown),
            hypervisor="libvirt",
            definition=found.definition,
            not_frozen_why=not_frozen_why,
            given_up=lambda: _given_up(folder, files),
            kept=kept,
            display_password=found.domain.display_password,
            autostart=found.autostart,
        )

    async def _start(self, files: Sequence[str]) -> tuple[datetime, str | None]:
        """Begin the backup that the files describe while the guest is frozen. The instant, and why it isn't
        frozen if it isn't."""
        async with frozen(self.name) as freeze:
            instant = datetime.now(UTC)
            thaw = [("domfsthaw", self.name)] if freeze.why_not is None else []
            begun, *thawed = await virsh_each(
                ("backup-begin", self.name, *files), *thaw, seconds=BEGIN_SECONDS
            )
            freeze.is_thawed = not any(isinstance(each, VirshError) for each in thawed)
        checked(begun)
        return instant, freeze.why_not


@dataclass(frozen=True, kw_only=True)
class _Found:
    domain: Domain
    definition: str
    """As another host can have it."""
    autostart: bool
    backup: str | None
    since: Mapping[str, str]
    """By disk, the checkpoint of the previous view, if it exists and the backing images are unchanged."""
    new: Mapping[str, str]
    """By disk, the checkpoint that this view creates."""
    outdated: tuple[str, ...]
    with_bitmaps: tuple[str, ...]
    """The disks that can have a dirty bitmap, including excluded disks."""


def _fingerprints(found: Domain) -> dict[str, str]:
    """Only backing images count: the bitmap is stored in the top image, and so identifies that image."""
    qemu = inspect_process(_pid(found))
    return {disk.name: fingerprint(disk.backing, qemu) for disk in found.disks if disk.remembers}


def _pid(found: Domain) -> int | None:
    """The process ID of the domain's QEMU."""
    session = Path(os.environ.get("XDG_RUNTIME_DIR") or Path.home() / ".cache") / "libvirt/qemu/run"
    directory = Path("/run/libvirt/qemu") if os.geteuid() == 0 else session
    with suppress(OSError, ValueError):
        return int((directory / f"{found.name}.pid").read_text())
    return None


def _with_old_files(found: Domain) -> Domain:
    """The same; of qcow2 files without room for a list of changes none is asked for."""

    def is_old(disk: DomainDisk) -> bool:
        # One that can't be read here is on a network, and libvirt will tell.
        with suppress(OSError), Path(disk.path or "").open("rb") as file:
            return domains.is_old_qcow2(file.read(8))
        return False

    disks = [replace(each, remembers=each.remembers and not is_old(each)) for each in found.disks]
    return replace(found, disks=tuple(disks))


def _folder(found: Domain) -> Path:
    """QEMU may write into the folder that libvirt has made for it, also under AppArmor and SELinux."""
    for folder in _FOLDERS:
        for place in folder.expanduser().glob(f"domain-{found.number}-*"):
            return place
    raise NeverError(
        f"cannot find the VM's libvirt directory in {' or '.join(map(str, _FOLDERS))}; run this command as "
        "root on the VM's host"
    )


def firmware_state(found: Domain, *, without_tpm: bool) -> Kept:
    files = []
    if found.variables is not None:
        files.append((NVRAM, domains.VARIABLES, partial(firmware_reader.file, Path(found.variables))))
    if found.has_tpm and not without_tpm:
        path = _TPM_FOLDERS[os.geteuid() != 0].expanduser() / found.uuid / _TPM_FILE
        files.append((TPM, domains.TPM, partial(firmware_reader.file, path)))
    return firmware_reader.kept(files, found.missing)


def _socket(folder: Path) -> Path:
    return folder / f"{PREFIX}nbd"


def _scratch(found: Domain, folder: Path) -> Mapping[str, Path]:
    return {disk.name: folder / f"{PREFIX}{disk.name}" for disk in found.disks}


def _largest(disk: int) -> int:
    """Bytes of a qcow2 file with all of a disk in it, its own tables included."""
    return disk + disk // 100 + (1 << 20)


async def _given_up(folder: Path, files: Sequence[tuple[Path, int]]) -> str:
    try:
        while await asyncio.to_thread(reserve, files):
            await asyncio.sleep(LOOK_SECONDS)
    except FileNotFoundError:
        # libvirt removes them at the end of a backup.
        return "another program stopped the libvirt backup job that this sync was reading from"
    return no_space(folder)


async def _check_threads(found: Domain) -> None:
    version = None
    with suppress(OSError):
        # The program that runs, also where a newer one was installed since.
        asked = await asyncio.create_subprocess_exec(
            f"/proc/{_pid(found)}/exe", "--version", stdout=asyncio.subprocess.PIPE
        )
        output, _ = await asked.communicate()
        version = re.search(rb"version (\d+)\.(\d+)", output)
    if version is None or (int(version[1]), int(version[2])) < LEAST_QEMU_WITH_THREADS:
        raise NeverError(
            "a disk of the VM uses an I/O thread, and QEMU before 9.0 would crash at the end of a sync. "
            "Restart the VM with a newer QEMU or without <iothreads>"
        )
