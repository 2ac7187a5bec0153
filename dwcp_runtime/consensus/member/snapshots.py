"""Take etcd snapshots, verify them by checksum and with etcdutl, and prune old ones."""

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
from dwcp_runtime.process.shield import shield
from dwcp_runtime.process.synced_file import sync_directory

DIGEST_BYTES: Final = 32
"""The size of the SHA-256 digest that etcd sends after the database."""

HEADROOM_BYTES: Final = 128 << 20
"""The free space that a snapshot requires in addition to twice the database size.

The database size counts once for the snapshot, and once for what etcd writes to the same volume meanwhile.
Its log grows in 64 MB segments and preallocates the next one. etcd exits if the volume fills up.
"""

PAGE_BYTES: Final = 512
"""The database size is a multiple of this. etcdutl treats any extra bytes as the digest."""


class SnapshotError(Exception):
    """The snapshot failed and left no files behind. The message gives the reason."""


class SnapshotManager:
    """Takes one member's snapshots, one at a time, and stores them in `directory`.

    `clock` returns the Unix time in seconds, and `free` returns the free bytes on a directory's volume.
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
        """Delete incomplete snapshots, and find the newest snapshot of the cluster with this mark."""
        self._mark = mark
        self._delete_unfinished()
        self._newest = next(reversed(self._list()), None)

    @property
    def newest(self) -> SnapshotStatus | None:
        """The most recent snapshot, if there is one."""
        return self._newest.status if self._newest is not None else None

    @property
    def age(self) -> float | None:
        """Seconds since the newest snapshot, or 0 while one is being taken.

        None if there is no snapshot or the clock was set back.
        """
        if self._running is not None and not self._running.done():
            return 0.0
        age = self._clock() - self._newest.status.taken_at if self._newest is not None else -1.0
        return age if age >= 0 else None

    async def take(self, *, member: str, epoch: int, mark: str | None = None) -> SnapshotStatus:
        """Take a snapshot of the cluster with this mark, or wait for the one in progress.

        Raises:
            SnapshotError: There is not enough disk space, or the snapshot failed verification.
            EtcdError: A request to etcd failed.
            OSError: The snapshot cannot be written.
        """
        if self._running is None or self._running.done():
            self._running = asyncio.create_task(self._take(member, epoch, mark))
        # Cancelling one caller must not cancel the snapshot for the others.
        taken = await shield(self._running)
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
        """Delete the oldest snapshots until a snapshot of a database of `size` bytes fits.

        The newest snapshot is always kept. Nothing is deleted if that would not free enough space.

        Raises:
            SnapshotError: There is not enough disk space.
        """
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
        """Stream a snapshot to `path` and verify its trailing digest. Return the file's size and SHA-256."""
        file_hash, body_hash, tail, size = hashlib.sha256(), hashlib.sha256(), b"", 0
        with path.open("wb") as file:
            async for chunk in self._etcd.snapshot():
                # Writing and hashing are fast enough for the event loop: hashing a 32 kB chunk takes 0.1 ms.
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
        """Return the snapshot's revision as read by etcdutl, the tool that would restore it."""
        try:
            return await database_revision(self._etcdutl, path)
        except EtcdutlError as error:
            raise SnapshotError(f"etcdutl rejected the snapshot: {error}") from error


async def save(
    peers: PeerMap, directory: Path, *, tls: bool, etcdutl: Path, contexts: TlsContextFactory
) -> SnapshotStatus:
    """Save a snapshot for a backup from the first member that responds, and delete the cluster's older ones.

    The epoch is read through a quorum, so a partitioned member, which may be behind, provides no snapshot.

    Raises:
        SnapshotError: No member provided a snapshot. The message lists each member's error, and any older
            snapshot is kept.
    """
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
