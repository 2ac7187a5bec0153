"""Creates the final recovery point of a libvirt domain that is shut off, from its disk images.

`dwcp move` starts such a domain paused instead. Replication must not do that, because `virsh start` would
fail in the meantime.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

from blake3 import blake3

from charts_py.contract import path_checks
from dwcp_runtime.vms.errors import RetryableError, ShutOffError, UnreadableWhileOffError, VmUnavailableError
from dwcp_runtime.vms.protect import domain as domains
from dwcp_runtime.vms.protect import host_encryption, offline_image
from dwcp_runtime.vms.protect.disk_identity import QemuProcess, bitmap_name, file_stamps, fingerprint
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.host_resources import exclusive_lock
from dwcp_runtime.vms.protect.libvirt import LibvirtVm, read_firmware_state
from dwcp_runtime.vms.protect.offline_image import Image, UnreadableImageError
from dwcp_runtime.vms.protect.point_in_time import DiskView, PointInTimeView
from dwcp_runtime.vms.protect.qcow2_header import read_header
from dwcp_runtime.vms.protect.virsh import checked, virsh, virsh_batch

_POLL_SECONDS: Final = 2.0

_SHUT_OFF: Final = "shut off ("

_FAILURES: Final = ("crashed", "failed", "daemon")
"""Reasons for being shut off that no administrator chose. Such a VM is not marked as stopped, so that it
becomes overdue and a failover starts it."""


@dataclass(frozen=True, kw_only=True)
class _Stopped:
    domain: domains.Domain
    definition: str
    autostart: bool
    reason: str
    """Why the VM is shut off, as `virsh domstate --reason` reports it."""
    chains: Mapping[str, Sequence[Image]]
    version: str
    """Changes with the disks and the definition."""


class DomainWithFinalPoint:
    """A libvirt domain that can be replicated both while it runs and while it is shut off."""

    def __init__(self, running: LibvirtVm, final: FinalPoint) -> None:
        self._running = running
        self._final = final

    async def read_uuid(self) -> str | None:
        return await self._running.read_uuid()

    @asynccontextmanager
    async def view(self, checkpoint_id: str, *, since: str | None) -> AsyncIterator[PointInTimeView]:
        async with AsyncExitStack() as stack:
            try:
                view = await stack.enter_async_context(self._running.view(checkpoint_id, since=since))
                self._final.record_running(view.uuid)
            except ShutOffError:
                view = await self._stopped_view(stack, since)
            yield view

    async def _stopped_view(self, stack: AsyncExitStack, since: str | None) -> PointInTimeView:
        vm = await self._inspect()
        stack.enter_context(exclusive_lock(vm.domain.uuid))
        stack.enter_context(self._final.once(vm.domain.uuid, vm.version))
        encrypted = [
            name
            for name, chain in vm.chains.items()
            if await asyncio.to_thread(host_encryption.any_is_dm_crypt, [each.path for each in chain])
        ]
        host_encryption.require_permission(encrypted, is_allowed=self._running.allow_plaintext)
        disks = []
        for disk in vm.domain.disks:
            chain = vm.chains[disk.name]
            with _reading(disk.name):
                if vm.reason == "unknown" and path_checks.is_block_device(chain[0].path):
                    raise UnreadableImageError(
                        "another host may be writing to this block device, and libvirt has no record of "
                        "the VM shutting down on this host"
                    )
                checkpoint_id = None if since is None else self._running.prefix + since
                bitmap = await asyncio.to_thread(_usable_bitmap, checkpoint_id, disk.name, chain)
                connections = await stack.enter_async_context(offline_image.exported(chain, bitmap))
            dirty_context = offline_image.bitmap_context(bitmap) if bitmap else None
            disks.append(
                DiskView(
                    name=disk.name,
                    connections=connections,
                    dirty_context=dirty_context,
                    supports_bitmaps=disk.supports_bitmaps,
                    encrypted=disk.name in encrypted,
                )
            )
        unclean = f"the VM is off, but libvirt does not report a clean shutdown (reason: {vm.reason})"
        return PointInTimeView(
            timestamp=datetime.now(UTC),
            uuid=vm.domain.uuid,
            disks=tuple(disks),
            hypervisor="libvirt",
            definition=vm.definition,
            not_frozen_reason=None if vm.reason == "shutdown" else unclean,
            wait_for_abort=partial(self._wait_for_change, vm),
            firmware_state=await asyncio.to_thread(
                read_firmware_state, vm.domain, exclude_tpm=self._running.exclude_tpm
            ),
            display_password=vm.domain.display_password,
            stopped=vm.reason not in _FAILURES,
            autostart=vm.autostart,
            check_unchanged=partial(self._check_unchanged, vm),
        )

    async def _inspect(self) -> _Stopped:
        name = self._running.name
        state, info, plain_xml, secure_xml, definition = await virsh_batch(
            ("domstate", name, "--reason"),
            ("dominfo", name),
            ("dumpxml", name),
            ("dumpxml", name, "--security-info"),
            ("dumpxml", name, "--migratable"),
        )
        if not checked(state).strip().startswith(_SHUT_OFF):
            raise VmUnavailableError("the VM was started during the sync of its final recovery point")
        reason = checked(state).strip().removeprefix(_SHUT_OFF).removesuffix(")")
        xml = secure_xml if isinstance(secure_xml, str) else checked(plain_xml)
        domain = domains.exclude_disks(domains.parse_domain(xml), self._running.excluded_disks)
        if reason == "migrated":
            self._final.record_migrated(domain.uuid)
        self._final.check_not_migrated(domain.uuid)
        if not domain.disks:
            raise VmUnavailableError("the VM is not running, and has no disk to replicate")
        chains = {}
        versions: list[object] = []
        for disk in domain.disks:
            with _reading(disk.name):
                top, *backing = chains[disk.name] = await _chain(xml, disk.name)
                versions.append(await asyncio.to_thread(offline_image.version, top.path))
                versions += await asyncio.to_thread(file_stamps, [each.path for each in backing])
        autostart = domains.has_autostart(checked(info))
        facts = [checked(definition), autostart, list(chains), versions]
        return _Stopped(
            domain=domain,
            definition=checked(definition),
            autostart=autostart,
            reason=reason,
            chains=chains,
            version=blake3(json.dumps(facts).encode()).hexdigest(16),
        )

    async def _check_unchanged(self, vm: _Stopped) -> None:
        if (await self._inspect()).version != vm.version:
            raise RetryableError("the VM is shut off, but its disks or definition changed during the sync")

    async def _wait_for_change(self, vm: _Stopped) -> str:
        """Raises instead of returning, which keeps the error's class and so the exit code."""
        while True:
            await asyncio.sleep(_POLL_SECONDS)
            await self._check_unchanged(vm)


@contextmanager
def _reading(disk: str) -> Iterator[None]:
    try:
        yield
    except (UnreadableImageError, OSError) as error:
        raise UnreadableWhileOffError(
            f"the VM is not running, and its disk {disk} cannot be read for a final recovery point: {error}"
        ) from error


async def _chain(xml: str, disk: str) -> list[Image]:
    elements = ElementTree.fromstring(xml).iterfind("devices/disk")
    element: Element | None = next(
        each for each in elements if each.find(f"target[@dev='{disk}']") is not None
    )
    declared = []
    # An empty <backingStore/> ends the chain.
    while element is not None and len(element):
        declared.append(await _image(element))
        element = element.find("backingStore")
    return await asyncio.to_thread(offline_image.backing_chain, declared, is_complete=element is not None)


async def _image(element: Element) -> Image:
    """Parse a <disk> or <backingStore>."""
    source = element.find("source")
    kind = element.find("driver" if element.tag == "disk" else "format")
    if source is None or element.get("type") not in ("file", "block", "volume"):
        raise UnreadableImageError("it is not a file or block device on this host")
    if any(element.find(path) is not None for path in ("encryption", "source/encryption", "source/slices")):
        raise UnreadableImageError("libvirt decrypts it, or uses only a slice of its image")
    path = source.get("file") or source.get("dev") or ""
    if element.get("type") == "volume":
        try:
            output = await virsh(
                "vol-path", "--pool", source.get("pool", ""), "--vol", source.get("volume", "")
            )
        except RetryableError as error:
            raise UnreadableImageError(str(error)) from error
        path = output.strip()
    return Image(path=Path(path), format="raw" if kind is None else kind.get("type", "raw"))


def _usable_bitmap(checkpoint_id: str | None, disk: str, chain: Sequence[Image]) -> str | None:
    """Return the bitmap of the last sync of the running VM.

    There is one only if QEMU saved it and the backing files are the same. See `disk_identity`.
    """
    top, *backing = chain
    if checkpoint_id is None or top.format != "qcow2":
        return None
    files = frozenset((status.st_dev, status.st_ino) for status in (each.path.stat() for each in backing))
    layers = [domains.file_layer(str(each.path), each.format) for each in backing]
    name = bitmap_name(
        checkpoint_id, disk, fingerprint(layers, QemuProcess(run_id="shut off", open_files=files))
    )
    try:
        return name if read_header(top.path).bitmaps.get(name) else None
    except ValueError as error:
        raise UnreadableImageError(str(error)) from error
