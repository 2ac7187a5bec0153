"""Apply the owner, mode, timestamp and extended attributes of an archive entry, as far as permitted.

As in rsync, users and groups are mapped by name, or by numeric ID if the name does not exist on this host.

If the destination refuses `chmod`, and more users could read a new file than requested, the receiver refuses
the file.
"""

from __future__ import annotations

import os
import stat
import time
from functools import cache
from typing import Final, NamedTuple

from dwcp_runtime.transport import directory_digest, extended_attributes, owners
from dwcp_runtime.transport.bundle import Entry
from dwcp_runtime.transport.receive.access import check_not_exposed, exposes, is_permitted, set_mode

_SET_ID_BITS: Final = stat.S_ISUID | stat.S_ISGID
_CREATE_FLAGS: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC


class _InitialAttributes(NamedTuple):
    """The attributes that a file has right after it is created."""

    mode: int
    user: int
    group: int
    has_extended: bool
    """Whether it has extended attributes, such as an ACL inherited from its directory."""


class AttributeSetter:
    """Applies the attributes of an `Entry` to files.

    With `super_user`, the sender is trusted like local root.
    """

    def __init__(self, *, super_user: bool) -> None:
        self.super_user = super_user
        self._is_root = os.geteuid() == 0
        self._groups = {os.getegid(), *os.getgroups()}
        self._initial_by_mode: dict[int, _InitialAttributes] = {}
        """The initial attributes of new files, by requested mode."""

    def loss_warning(self, entry: Entry) -> str:
        """Return a message about attributes that the file will not get, or "" if there are none."""
        if entry.is_file and entry.mode & _SET_ID_BITS and not self.super_user:
            return (
                "stored without its set-user-ID or set-group-ID bit; only `dwcp receive --super` preserves "
                "these bits"
            )
        return ""

    def owner_labeler(self, entry: Entry) -> directory_digest.OwnerLabel:
        """Return the function that labels owners in the digest of the directory `entry`.

        A user or group that this process cannot set is labeled as that of `entry`, so that it does not count
        as a difference.
        """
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
        """Return whether a file already has the mode, modification time and owner that `apply` would set."""
        user, group = self._owner(entry)
        return (
            stat.S_IMODE(status.st_mode) == self._mode(entry)
            and status.st_mtime_ns == entry.modified
            and user in (-1, status.st_uid)
            and group in (-1, status.st_gid)
        )

    def create_file(self, name: str, dir_fd: int, entry: Entry) -> int:
        """Create a file and return its descriptor, open for writing. `apply` sets the remaining attributes.

        All files must be created in the same directory, because `apply` assumes that they start out alike.
        """
        return os.open(name, _CREATE_FLAGS, self._mode(entry) & 0o777, dir_fd=dir_fd)

    def apply(self, file: int | str, entry: Entry, *, extended: bool, is_new: bool = False) -> list[str]:
        """Set the attributes on a path or descriptor. Return a message for each kind that cannot be set.

        With `is_new`, attributes that the file has had since `create_file` are skipped, as there may be
        millions of files.

        Raises:
            OSError: A system call failed.
            PathRefusedError: With `is_new`, the file would be readable by more users than requested.
            ValueError: The entry has an invalid value.
        """
        is_link = stat.S_ISLNK(entry.mode)
        user, group = self._owner(entry)
        mode = self._mode(entry)
        initial = self._initial_attributes(file, mode) if is_new else None
        if initial is None or user not in (-1, initial.user) or group not in (-1, initial.group):
            # Keep the current owner if the new one cannot be set, for example in a container with few mapped
            # IDs.
            is_permitted(os.chown, file, user, group, follow_symlinks=not is_link)
        problems: list[str] = []
        # Set the mode after the owner, because chown clears some mode bits.
        if not is_link and (initial is None or mode != initial.mode):
            actual = set_mode(file, mode)
            if is_new:
                check_not_exposed(actual, mode)
            if actual != mode:
                readers = ", so more users can read it" if exposes(actual, mode) else ""
                problems.append(
                    f"stored with mode {actual:04o} instead of {mode:04o}{readers}: chmod is refused at the "
                    "destination"
                )
        if extended and not is_link and (initial is None or initial.has_extended or entry.extended):
            # Set these after the mode, because chmod would modify an ACL.
            lost = extended_attributes.apply(file, entry.extended, super_user=self.super_user)
            if lost:
                problems.append(f"stored without {', '.join(lost)}: see `dwcp receive --super`")
        if not is_permitted(os.utime, file, ns=(time.time_ns(), entry.modified), follow_symlinks=not is_link):
            problems.append("stored without its modification time: setting it is refused at the destination")
        return problems

    def _initial_attributes(self, file: int | str, mode: int) -> _InitialAttributes:
        """Return the attributes that `create_file` produces. Only one file per mode is inspected."""
        initial = self._initial_by_mode.get(mode)
        if initial is None:
            status = os.stat(file)  # noqa: PTH116 - this is a file descriptor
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
        """Return the local user and group IDs for an entry, with -1 for an ID that must stay unchanged."""
        group = owners.id_of(entry.group, entry.group_name, is_user=False)
        if self._is_root:
            return owners.id_of(entry.user, entry.user_name, is_user=True), group
        return -1, group if group in self._groups else -1
