"""Fixtures for the API tests: a real etcd, and an API server in front of a replica store."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from tests.fakes.real_etcd import etcd, start_etcd, tools
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ApiHarness, running_api

__all__ = ["etcd", "start_etcd", "tools"]


@pytest.fixture
@asynccontextmanager
async def api(tmp_path: Path) -> AsyncIterator[ApiHarness]:
    """An API server whose replica store serves `tmp_path` and whose consensus cluster is unreachable."""
    async with node_agent(tmp_path) as store, running_api(store) as server:
        yield server
