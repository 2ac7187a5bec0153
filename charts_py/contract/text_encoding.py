"""Convert between text and the bytes of a user's file, which PowerShell saves with a byte-order mark.

`json.detect_encoding` is the standard library's detection of UTF-8, UTF-16 and UTF-32. It is not specific to
JSON.
"""

from __future__ import annotations

import json
from typing import Literal


class UndecodableError(ValueError):
    """A file is not valid in its encoding. The message says where, and what to do."""

    def __init__(self, error: UnicodeDecodeError) -> None:
        line = error.object.count(b"\n", 0, error.start) + 1
        super().__init__(
            f"not valid {error.encoding.upper()}: byte 0x{error.object[error.start]:02x} on line {line}; "
            "save the file as UTF-8"
        )


def encoding_of(data: bytes) -> str:
    """Return the name of a file's codec. It is `utf-16` only if the file has a byte-order mark."""
    return json.detect_encoding(data)


def decode(data: bytes, errors: Literal["strict", "replace", "surrogateescape"] = "strict") -> str:
    """Return the text of a file, without its byte-order mark. Line endings stay as they are.

    Raises:
        UndecodableError: A byte is invalid, and `errors` has no substitute for it.
    """
    try:
        return data.decode(encoding_of(data), errors)
    except UnicodeDecodeError as error:
        raise UndecodableError(error) from None


def encode_like(text: str, original: bytes) -> bytes:
    """Encode the edited text of a file in the encoding of its original content."""
    return text.encode(encoding_of(original))
