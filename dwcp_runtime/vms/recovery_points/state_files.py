"""What a machine keeps beside its disks: the variables of its UEFI, and what its TPM holds. Pure.

Whoever has them opens disks that are bound to that TPM. So nobody gets them with a record: their contents
are asked for one by one. They come within its text, and are of its copy whatever happens on the way.
Receivers that know nothing of them keep them there.
"""

from __future__ import annotations

import hashlib
import zlib
from base64 import b64decode, b64encode
from collections.abc import Mapping
from typing import Final

import msgspec

from dwcp_runtime.vms.recovery_points.record import MAX_STATE_BYTES, Record, RecordError, StateFile, write

NVRAM: Final = "nvram"
"""The flash chip with the variables of UEFI, as its bytes are."""

TPM: Final = "tpm"
"""What swtpm calls `tpm2-00.permall`."""

SUFFIX: Final = ".state"
"""No disk has a name with a dot."""


class _Contents(msgspec.Struct):
    contents: dict[str, str] = {}


def state_file(name: str) -> str:
    return f"{name}{SUFFIX}"


def describe_state_files(contents: Mapping[str, bytes]) -> tuple[StateFile, ...]:
    """As a record has them. What is too large for one is left out."""
    return tuple(
        StateFile(name=name, size=len(content), sha256=hashlib.sha256(content).hexdigest())
        for name, content in contents.items()
        if 0 < len(content) <= MAX_STATE_BYTES
    )


def encode_record(record: Record, contents: Mapping[str, bytes]) -> bytes:
    """The text of the record, with the contents of its state."""
    packed = {each.name: b64encode(zlib.compress(contents[each.name])).decode() for each in record.state}
    return write(record, contents=packed)


def extract_state_file(text: bytes, file: StateFile) -> bytes:
    """That of one of its files, from the text of a record. RecordError where it isn't the one."""
    try:
        packed = b64decode(msgspec.json.decode(text, type=_Contents).contents[file.name])
        data = zlib.decompressobj().decompress(packed, file.size + 1)
    except (KeyError, ValueError, zlib.error):
        data = b""
    if hashlib.sha256(data).hexdigest() != file.sha256:
        raise RecordError(f"the VM's {file.name} file does not match its checksum")
    return data
