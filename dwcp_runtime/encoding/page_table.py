"""In which of several images each page lies, found by its fingerprint.

A table is replaced, never changed: a search goes on with the one it began with. Images are numbers here; a
number is never given to another image.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import numpy.typing as npt

from dwcp_runtime.encoding.page_index import PageIndex

if TYPE_CHECKING:
    from dwcp_runtime.encoding.pages import Fingerprints

NO_IMAGE: Final = -1

_Positions = npt.NDArray[np.uint32]

_SEARCH_BATCH_FINGERPRINTS: Final = 1 << 16


@dataclass(frozen=True, kw_only=True)
class PageTable:
    """Memory: 16 bytes a page; making a table out of another takes up to 28 more for each page of the larger
    one."""

    hashes: Fingerprints
    """The fingerprints, sorted and different from each other."""
    owners: npt.NDArray[np.uint32]
    page_numbers: npt.NDArray[np.uint32]
    """For each fingerprint the page's number in that image."""

    @classmethod
    def empty(cls) -> PageTable:
        nothing = np.empty(0, np.uint32)
        return cls(hashes=np.empty(0, np.uint64), owners=nothing, page_numbers=nothing)

    def __len__(self) -> int:
        return len(self.hashes)

    def find(self, prints: Fingerprints) -> tuple[npt.NDArray[np.int64], npt.NDArray[np.int64]]:
        images = np.full(len(prints), NO_IMAGE, np.int64)
        page_numbers = np.zeros(len(prints), np.int64)
        if len(self.hashes):
            positions = np.searchsorted(self.hashes, prints)
            positions[positions == len(self.hashes)] = 0
            is_match = self.hashes[positions] == prints
            images[is_match] = self.owners[positions[is_match]]
            page_numbers[is_match] = self.page_numbers[positions[is_match]]
        return images, page_numbers

    def with_image(
        self, number: int, index: PageIndex, *, max_pages: int, others: Iterable[int]
    ) -> tuple[PageTable, list[int]]:
        """With the pages of one more image: those that it shares with another now belong to it. The first of
        `others`, which are told, are left out so that there are at most `most` pages."""
        positions, theirs = _intersect(self.hashes, index.hashes)
        hashes, owners, page_numbers = self.hashes, self.owners.copy(), self.page_numbers.copy()
        owners[positions] = number
        page_numbers[positions] = index.page_numbers[theirs]
        new = np.ones(len(index.hashes), np.bool_)
        new[theirs] = False
        del positions, theirs
        evicted = _images_to_evict(owners, others, max_pages - int(np.count_nonzero(new)))
        # One array after the other, so that only one of them is there twice.
        if evicted:
            retained = ~_owned_by(owners, evicted)
            hashes = hashes[retained]
            owners = owners[retained]
            page_numbers = page_numbers[retained]
        insert_at = _search_sorted(hashes, index.hashes[new])
        insert_at += np.arange(len(insert_at), dtype=np.uint32)
        is_old = np.ones(len(hashes) + len(insert_at), np.bool_)
        is_old[insert_at] = False
        del insert_at

        # By what tells new ones from those before: np.insert takes more memory, and so do positions.
        def merge(old: npt.NDArray[Any], added: npt.NDArray[Any] | int) -> npt.NDArray[Any]:
            both = np.empty(len(is_old), old.dtype)
            both[is_old] = old
            both[~is_old] = added
            return both

        hashes = merge(hashes, index.hashes[new])
        owners = merge(owners, number)
        page_numbers = merge(page_numbers, index.page_numbers[new])
        return PageTable(hashes=hashes, owners=owners, page_numbers=page_numbers), evicted

    def retain_images(
        self, images: Collection[int], candidates: Iterable[tuple[int, PageIndex]]
    ) -> PageTable:
        """With pages of `images` only. A page of another one goes to the first of `heirs` that has it, too;
        no more of them are asked than needed."""
        orphaned = ~_owned_by(self.owners, images)
        if not orphaned.any():
            return self
        hashes, owners, page_numbers = self.hashes, self.owners.copy(), self.page_numbers.copy()
        for number, index in candidates:
            ours, theirs = _intersect(hashes, index.hashes)
            unassigned = orphaned[ours]
            ours, theirs = ours[unassigned], theirs[unassigned]
            owners[ours] = number
            page_numbers[ours] = index.page_numbers[theirs]
            orphaned[ours] = False
            del index, ours, theirs, unassigned
            if not orphaned.any():
                break
        else:
            hashes = hashes[~orphaned]
            owners = owners[~orphaned]
            page_numbers = page_numbers[~orphaned]
        return PageTable(hashes=hashes, owners=owners, page_numbers=page_numbers)


def _owned_by(owners: npt.NDArray[np.uint32], images: Collection[int]) -> npt.NDArray[np.bool_]:
    selected = np.zeros(1 + max(int(owners.max(initial=0)), max(images, default=0)), np.bool_)
    selected[list(images)] = True
    owned: npt.NDArray[np.bool_] = selected[owners]
    return owned


def _images_to_evict(owners: npt.NDArray[np.uint32], order: Iterable[int], max_pages: int) -> list[int]:
    """The first images of `order` without which there are at most `most` pages."""
    evicted: list[int] = []
    count = len(owners)
    if count > max_pages:
        pages = np.bincount(owners)
        for number in order:
            if count <= max_pages:
                break
            evicted.append(number)
            count -= int(pages[number]) if number < len(pages) else 0
    return evicted


def _intersect(ours: Fingerprints, theirs: Fingerprints) -> tuple[_Positions, _Positions]:
    """Where in each of two sorted arrays the fingerprints lie that both have."""
    if len(ours) > len(theirs):
        second, first = _intersect(theirs, ours)
        return first, second
    positions = _search_sorted(theirs, ours)
    # Beyond the last one there is nothing to compare with; any other place will do.
    positions[positions == len(theirs)] = 0
    is_match = theirs[positions] == ours if len(theirs) else np.zeros(0, np.bool_)
    return np.flatnonzero(is_match).astype(np.uint32), positions[is_match]


def _search_sorted(sorted_prints: Fingerprints, prints: Fingerprints) -> _Positions:
    """`np.searchsorted` in half of its memory."""
    positions = np.empty(len(prints), np.uint32)
    for start in range(0, len(prints), _SEARCH_BATCH_FINGERPRINTS):
        end = start + _SEARCH_BATCH_FINGERPRINTS
        positions[start:end] = np.searchsorted(sorted_prints, prints[start:end])
    return positions
