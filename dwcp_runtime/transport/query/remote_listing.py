"""What a receiver has: files and folders, and what has half arrived."""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.transport import owners
from dwcp_runtime.transport.path_confinement import Place, RefusedError, is_own
from dwcp_runtime.transport.receive import journal, remover
from dwcp_runtime.transport.receive.bundle_paths import Places
from dwcp_runtime.transport.receive.resume import remove_stage
from dwcp_runtime.transport.receive.staging import INCOMING, STAGED_NAME, stage_of
from dwcp_runtime.transport.removal import Tree
from dwcp_runtime.transport.send.file_content import content_digest
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.limits import file_time

Entry = list[object]
"""Name, mode, size, modified, user, group, where a link leads, digest as of SAME_SIZE."""

Refusals = list[tuple[str, str]]
"""Names, and why there is no answer for them."""

_FULL_BYTES: Final = 40 * 1024
"""From here on an answer is sent: one more entry still fits."""

_GONE: Final = "no such file or directory"


def entries(
    folder: Path, names: Sequence[str], refusals: Refusals, *, deep: bool, digests: bool, itself: bool = False
) -> Iterator[Entry]:
    """What lies under names: files, and what is in folders, or the folder `itself`."""
    places = Places(folder)
    places.is_read_only = True
    try:
        for name in names or [""]:
            try:
                place = places.real(places.find(os.fsencode(name))) if name else ()
                path = folder.joinpath(*place)
                status = path.lstat()
            except (RefusedError, OSError, ValueError) as error:
                refusals.append((name, _GONE if isinstance(error, OSError) else str(error)))
                continue
            if itself or not stat.S_ISDIR(status.st_mode):
                yield entry(path, name, status, digests=digests)
                continue
            yield from _members(path, name, place, refusals, deep=deep, digests=digests)
    finally:
        places.close()


def _members(
    path: Path, name: str, place: Place, refusals: Refusals, *, deep: bool, digests: bool
) -> Iterator[Entry]:
    try:
        with os.scandir(path) as found:
            listed = sorted(found, key=lambda member: member.name)
    except OSError as error:
        refusals.append((name, (error.strerror or str(error)).lower()))
        return
    for member in listed:
        if not place and not member.is_symlink() and is_own(path, (member.name,)):
            continue
        its_name = f"{name}/{member.name}" if name else member.name
        with suppress(FileNotFoundError):
            yield entry(Path(member.path), its_name, member.stat(follow_symlinks=False), digests=digests)
            if deep and member.is_dir(follow_symlinks=False):
                inner = (*place, member.name)
                yield from _members(Path(member.path), its_name, inner, refusals, deep=deep, digests=digests)


def entry(path: Path, name: str, status: os.stat_result, *, digests: bool = False) -> Entry:
    is_file = stat.S_ISREG(status.st_mode)
    digest = content_digest(path, status.st_size, follow=False) if digests and is_file else None
    return [
        name,
        status.st_mode,
        status.st_size if is_file else 0,
        file_time(status.st_mtime_ns),
        _owner(status.st_uid, is_user=True),
        _owner(status.st_gid, is_user=False),
        str(path.readlink()) if stat.S_ISLNK(status.st_mode) else "",
        digest,
    ]


def _owner(number: int, *, is_user: bool) -> str:
    """The name of a user or group, or its number where it has none."""
    return os.fsdecode(owners.name_of(number, is_user=is_user)) or str(number)


def arriving(folder: Path) -> Iterator[list[object]]:
    """What has half arrived: name or None, size, bytes that are there, seconds since 1970 of the last."""
    for path in sorted((folder / INCOMING).glob("*.journal")):
        with suppress(OSError):
            data = path.read_bytes()
            found = journal.read_header(data)
            if found is None:
                continue
            name = None
            with suppress(OSError):
                name = os.fsdecode(os.getxattr(path, STAGED_NAME))
            blocks = -(-found.size // found.block_size)
            there = sum(record.count for record in journal.read_records(data, blocks=blocks))
            yield [name, found.size, min(found.size, there * found.block_size), path.stat().st_mtime]


def remove(folder: Path, names: Sequence[str], refusals: Refusals, *, deep: bool) -> int:
    """Remove files, if it is `deep` folders too, and what has half arrived. How many."""

    def work(places: Places, name: str) -> int:
        had_stage = _remove_stage(stage_of(folder, name))
        place = places.find(os.fsencode(name))
        there = places.lstat(place)
        if there is None:
            if not had_stage:
                raise FileNotFoundError
            return 1
        if stat.S_ISDIR(there.st_mode) and not deep:
            # Released clients match on this text to suggest `-r`.
            raise RefusedError("it is a folder")
        return remover.remove(places, place, there)

    return _each(folder, names, refusals, work)


def remove_only(folder: Path, trees: Iterable[Tree], refusals: Refusals) -> int:
    """Remove just what a sender has found, each with its digest. How many files and folders."""
    digests = dict(trees)

    def work(places: Places, name: str) -> int:
        place, only = places.find(os.fsencode(name)), digests[name]
        there = places.lstat(place)
        if there is None:
            return 0
        if stat.S_ISDIR(there.st_mode) != (only is not None):
            raise RefusedError("not removed, because it was replaced after it was listed")
        return remover.remove(places, place, there, only=only)

    return _each(folder, digests, refusals, work)


def _each(folder: Path, names: Iterable[str], refusals: Refusals, work: Callable[[Places, str], int]) -> int:
    places = Places(folder)
    places.is_read_only = True
    count = 0
    try:
        for name in names:
            try:
                count += work(places, name)
            except FileNotFoundError:
                refusals.append((name, _GONE))
            except OSError as error:
                refusals.append((name, (error.strerror or str(error)).lower()))
            except (RefusedError, ValueError) as error:
                refusals.append((name, str(error)))
    finally:
        places.close()
    return count


def _remove_stage(stage: Path) -> bool:
    """Whether something had half arrived. Raises RefusedError where it still does."""
    if not stage.with_suffix(".journal").exists():
        return False
    try:
        remove_stage(stage)
    except DwcpError:
        raise RefusedError("the file is still being received; stop its sender first") from None
    return True


def packed(name: str, entries: Iterable[object]) -> Iterator[str]:
    """JSON objects that have the entries under a name, as many in each as fit a frame."""
    parts: list[str] = []
    size = 0
    for entry in entries:
        parts.append(json.dumps(entry, separators=(",", ":")))
        size += len(parts[-1]) + 1
        if size > _FULL_BYTES:
            yield f'{{"{name}":[{",".join(parts)}]}}'
            parts, size = [], 0
    if parts:
        yield f'{{"{name}":[{",".join(parts)}]}}'
