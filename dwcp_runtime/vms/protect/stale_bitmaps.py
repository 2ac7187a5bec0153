"""Finds the dirty bitmaps and checkpoints of earlier syncs that libvirt's checkpoint list alone would miss.

libvirt forgets the checkpoints of a transient domain when it stops, and those of a detached disk are deleted
without their bitmaps. The bitmaps stay in the images. A renamed domain keeps checkpoints whose key was
derived from its old name.

Names have the form `dwcp-KEY-TIME-DISK-FINGERPRINT`. Release c649cb13 and earlier use `dwcp-KEY-TIME`, so
after an upgrade from them or a downgrade to them, the first sync reads all disks in full.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from dwcp_runtime.vms.protect.domain import Domain
from dwcp_runtime.vms.protect.qcow2_header import read_header
from dwcp_runtime.vms.protect.qemu_graph import PREFIX


def stored_bitmaps(domain: Domain) -> list[str]:
    """Return the names of the bitmaps in the domain's top images, as far as they can be read on this host."""
    names: list[str] = []
    for disk in domain.disks:
        if disk.supports_bitmaps and disk.path is not None:
            # QEMU may be rewriting the header. The next sync tries again.
            with suppress(OSError, ValueError):
                names += read_header(Path(disk.path)).bitmaps
    return names


def abandoned_prefixes(keys: Mapping[str, str], domain: Domain) -> tuple[str, ...]:
    """Return the name prefixes that no `dwcp protect` can be using on this domain.

    `keys` has the key of each VM name that this host has replicated to the same receiver. On this domain, the
    key of another name dates from before a rename, or from a disk that belonged to another VM. But `virsh`
    also accepts a domain's ID or UUID as its name, so a key that was derived from those may be in use.
    """

    def is_current(name: str) -> bool:
        digits = "".join(name.lower().replace("-", " ").split())
        return name == domain.name or digits in (domain.uuid.replace("-", ""), str(domain.domain_id))

    return tuple(f"{PREFIX}{key}-" for name, key in keys.items() if not is_current(name))
