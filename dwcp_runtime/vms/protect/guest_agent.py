"""A client for the QEMU guest agent, which quiesces (freezes) and thaws the guest's file systems.

It connects to the host socket of the agent's port. The commands are specified in
https://www.qemu.org/docs/master/interop/qemu-ga-ref.html.
"""

from __future__ import annotations

import asyncio
import json
import secrets
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.protect.host_resources import print_command, run_if_killed

PORT: Final = "org.qemu.guest_agent.0"

SYNC_TIMEOUT_SECONDS: Final = 2.0
"""A running agent responds immediately."""

FREEZE_TIMEOUT_SECONDS: Final = 5.0
"""The guest must first flush its writes to disk. Some of its programs are already blocked during that
time.
"""

THAW_TIMEOUT_SECONDS: Final = 30.0
"""A guest that was slow to freeze is also slow to thaw."""

FROZEN_BY_OTHERS: Final = "another program has frozen the guest's file systems and may thaw them at any time"

_DELIMITER: Final = b"\xff"
_STATUS: Final = "guest-fsfreeze-status"
_FREEZE: Final = "guest-fsfreeze-freeze"
_THAW: Final = "guest-fsfreeze-thaw"


@asynccontextmanager
async def frozen(path: Path) -> AsyncIterator[str | None]:
    """Freeze the guest's file systems for the duration of the block.

    They are always thawed afterwards, even if this process is killed, unless another program froze them.

    Yields:
        None if the file systems are frozen, or the reason why they are not.
    """
    try:
        async with asyncio.timeout(SYNC_TIMEOUT_SECONDS):
            agent = await _Agent.connect(path)
    except TimeoutError:
        yield "the guest agent does not respond"
        return
    except OSError as error:
        yield f"cannot connect to the guest agent: {error.strerror or error}"
        return
    try:
        # No other program can talk to the agent until this connection closes.
        if reason := await agent.freeze_blocker():
            yield reason
            return
        with run_if_killed(print_command([_encode_command(_THAW)]), output=agent.fd):
            try:
                yield await agent.freeze()
            finally:
                await asyncio.shield(agent.thaw())
    finally:
        agent.close()


async def wait_until_responsive(port: socket.socket) -> None:
    """Wait until the agent responds, however long the guest takes to boot.

    Raises:
        OSError: The socket was closed.
    """
    (await _Agent.connect(port)).close()


class _Agent:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._pending_responses = 0

    @classmethod
    async def connect(cls, port: Path | socket.socket) -> _Agent:
        """Connect and synchronize with the agent. Raises OSError.

        This blocks for as long as the agent does not respond or another program is connected.
        """
        if isinstance(port, Path):
            reader, writer = await asyncio.open_unix_connection(str(port))
        else:
            reader, writer = await asyncio.open_unix_connection(sock=port)
        try:
            # The delimiter discards partial messages of a previous client, in both directions.
            sync_id = secrets.randbelow(1 << 30)
            writer.write(_DELIMITER + _encode_command("guest-sync-delimited", id=sync_id).encode() + b"\n")
            while json.loads(await _read_after_delimiter(reader)).get("return") != sync_id:
                pass
        except BaseException:
            writer.close()
            raise
        return cls(reader, writer)

    @property
    def fd(self) -> int:
        fd: int = self._writer.get_extra_info("socket").fileno()
        return fd

    async def freeze_blocker(self) -> str | None:
        """Return the reason why the guest must be neither frozen nor thawed, or None."""
        try:
            async with asyncio.timeout(SYNC_TIMEOUT_SECONDS):
                response = await self._execute(_STATUS)
        except (TimeoutError, OSError):
            return "the guest agent did not report whether the file systems are frozen"
        if "error" in response:
            return _error_message(response)
        return None if response.get("return") == "thawed" else FROZEN_BY_OTHERS

    async def freeze(self) -> str | None:
        """Freeze the file systems. Return None on success, or the reason for the failure."""
        try:
            async with asyncio.timeout(FREEZE_TIMEOUT_SECONDS):
                response = await self._execute(_FREEZE)
        except TimeoutError:
            return f"the guest did not freeze its file systems within {FREEZE_TIMEOUT_SECONDS:.0f} s"
        except OSError as error:
            return f"lost the connection to the guest agent: {error.strerror or error}"
        if "error" in response:
            return _error_message(response)
        return None if response.get("return") else "the guest has no file system that can be frozen"

    async def thaw(self) -> None:
        """Thaw the file systems. Raises RetryableError if the agent does not confirm it."""
        try:
            async with asyncio.timeout(THAW_TIMEOUT_SECONDS):
                await self._execute(_THAW)
        except (TimeoutError, OSError) as error:
            raise RetryableError(
                "the guest agent did not confirm that it thawed the file systems; check that the VM still "
                "works"
            ) from error

    async def _execute(self, command: str) -> dict[str, Any]:
        """Send a command and return its response, skipping the responses to commands that timed out."""
        self._writer.write(_encode_command(command).encode() + b"\n")
        self._pending_responses += 1
        response: dict[str, Any] = {}
        while self._pending_responses:
            line = await self._reader.readline()
            if not line:
                raise _closed_error()
            response = json.loads(line)
            self._pending_responses -= 1
        return response

    def close(self) -> None:
        self._writer.close()


async def _read_after_delimiter(reader: asyncio.StreamReader) -> bytes:
    try:
        await reader.readuntil(_DELIMITER)
    except asyncio.IncompleteReadError:
        raise _closed_error() from None
    if not (line := await reader.readline()):
        raise _closed_error()
    return line


def _error_message(response: dict[str, Any]) -> str:
    return f"the guest agent returned an error: {response['error'].get('desc', response['error'])}"


def _closed_error() -> OSError:
    return ConnectionResetError(None, "it closed the connection")


def _encode_command(command: str, **arguments: Any) -> str:
    return json.dumps({"execute": command} | ({"arguments": arguments} if arguments else {}))
