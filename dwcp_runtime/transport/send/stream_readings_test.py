import socket
from contextlib import contextmanager
from types import SimpleNamespace

from dwcp_runtime.transport.conftest import tcp_pair
from dwcp_runtime.transport.send.stream_readings import StreamReadings

BLOCK = 1 << 16


class FakeStream:
    """The attributes of `SendStream` that `StreamReadings` uses."""

    def __init__(self, sock):
        self.number = 3
        self.sending_since = None
        self.connection = SimpleNamespace(channel=SimpleNamespace(sock=sock, bytes_out=0))


@contextmanager
def connected():
    """Yield a stream that has not sent anything yet, and its peer socket."""
    sock, other = tcp_pair()
    with sock, other:
        yield FakeStream(sock), other


def send(stream, other, size):
    stream.connection.channel.sock.sendall(bytes(size))
    stream.connection.channel.bytes_out += size
    assert len(other.recv(size, socket.MSG_WAITALL)) == size


def test_acknowledged_bytes_are_reported_once():
    with connected() as (stream, other):
        readings = StreamReadings()
        readings.update([stream], BLOCK)
        send(stream, other, BLOCK)
        acked = 0
        while acked < BLOCK:
            acked += readings.update([stream], BLOCK).acked
        assert acked == BLOCK
        reading = readings.update([stream], BLOCK)
        assert (reading.acked, reading.loss) == (0, 0.0)


def test_block_being_sent_counts_toward_the_streams_load():
    with connected() as (stream, _):
        stream.sending_since = 1.0
        (load,) = StreamReadings().update([stream], BLOCK).loads
        assert (load.stream, load.waiting) == (3, BLOCK)


def test_new_stream_is_not_counted_until_its_second_sample():
    with connected() as (old, _), connected() as (new, other):
        readings = StreamReadings()
        readings.update([old], BLOCK)
        send(new, other, BLOCK)
        reading = readings.update([old, new], BLOCK)
        assert (reading.sent, len(reading.loads)) == (0, 2)
