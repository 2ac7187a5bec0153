"""Compress and decompress single zstd frames, using per-thread contexts.

Two bindings are used, each where it was measured to be faster. python-zstandard handles plain frames and
reuses its contexts. backports.zstd compresses frames with a prefix, because it can reference the prefix
directly, whereas python-zstandard loads it as a dictionary (2 to 3 times slower). python-zstandard
decompresses those frames, in half the time.
"""

from __future__ import annotations

import sys
import threading
from functools import lru_cache
from typing import Final

import zstandard

from dwcp_runtime.encoding.encoded import CorruptDataError

if sys.version_info >= (3, 14):
    from compression import zstd as prefixing
else:
    from backports import zstd as prefixing

MAX_WINDOW: Final = 1 << 27
"""Largest window, in bytes, that a frame may require of the decoder. This is zstd's default limit."""

_PREFIX_HASH_LOG: Final = 17
"""Minimum hash table size (log2 of its entries) with a 1 MiB prefix. The smaller tables of the fast levels
forget the prefix before the block is read, and find almost no matches in it.
"""


class _Contexts(threading.local):
    def __init__(self) -> None:
        self.compressors: dict[int, zstandard.ZstdCompressor] = {}
        self.decompressor = zstandard.ZstdDecompressor(max_window_size=MAX_WINDOW)


_contexts = _Contexts()


def compress(data: bytes | memoryview, level: int) -> bytes:
    """Compress `data` into one frame that declares its content size. Negative levels are the fastest."""
    compressor = _contexts.compressors.get(level)
    if compressor is None:
        compressor = zstandard.ZstdCompressor(level=level, write_checksum=False, write_content_size=True)
        _contexts.compressors[level] = compressor
    return compressor.compress(data)


@lru_cache(maxsize=256)
def _prefix_options(level: int, total_bytes: int) -> dict[int, int]:
    log = max(_PREFIX_HASH_LOG, total_bytes.bit_length() - 4)
    window = max(17, (total_bytes - 1).bit_length())
    options = {
        prefixing.CompressionParameter.compression_level: level,
        prefixing.CompressionParameter.window_log: min(window, 27),
    }
    if level < 3:
        options[prefixing.CompressionParameter.hash_log] = min(log, 22)
    return {int(key): value for key, value in options.items()}


MIN_PREFIX_BYTES: Final = 8
"""zstd does not accept a shorter prefix."""


def compress_with_prefix(data: bytes | memoryview, prefix: bytes | memoryview, level: int) -> bytes:
    """Compress `data` into one frame that may refer to `prefix`.

    The decoder needs exactly the same prefix.
    """
    dictionary = prefixing.ZstdDict(prefix, is_raw=True)
    frame: bytes = prefixing.compress(
        data, options=_prefix_options(level, len(data) + len(prefix)), zstd_dict=dictionary.as_prefix
    )
    return frame


def decompress_into(
    body: bytes | memoryview, into: memoryview, prefix: bytes | memoryview | None = None
) -> None:
    """Decompress one frame into `into`. The declared size is checked before any memory is allocated.

    Raises:
        CorruptDataError: `body` is not a single frame that contains exactly `len(into)` bytes.
    """
    try:
        declared = zstandard.get_frame_parameters(body)
        if declared.content_size != len(into):
            raise CorruptDataError(
                f"the zstd frame declares {declared.content_size} bytes, expected {len(into)}"
            )
        if declared.window_size > MAX_WINDOW:
            raise CorruptDataError(
                f"the zstd window has {declared.window_size} bytes; at most {MAX_WINDOW} are allowed"
            )
        if prefix is None:
            decompressor = _contexts.decompressor
        else:
            dictionary = zstandard.ZstdCompressionDict(prefix, dict_type=zstandard.DICT_TYPE_RAWCONTENT)
            decompressor = zstandard.ZstdDecompressor(dict_data=dictionary, max_window_size=MAX_WINDOW)
        content = decompressor.decompress(body, allow_extra_data=False)
    except zstandard.ZstdError as error:
        raise CorruptDataError(str(error)) from None
    if len(content) != len(into):
        raise CorruptDataError(f"the zstd frame contains {len(content)} bytes, expected {len(into)}")
    into[:] = content
