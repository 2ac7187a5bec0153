"""Fixtures of the synth tests."""

import pytest

from charts_py.synth import determinism
from charts_py.synth.user_app import user_app


@pytest.fixture
def rebuild_in_process(monkeypatch):
    """Run the second build of the app in this process, because a new one takes two CPU seconds."""

    def rebuild(root, regions):
        with user_app(root) as app:
            return [determinism.app_objects(app.run(region).objects) for region in regions]

    monkeypatch.setattr(determinism, "rebuild", rebuild)
