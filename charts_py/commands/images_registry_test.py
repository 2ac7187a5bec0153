import socket
import threading

import pytest

from charts_py.commands import images_registry
from charts_py.commands.images_registry import warn_if_unreachable


@pytest.mark.parametrize(
    ("listens", "proxied", "warns"), [(True, False, False), (False, False, True), (False, True, False)]
)
def test_closed_port_is_a_warning_unless_a_proxy_applies(monkeypatch, capsys, listens, proxied, warns):
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        if listens:
            server.listen()
        address = f"127.0.0.1:{server.getsockname()[1]}"
        monkeypatch.setenv("https_proxy", f"http://{address}")
        monkeypatch.setenv("no_proxy", "" if proxied else "127.0.0.1")
        warn_if_unreachable(f"{address}/team")
    assert (f"cannot connect to the registry {address}" in capsys.readouterr().err) == warns


@pytest.mark.parametrize(("registry", "warns"), [("registry.example/team", True), ("hub-account", False)])
def test_stalled_lookup_times_out_and_docker_hub_account_is_skipped(monkeypatch, capsys, registry, warns):
    finished = threading.Event()

    def stall(*arguments):
        finished.wait()
        raise OSError

    # The stub stays in place until the thread has ended, so nothing is looked up.
    monkeypatch.setattr(socket, "create_connection", stall)
    monkeypatch.setattr(images_registry, "_TIMEOUT_SECONDS", 0.01)
    monkeypatch.setenv("no_proxy", "*")
    threads = set(threading.enumerate())
    warn_if_unreachable(registry)
    finished.set()
    for thread in set(threading.enumerate()) - threads:
        thread.join()
    assert ("timed out" in capsys.readouterr().err) == warns
