"""Fixtures that run `dwcp` in the test process, and a receiver in a background thread."""

from __future__ import annotations

import asyncio
import signal
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from pathlib import Path
from typing import Any

import pytest

from charts_py.contract.processes import commands
from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.transport.get.server import GetServer
from dwcp_runtime.transport.query.server import QueryServer
from tests.fakes.transfer_ends import receiving

Dwcp = Callable[..., tuple[int, list[str], str]]


@pytest.fixture(autouse=True)
def clear_pod_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """Remove the pod's environment variables, in case the tests themselves run in a pod."""
    variables = [value for name, value in vars(commands).items() if name.endswith("_VARIABLE")]
    for variable in ("KUBERNETES_SERVICE_HOST", *variables):
        monkeypatch.delenv(variable, raising=False)


@pytest.fixture
def receiver(tmp_path: Path) -> Iterator[Any]:
    """Run a receiver that serves `tmp_path / "there"` and lets every client read it."""
    started: Future[tuple[Any, Callable[[], object]]] = Future()

    async def serve() -> None:
        async with receiving(tmp_path / "there") as ends:
            get_server = GetServer(ends.directory, on_ended=lambda progress: None)
            ends.receiver.on_get = get_server.serve
            ends.receiver.on_ask = QueryServer(ends.directory, send_many=get_server.send_many).serve
            stop, loop = asyncio.Event(), asyncio.get_running_loop()
            started.set_result((ends, lambda: loop.call_soon_threadsafe(stop.set)))
            await stop.wait()
            await get_server.interrupt()

    thread = threading.Thread(target=lambda: asyncio.run(serve()))
    thread.start()
    ends, stop = started.result(20)
    yield ends
    stop()
    thread.join(20)


@pytest.fixture(autouse=True)
def restore_signal_handlers() -> Iterator[None]:
    """Restore the signal handlers that a command replaces when it runs in the test process."""
    before = {number: signal.getsignal(number) for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)}
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.fixture
def dwcp(receiver: Any, capsys: pytest.CaptureFixture[str]) -> Dwcp:
    """Return a function that runs `dwcp`. In its arguments, `{}` stands for the receiver's address.

    The function returns the exit code, the lines of standard output, and standard error.
    """

    def run(*argv: object) -> tuple[int, list[str], str]:
        code = main(
            [str(argument).format(f"127.0.0.1:{receiver.port}") for argument in argv] + ["--insecure"]
        )
        output = capsys.readouterr()
        return code, output.out.splitlines(), output.err

    return run
