"""Encode a block as zeros, page references, zstd or raw bytes, whichever is first good enough."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from dwcp_runtime.encoding import page_operations, zstd_frames
from dwcp_runtime.encoding.block_digest import digest as digest_of
from dwcp_runtime.encoding.block_digest import zero_digest
from dwcp_runtime.encoding.encoded import Codec, CorruptDataError, EncodedBlock
from dwcp_runtime.encoding.file_blocks import read_ranges
from dwcp_runtime.encoding.page_operations import Literals, Operation, Step
from dwcp_runtime.encoding.pages import PAGE, is_zero

if TYPE_CHECKING:
    from dwcp_runtime.encoding.baseline import Baseline

type Encoding = tuple[Codec, tuple[bytes | memoryview, ...]]

REFERENCES_ONLY: Final = 0
"""The pseudo-level that finds zero pages and references but leaves the rest uncompressed."""

_NEW_RUN_PAGES: Final = 2
"""Literal runs that average at least this many pages count as new content. Shorter runs count as pages
modified in place.
"""

_MARGIN_PAGES: Final = 4
"""Pages added on each side of the shadow of new content, because an insertion shifts the rest of a file
slightly.
"""

_MIN_LEVEL: Final = 3
"""Lowest zstd level for the literals of a block with references. For the second version of a disk image,
level 1 would send 5% more bytes to save 5% of the time.
"""

_EXTRA_LEVELS: Final = 3
"""Added to the level for new content in a block that consists mostly of references."""

_FASTEST_LEVEL: Final = 1

_SAMPLES: Final = 16

_SAMPLE_BYTES: Final = 1024

_SAMPLE_SHIFT: Final = 0.618
"""Disk images have clusters of 64 KiB and other sizes, so evenly spaced samples could all hit the start of a
cluster. Each sample therefore starts later within its segment of the block than the previous one, by this
fraction of a segment.
"""

_TRIAL_PAGES: Final = 8
"""Number of pages, spread over the literals, that are compressed to test whether a prefix helps."""

_TRIAL_LEVEL: Final = 3

_MIN_TRIAL_BYTES: Final = 64 * PAGE
"""Literals smaller than this use a prefix without a trial. A prefix is cheap at this size, and small changes
benefit from it most.
"""

_MAX_COMPRESSED_RATIO: Final = 0.97
"""Compressed data is sent only if it is smaller than this fraction of its source. A smaller gain saves no
time.
"""


@dataclass(frozen=True, kw_only=True)
class BlockEncoder:
    """A thread-safe block encoder that uses only the codecs that both peers support.

    `ceiling` is the highest zstd level it uses, even if little of a block remains to be compressed.
    """

    zstd: bool = True
    prefix: bool = True
    references: bool = True
    sparse: bool = True
    ceiling: int = 9

    def encode(
        self,
        raw: memoryview,
        *,
        offset: int,
        level: int | None,
        known: bytes | memoryview | None = None,
        baseline: Baseline | None = None,
    ) -> EncodedBlock:
        """Return the smallest encoding found for a block.

        It is never longer than `raw` and may hold views of `raw`.

        Args:
            raw: The content of the block.
            offset: The block's byte offset in the file, a multiple of the page size.
            level: The zstd level. With None, the encoder only checks whether the block is all zeros.
            known: The receiver's bitmap. Bit `i`, least significant first, is set if it has page `i`.
            baseline: A file that both peers have.
        """
        zero = is_zero(raw)
        digest = zero_digest(len(raw)) if zero else digest_of(raw)
        if zero and self.sparse:
            return EncodedBlock(codec=Codec.ZERO, raw_length=len(raw), digest=digest, parts=())
        encoding = None
        if level is not None:
            encoding = self._choose_encoding(
                raw,
                offset // PAGE,
                level if self.zstd else REFERENCES_ONLY,
                known if self.references else None,
                baseline if self.prefix else None,
            )
        if encoding is None or sum(map(len, encoding[1])) >= len(raw):
            encoding = Codec.RAW, (raw,)
        codec, parts = encoding
        return EncodedBlock(codec=codec, raw_length=len(raw), digest=digest, parts=parts)

    def _choose_encoding(
        self,
        raw: memoryview,
        first: int,
        level: int,
        known: bytes | memoryview | None,
        baseline: Baseline | None,
    ) -> Encoding | None:
        if known is None and baseline is None and (level or not (self.prefix or self.references)):
            return _encode_plain(raw, level)
        # Imported lazily: the search needs numpy, which is slow to import, and a sender with neither a
        # baseline nor a bitmap of known pages never searches.
        from dwcp_runtime.encoding.page_search import search

        steps = search(raw, first, known=known, baseline=baseline)
        if all(step.operation is Operation.LITERAL for step in steps) and (baseline is None or not level):
            return _encode_plain(raw, level)
        return _encode_pages(raw, first, level, self.ceiling, steps, baseline)


def _encode_plain(raw: memoryview, level: int) -> Encoding | None:
    body = _try_compress(raw, level)
    return None if body is None else (Codec.ZSTD, (body,))


def _encode_pages(
    raw: memoryview, first: int, level: int, ceiling: int, steps: Sequence[Step], baseline: Baseline | None
) -> Encoding:
    literals = _collect_literals(raw, steps)
    if not level or not len(literals):
        return Codec.PAGES, (page_operations.pack(steps, first, Literals.RAW, 0, 0), literals)
    # Searching a block takes as long as compressing the rest of it, so a lower level would save little time.
    level = max(level, min(ceiling, _MIN_LEVEL))
    runs = [step.count for step in steps if step.operation is Operation.LITERAL]
    is_new_content = sum(runs) >= _NEW_RUN_PAGES * len(runs)
    # A block that is mostly references has few literals, so a higher level is cheap. Pages modified in place
    # gain nothing from it, because their old content is available as the prefix.
    if is_new_content and 2 * len(literals) <= len(raw):
        level = max(level, min(ceiling, level + _EXTRA_LEVELS))
    before, after = (_MARGIN_PAGES, _MARGIN_PAGES) if is_new_content and len(steps) > 1 else (0, 0)
    prefix = None if baseline is None else _read_shadow(steps, baseline, before, after, len(raw))
    if prefix is None or len(prefix) < zstd_frames.MIN_PREFIX_BYTES or not _prefix_helps(prefix, literals):
        body = _try_compress(literals, level)
        literal_encoding = Literals.ZSTD
    else:
        # Content that looks random may still be old content that moved. The fastest level finds such matches
        # too.
        frame = zstd_frames.compress_with_prefix(
            literals, prefix, _FASTEST_LEVEL if _looks_random(literals) else level
        )
        # PREFIX has no range field and implies the block's own range. The last block's shadow may differ from
        # that.
        same_range_length = min(len(raw), baseline.size - first * PAGE) if baseline is not None else 0
        if len(steps) == 1 and steps[0].cursor == first and len(prefix) == same_range_length:
            return Codec.PREFIX, (frame,)
        body = frame if len(frame) < len(literals) * _MAX_COMPRESSED_RATIO else None
        literal_encoding = Literals.SHADOW
    if body is None:
        return Codec.PAGES, (page_operations.pack(steps, first, Literals.RAW, 0, 0), literals)
    return Codec.PAGES, (page_operations.pack(steps, first, literal_encoding, before, after), body)


def _collect_literals(raw: memoryview, steps: Sequence[Step]) -> memoryview:
    if len(steps) == 1 and steps[0].operation is Operation.LITERAL:
        return raw
    pieces: list[memoryview] = []
    position = 0
    for step in steps:
        end = position + step.count * PAGE
        if step.operation is Operation.LITERAL:
            pieces.append(raw[position:end])
        position = end
    pieces.append(raw[position:])
    return memoryview(b"".join(pieces))


def _read_shadow(
    steps: Sequence[Step], baseline: Baseline, before: int, after: int, raw_length: int
) -> bytes | None:
    try:
        ranges = page_operations.shadow(
            steps, before, after, baseline.size, page_operations.shadow_limit(raw_length)
        )
    except CorruptDataError:
        return None
    return read_ranges(baseline, ranges)


def _prefix_helps(prefix: bytes, literals: memoryview) -> bool:
    """Estimate whether `prefix` improves the compression of `literals`.

    Where new files have replaced unrelated content, a prefix takes 40% more time and saves nothing. The trial
    compresses a few pages, using the old content near their positions as the prefix.
    """
    if len(literals) < _MIN_TRIAL_BYTES:
        return True
    pages = len(literals) // PAGE
    numbers = range(0, pages, pages // _TRIAL_PAGES)
    prefix_pages = [number * len(prefix) // len(literals) for number in numbers]
    sample = b"".join(literals[number * PAGE : (number + 1) * PAGE] for number in numbers)
    nearby = b"".join(
        prefix[max(0, place - _MARGIN_PAGES) * PAGE : (place + _MARGIN_PAGES + 1) * PAGE]
        for place in prefix_pages
    )
    without_prefix = zstd_frames.compress(sample, _TRIAL_LEVEL)
    return (
        len(zstd_frames.compress_with_prefix(sample, nearby, _TRIAL_LEVEL))
        < len(without_prefix) * _MAX_COMPRESSED_RATIO
    )


def _try_compress(raw: memoryview, level: int) -> bytes | None:
    if not level or _looks_random(raw):
        return None
    body = zstd_frames.compress(raw, level)
    return body if len(body) < len(raw) * _MAX_COMPRESSED_RATIO else None


def _looks_random(raw: memoryview) -> bool:
    """Return True if a few samples, compressed together at a fast level, do not shrink."""
    if len(raw) <= 4 * _SAMPLES * _SAMPLE_BYTES:
        return False
    step = len(raw) // _SAMPLES
    starts = (int((number + number * _SAMPLE_SHIFT % 1) * step) for number in range(_SAMPLES))
    sample = b"".join(raw[start : start + _SAMPLE_BYTES] for start in starts)
    return len(zstd_frames.compress(sample, 1)) >= len(sample) * _MAX_COMPRESSED_RATIO
