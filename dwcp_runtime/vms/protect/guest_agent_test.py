import asyncio
import json
import subprocess
import sys
from contextlib import asynccontextmanager, suppress

import pytest

from dwcp_runtime.vms.protect.guest_agent import FROZEN_BY_OTHERS, frozen


class Guest:
    """Speaks as QEMU's agent does: it refuses to freeze what is frozen."""

    def __init__(self, *, frozen=False):
        self.frozen = frozen
        self.is_left_alone = asyncio.Event()

    @asynccontextmanager
    async def served(self, path):
        async with await asyncio.start_unix_server(self._serve, path):
            yield

    async def _serve(self, reader, writer):
        with suppress(ConnectionError):
            while line := await reader.readline():
                asked = json.loads(line.lstrip(b"\xff"))
                sync = b"\xff" if asked["execute"] == "guest-sync-delimited" else b""
                writer.write(sync + json.dumps(self._answer(asked)).encode() + b"\n")
        self.is_left_alone.set()

    def _answer(self, asked):
        match asked["execute"]:
            case "guest-sync-delimited":
                return {"return": asked["arguments"]["id"]}
            case "guest-fsfreeze-status":
                return {"return": "frozen" if self.frozen else "thawed"}
            case "guest-fsfreeze-freeze":
                if self.frozen:
                    return {"error": {"desc": "the agent is in frozen state"}}
                self.frozen = True
            case "guest-fsfreeze-thaw":
                self.frozen = False
        return {"return": 1}


async def test_a_guest_is_frozen_during_the_block_and_thawed_after_it(tmp_path):
    guest = Guest()
    async with guest.served(tmp_path / "agent"):
        async with frozen(tmp_path / "agent") as why:
            assert why is None
            assert guest.frozen
        assert not guest.frozen


async def test_a_guest_that_others_have_frozen_stays_frozen(tmp_path):
    guest = Guest(frozen=True)
    async with guest.served(tmp_path / "agent"):
        async with frozen(tmp_path / "agent") as why:
            assert why == FROZEN_BY_OTHERS
        assert guest.frozen


DIES = """
import asyncio, os, pathlib, signal, sys
from dwcp_runtime.vms.protect.guest_agent import frozen
async def main():
    async with frozen(pathlib.Path(sys.argv[1])) as why:
        os.kill(os.getpid(), signal.SIGKILL)
asyncio.run(main())
"""


@pytest.mark.parametrize("by_others", [False, True])
async def test_what_a_killed_process_has_frozen_is_thawed_and_nothing_else(tmp_path, by_others):
    guest = Guest(frozen=by_others)
    async with guest.served(tmp_path / "agent"):
        command = [sys.executable, "-c", DIES, tmp_path / "agent"]
        await asyncio.to_thread(subprocess.run, command)
        # Whoever carries out its will has the same connection.
        await asyncio.wait_for(guest.is_left_alone.wait(), 10)
        assert guest.frozen == by_others


@pytest.mark.parametrize("said", [b"", b"\xff"])
async def test_an_agent_that_goes_away_before_it_answers_leaves_the_guest_as_it_is(tmp_path, said):
    async def go(reader, writer):
        await reader.readline()
        writer.write(said)
        writer.close()

    server = await asyncio.start_unix_server(go, tmp_path / "agent")
    async with server, frozen(tmp_path / "agent") as why:
        assert why == "cannot connect to the guest agent: it closed the connection"
