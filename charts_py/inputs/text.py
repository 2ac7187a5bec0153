"""Read files up to a size limit, and normalize their line endings."""

import os
from io import FileIO
from pathlib import Path
from typing import Final

from charts_py.contract.text_encoding import decode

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


def decode_text(data: bytes) -> str:
    """Return the text of a file with line feeds as its line endings. Raises UndecodableError."""
    return decode(data).replace("\r\n", "\n").replace("\r", "\n")
