"""A host that sends a real disk and then any record, valid or not."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from dwcp_runtime.encoding.block_digest import digest, root
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points.store_layout import name_to_send
from tests.fakes.transfer_ends import TransferEnds, image


class RecordSender:
    """Sends to `ends`, and keeps its own files in the new directory `scratch`."""

    def __init__(self, ends: TransferEnds, scratch: Path) -> None:
        scratch.mkdir()
        self._ends, self._scratch = ends, scratch
        self._disk = image(scratch / "vda", 512)
        self._count = 0

    async def send_disk(self, vm: str, uuid: str | None = None) -> dict[str, Any]:
        """Send the disk, and return the valid record that would complete the recovery point."""
        sender = self._ends.sender(self._disk, name_to_send(vm, "vda", uuid=uuid), needs=Capability.POINTS)
        assert (await sender.run()).state is State.DONE, sender.error
        self._count += 1
        disk_root = root(512, MIN_BLOCK, digest(self._disk.read_bytes())).hex()
        return {
            "format": 1,
            "vm": vm,
            "instant": f"2025-01-01T00:00:{self._count // 1000:02}.{self._count % 1000:03}+00:00",
            "host": "kvm-1",
            "hypervisor": "qemu",
            "definition": '["qemu-system-x86_64", "-hda", "/x"]',
            "frozen": False,
            "not_frozen_why": "no guest agent",
            "every_seconds": 60,
            "keep": 3,
            "disks": [{"name": "vda", "size": 512, "block_size": MIN_BLOCK, "root": disk_root}],
            "state": [],
        }

    async def send_record(self, vm: str, text: bytes, uuid: str | None = None) -> Progress:
        self._count += 1
        path = self._scratch / f"record-{self._count}"
        path.write_bytes(text)
        try:
            return await self._ends.send(path, name_to_send(vm, None, uuid=uuid))
        finally:
            path.unlink()

    async def send(self, name: str, /, *, uuid: str | None = None, **fields: Any) -> Progress:
        """Send a recovery point whose record has these fields replaced."""
        record = await self.send_disk(name, uuid)
        return await self.send_record(name, json.dumps(record | fields).encode(), uuid)
