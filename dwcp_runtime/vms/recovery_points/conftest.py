"""What tests of copies have in common."""

from __future__ import annotations

from pathlib import Path

import pytest

from dwcp_runtime.transport.conftest import ends
from tests.fakes.point_store import PointStore

__all__ = ["ends", "store"]


@pytest.fixture
def store(tmp_path: Path) -> PointStore:
    """An empty one."""
    return PointStore(tmp_path)
