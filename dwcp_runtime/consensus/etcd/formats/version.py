"""Check that an etcd version is supported, and name the known bug if it is not."""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract.program.user_error import UserError

Version = tuple[int, int, int]

MIN_VERSIONS: Final[dict[tuple[int, int], Version]] = {(3, 5): (3, 5, 33), (3, 6): (3, 6, 14)}
"""The first version of each release series that has none of the bugs below."""

_KNOWN_BUGS: Final[tuple[tuple[dict[tuple[int, int], Version], str], ...]] = (
    (
        {(3, 5): (3, 5, 26), (3, 6): (3, 6, 5)},
        "a promoted learner can revert to a learner after a restart (etcd issue 20793)",
    ),
    (
        {(3, 5): (3, 5, 30), (3, 6): (3, 6, 11)},
        "members cannot be added while another member is down, even with a quorum",
    ),
    (
        {(3, 5): (3, 5, 31), (3, 6): (3, 6, 12)},
        "updating a member makes a learner look like a voter (etcd issue 21694)",
    ),
    (
        MIN_VERSIONS,
        "permission to read one key lets a client watch every key after it (GHSA-xg4h-6gfc-h4m8)",
    ),
)
"""Each entry has the first fixed version of each series, and a description of the bug."""


def parse_version(text: str) -> Version:
    """Parse the output of `etcd --version`, or a bare `3.6.16`. Raises UserError if there is no version."""
    match = re.search(r"(?a:(?:etcd Version: |^)(\d{1,4})\.(\d{1,4})\.(\d{1,4}))", text)
    if match is None:
        raise UserError(f"cannot parse an etcd version from {text[:80]!r}")
    return int(match[1]), int(match[2]), int(match[3])


def check_version(version: Version) -> None:
    """Raise UserError unless the version is supported."""
    series = version[:2]
    label = ".".join(map(str, version))
    allowed = " or ".join(
        f"{first[0]}.{first[1]}.x from {'.'.join(map(str, first))}" for first in MIN_VERSIONS.values()
    )
    if series not in MIN_VERSIONS:
        reason = (
            "its release series is no longer maintained"
            if series < min(MIN_VERSIONS)
            else "its release series has not been tested"
        )
        raise UserError(f"etcd {label} is not supported: {reason}; use {allowed}")
    for first, bug in _KNOWN_BUGS:
        if version < first[series]:
            fixed = ".".join(map(str, first[series]))
            raise UserError(f"etcd {label} is not supported: {bug}, fixed in {fixed}; use {allowed}")
