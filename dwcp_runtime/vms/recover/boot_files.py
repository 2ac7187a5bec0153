"""Check the host files that a recovery point names for direct kernel boot.

The source host chooses these paths, and QEMU loads the files into the guest. Without this check, a record
could give its guest any file of the host that runs the test failover, such as a private key or another disk.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

_SIGNATURES: Final = (
    (0, b"\x7fELF"),
    (0, b"MZ"),  # EFI stub
    (0x202, b"HdrS"),  # bzImage
    (0x38, b"ARM\x64"),  # arm64 Image
    (0, b"07070"),  # cpio
    (0, b"\x1f\x8b"),  # gzip
    (0, b"\x28\xb5\x2f\xfd"),  # zstd
    (0, b"\xfd7zXZ"),
    (0, b"\x5d\x00\x00"),  # LZMA
    (0, b"\x02\x21\x4c\x18"),  # LZ4
    (0, b"BZh"),
    (0, b"\x89LZO"),
)
"""The offset and the first bytes of each format that a kernel or an initramfs can have."""

_HEADER_BYTES: Final = max(offset + len(signature) for offset, signature in _SIGNATURES)


def is_boot_image(path: Path) -> bool:
    """Return whether the regular file is readable and has the format of a kernel or an initramfs."""
    try:
        with path.open("rb") as file:
            header = file.read(_HEADER_BYTES)
    except OSError:
        return False
    return any(header.startswith(signature, offset) for offset, signature in _SIGNATURES)
