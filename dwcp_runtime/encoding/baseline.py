"""A file that both peers have: read by either, and searched by the sender for pages that it can refer to."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Self

from dwcp_runtime.encoding import page_index
from dwcp_runtime.encoding.encoded import CorruptDataError
from dwcp_runtime.encoding.file_blocks import SourceChangedError, read_into
from dwcp_runtime.encoding.page_index import FileVersion, PageIndex, PageNumbers
from dwcp_runtime.encoding.shared_indexes import SHARED, IndexKey, SharedIndexes

if TYPE_CHECKING:
    import numpy as np
    import numpy.typing as npt

    from dwcp_runtime.encoding.pages import Fingerprints


class BaselineFile:
    """The same file also when another one is renamed over its path. Reads are safe from several threads at
    once. OSError for what is no regular file."""

    def __init__(self, path: Path) -> None:
        self.path = path
        # Without O_NONBLOCK opening a pipe would wait for its other end.
        self._descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
        status = os.fstat(self._descriptor)
        if not stat.S_ISREG(status.st_mode):
            os.close(self._descriptor)
            raise OSError(errno.EINVAL, "not a regular file", str(path))
        self.device = status.st_dev
        self.version = FileVersion.from_stat(status)

    @property
    def size(self) -> int:
        return self.version.size

    def read_into(self, offset: int, into: memoryview) -> bool:
        """Fill `into` from `offset`; False when the file does not give all of it."""
        if offset < 0 or offset + len(into) > self.version.size:
            return False
        try:
            return read_into(self._descriptor, offset, into)
        except OSError:
            return False

    def index(
        self,
        *,
        max_pages: int = page_index.MAX_PAGES,
        on_progress: Callable[[int], None] = lambda done: None,
        may_change: bool = False,
    ) -> PageIndex:
        return page_index.build(
            self._descriptor, max_pages=max_pages, on_progress=on_progress, may_change=may_change
        )

    def close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()


class Baseline(BaselineFile):
    """The sender's baseline. Opening it reads the file once to index it, unless another baseline of `indexes`
    has this version, or an inventory has its index in one of the folders `kept_in`. What `on_progress` raises
    ends the reading. OSError, its SourceChangedError when the file is changed while it is read."""

    def __init__(
        self,
        path: Path,
        *,
        on_progress: Callable[[int], None] = lambda done: None,
        indexes: SharedIndexes = SHARED,
        index_dirs: Iterable[Path] = (),
    ) -> None:
        super().__init__(path)
        self._indexes = indexes
        try:
            self._index = indexes.acquire(
                self._key,
                partial(self._build_index, on_progress),
                on_progress=on_progress,
                load=partial(self._load_stored_index, index_dirs),
            )
        except BaseException:
            super().close()
            raise
        self.last_shift = 0
        """By how many pages what was found last lies further on in the baseline than in the file: the next
        search looks there first. A wrong value costs time, nothing else."""

    @property
    def digest(self) -> bytes:
        """The 32 bytes that name this content: its root in blocks of a mebibyte."""
        return self._index.root

    @property
    def pages(self) -> int:
        return len(self._index.hashes)

    def find(self, prints: Fingerprints) -> PageNumbers:
        """For each fingerprint the number of a page that may hold it, or NOWHERE: compare first."""
        return self._index.find(prints)

    def has(self, prints: Fingerprints) -> npt.NDArray[np.bool_]:
        present: npt.NDArray[np.bool_] = self.find(prints) != page_index.NOT_FOUND
        return present

    def close(self) -> None:
        if self._descriptor >= 0:
            self._indexes.release(self._key)
            # Its memory goes with the last baseline that uses it, however long this object lives.
            self._index = self._index.without_pages()
        super().close()

    @property
    def _key(self) -> IndexKey:
        return self.device, self.version

    def _load_stored_index(self, index_dirs: Iterable[Path]) -> PageIndex | None:
        path = self.path.resolve()
        for directory in index_dirs:
            with suppress(OSError, CorruptDataError):
                _, index = page_index.load(page_index.index_file_path(directory, path))
                if index.version == self.version:
                    return index
        return None

    def _build_index(self, on_progress: Callable[[int], None], max_pages: int) -> PageIndex:
        index = self.index(max_pages=max_pages, on_progress=on_progress)
        if index.version != self.version:
            raise SourceChangedError(errno.EIO, "the file was modified before it could be indexed")
        return index
