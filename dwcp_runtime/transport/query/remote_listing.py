"""List and remove files, directories and partial transfers in the directory that a receiver serves."""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from dwcp_runtime.transport import owners
from dwcp_runtime.transport.path_confinement import PathRefusedError, Place, is_reserved
from dwcp_runtime.transport.receive import journal, remover
from dwcp_runtime.transport.receive.bundle_paths import BundlePaths
from dwcp_runtime.transport.receive.resume import remove_stage
from dwcp_runtime.transport.receive.staging import INCOMING, STAGED_NAME_XATTR, stage_path
from dwcp_runtime.transport.removal import Tree
from dwcp_runtime.transport.send.file_content import content_digest
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.limits import clamp_file_time

Entry = list[object]
"""Name, mode, size, modification time, user, group, symlink target, and the digest as in
`Outcome.SAME_SIZE`.
"""

Refusals = list[tuple[str, str]]
"""The names that could not be processed, each with the reason."""

_FLUSH_BYTES: Final = 40 * 1024
"""Send a response once it exceeds this size. The frame has space for one more entry beyond it."""

_NOT_FOUND: Final = "no such file or directory"


def list_entries(
    root: Path, names: Sequence[str], refusals: Refusals, *, deep: bool, digests: bool, itself: bool = False
) -> Iterator[Entry]:
    """Yield an entry for each named file, and for the members of each named directory.

    With `itself`, a directory is listed instead of its members. With `deep`, subdirectories are listed
    recursively. Names that cannot be listed are appended to `refusals`.
    """
    places = BundlePaths(root)
    places.is_read_only = True
    try:
        for name in names or [""]:
            try:
                place = places.follow_links(places.resolve(os.fsencode(name))) if name else ()
                path = root.joinpath(*place)
                status = path.lstat()
            except (PathRefusedError, OSError, ValueError) as error:
                refusals.append((name, _NOT_FOUND if isinstance(error, OSError) else str(error)))
                continue
            if itself or not stat.S_ISDIR(status.st_mode):
                yield describe_entry(path, name, status, digests=digests)
                continue
            yield from _list_members(path, name, place, refusals, deep=deep, digests=digests)
    finally:
        places.close()


def _list_members(
    path: Path, name: str, place: Place, refusals: Refusals, *, deep: bool, digests: bool
) -> Iterator[Entry]:
    try:
        with os.scandir(path) as scan:
            listed = sorted(scan, key=lambda member: member.name)
    except OSError as error:
        refusals.append((name, (error.strerror or str(error)).lower()))
        return
    for member in listed:
        if not place and not member.is_symlink() and is_reserved(path, (member.name,)):  # os.DirEntry
            continue
        member_name = f"{name}/{member.name}" if name else member.name
        with suppress(FileNotFoundError):
            yield describe_entry(
                Path(member.path), member_name, member.stat(follow_symlinks=False), digests=digests
            )
            if deep and member.is_dir(follow_symlinks=False):  # os.DirEntry
                member_place = (*place, member.name)
                yield from _list_members(
                    Path(member.path), member_name, member_place, refusals, deep=deep, digests=digests
                )


def describe_entry(path: Path, name: str, status: os.stat_result, *, digests: bool = False) -> Entry:
    is_file = stat.S_ISREG(status.st_mode)
    digest = content_digest(path, status.st_size, follow=False) if digests and is_file else None
    return [
        name,
        status.st_mode,
        status.st_size if is_file else 0,
        clamp_file_time(status.st_mtime_ns),
        _owner_name(status.st_uid, is_user=True),
        _owner_name(status.st_gid, is_user=False),
        str(path.readlink()) if stat.S_ISLNK(status.st_mode) else "",
        digest,
    ]


def _owner_name(number: int, *, is_user: bool) -> str:
    """Return the name of a user or group, or its numeric ID if it has no name."""
    return os.fsdecode(owners.name_of(number, is_user=is_user)) or str(number)


def partial_transfers(root: Path) -> Iterator[list[object]]:
    """Yield each partial transfer as name (or None), size, bytes received and Unix time of last write."""
    for path in sorted((root / INCOMING).glob("*.journal")):
        with suppress(OSError):
            data = path.read_bytes()
            header = journal.read_header(data)
            if header is None:
                continue
            name = None
            with suppress(OSError):
                name = os.fsdecode(os.getxattr(path, STAGED_NAME_XATTR))
            blocks = -(-header.size // header.block_size)
            stored_blocks = sum(record.count for record in journal.read_records(data, blocks=blocks))
            yield [
                name,
                header.size,
                min(header.size, stored_blocks * header.block_size),
                path.stat().st_mtime,
            ]


def remove(root: Path, names: Sequence[str], refusals: Refusals, *, deep: bool) -> int:
    """Remove files and partial transfers, and with `deep` also directories. Return the number removed."""

    def remove_one(places: BundlePaths, name: str) -> int:
        place = places.resolve(os.fsencode(name))
        had_stage = _remove_stage(stage_path(root, name))
        status = places.lstat(place)
        if status is None:
            if not had_stage:
                raise FileNotFoundError
            return 1
        if stat.S_ISDIR(status.st_mode) and not deep:
            # `dwcp rm` matches this exact text to suggest `-r`.
            raise PathRefusedError("it is a folder")
        return remover.remove(places, place, status)

    return _remove_each(root, names, refusals, remove_one)


def remove_only(root: Path, trees: Iterable[Tree], refusals: Refusals) -> int:
    """Remove exactly the trees that a sender listed, verifying each by its digest.

    Return the number of files and directories that were removed.
    """
    digests = dict(trees)

    def remove_one(places: BundlePaths, name: str) -> int:
        place, only = places.resolve(os.fsencode(name)), digests[name]
        status = places.lstat(place)
        if status is None:
            return 0
        if stat.S_ISDIR(status.st_mode) != (only is not None):
            raise PathRefusedError("not removed, because it was replaced after it was listed")
        return remover.remove(places, place, status, expected_digest=only)

    return _remove_each(root, digests, refusals, remove_one)


def _remove_each(
    root: Path, names: Iterable[str], refusals: Refusals, remove_one: Callable[[BundlePaths, str], int]
) -> int:
    places = BundlePaths(root)
    places.is_read_only = True
    count = 0
    try:
        for name in names:
            try:
                count += remove_one(places, name)
            except FileNotFoundError:
                refusals.append((name, _NOT_FOUND))
            except OSError as error:
                refusals.append((name, (error.strerror or str(error)).lower()))
            except (PathRefusedError, ValueError) as error:
                refusals.append((name, str(error)))
    finally:
        places.close()
    return count


def _remove_stage(stage: Path) -> bool:
    """Remove the stage of a partial transfer, and return whether there was one.

    Raises:
        PathRefusedError: The transfer is still running.
    """
    if not path_checks.exists(stage.with_suffix(".journal")):
        return False
    try:
        remove_stage(stage)
    except DwcpError:
        raise PathRefusedError("the file is still being received; stop its sender first") from None
    return True


def json_chunks(key: str, entries: Iterable[object]) -> Iterator[str]:
    """Yield JSON objects that list `entries` under `key`, each with as many entries as fit in a frame."""
    parts: list[str] = []
    size = 0
    for entry in entries:
        parts.append(json.dumps(entry, separators=(",", ":")))
        size += len(parts[-1]) + 1
        if size > _FLUSH_BYTES:
            yield f'{{"{key}":[{",".join(parts)}]}}'
            parts, size = [], 0
    if parts:
        yield f'{{"{key}":[{",".join(parts)}]}}'
