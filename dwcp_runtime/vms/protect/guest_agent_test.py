import asyncio
import json
import subprocess
import sys
from contextlib import asynccontextmanager, suppress

import pytest

from dwcp_runtime.vms.protect.guest_agent import FROZEN_BY_OTHERS, frozen


class FakeGuestAgent:
    """Behaves like the QEMU guest agent, which refuses to freeze a guest that is already frozen."""

    def __init__(self, *, frozen=False):
        self.frozen = frozen
        self.disconnected = asyncio.Event()

    @asynccontextmanager
    async def serving(self, path):
        async with await asyncio.start_unix_server(self._serve, path):
            yield

    async def _serve(self, reader, writer):
        with suppress(ConnectionError):
            while line := await reader.readline():
                request = json.loads(line.lstrip(b"\xff"))
                sync = b"\xff" if request["execute"] == "guest-sync-delimited" else b""
                writer.write(sync + json.dumps(self._respond(request)).encode() + b"\n")
        self.disconnected.set()

    def _respond(self, request):
        match request["execute"]:
            case "guest-sync-delimited":
                return {"return": request["arguments"]["id"]}
            case "guest-fsfreeze-status":
                return {"return": "frozen" if self.frozen else "thawed"}
            case "guest-fsfreeze-freeze":
                if self.frozen:
                    return {"error": {"desc": "the agent is in frozen state"}}
                self.frozen = True
            case "guest-fsfreeze-thaw":
                self.frozen = False
        return {"return": 1}


async def test_guest_is_frozen_inside_block_and_thawed_afterwards(tmp_path):
    guest = FakeGuestAgent()
    async with guest.serving(tmp_path / "agent"):
        async with frozen(tmp_path / "agent") as reason:
            assert reason is None
            assert guest.frozen
        assert not guest.frozen


async def test_guest_frozen_by_another_program_is_not_thawed(tmp_path):
    guest = FakeGuestAgent(frozen=True)
    async with guest.serving(tmp_path / "agent"):
        async with frozen(tmp_path / "agent") as reason:
            assert reason == FROZEN_BY_OTHERS
        assert guest.frozen


KILLED_SCRIPT = """
import asyncio, os, pathlib, signal, sys
from dwcp_runtime.vms.protect.guest_agent import frozen
async def main():
    async with frozen(pathlib.Path(sys.argv[1])) as why:
        os.kill(os.getpid(), signal.SIGKILL)
asyncio.run(main())
"""


@pytest.mark.parametrize("by_others", [False, True])
async def test_killed_process_thaws_guest_only_if_it_froze_it(tmp_path, by_others):
    guest = FakeGuestAgent(frozen=by_others)
    async with guest.serving(tmp_path / "agent"):
        command = [sys.executable, "-c", KILLED_SCRIPT, tmp_path / "agent"]
        await asyncio.to_thread(subprocess.run, command)
        # The cleanup process inherits the connection, so it closes only after the cleanup.
        await asyncio.wait_for(guest.disconnected.wait(), 10)
        assert guest.frozen == by_others


@pytest.mark.parametrize("partial_response", [b"", b"\xff"])
async def test_agent_that_disconnects_before_responding_is_reported_as_reason(tmp_path, partial_response):
    async def disconnect(reader, writer):
        await reader.readline()
        writer.write(partial_response)
        writer.close()

    server = await asyncio.start_unix_server(disconnect, tmp_path / "agent")
    async with server, frozen(tmp_path / "agent") as reason:
        assert reason == "cannot connect to the guest agent: it closed the connection"
