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
from dwcp_runtime.vms.errors import NeverError, NotNowError

PROGRAM: Final = "ssh"

_OPTIONS: Final = (
    # Nobody is there to type a password.
    *("-o", "BatchMode=yes", "-o", "ConnectTimeout=20"),
    *("-o", "ServerAliveInterval=15", "-o", "ServerAliveCountMax=4"),
)

_OWN_FAILURE: Final = 255
"""The exit code where `ssh` itself failed, and not what it ran."""

_KEPT_BYTES: Final = 1 << 20

_RUN: Final = """\
script=$(head -c "$0")
exec 3<&0 < /dev/null
{ read -r nothing <&3; kill -s KILL 0; } > /dev/null 2>&1 &
exec 3<&-
eval "$script"
"""
"""The end of its standard input is how the host learns that nobody waits any more. `$0` is the size of the
script, which comes before."""

_PORTS: Final = range(20_000, 32_000)
"""Below those that systems give to connections."""


class Ssh:
    """`target` is what `ssh` takes. An `api` that only this host reaches is brought there, by a port of its
    own, unless the new host has another way: `api_there`."""

    def __init__(self, target: str, api: str, api_there: str | None) -> None:
        self.target = target
        self.api = (api_there or api).rstrip("/")
        """Where the API is reached from there."""
        self._tunnel: Sequence[str] = ()
        found = urlsplit(api)
        if api_there is None and is_loopback(found.hostname or ""):
            port = random.choice(_PORTS)
            host = f"[{found.hostname}]" if ":" in str(found.hostname) else found.hostname
            here = f"{host}:{found.port or (443 if found.scheme == 'https' else 80)}"
            self._tunnel = ("-o", "ExitOnForwardFailure=yes", "-R", f"127.0.0.1:{port}:{here}")
            self.api = f"{found.scheme}://127.0.0.1:{port}{found.path.rstrip('/')}"

    async def run(self, script: str, *, with_api: bool = False) -> tuple[int, str]:
        """Its exit code, and what it printed. The script goes by standard input: command lines are seen by
        all. NotNowError where the host can't be reached, or not any more: what was begun
        there may go on."""
        tunnel, content = self._tunnel if with_api else (), script.encode()
        command = shlex.join(["env", "LC_ALL=C", "sh", "-c", _RUN, str(len(content))])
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
            raise NeverError("ssh is not installed (Debian: openssh-client)") from error
        assert process.stdin is not None and process.stdout is not None
        try:
            with suppress(ConnectionError):
                process.stdin.write(content)
                await process.stdin.drain()
            text = ""
            while more := await process.stdout.read(_KEPT_BYTES):
                text = (text + more.decode(errors="replace"))[-_KEPT_BYTES:]
            await process.wait()
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        if process.returncode == _OWN_FAILURE:
            last = (text.strip().splitlines() or ["no output"])[-1]
            raise NotNowError(f"{shlex.join([PROGRAM, self.target])} failed: {last}")
        return process.returncode or 0, text
