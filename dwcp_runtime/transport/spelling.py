"""Match a sender's names with a receiver's entries, where one entry may have several spellings. No I/O.

exFAT and most SMB shares ignore case, and some file systems ignore Unicode normalization. The name `docs` can
then refer to an entry that is listed as `Docs`. The rules differ between file systems, so the sender asks the
receiver to look up each name that is not listed.

A lookup is a directory entry in a dry run's bundle that may replace nothing, and whose link is `lookup`. The
outcome is CHANGED `new` if the name refers to no entry. Otherwise it is SAME_SIZE with the first 16 bytes of
the BLAKE3 digest of the listed name, or zeros if the receiver cannot tell.

If two source names refer to one entry, `dwcp` reports the collision and exits with code 8. One file may have
replaced the other, so the user must rename or exclude one of them.
"""

from __future__ import annotations

import os
import stat
import unicodedata
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Set
from dataclasses import dataclass, field
from typing import Final

from blake3 import blake3

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES
from dwcp_runtime.transport.bundle import Entry

_LOOKUP: Final = b"lookup"
"""The `link` that marks a directory entry as a lookup."""

UNIDENTIFIED: Final = bytes(DIGEST_BYTES)
"""The result of a lookup if the name exists, but the receiver cannot tell which entry it refers to."""

REFUSED: Final = b"refused"
"""The result of a lookup if the receiver refused the name for a reason that need not mean that it exists."""


def lookup_entry(name: bytes) -> Entry:
    """Return the entry that looks up `name`. It must be sent in a dry run that reports changes."""
    return Entry(name, stat.S_IFDIR | 0o700, link=_LOOKUP).replacing(allowed=False)


def is_lookup(entry: Entry) -> bool:
    return entry.link == _LOOKUP and entry.keeps_links


def name_digest(stored_name: str) -> bytes:
    """Return the result of a lookup that found this entry. The name itself may not fit in an outcome."""
    return blake3(os.fsencode(stored_name)).digest(DIGEST_BYTES)


@dataclass(frozen=True, kw_only=True)
class Matches:
    """How the unlisted names of one directory relate to the receiver's entries."""

    respelled: dict[str, str] = field(default_factory=dict)
    """The sender's name for each entry that is listed under another spelling."""
    colliding: dict[str, str] = field(default_factory=dict)
    """Names whose entry belongs to another of the sender's names, each mapped to that name."""
    unidentified: list[str] = field(default_factory=list)
    """Names that exist at the receiver and may refer to any entry."""


def match(lookups: Mapping[str, bytes], listed: Collection[str], local: Collection[str]) -> Matches:
    """Find the entry of each unlisted name in one directory.

    Args:
        lookups: The result for each unlisted name that exists at the receiver. An excluded name gets only an
            entry that no other name refers to, and never collides.
        listed: The names in the receiver's directory.
        local: The names in the sender's directory that no pattern excludes.
    """
    by_digest = {name_digest(name): name for name in listed}
    by_folded: dict[bytes, list[str]] = defaultdict(list)
    for name in listed:
        by_folded[_folded(os.fsencode(name))].append(name)

    result = Matches()
    for name, found in sorted(lookups.items(), key=lambda each: (each[0] not in local, each[0])):
        if found in (UNIDENTIFIED, REFUSED):
            similar = by_folded[_folded(os.fsencode(name))]
            if len(similar) != 1:
                if similar or found == UNIDENTIFIED:
                    result.unidentified.append(name)
                continue
            stored = similar[0]
        elif found in by_digest:
            stored = by_digest[found]
        else:
            # The entry was created after the listing, so it is not a candidate for removal.
            continue
        owner = stored if stored in local else result.respelled.setdefault(stored, name)
        if owner != name and name in local:
            result.colliding[name] = owner
    return result


def collision_reason(other: str) -> str:
    """Return the message for a name that refers to the same entry as the name `other`."""
    return (
        f"the name collides with another file, {other}, because the receiver's file system does not "
        "distinguish their names; rename or exclude one of them"
    )


def colliding_names(names: Iterable[bytes]) -> list[list[int]]:
    """Return groups of indices of names that some file systems treat as equal.

    Each group has at least two members.
    """
    folded = [name.lower() if name.isascii() else _folded(name) for name in names]
    if len(set(folded)) == len(folded):
        return []
    groups: dict[bytes, list[int]] = defaultdict(list)
    for index, name in enumerate(folded):
        groups[name].append(index)
    return [group for group in groups.values() if len(group) > 1]


def similarity_key(name: str) -> str:
    """Return a key that is equal for all names that a known file system treats as one entry.

    Equal keys only show that the file system has to be asked. Linux's exFAT driver ignores trailing dots,
    Windows also ignores trailing spaces, and ext4 with casefold can ignore invisible characters.
    """
    if not name.isascii():
        decomposed = unicodedata.normalize("NFKD", name)
        name = "".join(each for each in decomposed if unicodedata.category(each) != "Cf")
    return name.upper().casefold().rstrip(". ")


def similar_names(local: Set[str], listed: Set[str]) -> dict[str, list[str]]:
    """Map each name that only the sender has to the similar names that only the receiver has, if any."""
    by_key: dict[str, list[str]] = defaultdict(list)
    for name in listed - local:
        by_key[similarity_key(name)].append(name)
    if not by_key:
        return {}
    return {name: by_key[key] for name in local - listed if (key := similarity_key(name)) in by_key}


def _folded(name: bytes) -> bytes:
    """Remove the differences of case and Unicode normalization from a name."""
    # exFAT and NTFS compare in upper case, where a dotless i can equal an i.
    text = unicodedata.normalize("NFD", os.fsdecode(name)).upper().casefold()
    return os.fsencode(unicodedata.normalize("NFC", text))
