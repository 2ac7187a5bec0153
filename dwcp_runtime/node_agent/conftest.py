"""Fixtures: an admin server with a fake transfer engine, and a store of VM recovery points."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from dwcp_runtime.node_agent import admin, transfer_routes
from tests.fakes.agent_admin import running_admin
from tests.fakes.point_store import PointStore


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setattr(admin, "BODY_TIMEOUT_SECONDS", 0.2)
    monkeypatch.setattr(transfer_routes, "EVENT_INTERVAL_SECONDS", 3600.0)
    monkeypatch.setattr(transfer_routes, "MAX_EVENT_STREAMS", 1)
    return running_admin(tmp_path)


@pytest.fixture
def store(tmp_path: Path) -> PointStore:
    return PointStore(tmp_path)
