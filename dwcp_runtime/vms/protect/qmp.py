"""A client for the QEMU Machine Protocol (QMP) over a Unix socket, with file descriptor passing.

qemu.qmp is not used, because it is licensed under the LGPL, and one of its modules under the GPL-2.0.
"""

from __future__ import annotations

import asyncio
import json
import os
import socket
import struct
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final, Self

from dwcp_runtime.vms.errors import RetryableError, VmUnavailableError

RESPONSE_TIMEOUT_SECONDS: Final = 60.0
"""A command that waits for a disk can be slow. One that takes longer than this is considered lost."""

GREETING_TIMEOUT_SECONDS: Final = 5.0
"""QEMU sends its greeting immediately, but it serves one client at a time and makes the others wait."""

CONNECT_RETRY_SECONDS: Final = 0.02
"""The delay between connection attempts while the socket's backlog is full."""

_CHUNK: Final = 65536
_CREDENTIALS: Final = struct.Struct("3i")


class QmpError(RetryableError):
    """QEMU rejected a command or cannot be reached."""


class NotRunningError(QmpError, VmUnavailableError):
    """No QEMU is listening on the socket, so the VM is not running."""


class Monitor:
    """One QMP connection. Commands are executed in order."""

    def __init__(self, connection: socket.socket, path: Path) -> None:
        self._socket = connection
        self._path = path
        self._buffer = b""
        self._lock = asyncio.Lock()
        self._last_id = 0
        self.version: tuple[int, int, int] = (0, 0, 0)
        self.pid = 0
        """QEMU's process ID, or 0 if it cannot be determined."""

    @classmethod
    async def connect(cls, path: Path) -> Self:
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC)
        connection.setblocking(False)
        qmp = cls(connection, path)
        try:
            await qmp._handshake()
        except BaseException:
            connection.close()
            raise
        return qmp

    async def _handshake(self) -> None:
        try:
            async with asyncio.timeout(GREETING_TIMEOUT_SECONDS):
                await self._connect()
                greeting = await self._read_message()
        except (FileNotFoundError, ConnectionRefusedError) as error:
            raise NotRunningError(f"the VM is not running: no QEMU is listening on {self._path}") from error
        except TimeoutError as error:
            raise QmpError(
                f"QEMU sent no greeting on {self._path}: another program is connected, and QEMU accepts "
                "one client at a time"
            ) from error
        except OSError as error:
            raise QmpError(f"cannot connect to {self._path}: {error.strerror or error}") from error
        try:
            version = greeting["QMP"]["version"]["qemu"]
            self.version = (version["major"], version["minor"], version["micro"])
        except (KeyError, TypeError) as error:
            raise QmpError(
                f"{self._path} is not a QMP socket; start QEMU with -qmp unix:PATH,server=on,wait=off"
            ) from error
        await self._exchange("qmp_capabilities")

    async def _connect(self) -> None:
        while True:
            with suppress(BlockingIOError):
                self._socket.connect(str(self._path))
                # The peer credentials identify the process that created the socket.
                credentials = self._socket.getsockopt(
                    socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size
                )
                self.pid = _CREDENTIALS.unpack(credentials)[0]
                return
            await asyncio.sleep(CONNECT_RETRY_SECONDS)

    @asynccontextmanager
    async def session(self) -> AsyncIterator[Monitor]:
        """Provide one connection for several commands. QEMU drops unused descriptors on disconnect."""
        yield self

    async def execute(
        self, command: str, arguments: Mapping[str, Any] | None = None, *, file: int | None = None
    ) -> Any:
        """Run a command and return its result. `file` is a file descriptor to pass with it.

        Raises:
            QmpError: QEMU rejected the command or did not respond.
        """
        # Read the response even if the caller is canceled, or the next command would receive it.
        return await asyncio.shield(asyncio.ensure_future(self._exchange(command, arguments, file)))

    async def _exchange(
        self, command: str, arguments: Mapping[str, Any] | None = None, file: int | None = None
    ) -> Any:
        self._last_id += 1
        message: dict[str, Any] = {"execute": command, "id": f"{os.getpid()}-{self._last_id}"}
        if arguments:
            message["arguments"] = arguments
        try:
            async with self._lock, asyncio.timeout(RESPONSE_TIMEOUT_SECONDS):
                await self._send(json.dumps(message).encode() + b"\n", file)
                # Skip events, and responses that were meant for a previous client.
                while (response := await self._read_message()).get("id") != message["id"]:
                    pass
        except TimeoutError as error:
            self.close()
            raise QmpError(
                f"QEMU did not respond to {command} within {RESPONSE_TIMEOUT_SECONDS:.0f} s"
            ) from error
        except OSError as error:
            raise NotRunningError(f"the VM stopped: QEMU has exited ({error.strerror or error})") from error
        if "error" in response:
            raise QmpError(f"QEMU refused {command}: {response['error'].get('desc', response['error'])}")
        return response["return"]

    async def _send(self, data: bytes, file: int | None) -> None:
        if file is not None:
            # The descriptor goes with the first byte. The buffer has space, as commands are not pipelined.
            sent = socket.send_fds(self._socket, [data], [file])
            data = data[sent:]
        await asyncio.get_running_loop().sock_sendall(self._socket, data)

    async def _read_message(self) -> dict[str, Any]:
        while b"\n" not in self._buffer:
            chunk = await asyncio.get_running_loop().sock_recv(self._socket, _CHUNK)
            if not chunk:
                raise ConnectionResetError(None, "it closed the connection")
            self._buffer += chunk
        line, _, self._buffer = self._buffer.partition(b"\n")
        try:
            message = json.loads(line)
        except ValueError:
            message = None
        if not isinstance(message, dict):
            raise QmpError(f"{self._path} is not a QMP socket: its response is not valid QMP")
        return message

    async def close_when_idle(self) -> None:
        """Close the connection after the last response has arrived, even if its caller was canceled."""
        async with self._lock:
            self.close()

    def close(self) -> None:
        with suppress(OSError):
            self._socket.close()


class SharedMonitor(Monitor):
    """A monitor for a socket that other programs also use.

    Each command gets its own connection, so no other client waits for more than one command.
    """

    @classmethod
    async def connect(cls, path: Path) -> Self:
        monitor = await super().connect(path)
        monitor.close()
        return monitor

    async def execute(
        self, command: str, arguments: Mapping[str, Any] | None = None, *, file: int | None = None
    ) -> Any:
        async with self.session() as connection:
            return await connection.execute(command, arguments, file=file)

    @asynccontextmanager
    async def session(self) -> AsyncIterator[Monitor]:
        connection = await Monitor.connect(self._path)
        try:
            yield connection
        finally:
            await asyncio.shield(connection.close_when_idle())
