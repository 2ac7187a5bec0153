import select
import socket

import pytest

from dwcp_runtime.transport.conftest import pacing, tcp_pair
from dwcp_runtime.transport.connection import socket_options
from dwcp_runtime.transport.connection.socket_options import (
    SocketOptions,
    max_autotuned_send_buffer,
    required_buffer_size,
)

MEBI = 1 << 20


@pytest.fixture
def sock():
    with socket.socket() as new_socket:
        yield new_socket


def test_apply_sets_the_requested_options(sock):
    socket_options.apply(sock, SocketOptions(congestion="reno", send_buffer=100_000))
    assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
    assert socket_options.congestion_control(sock) == "reno"
    assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF) >= 100_000


def test_unsent_bytes_are_limited_even_if_python_does_not_define_the_option(sock, monkeypatch):
    option = getattr(socket, "TCP_NOTSENT_LOWAT", socket_options.TCP_NOTSENT_LOWAT)
    monkeypatch.delattr(socket, "TCP_NOTSENT_LOWAT", raising=False)
    socket_options.apply(sock, SocketOptions())
    assert sock.getsockopt(socket.IPPROTO_TCP, option) == socket_options.MAX_UNSENT_BYTES


@pytest.mark.parametrize("name", ["nosuch", "x" * 100])
def test_unsupported_congestion_control_keeps_the_kernel_default(sock, name):
    before = socket_options.congestion_control(sock)
    assert before
    socket_options.apply(sock, SocketOptions(congestion=name))
    assert socket_options.congestion_control(sock) == before


def test_default_options_do_not_set_the_send_buffer(sock):
    before = sock.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF)
    socket_options.apply(sock, SocketOptions())
    assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF) == before


def test_pacing_rate_can_be_set_and_removed_on_a_connected_socket():
    left, right = tcp_pair()
    with left, right:
        unlimited = pacing(left)
        socket_options.set_pacing_rate(left, 5_000_000)
        assert pacing(left) == 5_000_000
        socket_options.set_pacing_rate(left, None)
        assert pacing(left) == unlimited


def test_options_on_a_closed_socket_do_not_raise(sock):
    sock.close()
    socket_options.apply(sock, SocketOptions(send_buffer=1))
    socket_options.set_pacing_rate(sock, 1)
    assert socket_options.congestion_control(sock) == ""


def test_buffer_size_is_set_only_above_the_autotuning_limit(tmp_path):
    gigabit = 125_000_000
    assert required_buffer_size(gigabit, 0.150, 32 * MEBI) == 2 * 18_750_000
    assert required_buffer_size(gigabit, 0.150, 64 * MEBI) is None
    (tmp_path / "tcp_wmem").write_text("4096\t131072\t6291456\n")
    assert max_autotuned_send_buffer(tmp_path / "tcp_wmem") == 6291456
    assert max_autotuned_send_buffer(tmp_path / "none") == 0


def test_widened_window_grows_the_buffer_and_one_byte_is_still_readable():
    left, right = tcp_pair()
    with left, right:
        before = right.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
        socket_options.widen_receive_window(right, 2 * before)

        assert right.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) >= 2 * before
        left.send(b"1")
        assert select.select([right], [], [], 5)[0] == [right]
        assert right.getsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT) == 1
