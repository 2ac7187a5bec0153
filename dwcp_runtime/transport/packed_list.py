"""A compressed list for per-file results.

There may be millions of files with similar names. Compressed, each result takes only a few bytes.
"""

from __future__ import annotations

import marshal
import zlib
from collections.abc import Iterable, Iterator
from typing import Final

_ITEMS_PER_CHUNK: Final = 512


class PackedList[T: tuple[str | bytes | int, ...]]:
    """An append-only list of tuples that can only be read sequentially."""

    def __init__(self, items: Iterable[T] = ()) -> None:
        self._packed: list[bytes] = []
        self._last: list[T] = []
        self.extend(items)

    def extend(self, items: Iterable[T]) -> None:
        for item in items:
            self._last.append(item)
            if len(self._last) == _ITEMS_PER_CHUNK:
                self._packed.append(zlib.compress(marshal.dumps(self._last), level=1))
                self._last = []

    def __iter__(self) -> Iterator[T]:
        for packed in self._packed:
            yield from marshal.loads(zlib.decompress(packed))
        yield from self._last
