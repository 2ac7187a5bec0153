"""Cached lookups between the names and numeric IDs of this host's users and groups."""

from __future__ import annotations

import grp
import os
import pwd
import time
from contextlib import suppress
from functools import lru_cache
from typing import Final

_CACHE_SECONDS: Final = 60
"""How long a result is cached. Each lookup may query a directory service."""


def name_of(number: int, *, is_user: bool) -> bytes:
    """Return the local name of a user or group, or empty bytes if the ID has no name."""
    return _cached_name(number, is_user, int(time.monotonic()) // _CACHE_SECONDS)


def id_of(number: int, name: bytes, *, is_user: bool) -> int:
    """Return the local ID for `name`, or `number` if the name is unknown. ID 0 (root) is never remapped."""
    return (
        _cached_id(number, name, is_user, int(time.monotonic()) // _CACHE_SECONDS)
        if number and name
        else number
    )


@lru_cache(maxsize=4096)
def _cached_name(number: int, is_user: bool, cache_period: int) -> bytes:
    try:
        return os.fsencode(pwd.getpwuid(number).pw_name if is_user else grp.getgrgid(number).gr_name)
    except KeyError:
        return b""


@lru_cache(maxsize=4096)
def _cached_id(number: int, name: bytes, is_user: bool, cache_period: int) -> int:
    with suppress(KeyError, ValueError):
        text = os.fsdecode(name)
        return pwd.getpwnam(text).pw_uid if is_user else grp.getgrnam(text).gr_gid
    return number
