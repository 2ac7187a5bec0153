"""Generate incompressible and compressible test files, and compare files."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Final

import numpy

_CHUNK_BYTES: Final = 16 << 20
_VOCABULARY_SIZE: Final = 50_000


def write_random(path: Path, size: int, *, seed: int = 1) -> None:
    """Write `size` incompressible bytes. The same seed gives the same bytes (PCG64)."""
    generator = numpy.random.default_rng(seed)
    with path.open("wb") as file:
        for start in range(0, size, _CHUNK_BYTES):
            file.write(generator.bytes(min(_CHUNK_BYTES, size - start)))


def write_text(path: Path, size: int, *, seed: int = 1) -> None:
    """Write `size` bytes of random words, which zstd compresses to a third. The seed determines them.

    The text repeats after 16 MiB, which is more than one block.
    """
    generator = numpy.random.default_rng(seed)
    letters = numpy.frombuffer(b"abcdefghijklmnopqrstuvwxyz", dtype=numpy.uint8)
    words = [
        bytes(generator.choice(letters, length)) for length in generator.integers(2, 12, _VOCABULARY_SIZE)
    ]
    # As in natural languages, a few words are frequent and most are rare.
    picked = generator.zipf(1.2, _CHUNK_BYTES // 3) % _VOCABULARY_SIZE
    chunk = b" ".join(map(words.__getitem__, picked.tolist()))[:_CHUNK_BYTES]
    with path.open("wb") as file:
        for start in range(0, size, _CHUNK_BYTES):
            file.write(chunk[: size - start])


def same_content(one: Path, other: Path) -> bool:
    """Return whether two files, or two directory trees, exist and have the same content."""
    return not subprocess.run(["diff", "-rq", one, other], capture_output=True, check=False).returncode


def total_size(path: Path) -> int:
    return sum(each.stat().st_size for each in (path, *path.rglob("*")) if each.is_file())
