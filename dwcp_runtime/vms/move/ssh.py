"""The new host, as the system's `ssh` reaches it: with the keys, names and hosts that people have set up."""

from __future__ import annotations

import asyncio
import random
import shlex
from collections.abc import Sequence
from contextlib import suppress
from typing import Final
from urllib.parse import urlsplit

from dwcp_runtime.process.options import is_loopback
from dwcp_runtime.vms.errors import PermanentError, RetryableError

PROGRAM: Final = "ssh"

_OPTIONS: Final = (
    # Nobody is there to type a password.
    *("-o", "BatchMode=yes", "-o", "ConnectTimeout=20"),
    *("-o", "ServerAliveInterval=15", "-o", "ServerAliveCountMax=4"),
)

_SSH_FAILURE_CODE: Final = 255
"""The exit code where `ssh` itself failed, and not what it ran."""

_MAX_OUTPUT_BYTES: Final = 1 << 20

_WRAPPER_SCRIPT: Final = """\
script=$(head -c "$0")
exec 3<&0 < /dev/null
{ read -r nothing <&3; kill -s KILL 0; } > /dev/null 2>&1 &
exec 3<&-
eval "$script"
"""
"""The end of its standard input is how the host learns that nobody waits any more. `$0` is the size of the
script, which comes before."""

_TUNNEL_PORTS: Final = range(20_000, 32_000)
"""Below those that systems give to connections."""


class Ssh:
    """`target` is what `ssh` takes. An `api` that only this host reaches is brought there, by a port of its
    own, unless the new host has another way: `api_there`."""

    def __init__(self, target: str, api: str, target_api: str | None) -> None:
        self.target = target
        self.api = (target_api or api).rstrip("/")
        """Where the API is reached from there."""
        self._tunnel: Sequence[str] = ()
        url = urlsplit(api)
        if target_api is None and is_loopback(url.hostname or ""):
            port = random.choice(_TUNNEL_PORTS)
            host = f"[{url.hostname}]" if ":" in str(url.hostname) else url.hostname
            local_address = f"{host}:{url.port or (443 if url.scheme == 'https' else 80)}"
            self._tunnel = ("-o", "ExitOnForwardFailure=yes", "-R", f"127.0.0.1:{port}:{local_address}")
            self.api = f"{url.scheme}://127.0.0.1:{port}{url.path.rstrip('/')}"

    async def run(self, script: str, *, with_api: bool = False) -> tuple[int, str]:
        """Its exit code, and what it printed. The script goes by standard input: command lines are seen by
        all. NotNowError where the host can't be reached, or not any more: what was begun
        there may go on."""
        tunnel, content = self._tunnel if with_api else (), script.encode()
        command = shlex.join(["env", "LC_ALL=C", "sh", "-c", _WRAPPER_SCRIPT, str(len(content))])
        try:
            process = await asyncio.create_subprocess_exec(
                *(PROGRAM, *_OPTIONS, *tunnel, "--", self.target, command),
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.STDOUT,
                # Ctrl-C is for this process, which ends the other one.
                start_new_session=True,
            )
        except FileNotFoundError as error:
            raise PermanentError("ssh is not installed (Debian: openssh-client)") from error
        assert process.stdin is not None and process.stdout is not None
        try:
            with suppress(ConnectionError):
                process.stdin.write(content)
                await process.stdin.drain()
            text = ""
            while chunk := await process.stdout.read(_MAX_OUTPUT_BYTES):
                text = (text + chunk.decode(errors="replace"))[-_MAX_OUTPUT_BYTES:]
            await process.wait()
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        if process.returncode == _SSH_FAILURE_CODE:
            last_line = (text.strip().splitlines() or ["no output"])[-1]
            raise RetryableError(f"{shlex.join([PROGRAM, self.target])} failed: {last_line}")
        return process.returncode or 0, text
