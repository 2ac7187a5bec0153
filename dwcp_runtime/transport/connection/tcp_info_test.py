import struct

import pytest

from dwcp_runtime.transport.conftest import tcp_pair
from dwcp_runtime.transport.connection import tcp_info
from dwcp_runtime.transport.connection.tcp_info import parse

# Offsets derived independently from include/uapi/linux/tcp.h.
OFFSETS = {
    "mss": (16, "I"),
    "unacked": (24, "I"),
    "rtt": (68, "I"),
    "retrans_total": (100, "I"),
    "bytes_acked": (120, "Q"),
    "notsent": (144, "I"),
    "min_rtt": (148, "I"),
    "data_segs_out": (156, "I"),
    "busy_time": (168, "Q"),
    "rwnd_limited": (176, "Q"),
    "sndbuf_limited": (184, "Q"),
    "delivered": (192, "I"),
    "bytes_sent": (200, "Q"),
    "bytes_retrans": (208, "Q"),
}
TIMES = {"rtt", "min_rtt", "busy_time", "rwnd_limited", "sndbuf_limited"}


@pytest.mark.parametrize("length", [0, 72, 160, 216, 300])
def test_parse_converts_each_field_and_reads_missing_fields_as_zero(length):
    data = bytearray(300)
    for number, (offset, kind) in enumerate(OFFSETS.values(), 1):
        struct.pack_into(f"={kind}", data, offset, number * 1_000_000)
    info = parse(bytes(data[:length]))
    for number, (name, (offset, _)) in enumerate(OFFSETS.items(), 1):
        value = number if name in TIMES else number * 1_000_000
        assert getattr(info, name) == pytest.approx(value if offset < length else 0)


def test_min_rtt_of_all_ones_means_no_sample():
    assert parse(b"\xff" * 300).min_rtt == 0


def test_read_reports_bytes_sent_and_returns_none_for_a_closed_socket():
    left, right = tcp_pair()
    with left, right:
        left.sendall(bytes(10_000))
        received = 0
        while received < 10_000:
            received += len(right.recv(65536))
        assert tcp_info.read(left).bytes_sent == 10_000
        assert tcp_info.read(left).mss > 500
    assert tcp_info.read(left) is None
