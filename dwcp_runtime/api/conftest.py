"""A real consensus, and a server whose store has a folder."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from tests.fakes.real_etcd import etcd, start_etcd, tools
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import Place, opened

__all__ = ["etcd", "start_etcd", "tools"]


@pytest.fixture
@asynccontextmanager
async def place(tmp_path: Path) -> AsyncIterator[Place]:
    """A region whose store has the test's own folder, and whose consensus is away."""
    async with node_agent(tmp_path) as store, opened(store) as place:
        yield place
