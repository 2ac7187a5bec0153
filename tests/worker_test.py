import socket

from tests import worker


def test_port_is_never_repeated_or_already_in_use():
    first = worker.port()
    with socket.create_server(("127.0.0.1", first + 1)):
        others = [worker.port() for _ in range(100)]
    assert len({first, first + 1, *others}) == 102


def test_address_in_the_loopback_network_can_be_bound():
    with socket.create_server((f"{worker.network()}.7", 0)) as server:
        assert server.getsockname()[0].endswith(".7")
