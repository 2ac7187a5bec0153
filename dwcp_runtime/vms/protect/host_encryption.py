"""Detects disks that the host decrypts for the guest, and keeps them on the host without permission.

A view has the data that the guest sees, so a recovery point of such a disk is not encrypted.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.errors import PermanentError

_BLOCK_DEVICES: Final = Path("/sys/dev/block")

_DM_CRYPT: Final = re.compile(r"CRYPT-(?!VERITY|INTEGRITY|SUBDEV)")
"""Matches the UUID that cryptsetup gives an encrypted device. The excluded types only verify data."""


def require_permission(encrypted_disks: Sequence[str], *, is_allowed: bool) -> None:
    """Raise PermanentError if one of these disks would be stored in plaintext without permission."""
    if encrypted_disks and not is_allowed:
        raise PermanentError(
            f"the host encrypts {', '.join(encrypted_disks)}, but recovery points are not encrypted. Make "
            "sure that the receiver stores them on an encrypted volume, then pass --allow-plaintext"
        )


def any_is_dm_crypt(paths: Iterable[str | Path | None]) -> bool:
    """Return whether one of these images is a block device that dm-crypt decrypts, directly or below LVM."""
    for path in (Path(each) for each in paths if each):
        # The name of a network disk is not a path on this host.
        with suppress(OSError):
            status = path.stat()
            device = f"{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}"
            if stat.S_ISBLK(status.st_mode) and has_dm_crypt_layer(_BLOCK_DEVICES / device):
                return True
    return False


def has_dm_crypt_layer(device: Path) -> bool:
    """Inspect the device that has this directory in sysfs, and the devices below it."""
    with suppress(FileNotFoundError):
        if _DM_CRYPT.match((device / "dm/uuid").read_text()):
            return True
    return any(map(has_dm_crypt_layer, device.glob("slaves/*")))
