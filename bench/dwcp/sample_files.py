"""Files that nothing can make smaller, files that anything can, and whether two files are the same."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Final

import numpy

_CHUNK_BYTES: Final = 16 << 20
_VOCABULARY_SIZE: Final = 50_000


def write_random(path: Path, size: int, *, seed: int = 1) -> None:
    """`size` bytes that don't compress, the same for the same seed (PCG64)."""
    generator = numpy.random.default_rng(seed)
    with path.open("wb") as file:
        for start in range(0, size, _CHUNK_BYTES):
            file.write(generator.bytes(min(_CHUNK_BYTES, size - start)))


def write_text(path: Path, size: int, *, seed: int = 1) -> None:
    """`size` bytes of words, the same for the same seed, which zstd makes three times smaller. They repeat
    after 16 MiB, further apart than a block is long."""
    generator = numpy.random.default_rng(seed)
    letters = numpy.frombuffer(b"abcdefghijklmnopqrstuvwxyz", dtype=numpy.uint8)
    words = [
        bytes(generator.choice(letters, length)) for length in generator.integers(2, 12, _VOCABULARY_SIZE)
    ]
    # Few words are frequent and many are rare, as in languages.
    picked = generator.zipf(1.2, _CHUNK_BYTES // 3) % _VOCABULARY_SIZE
    chunk = b" ".join(map(words.__getitem__, picked.tolist()))[:_CHUNK_BYTES]
    with path.open("wb") as file:
        for start in range(0, size, _CHUNK_BYTES):
            file.write(chunk[: size - start])


def same_content(one: Path, other: Path) -> bool:
    """Whether both are there with the same content: files, or folders of them."""
    return not subprocess.run(["diff", "-rq", one, other], capture_output=True, check=False).returncode


def total_size(path: Path) -> int:
    return sum(each.stat().st_size for each in (path, *path.rglob("*")) if each.is_file())
