"""Fixtures for the tests of whole restore commands."""

from pathlib import Path

import pytest

from tests.restore.world import World, with_backups


@pytest.fixture
def world(tmp_path: Path) -> World:
    return with_backups(tmp_path)
