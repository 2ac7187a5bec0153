"""Compare a local file listing with a remote one, for `dwcp check`. No I/O."""

from __future__ import annotations

import stat
from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple


class Difference(StrEnum):
    LOCAL_ONLY = "only here"
    REMOTE_ONLY = "only there"
    KIND = "kind"
    CONTENT = "content"
    ATTRIBUTES = "attributes"


class FileSummary(NamedTuple):
    """The properties by which a file, directory or symlink is compared."""

    mode: int
    size: int = 0
    modified: int = 0
    owner: str = ""
    group: str = ""
    link: str = ""
    digest: str | None = None


def find_differences(
    local: Mapping[str, FileSummary], remote: Mapping[str, FileSummary], *, attributes: bool
) -> list[tuple[str, Difference]]:
    """Return the most significant difference for each name that differs, sorted by name.

    Files with equal content but different attributes are reported only if `attributes` is set.
    """
    result: list[tuple[str, Difference]] = []
    for name in sorted(local.keys() | remote.keys()):
        local_file, remote_file = local.get(name), remote.get(name)
        if local_file is None or remote_file is None:
            result.append((name, Difference.REMOTE_ONLY if local_file is None else Difference.LOCAL_ONLY))
        elif stat.S_IFMT(local_file.mode) != stat.S_IFMT(remote_file.mode):
            result.append((name, Difference.KIND))
        elif (local_file.size, local_file.digest, local_file.link) != (
            remote_file.size,
            remote_file.digest,
            remote_file.link,
        ) or (stat.S_ISREG(local_file.mode) and local_file.digest is None):
            result.append((name, Difference.CONTENT))
        elif attributes and local_file != remote_file:
            result.append((name, Difference.ATTRIBUTES))
    return result
