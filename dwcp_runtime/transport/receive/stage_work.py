"""Track the background work on a stage, and the error that stops its transfer."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from concurrent.futures import Executor
from typing import Any

from dwcp_runtime.process.shield import shield
from dwcp_runtime.transport.connection.in_thread import discard_exception, in_thread
from dwcp_runtime.transport.wire.errors import DwcpError


class StageWork:
    """The threads and tasks that are using a stage.

    They continue if their caller is cancelled, so the stage's files must stay open until `wait_idle` returns.
    """

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._running: set[asyncio.Future[Any]] = set()
        self._stop: asyncio.Future[None] = self._loop.create_future()

    async def run[T](self, work: Callable[..., T], *arguments: Any, threads: Executor | None = None) -> T:
        """Run `work(*arguments)` in `threads`, or in the loop's default executor, and return its result."""
        if threads is None:
            running = self._loop.run_in_executor(None, work, *arguments)
        else:
            running = in_thread(threads, work, *arguments)
        self._running.add(running)
        running.add_done_callback(self._on_done)
        return await shield(running)

    def _on_done(self, running: asyncio.Future[Any]) -> None:
        self._running.discard(running)
        discard_exception(running)

    def start_task[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = self._loop.create_task(work)
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        return task

    async def wait_idle(self) -> None:
        while self._running:
            await asyncio.wait(self._running)

    def stop(self, error: DwcpError) -> None:
        """Fail the transfer with `error`, unless it is already stopping. Running work is not interrupted."""
        if not self.stopped:
            self._stop.set_exception(error)
            # The transfer may be ending anyway, in which case nothing awaits this future.
            discard_exception(self._stop)

    @property
    def stopped(self) -> bool:
        """Whether the transfer is stopping. Safe to read from any thread."""
        return self._stop.done()

    def raise_if_stopped(self) -> None:
        """Raise the error that is stopping the transfer, if any. Safe to call from any thread."""
        if self.stopped:
            self._stop.result()

    async def wait_stopped(self) -> None:
        """Wait until `stop` is called, and raise its error."""
        await shield(self._stop)
