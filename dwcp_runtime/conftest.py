"""Certificate fixtures for tests that use TLS."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
import trustme

LOCAL_NAME = "here.test.dwcp.novacron.io"
REMOTE_NAME = "there.test.dwcp.novacron.io"


@pytest.fixture(scope="session")
def ca() -> trustme.CA:
    """The CA that both agents trust."""
    return trustme.CA()


@pytest.fixture
def tls_dir(tmp_path: Path, ca: trustme.CA) -> Callable[[str], Path]:
    """A function that writes the three TLS files for an agent name and returns their directory."""
    from tests.fakes.transfer_agent import write_certificate

    return lambda name: write_certificate(ca, tmp_path / name, name)
