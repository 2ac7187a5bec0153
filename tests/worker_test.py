import socket
import subprocess
import sys

from tests import worker
from tests.harness.toolchain import CHECKOUT


def test_port_is_never_repeated():
    assert len({worker.port() for _ in range(100)}) == 100


def test_port_that_is_in_use_is_skipped(monkeypatch):
    used, free = worker.port(), worker.port()
    monkeypatch.setattr(worker, "_candidates", iter([used, free]))
    with socket.create_server(("127.0.0.1", used)):
        assert worker.port() == free


def test_another_process_cannot_reserve_a_port_that_was_handed_out():
    code = f"from tests import worker; print(worker.reserve({worker.port()}))"
    result = subprocess.run(
        [sys.executable, "-c", code], cwd=CHECKOUT, capture_output=True, text=True, timeout=30, check=True
    )
    assert result.stdout == "False\n"


def test_address_in_the_loopback_network_can_be_bound():
    with socket.create_server((f"{worker.network()}.7", 0)) as server:
        assert server.getsockname()[0].endswith(".7")
