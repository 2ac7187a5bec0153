import asyncio
import os
import threading
from unittest.mock import Mock

import pytest

from dwcp_runtime.transport.file_version import NOTHING
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.send.pipe_source import PIPE_BLOCK, PipeSource
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import StoreFlags
from tests.fakes.transfer_ends import random_bytes
from tests.harness.wait import until


def pipe_sender(ends, source, name="dump", **options):
    request = SendRequest(
        source=lambda: source,
        name=name,
        peer="test",
        retry_timeout=5.0,
        streams=(1, 2),
        block_size=PIPE_BLOCK,
        store_flags=StoreFlags.UNKNOWN_SIZE,
        needs=Capability.PUT,
        **options,
    )
    return Sender(request, dial=ends.dial)


def write(pipe, *parts):
    with os.fdopen(pipe, "wb") as file:
        for part in parts:
            file.write(part)


async def send_through_pipe(ends, *parts, **options):
    """Write `parts` to a pipe from a thread, send the pipe, and return the final progress."""
    read_end, write_end = os.pipe()
    threading.Thread(target=write, args=(write_end, *parts)).start()
    done = await pipe_sender(ends, PipeSource(read_end, **options)).run()
    os.close(read_end)
    return done


@pytest.mark.parametrize("size", [0, 1, PIPE_BLOCK, 2 * PIPE_BLOCK + 17])
async def test_piped_data_is_stored_with_its_exact_length(ends, size):
    content = random_bytes(size)
    done = await send_through_pipe(ends, content)
    assert (done.state, done.error) == (State.DONE, None)
    assert ends.received_files() == {"dump": content}
    assert ends.ended[0].size == size


@pytest.mark.slow
async def test_piped_zeros_become_holes_and_a_reconnect_loses_no_data(tmp_path, ends):
    content = random_bytes(3 * PIPE_BLOCK) + bytes(8 * PIPE_BLOCK) + b"end"
    read_end, write_end = os.pipe()
    sending = asyncio.ensure_future(pipe_sender(ends, PipeSource(read_end)).run())
    await asyncio.to_thread(os.write, write_end, content[:65536])
    await until(lambda: bool(ends.receiver._running))
    ends.close_control_connections()
    writing = threading.Thread(target=write, args=(write_end, content[65536:]))
    writing.start()
    done = await sending
    os.close(read_end)
    assert (done.state, done.error) == (State.DONE, None)
    assert ends.received_files() == {"dump": content}
    assert (tmp_path / "there/dump").stat().st_blocks * 512 < 5 * PIPE_BLOCK


async def test_failed_pipe_command_keeps_the_existing_file(tmp_path, ends):
    failed = Mock(side_effect=DwcpError(ErrorCode.SOURCE_CHANGED, "the command failed"))
    (tmp_path / "there/dump").write_bytes(b"yesterday")
    ended = await send_through_pipe(ends, b"half of it", check_end=failed)
    assert (ended.state, ended.code) == (State.FAILED, "source-changed")
    assert ends.received_files() == {"dump": b"yesterday"}


async def test_piped_data_that_the_receiver_has_is_sent_as_references(tmp_path, ends):
    content = random_bytes(2 * PIPE_BLOCK)
    (tmp_path / "there/dump").write_bytes(content)
    await until(lambda: bool(ends.receiver._images.inventory and ends.receiver._images.inventory.pages))
    done = await send_through_pipe(ends, content, b"new")
    assert ends.received_files() == {"dump": content + b"new"}
    assert done.wire < 100_000
    assert done.elapsed < 10


async def test_pipe_keeps_a_file_that_appears_during_the_transfer_and_leaves_no_stage(ends):
    read_end, write_end = os.pipe()
    sender = pipe_sender(ends, PipeSource(read_end), source_name="-", replaces=NOTHING)
    sending = asyncio.ensure_future(sender.run())
    await asyncio.to_thread(os.write, write_end, bytes(PIPE_BLOCK))
    await until(lambda: sender.progress().durable)
    (ends.directory / "dump").write_bytes(b"complete")
    os.close(write_end)
    assert (await sending).code == "precondition"
    os.close(read_end)
    assert ends.received_files() == {"dump": b"complete"}
    assert list(ends.directory.rglob("*.part")) == []
