"""How the files of two sides differ. Pure."""

from __future__ import annotations

import stat
from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple


class Difference(StrEnum):
    ONLY_HERE = "only here"
    ONLY_THERE = "only there"
    KIND = "kind"
    CONTENT = "content"
    ATTRIBUTES = "attributes"


class File(NamedTuple):
    """What is compared of a file, folder or link."""

    mode: int
    size: int = 0
    modified: int = 0
    owner: str = ""
    group: str = ""
    link: str = ""
    digest: str | None = None


def differences(
    here: Mapping[str, File], there: Mapping[str, File], *, attributes: bool
) -> list[tuple[str, Difference]]:
    """By name. Of files that have the same content, `attributes` count or not."""
    found: list[tuple[str, Difference]] = []
    for name in sorted(here.keys() | there.keys()):
        one, other = here.get(name), there.get(name)
        if one is None or other is None:
            found.append((name, Difference.ONLY_THERE if one is None else Difference.ONLY_HERE))
        elif stat.S_IFMT(one.mode) != stat.S_IFMT(other.mode):
            found.append((name, Difference.KIND))
        elif (one.size, one.digest, one.link) != (other.size, other.digest, other.link) or (
            stat.S_ISREG(one.mode) and one.digest is None
        ):
            found.append((name, Difference.CONTENT))
        elif attributes and one != other:
            found.append((name, Difference.ATTRIBUTES))
    return found
