"""Limits on what one host can make a replica store accept. No I/O.

Texts and retention settings are clamped when a record is read, because they are no reason to lose a recovery
point. The other limits apply on arrival only, so records that earlier releases stored still open.

A VM's configuration can have 512 KiB, be nested at most 64 levels deep, and have no XML document type
declaration. A record, with the compressed UEFI variables and TPM state, can have 16 MiB. `--keep` is reduced
to 25,000 recovery points and 200,000 disk images per VM, and the interval to 366 days.
"""

from __future__ import annotations

from typing import Final

MAX_RECORD_BYTES: Final = 16 << 20
"""A record is read into memory whole. It includes the UEFI variables and the TPM state, which compress to
less than 1 MiB."""

MAX_DISKS: Final = 256
"""Disks of one VM. KubeVirt has the same limit."""

MAX_STATE_FILES: Final = 8
"""Each one is decompressed on arrival. Senders have two: the UEFI variables and the TPM state."""

MAX_VMS_PER_HOST: Final = 2000
"""Every VM is a directory, several metrics and an entry of the boot order. Deleted VMs count until an
administrator removes them, so this is several times what one hypervisor runs."""

DEFAULT_KEEP: Final = 24
"""Latest recovery points that a VM retains until its host specifies a number."""

MAX_KEEP: Final = 25_000
"""Latest recovery points that a host can have retained for one VM: 17 days at one per minute."""

MAX_KEPT_DISK_IMAGES: Final = 200_000
"""Recovery points times disks of one VM. Listing the VM checks each of these files."""

MAX_INTERVAL_SECONDS: Final = 366 * 86_400

MAX_NAME_LENGTH: Final = 255
"""Characters of a name. A DNS name has at most 253."""

MAX_MESSAGE_LENGTH: Final = 1000


def clamp_keep(keep: int, *, disks: int) -> int:
    """Return how many of its latest recovery points a VM with this many disks retains."""
    return max(1, min(keep, MAX_KEEP, MAX_KEPT_DISK_IMAGES // disks))


def printable_message(message: str) -> str:
    """Return a message as one line of limited length, without control characters."""
    return "".join(each if each.isprintable() else " " for each in truncate(message, MAX_MESSAGE_LENGTH))


def truncate(text: str, length: int) -> str:
    """Shorten `text` to `length` characters, ending it with an ellipsis if anything was cut."""
    return text if len(text) <= length else f"{text[: length - 3]}..."
