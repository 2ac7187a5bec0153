"""Fixtures that provide certificates, disk images, and a `dwcp receive` process with an optional proxy."""

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from datetime import datetime
from pathlib import Path

import pytest
import trustme

from tests.dwcp.processes import RECEIVER_NAME, SENDER_NAME, ReceiverProcess, receiving
from tests.dwcp.proxy import Proxy, proxied
from tests.fakes import transfer_ends
from tests.fakes.transfer_agent import write_certificate


@pytest.fixture(scope="session")
def ca() -> trustme.CA:
    return trustme.CA()


@pytest.fixture(scope="session")
def certificate(tmp_path_factory: pytest.TempPathFactory, ca: trustme.CA) -> Callable[..., Path]:
    def write(
        name: str,
        *,
        issuer: trustme.CA = ca,
        not_after: datetime | None = None,
        directory: Path | None = None,
    ) -> Path:
        directory = directory or tmp_path_factory.mktemp("tls")
        return write_certificate(issuer, directory, name, trusted=ca, not_after=not_after)

    return write


@pytest.fixture(scope="session")
def sender_tls(certificate: Callable[..., Path]) -> Path:
    return certificate(SENDER_NAME)


@pytest.fixture(scope="session")
def receiver_tls(certificate: Callable[..., Path]) -> Path:
    return certificate(RECEIVER_NAME)


@pytest.fixture
def image(tmp_path: Path) -> Callable[..., Path]:
    """Return a function that writes an incompressible file of a given size in MiB."""

    def write(mebibytes: int, *, seed: int = 1, name: str = "disk.img") -> Path:
        return transfer_ends.image(tmp_path / name, mebibytes << 20, seed=seed)

    return write


@pytest.fixture
def receiver(tmp_path: Path, receiver_tls: Path) -> AbstractAsyncContextManager[ReceiverProcess]:
    """Run a receiver with TLS that stores files in `tmp_path / "there"`."""
    return receiving(tmp_path / "there", tls=receiver_tls)


@pytest.fixture
def proxy(tmp_path: Path, receiver_tls: Path) -> AbstractAsyncContextManager[Proxy]:
    """Run a proxy in front of a receiver with TLS. The receiver is available as `proxy.receiver`."""

    @asynccontextmanager
    async def proxy_and_receiver() -> AsyncIterator[Proxy]:
        async with (
            receiving(tmp_path / "there", tls=receiver_tls) as receiver,
            proxied(receiver.port) as proxy,
        ):
            proxy.receiver = receiver
            yield proxy

    return proxy_and_receiver()
