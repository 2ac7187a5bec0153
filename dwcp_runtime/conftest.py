"""Certificates for tests that speak TLS."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
import trustme

LOCAL_NAME = "here.test.dwcp.novacron.io"
REMOTE_NAME = "there.test.dwcp.novacron.io"


@pytest.fixture(scope="session")
def ca() -> trustme.CA:
    """The authority that both agents trust."""
    return trustme.CA()


@pytest.fixture
def tls_dir(tmp_path: Path, ca: trustme.CA) -> Callable[[str], Path]:
    """Writes the three files of an agent of a name, and gives their folder."""
    from tests.fakes.transfer_agent import write_certificate

    return lambda name: write_certificate(ca, tmp_path / name, name)
