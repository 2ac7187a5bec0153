"""The attributes of an archive's files, as far as this process may set them: as rsync does it.

Owners and groups go by their names, and by their numbers where this machine has no such name.
"""

from __future__ import annotations

import os
import stat
import time
from contextlib import suppress
from functools import cache
from typing import Final, NamedTuple

from dwcp_runtime.transport import directory_digest, extended_attributes, owners
from dwcp_runtime.transport.bundle import Entry
from dwcp_runtime.transport.receive.file_system import set_mode

_AS_OWNER: Final = stat.S_ISUID | stat.S_ISGID
_NEW: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC


class _Born(NamedTuple):
    """What a new file has by itself."""

    mode: int
    user: int
    group: int
    has_extended: bool
    """Such as an access control list that its folder gives to all files."""


class Attributes:
    """Sets what an `Entry` says. With `super_user` a sender is trusted like this machine's root."""

    def __init__(self, *, super_user: bool) -> None:
        self.super_user = super_user
        self._is_root = os.geteuid() == 0
        self._groups = {os.getegid(), *os.getgroups()}
        self._born: dict[int, _Born] = {}
        """By the permissions that are wanted."""

    def lost(self, entry: Entry) -> str:
        """What the file will not have, in words for people; empty if nothing."""
        if entry.is_file and entry.mode & _AS_OWNER and not self.super_user:
            return (
                "stored without its set-user-ID or set-group-ID bit; only `dwcp receive --super` preserves "
                "these bits"
            )
        return ""

    def label(self, entry: Entry) -> directory_digest.Label:
        """What owners are called in a folder: where they can't be set, any is as that of the folder."""
        wanted_user, wanted_group = self._owner(entry)

        @cache
        def called(user: int, group: int) -> bytes:
            its_user = user, owners.name_of(user, is_user=True)
            its_group = group, owners.name_of(group, is_user=False)
            if wanted_user == -1:
                its_user = entry.user, entry.user_name
            if wanted_group == -1:
                its_group = entry.group, entry.group_name
            return directory_digest.label(*its_user, *its_group)

        return called

    def are(self, there: os.stat_result, entry: Entry) -> bool:
        user, group = self._owner(entry)
        return (
            stat.S_IMODE(there.st_mode) == self._mode(entry)
            and there.st_mtime_ns == entry.modified
            and user in (-1, there.st_uid)
            and group in (-1, there.st_gid)
        )

    def make(self, name: str, folder: int, entry: Entry) -> int:
        """A new file, open for writing, to which `apply` is to give the rest. All are made in the same open
        folder. OSError."""
        return os.open(name, _NEW, self._mode(entry) & 0o777, dir_fd=folder)

    def apply(self, file: int | str, entry: Entry, *, extended: bool, is_new: bool = False) -> list[str]:
        """By a path or a descriptor. The names of those that the file can't have here. What a new one has
        since `make` is not set again: there may be millions of files. OSError, ValueError."""
        is_link = stat.S_ISLNK(entry.mode)
        user, group = self._owner(entry)
        mode = self._mode(entry)
        has = self._born_with(file, mode) if is_new else None
        if has is None or user not in (-1, has.user) or group not in (-1, has.group):
            # Owners that can't be set stay as they are, such as in a container that has few of them.
            with suppress(PermissionError):
                os.chown(file, user, group, follow_symlinks=not is_link)
        if not is_link and (has is None or mode != has.mode):
            # After the owner: a change of that takes bits away.
            set_mode(file, mode)
        lost: list[str] = []
        if extended and not is_link and (has is None or has.has_extended or entry.extended):
            # After the mode: that would change an access control list.
            lost = extended_attributes.apply(file, entry.extended, super_user=self.super_user)
        os.utime(file, ns=(time.time_ns(), entry.modified), follow_symlinks=not is_link)
        return lost

    def _born_with(self, file: int | str, mode: int) -> _Born:
        """What `make` gave to a file. The first with that mode is looked at, and stands for all others."""
        found = self._born.get(mode)
        if found is None:
            there = os.stat(file)  # noqa: PTH116 - a descriptor is no Path
            has_extended = extended_attributes.has_any(file)
            found = _Born(stat.S_IMODE(there.st_mode), there.st_uid, there.st_gid, has_extended)
            self._born[mode] = found
        return found

    def _mode(self, entry: Entry) -> int:
        dropped = _AS_OWNER if entry.is_file and not self.super_user else 0
        return stat.S_IMODE(entry.mode) & ~dropped

    def _owner(self, entry: Entry) -> tuple[int, int]:
        """User and group on this machine; -1 for what stays."""
        group = owners.number_of(entry.group, entry.group_name, is_user=False)
        if self._is_root:
            return owners.number_of(entry.user, entry.user_name, is_user=True), group
        return -1, group if group in self._groups else -1
