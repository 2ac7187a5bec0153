"""QEMU's machine protocol over its unix socket: commands and their answers, events, and open files."""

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

from dwcp_runtime.vms.errors import AwayError, NotNowError

ANSWER_SECONDS: Final = 60.0
"""A command that waits for a disk may take long; one that takes longer is lost."""

GREETING_SECONDS: Final = 5.0
"""QEMU greets at once. It serves one client at a time and lets the others wait."""

FULL_SECONDS: Final = 0.02
"""From one try to connect to the next where as many wait as there is room for."""

_CHUNK: Final = 65536
_CREDENTIALS: Final = struct.Struct("3i")


class QmpError(NotNowError):
    """QEMU refused a command, or can't be spoken to; the message says why."""


class NotRunningError(QmpError, AwayError):
    """Nobody answers at the socket: the machine is off."""


class Monitor:
    """One connection, which takes commands for a QEMU. They are answered in their order."""

    def __init__(self, connection: socket.socket, path: Path) -> None:
        self._socket = connection
        self._path = path
        self._buffer = b""
        self._turn = asyncio.Lock()
        self._last = 0
        self.version: tuple[int, int, int] = (0, 0, 0)
        self.process = 0
        """The id of QEMU's process; 0 if that can't be known."""

    @classmethod
    async def connect(cls, path: Path) -> Self:
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC)
        connection.setblocking(False)
        qmp = cls(connection, path)
        try:
            await qmp._greet()
        except BaseException:
            connection.close()
            raise
        return qmp

    async def _greet(self) -> None:
        try:
            async with asyncio.timeout(GREETING_SECONDS):
                await self._connect()
                greeting = await self._next()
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
            found = greeting["QMP"]["version"]["qemu"]
            self.version = (found["major"], found["minor"], found["micro"])
        except (KeyError, TypeError) as error:
            raise QmpError(
                f"{self._path} is not a QMP socket; start QEMU with -qmp unix:PATH,server=on,wait=off"
            ) from error
        await self._exchange("qmp_capabilities")

    async def _connect(self) -> None:
        while True:
            with suppress(BlockingIOError):
                self._socket.connect(str(self._path))
                # Who made the socket.
                found = self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
                self.process = _CREDENTIALS.unpack(found)[0]
                return
            await asyncio.sleep(FULL_SECONDS)

    @asynccontextmanager
    async def together(self) -> AsyncIterator[Monitor]:
        """For commands that need one connection: QEMU forgets a file that nobody uses when that ends."""
        yield self

    async def do(
        self, command: str, arguments: Mapping[str, Any] | None = None, *, file: int | None = None
    ) -> Any:
        """Run a command, and hand an open file over with it. What it returns; QmpError if QEMU refuses."""
        # Whoever waits may be cancelled. The answer is read all the same, or the next command would get it.
        return await asyncio.shield(asyncio.ensure_future(self._exchange(command, arguments, file)))

    async def _exchange(
        self, command: str, arguments: Mapping[str, Any] | None = None, file: int | None = None
    ) -> Any:
        self._last += 1
        message: dict[str, Any] = {"execute": command, "id": f"{os.getpid()}-{self._last}"}
        if arguments:
            message["arguments"] = arguments
        try:
            async with self._turn, asyncio.timeout(ANSWER_SECONDS):
                await self._send(json.dumps(message).encode() + b"\n", file)
                # There are events, and answers to whoever used the connection before.
                while (answer := await self._next()).get("id") != message["id"]:
                    pass
        except TimeoutError as error:
            self.close()
            raise QmpError(f"QEMU did not respond to {command} within {ANSWER_SECONDS:.0f} s") from error
        except OSError as error:
            raise NotRunningError(f"the VM stopped: QEMU has exited ({error.strerror or error})") from error
        if "error" in answer:
            raise QmpError(f"QEMU refused {command}: {answer['error'].get('desc', answer['error'])}")
        return answer["return"]

    async def _send(self, data: bytes, file: int | None) -> None:
        if file is not None:
            # A file goes with the first byte. There is room for it: each command waits for its answer.
            sent = socket.send_fds(self._socket, [data], [file])
            data = data[sent:]
        await asyncio.get_running_loop().sock_sendall(self._socket, data)

    async def _next(self) -> dict[str, Any]:
        while b"\n" not in self._buffer:
            chunk = await asyncio.get_running_loop().sock_recv(self._socket, _CHUNK)
            if not chunk:
                raise ConnectionResetError(None, "it closed the connection")
            self._buffer += chunk
        line, _, self._buffer = self._buffer.partition(b"\n")
        try:
            found = json.loads(line)
        except ValueError:
            found = None
        if not isinstance(found, dict):
            raise QmpError(f"{self._path} is not a QMP socket: its response is not valid QMP")
        return found

    async def end(self) -> None:
        """Close it once the last answer is here, also that of a command for which nobody waits any more."""
        async with self._turn:
            self.close()

    def close(self) -> None:
        with suppress(OSError):
            self._socket.close()


class SharedMonitor(Monitor):
    """One that other programs need, too. Each command has a connection of its own, so nobody waits for more
    than one of them."""

    @classmethod
    async def connect(cls, path: Path) -> Self:
        found = await super().connect(path)
        found.close()
        return found

    async def do(
        self, command: str, arguments: Mapping[str, Any] | None = None, *, file: int | None = None
    ) -> Any:
        async with self.together() as one:
            return await one.do(command, arguments, file=file)

    @asynccontextmanager
    async def together(self) -> AsyncIterator[Monitor]:
        one = await Monitor.connect(self._path)
        try:
            yield one
        finally:
            await asyncio.shield(one.end())
