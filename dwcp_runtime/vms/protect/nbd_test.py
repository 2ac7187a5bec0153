import socket
import struct
import threading
from contextlib import suppress

import pytest

from dwcp_runtime.vms.protect.nbd import ALLOCATION, DIRTY, ZERO, Connection, Extent, NbdError

CHANGES = "qemu:dirty-bitmap:changes"
REQUEST = struct.Struct(">IHHQQI")


class FakeNbdServer(threading.Thread):
    """An NBD server that behaves like QEMU's, written independently from the specification."""

    def __init__(self, path, disk, extents=(), refuses=()):
        super().__init__(daemon=True)
        self.listening = socket.socket(socket.AF_UNIX)
        self.listening.bind(str(path))
        self.listening.listen()
        self.disk, self.extents, self.refuses = disk, extents, refuses
        self.start()

    def run(self):
        # A client may disconnect at any time.
        with suppress(struct.error, OSError):
            self.serve()

    def serve(self):
        self.sock, _ = self.listening.accept()
        self.sock.sendall(b"NBDMAGICIHAVEOPT" + struct.pack(">H", 3))
        assert self.receive(4) == struct.pack(">I", 3)
        while (option := self.option()) != 7:
            if option == 10:
                for number, name in enumerate((ALLOCATION, CHANGES)):
                    self.reply(option, 4, struct.pack(">I", number) + name.encode())
            self.reply(option, 1, b"")
        self.reply(7, 3, struct.pack(">HQH", 0, len(self.disk), 1))
        self.reply(7, 1, b"")
        while head := self.sock.recv(REQUEST.size, socket.MSG_WAITALL):
            self.respond(*REQUEST.unpack(head)[2:])

    def receive(self, count):
        return self.sock.recv(count, socket.MSG_WAITALL) if count else b""

    def option(self):
        _, option, length = struct.unpack(">8sII", self.receive(16))
        self.receive(length)
        return option

    def reply(self, option, kind, content):
        self.sock.sendall(struct.pack(">QIII", 0x3E889045565A9, option, kind, len(content)) + content)

    def chunk(self, handle, kind, content, *, done=1):
        self.sock.sendall(struct.pack(">IHHQI", 0x668E33EF, done, kind, handle, len(content)) + content)

    def respond(self, kind, handle, offset, length):
        if kind == 7:
            for number, extents in enumerate(self.extents):
                payload = b"".join(struct.pack(">II", *each) for each in extents)
                self.chunk(handle, 5, struct.pack(">I", number) + payload, done=number == 1)
        elif kind == 3:
            self.sock.sendall(struct.pack(">IIQ", 0x67446698, 5 if "flush" in self.refuses else 0, handle))
        elif offset in self.refuses:
            self.chunk(handle, (1 << 15) + 1, struct.pack(">IH", 13, 0))
        else:
            half = length // 2
            self.chunk(handle, 1, struct.pack(">Q", offset) + self.disk[offset : offset + half], done=0)
            rest = self.disk[offset + half : offset + length]
            if any(rest):
                self.chunk(handle, 1, struct.pack(">Q", offset + half) + rest)
            else:
                self.chunk(handle, 2, struct.pack(">QI", offset + half, len(rest)))


DISK = b"abcdefgh" + bytes(8)


def read(connection, offset, length):
    buffer = bytearray(b"?" * length)
    connection.read(offset, memoryview(buffer))
    return bytes(buffer)


def test_read_assembles_data_and_zero_chunks(tmp_path):
    FakeNbdServer(tmp_path / "nbd", DISK)
    connection = Connection(tmp_path / "nbd", "vda")
    assert connection.size == 16
    assert read(connection, 0, 16) == DISK
    assert read(connection, 3, 4) == b"defg"


def test_block_status_returns_extents_of_requested_context(tmp_path):
    FakeNbdServer(tmp_path / "nbd", DISK, extents=([(8, 0), (8, 3)], [(4, 1), (12, 0)]))
    connection = Connection(tmp_path / "nbd", "vda", contexts=[ALLOCATION, CHANGES])
    assert list(connection.status(ALLOCATION, 0, 16)) == [Extent(0, 8, 0), Extent(8, 8, ZERO | 1)]
    assert list(connection.status(CHANGES, 0, 16)) == [Extent(0, 4, DIRTY), Extent(4, 12, 0)]


def test_failed_read_reports_error_and_connection_stays_usable(tmp_path):
    FakeNbdServer(tmp_path / "nbd", DISK, refuses=[8])
    connection = Connection(tmp_path / "nbd", "vda")
    with pytest.raises(NbdError, match="Permission denied"):
        read(connection, 8, 4)
    assert read(connection, 0, 4) == b"abcd"


@pytest.mark.parametrize("refuses", [(), ("flush",)])
def test_flush_raises_only_on_server_error_and_connection_stays_usable(tmp_path, refuses):
    FakeNbdServer(tmp_path / "nbd", DISK, refuses=refuses)
    connection = Connection(tmp_path / "nbd", "vda")
    if refuses:
        with pytest.raises(NbdError, match="Input/output error"):
            connection.flush()
    else:
        connection.flush()
    assert read(connection, 0, 4) == b"abcd"


def test_missing_metadata_context_is_named_in_error(tmp_path):
    FakeNbdServer(tmp_path / "nbd", DISK)
    with pytest.raises(NbdError, match="vda does not provide qemu:dirty-bitmap:other"):
        Connection(tmp_path / "nbd", "vda", contexts=["qemu:dirty-bitmap:other"])


def test_missing_socket_raises_nbd_error(tmp_path):
    with pytest.raises(NbdError, match="No such file"):
        Connection(tmp_path / "nbd", "vda")


def test_is_connected_detects_server_shutdown(tmp_path):
    server = FakeNbdServer(tmp_path / "nbd", bytes(512))
    connection = Connection(tmp_path / "nbd", "vda")
    assert connection.is_connected()
    server.sock.shutdown(socket.SHUT_RDWR)
    assert not connection.is_connected()
    connection.close()
