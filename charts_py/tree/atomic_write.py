"""Files that are there whole or not at all, whatever ends a run."""

from __future__ import annotations

import os
from pathlib import Path


def replace_file(path: Path, data: bytes) -> None:
    """Put a file in place of the one that is there, if any. Its folders are made."""
    path.parent.mkdir(parents=True, exist_ok=True)
    # The name ends in no suffix that anybody looks for: what an interrupted run leaves is never read.
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        temporary.write_bytes(data)
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)
