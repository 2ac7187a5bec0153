"""Compute independent results in forked worker processes, with the outcome of a plain loop.

`ProcessPoolExecutor` does not suit this job. One killed worker fails all pending work, and each task's input
must be picklable. Here, the parent process computes too, and redoes the items of a failed worker.
"""

from __future__ import annotations

import atexit
import contextlib
import io
import os
import pickle
import signal
import warnings
from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from types import FrameType
from typing import TYPE_CHECKING, Any, Final, NoReturn

from charts_py.contract.program import cpus, memory

if TYPE_CHECKING:
    from multiprocessing.connection import Connection


_ITEMS_IN_FLIGHT: Final = 3
"""A worker has enough work until the parent, which assigns items only between its own, returns."""
_BYTES_PER_PROCESS: Final = 512 << 20
"""The memory of a process and its Node.js. A container may have many CPUs but little memory."""
_STOP_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM)


def process_count(items: int, *, min_items_each: int) -> int:
    """Return how many processes to use if each one must get `min_items_each` items to pay for its start."""
    count = items // min_items_each
    if count < 2:
        return 1
    memory_limit = memory.limit()
    if memory_limit is not None:
        count = min(count, memory_limit // _BYTES_PER_PROCESS)
    return max(1, min(count, cpus.available()))


def parallel_map[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], *, processes: int
) -> Generator[Result]:
    """Yield `function(item)` for each item, in order. Close the generator if you do not exhaust it.

    This process is one of the `processes`, and always computes the first item. The others inherit `function`,
    `items` and all other state, so only their results must be picklable. For the other items, `function` must
    not print, change an earlier result, have effects that the caller needs, or use a Node.js process or a
    thread that the caller started.

    If a worker fails or dies, this process computes its items. An error is therefore raised here, for the
    first item that has one, with its usual traceback.
    """
    if processes < 2:
        yield from map(function, items)
        return
    from multiprocessing.connection import wait  # Small inputs do not wait for this import.

    unassigned = deque(range(len(items)))
    results: dict[int, Result] = {}
    with _workers(lambda index: function(items[index]), processes - 1) as workers:
        for index, item in enumerate(items):
            while index not in results:
                if unassigned and unassigned[0] == index:
                    unassigned.popleft()
                _assign(unassigned, workers)
                if not any(index in worker.assigned for worker in workers):
                    results[index] = function(item)
                elif unassigned:
                    _compute_ahead(lambda later: function(items[later]), unassigned, results)
                else:
                    wait([worker.connection for worker in workers if worker.assigned])
                for worker in workers:
                    results.update(worker.receive())
            yield results.pop(index)


def _compute_ahead(compute: Callable[[int], Any], unassigned: deque[int], results: dict[int, Any]) -> None:
    index = unassigned.popleft()
    try:
        results[index] = compute(index)
    except Exception:  # An earlier item may fail too. This one is computed again when its turn comes.
        unassigned.clear()


def _assign(unassigned: deque[int], workers: Sequence[_Worker]) -> None:
    # The last items are not queued, so that all processes finish at about the same time.
    limit = min(_ITEMS_IN_FLIGHT, 1 + len(unassigned) // (len(workers) + 1))
    for depth in range(limit):
        for worker in workers:
            if unassigned and len(worker.assigned) == depth and not worker.connection.closed:
                worker.request(unassigned.popleft())


class _Worker:
    """The parent's view of a worker process."""

    def __init__(self, pid: int, connection: Connection) -> None:
        self.pid, self.connection = pid, connection
        self.assigned: deque[int] = deque()
        """The indexes of the items whose results are outstanding."""
        self._message = io.BytesIO()
        self._unpickler = pickle.Unpickler(self._message)

    def request(self, index: int) -> None:
        self.assigned.append(index)
        with contextlib.suppress(OSError):  # `receive` notices that the worker has exited.
            self.connection.send(index)

    def receive(self) -> Iterator[tuple[int, Any]]:
        """Yield the results that have arrived. If the worker has exited, its items are given up."""
        while self.assigned:
            try:
                if not self.connection.poll():
                    return
                message = self.connection.recv_bytes()
            except (EOFError, OSError):
                self.assigned.clear()
                self.connection.close()
                return
            self._message.seek(0)
            self._message.write(message)
            self._message.seek(0)
            yield self.assigned.popleft(), self._unpickler.load()


@contextlib.contextmanager
def _workers(compute: Callable[[int], object], count: int) -> Iterator[list[_Worker]]:
    """Start up to `count` workers, and stop them when the block exits."""
    from multiprocessing.connection import Pipe

    workers: list[_Worker] = []
    try:
        # At the limit of processes or open files, fewer workers do the work.
        with contextlib.suppress(OSError), _stop_signals_deferred(), warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # The workers use no inherited thread.
            for _ in range(count):
                parent_end, worker_end = Pipe()
                pid = os.fork()
                if pid == 0:
                    _run_worker(compute, worker_end, [parent_end, *(other.connection for other in workers)])
                workers.append(_Worker(pid, parent_end))
                worker_end.close()
        yield workers
    finally:
        for worker in workers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(worker.pid, signal.SIGTERM)
            worker.connection.close()
        for worker in workers:
            with contextlib.suppress(ChildProcessError):  # The caller's parent may have ignored SIGCHLD.
                os.waitpid(worker.pid, 0)


@contextlib.contextmanager
def _stop_signals_deferred() -> Iterator[None]:
    """Defer Ctrl-C and SIGTERM, so that a new worker never runs the handlers of its parent."""
    previous_mask = signal.pthread_sigmask(signal.SIG_BLOCK, _STOP_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous_mask)


def _run_worker(
    compute: Callable[[int], object], connection: Connection, inherited: Sequence[Connection]
) -> NoReturn:
    """Serve until an item fails, SIGTERM arrives, or the parent's end closes, as it does on `kill -9`."""
    is_stopping = False

    def stop(signum: int, frame: FrameType | None) -> None:
        if not is_stopping:
            raise KeyboardInterrupt

    try:
        atexit._clear()  # The worker runs only its own handlers, such as the one that stops its Node.js.
        for parent_end in inherited:
            parent_end.close()
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # The parent decides what Ctrl-C does.
        signal.signal(signal.SIGTERM, stop)
        # A terminal's Ctrl-C also kills Node.js. The parent reports that, and any other error, once.
        os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, _STOP_SIGNALS)
        _serve(compute, connection)
    finally:
        is_stopping = True
        atexit._run_exitfuncs()
        os._exit(0)


def _serve(compute: Callable[[int], object], connection: Connection) -> NoReturn:
    message = io.BytesIO()
    # One pickler for all results sends an object that they share only once, and keeps it shared.
    pickler = pickle.Pickler(message, pickle.HIGHEST_PROTOCOL)
    # A thread sends the results, so that the next item starts while the parent is busy with its own.
    sender = ThreadPoolExecutor(max_workers=1)
    while True:
        pickler.dump(compute(connection.recv()))
        sender.submit(connection.send_bytes, message.getvalue())
        message.seek(0)
        message.truncate()
