"""Snapshots of the own member: taken, verified twice, kept by count and age."""

from __future__ import annotations

import asyncio
import hashlib
import os
import shutil
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from dwcp_runtime.consensus.decisions.peer_map import PeerMap
from dwcp_runtime.consensus.etcd.client import EtcdClient, TlsContextFactory
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.tools import EtcdutlError, database_revision
from dwcp_runtime.consensus.member import snapshot_files
from dwcp_runtime.consensus.member.snapshot_files import StoredSnapshot
from dwcp_runtime.consensus_client.status import SnapshotStatus, Timestamp
from dwcp_runtime.process.synced_file import sync_directory

DIGEST_BYTES: Final = 32
"""Of the SHA-256 that etcd sends after the database."""

HEADROOM_BYTES: Final = 128 << 20
"""A snapshot is taken only if this much is free on the volume beside twice the size of the database: once for
the snapshot, and once for what etcd writes meanwhile to the same disk. Its log grows by pieces of 64 MB, of
which it makes the next one beforehand. etcd ends when the volume is full."""

PAGE_BYTES: Final = 512
"""The database's size is a multiple of it. If there are more bytes, etcdutl takes them for the digest."""


class SnapshotError(Exception):
    """The snapshot could not be taken. The text says why; nothing of it is left on the disk."""


class SnapshotManager:
    """The snapshots of one member in `folder`. One is taken at a time.

    `clock` gives seconds since 1970, `free` the free bytes of a folder's volume.
    """

    def __init__(
        self,
        directory: Path,
        *,
        etcd: EtcdClient,
        etcdutl: Path,
        clock: Callable[[], float] = time.time,
        free: Callable[[Path], int] = lambda directory: shutil.disk_usage(directory).free,
    ) -> None:
        self._directory = directory
        self._etcd = etcd
        self._etcdutl = etcdutl
        self._clock = clock
        self._free = free
        self._running: asyncio.Task[StoredSnapshot] | None = None
        self._newest: StoredSnapshot | None = None
        self._mark: str | None = None

    def read(self, mark: str | None = None) -> None:
        """Find the newest snapshot of the group with this mark in the folder, and delete unfinished ones."""
        self._mark = mark
        self._delete_unfinished()
        self._newest = next(reversed(self._list()), None)

    @property
    def newest(self) -> SnapshotStatus | None:
        """The last one that was taken and is still there."""
        return self._newest.status if self._newest is not None else None

    @property
    def age(self) -> float | None:
        """Seconds since the newest one was taken; 0 while one is being taken. None: there is none, or the
        clock was set back."""
        if self._running is not None and not self._running.done():
            return 0.0
        age = self._clock() - self._newest.status.taken_at if self._newest is not None else -1.0
        return age if age >= 0 else None

    async def take(self, *, member: str, epoch: int, mark: str | None = None) -> SnapshotStatus:
        """Take one of the group with this mark, or wait for the one that is being taken. Raises
        SnapshotError, EtcdError, OSError."""
        if self._running is None or self._running.done():
            self._running = asyncio.create_task(self._take(member, epoch, mark))
        # A caller that is cancelled must not cancel it for the others.
        taken = await asyncio.shield(self._running)
        return taken.status

    async def close(self) -> None:
        if self._running is not None:
            self._running.cancel()
            await asyncio.gather(self._running, return_exceptions=True)

    async def _take(self, member: str, epoch: int, mark: str | None) -> StoredSnapshot:
        self._mark = mark
        self._directory.mkdir(exist_ok=True)
        self._free_space((await self._etcd.status()).db_size)
        taken_at = Timestamp(self._clock())
        temporary = self._directory / f".{member}-{taken_at}.new"
        try:
            size, digest = await self._receive(temporary)
            revision = await self._verified_revision(temporary)
            path = self._directory / snapshot_files.file_name(member, taken_at=taken_at, revision=revision)
            temporary.replace(path)
            sync_directory(self._directory)
            status = SnapshotStatus(
                name=path.name, taken_at=taken_at, revision=revision, size_bytes=size, sha256=digest
            )
            taken = StoredSnapshot(status=status, path=path, epoch=epoch, member=member, mark=mark)
            taken.write()
        finally:
            self._delete_unfinished()
        self._newest = taken
        for old in snapshot_files.expired(self._list(), now=self._clock()):
            old.delete()
        return taken

    def _free_space(self, size: int) -> None:
        """Delete the oldest snapshots until there is room for one of a database of `size` bytes. The newest
        one stays, and all of them if that would not be enough. Raises SnapshotError."""
        needed = 2 * size + HEADROOM_BYTES
        older = self._list()[:-1]
        if self._free(self._directory) + sum(each.status.size_bytes for each in older) >= needed:
            for old in older:
                if self._free(self._directory) >= needed:
                    return
                old.delete()
        if (free := self._free(self._directory)) < needed:
            raise SnapshotError(
                f"{self._directory} has {free} bytes free, but a snapshot needs {needed} (twice the database "
                f"size of {size} bytes, plus {HEADROOM_BYTES}); expand the volume or delete unneeded files"
            )

    def _list(self) -> tuple[StoredSnapshot, ...]:
        snapshots = snapshot_files.for_cluster(snapshot_files.list_snapshots(self._directory), self._mark)
        return snapshot_files.oldest_first(snapshots, now=self._clock())

    def _delete_unfinished(self) -> None:
        for path in snapshot_files.unfinished(self._directory):
            path.unlink(missing_ok=True)

    async def _receive(self, path: Path) -> tuple[int, str]:
        """Write what etcd sends; returns the file's size and SHA-256, the digest at its end checked."""
        file_hash, body_hash, tail, size = hashlib.sha256(), hashlib.sha256(), b"", 0
        with path.open("wb") as file:
            async for chunk in self._etcd.snapshot():
                # In the event loop, since neither takes long: hashing a piece of 32 kB takes 0.1 ms.
                file.write(chunk)
                file_hash.update(chunk)
                size += len(chunk)
                tail += chunk
                body_hash.update(tail[:-DIGEST_BYTES])
                tail = tail[-DIGEST_BYTES:]
            file.flush()
            await asyncio.to_thread(os.fsync, file.fileno())
        if size % PAGE_BYTES != DIGEST_BYTES or body_hash.digest() != tail:
            raise SnapshotError(f"the snapshot is corrupt or truncated ({size} bytes received)")
        return size, file_hash.hexdigest()

    async def _verified_revision(self, path: Path) -> int:
        """The store's revision, read by the program that would restore it."""
        try:
            return await database_revision(self._etcdutl, path)
        except EtcdutlError as error:
            raise SnapshotError(f"etcdutl rejected the snapshot: {error}") from error


async def save(
    peers: PeerMap, directory: Path, *, tls: bool, etcdutl: Path, contexts: TlsContextFactory
) -> SnapshotStatus:
    """What backups keep: exactly one snapshot in `folder`, the new one, of whichever member answers. The
    group's epoch is read as a quorum agrees on it, so a member that is cut off, and may be behind, gives
    none. Raises SnapshotError, with what each member said, if none could be had; an older one then stays."""
    errors = []
    for peer in peers.members:
        async with EtcdClient(peer.client_url(tls=tls), contexts) as etcd:
            try:
                shared = await etcd.shared_state()
                snapshots = SnapshotManager(directory, etcd=etcd, etcdutl=etcdutl)
                taken = await snapshots.take(member=peer.name, epoch=shared.epoch, mark=shared.mark)
            except (EtcdError, SnapshotError, OSError) as error:
                errors.append(f"{peer.name}: {error}")
                continue
        for old in snapshot_files.for_cluster(snapshot_files.list_snapshots(directory), shared.mark):
            if old.status.name != taken.name:
                old.delete()
        return taken
    raise SnapshotError("\n  ".join(["no member provided a snapshot", *errors]))
