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

_SET_ID_BITS: Final = stat.S_ISUID | stat.S_ISGID
_CREATE_FLAGS: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC


class _InitialAttributes(NamedTuple):
    """What a new file has by itself."""

    mode: int
    user: int
    group: int
    has_extended: bool
    """Such as an access control list that its folder gives to all files."""


class AttributeSetter:
    """Sets what an `Entry` says. With `super_user` a sender is trusted like this machine's root."""

    def __init__(self, *, super_user: bool) -> None:
        self.super_user = super_user
        self._is_root = os.geteuid() == 0
        self._groups = {os.getegid(), *os.getgroups()}
        self._initial_by_mode: dict[int, _InitialAttributes] = {}
        """By the permissions that are wanted."""

    def loss_warning(self, entry: Entry) -> str:
        """What the file will not have, in words for people; empty if nothing."""
        if entry.is_file and entry.mode & _SET_ID_BITS and not self.super_user:
            return (
                "stored without its set-user-ID or set-group-ID bit; only `dwcp receive --super` preserves "
                "these bits"
            )
        return ""

    def owner_labeler(self, entry: Entry) -> directory_digest.OwnerLabel:
        """What owners are called in a folder: where they can't be set, any is as that of the folder."""
        target_user, target_group = self._owner(entry)

        @cache
        def label_owner(user: int, group: int) -> bytes:
            labeled_user = user, owners.name_of(user, is_user=True)
            labeled_group = group, owners.name_of(group, is_user=False)
            if target_user == -1:
                labeled_user = entry.user, entry.user_name
            if target_group == -1:
                labeled_group = entry.group, entry.group_name
            return directory_digest.owner_label(*labeled_user, *labeled_group)

        return label_owner

    def matches(self, status: os.stat_result, entry: Entry) -> bool:
        user, group = self._owner(entry)
        return (
            stat.S_IMODE(status.st_mode) == self._mode(entry)
            and status.st_mtime_ns == entry.modified
            and user in (-1, status.st_uid)
            and group in (-1, status.st_gid)
        )

    def create_file(self, name: str, dir_fd: int, entry: Entry) -> int:
        """A new file, open for writing, to which `apply` is to give the rest. All are made in the same open
        folder. OSError."""
        return os.open(name, _CREATE_FLAGS, self._mode(entry) & 0o777, dir_fd=dir_fd)

    def apply(self, file: int | str, entry: Entry, *, extended: bool, is_new: bool = False) -> list[str]:
        """By a path or a descriptor. The names of those that the file can't have here. What a new one has
        since `make` is not set again: there may be millions of files. OSError, ValueError."""
        is_link = stat.S_ISLNK(entry.mode)
        user, group = self._owner(entry)
        mode = self._mode(entry)
        initial = self._initial_attributes(file, mode) if is_new else None
        if initial is None or user not in (-1, initial.user) or group not in (-1, initial.group):
            # Owners that can't be set stay as they are, such as in a container that has few of them.
            with suppress(PermissionError):
                os.chown(file, user, group, follow_symlinks=not is_link)
        if not is_link and (initial is None or mode != initial.mode):
            # After the owner: a change of that takes bits away.
            set_mode(file, mode)
        lost: list[str] = []
        if extended and not is_link and (initial is None or initial.has_extended or entry.extended):
            # After the mode: that would change an access control list.
            lost = extended_attributes.apply(file, entry.extended, super_user=self.super_user)
        os.utime(file, ns=(time.time_ns(), entry.modified), follow_symlinks=not is_link)
        return lost

    def _initial_attributes(self, file: int | str, mode: int) -> _InitialAttributes:
        """What `make` gave to a file. The first with that mode is looked at, and stands for all others."""
        initial = self._initial_by_mode.get(mode)
        if initial is None:
            status = os.stat(file)  # noqa: PTH116 - a descriptor is no Path
            has_extended = extended_attributes.has_any(file)
            initial = _InitialAttributes(
                stat.S_IMODE(status.st_mode), status.st_uid, status.st_gid, has_extended
            )
            self._initial_by_mode[mode] = initial
        return initial

    def _mode(self, entry: Entry) -> int:
        dropped = _SET_ID_BITS if entry.is_file and not self.super_user else 0
        return stat.S_IMODE(entry.mode) & ~dropped

    def _owner(self, entry: Entry) -> tuple[int, int]:
        """User and group on this machine; -1 for what stays."""
        group = owners.id_of(entry.group, entry.group_name, is_user=False)
        if self._is_root:
            return owners.id_of(entry.user, entry.user_name, is_user=True), group
        return -1, group if group in self._groups else -1
