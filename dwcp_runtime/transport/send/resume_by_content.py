"""Resume a transfer by content: a block at the receiver is reused only if its digest matches the source."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from concurrent.futures import Executor
from threading import Event

from dwcp_runtime.encoding.block_digest import digest, zero_digest
from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.encoding.pages import is_zero
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.connections import ControlConnection
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Have


async def compare_existing_blocks(
    control: ControlConnection, have: int, *, file: FileState, source: BlockSource, threads: Executor
) -> bool:
    """Receive the digests of the `have` blocks that the receiver has, and mark the matching blocks as
    durable.

    Return whether the receiver has outdated content for any block.

    Raises:
        DwcpError: The connection failed, the receiver's report is invalid, or the source cannot be read.
    """
    count = file.schedule.count
    if have > count:
        raise DwcpError(ErrorCode.MALFORMED, "the receiver reported more blocks than the file has")
    present = bytearray(count)
    outdated = False
    stopped = Event()
    try:
        while have > 0:
            frame = await control.next()
            if not isinstance(frame, Have):
                continue
            entries = [entry for entry in frame.entries if entry[0] < count]
            unread = [index for index, _ in entries if file.digest(index) is None]
            reading = asyncio.get_running_loop().run_in_executor(
                threads, _digests, unread, file, source, stopped
            )
            for index, block_digest in await control.with_pings(reading):
                file.set_digest(index, block_digest)
            for index, block_digest in entries:
                if file.digest(index) != block_digest:
                    outdated = True
                else:
                    present[index] = 1
                    new_bytes = file.confirm((index, 1))
                    # A block that an earlier session of this run sent does not count as resumed.
                    file.resumed += 0 if file.schedule.was_sent(index) else new_bytes
            have -= len(frame.entries)
    finally:
        stopped.set()
    file.requeue_missing(present)
    return outdated


def _digests(
    indices: Iterable[int], file: FileState, source: BlockSource, stopped: Event
) -> list[tuple[int, bytes]]:
    buffer = page_buffer(file.block_size)
    digests: list[tuple[int, bytes]] = []
    for index in indices:
        if stopped.is_set():
            # The session cannot end until this thread does, and there may be gigabytes left to read.
            break
        offset, length = index * file.block_size, file.length(index)
        if source.is_hole(offset, length):
            digests.append((index, zero_digest(length)))
            continue
        content = buffer[:length]
        source.read(offset, content)
        # A device has no holes, but is often mostly zeros.
        digests.append((index, zero_digest(length) if is_zero(content) else digest(content)))
    return digests
