"""Pages: the 4 KiB grain at which equal content is found again, at whatever offset it lies.

numpy is imported where it is first used: a sender whose receiver knows no page never needs it, and its import
takes longer than the rest of starting a sender.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

import xxhash

if TYPE_CHECKING:
    import numpy as np
    import numpy.typing as npt

    Fingerprints = npt.NDArray[np.uint64]

PAGE: Final = 4096
"""Bytes of a page: the block size of the file systems inside images, to which moved files stay aligned."""

_WORD_BYTES = 8
_WORDS_PER_PAGE = PAGE // _WORD_BYTES


def fingerprints(block: memoryview) -> Fingerprints:
    """The XXH3-64 of each full page. It finds candidates only: whoever uses one compares the bytes or a
    digest."""
    import numpy as np

    count = len(block) // PAGE
    hash_page = xxhash.xxh3_64_intdigest
    return np.array(
        [hash_page(block[start : start + PAGE]) for start in range(0, count * PAGE, PAGE)], np.uint64
    )


def may_have_zero_pages(block: memoryview) -> bool:
    """Whether a full page of `block` begins with zeros, as few do: a quick look, without numpy."""
    words = block[: len(block) // PAGE * PAGE].cast("Q")
    return bytes(_WORD_BYTES) in words[::_WORDS_PER_PAGE].tobytes()


def zero_pages(block: memoryview) -> npt.NDArray[np.bool_]:
    import numpy as np

    count = len(block) // PAGE
    words = np.frombuffer(block, np.uint64, count * _WORDS_PER_PAGE).reshape(count, _WORDS_PER_PAGE)
    zero: npt.NDArray[np.bool_] = words[:, 0] == 0
    # Most pages differ from zero in their first word: only the others are read as a whole.
    candidates = np.flatnonzero(zero)
    if candidates.size:
        zero[candidates] = ~words[candidates].any(axis=1)
    return zero


def is_zero(block: memoryview) -> bool:
    """Whether every byte of `block` is zero. Costs next to nothing for a block that begins otherwise."""
    if any(block[:_WORD_BYTES]):
        return False
    import numpy as np

    word_count = len(block) // _WORD_BYTES
    return not np.frombuffer(block, np.uint64, word_count).any() and not any(
        block[word_count * _WORD_BYTES :]
    )


ZERO_FINGERPRINT: Final = xxhash.xxh3_64_intdigest(bytes(PAGE))
"""The fingerprint of a page of zeros, which is never stored and never asked for."""


def merge_ranges(ranges: Iterable[tuple[int, int]], *, gap: int = 0) -> list[tuple[int, int]]:
    """Ranges from a start to an end, in order: those with no more than `gap` between them as one."""
    merged: list[tuple[int, int]] = []
    for start, end in ranges:
        if merged and start - merged[-1][1] <= gap:
            start, end = merged[-1][0], max(end, merged.pop()[1])
        merged.append((start, end))
    return merged
