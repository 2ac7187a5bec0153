"""How tests run: coroutines, those over properties, and samples of those that take long."""

import asyncio
import gc
import inspect
import os
import shutil
import signal
from collections.abc import Iterator
from contextlib import AbstractAsyncContextManager, AsyncExitStack

import pytest
import uvloop
from hypothesis import HealthCheck, settings

from tests import sample
from tools.build import NO_BUILD

# No test builds a tool or downloads a package: the Makefile does both before pytest starts. A test that tries
# fails at once, on every machine, instead of passing only where the caches are warm.
os.environ.update(
    {NO_BUILD: "1", "GOPROXY": "off", "PIP_NO_INDEX": "1", "UV_OFFLINE": "1", "npm_config_offline": "true"}
)

# A test that passes on an idle machine must pass on a busy one: no example is failed for the time it took.
# CI tries the same examples every time, so that a merge depends on nothing but the change; a run by hand
# looks for new ones.
settings.register_profile(
    "patient",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    derandomize=bool(os.environ.get("CI")),
)
settings.load_profile("patient")
settings.register_profile("brief", settings.get_profile("patient"), max_examples=10)

# A shell gives its background jobs an ignored SIGINT, which processes hand down: tests that interrupt one of
# their own would wait for ever.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.fixture(autouse=True)
def _restore_umask() -> Iterator[None]:
    """A command that runs inside of a test may close its files to others; those of later tests stay open."""
    before = os.umask(0o022)
    os.umask(before)
    yield
    os.umask(before)


def pytest_collection_finish() -> None:
    """What all tests share is no garbage. Many ask for a collection, to find failures that nobody saw: it
    need not look through all modules and tests each time."""
    gc.collect()
    gc.freeze()


ASYNC_TEST_TIMEOUT_SECONDS = 240.0
"""Far more than a test takes that is a coroutine: one that hangs shall fail."""


def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Run a test that is a coroutine under the event loop of agents, within the contexts of its fixtures."""
    test = pyfuncitem.obj
    if not inspect.iscoroutinefunction(test):
        return None

    async def run_test() -> None:
        async with asyncio.timeout(ASYNC_TEST_TIMEOUT_SECONDS), AsyncExitStack() as stack:
            arguments = {name: pyfuncitem.funcargs[name] for name in inspect.signature(test).parameters}
            for name, value in arguments.items():
                if isinstance(value, AbstractAsyncContextManager):
                    arguments[name] = await stack.enter_async_context(value)
            await test(**arguments)

    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        runner.run(run_test())
    return True


DEBIAN_PACKAGES = {"qemu-img": "qemu-utils", "qemu-nbd": "qemu-utils", "systemd-analyze": "systemd"}
"""Debian's, of programs that are called otherwise."""


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Leave out what compares us with a program that isn't here. pytest names it at the end."""
    needed = {str(program) for mark in item.iter_markers("needs") for program in mark.args}
    if missing := sorted(program for program in needed if shutil.which(program) is None):
        packages = " ".join(DEBIAN_PACKAGES.get(program, program) for program in missing)
        pytest.skip(f"needs {' and '.join(missing)}: apt-get install {packages}")


def pytest_addoption(parser: pytest.Parser) -> None:
    """`--sample SECONDS`."""
    parser.addoption(
        "--sample",
        type=float,
        metavar="SECONDS",
        help="run a random sample of the long tests that fits in SECONDS; $SEED selects it",
    )


def pytest_report_header(config: pytest.Config) -> str | None:
    """How to draw a sample again. Workers, which draw each on their own, have the seed from here."""
    budget_seconds = config.getoption("--sample")
    return None if budget_seconds is None else f"long tests: {sample.describe(budget_seconds)}"


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Mark what needs built tools, and leave what was drawn."""
    for item in items:
        if "tools" in getattr(item, "fixturenames", ()):
            item.add_marker("tools")
    budget_seconds = config.getoption("--sample")
    if budget_seconds is None:
        return
    long_marks = {item.nodeid: item.get_closest_marker("long") for item in items}
    seconds = {name: mark.kwargs["seconds"] for name, mark in long_marks.items() if mark}
    selected = set(sample.draw(seconds, budget_seconds, sample.seed()))
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid not in selected])
    items[:] = [item for item in items if item.nodeid in selected]
