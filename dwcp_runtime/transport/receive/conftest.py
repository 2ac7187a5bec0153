"""Fixtures for tests that store blocks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from dwcp_runtime.transport.receive.staging import Staging
from dwcp_runtime.transport.wire.frames import Open
from dwcp_runtime.transport.wire.limits import MIN_BLOCK


@pytest.fixture
def stage(tmp_path: Path) -> Iterator[Staging]:
    """Yield the stage of a file of three full blocks plus 100 bytes."""
    size = 3 * MIN_BLOCK + 100
    request = Open(transfer=b"t" * 16, name="f", size=size, block_size=MIN_BLOCK, mode=0o600)
    with closing(Staging.open(tmp_path, request)) as opened:
        yield opened
