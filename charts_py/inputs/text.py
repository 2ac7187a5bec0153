"""Read files up to a size limit, and decode them from the encodings that editors write."""

import codecs
import os
from io import FileIO
from pathlib import Path
from typing import Final

MAX_FILE_BYTES: Final = 32 * 1024 * 1024
"""The size limit of a manifest file: five times the largest install files."""
UNICODE_SPACES: Final = r"\xa0\u1680\u2000-\u200a\u202f\u205f\u3000"
"""Characters that look like a space, as the content of a character class."""


def read_limited(path: Path | str) -> bytes:
    """Return a file's content, or `oversized_content` if the file is over the size limit."""
    with FileIO(path) as file:
        size = os.fstat(file.fileno()).st_size
        return file.readall() if size <= MAX_FILE_BYTES else oversized_content(size)


def oversized_content(size: int) -> bytes:
    """Return a stand-in for a file that is too large to read. The loader refuses it for its length."""
    return bytes(MAX_FILE_BYTES + 1 + size % 4096)  # The remainder lets most changes of the size show.


def detect_encoding(data: bytes) -> str:
    """Return the encoding that the byte-order mark indicates, or UTF-8. Decoding with it keeps the mark."""
    marks = {codecs.BOM_UTF16_LE: "UTF-16-LE", codecs.BOM_UTF16_BE: "UTF-16-BE"}
    return marks.get(data[:2], "UTF-8")


def decode_text(data: bytes) -> str:
    """Decode a file, and normalize its line endings to line feeds.

    Raises:
        ValueError: The bytes are not valid in the detected encoding. The message tells the user what to do.
    """
    encoding = detect_encoding(data)
    try:
        text = data.decode(encoding).removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        message = (
            f"not valid {encoding}: byte 0x{data[error.start]:02x} on line {line}; save the file as UTF-8"
        )
        raise ValueError(message) from error
    return text.replace("\r\n", "\n").replace("\r", "\n")
