"""Pytest configuration for all tests: async tests, Hypothesis profiles and sampling of long tests."""

import asyncio
import gc
import inspect
import logging
import os
import shutil
import signal
from collections.abc import Generator, Iterator
from contextlib import AbstractAsyncContextManager, AsyncExitStack

import pytest
from hypothesis import HealthCheck, settings

from dwcp_runtime.process import logs
from dwcp_runtime.process.event_loop import EventLoop
from tests import markers, sample, skips
from tools.build import NO_BUILD

# Tests never build tools or download packages: the Makefile does both before pytest starts. A test that tries
# fails immediately on every computer, instead of passing only where the caches are warm.
os.environ.update(
    {NO_BUILD: "1", "GOPROXY": "off", "PIP_NO_INDEX": "1", "UV_OFFLINE": "1", "npm_config_offline": "true"}
)

# A test that passes on an idle computer must also pass on a busy one, so Hypothesis has no deadlines. CI
# always tries the same examples, so that a merge depends only on the change. A local run searches for new
# ones.
settings.register_profile(
    "patient",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    derandomize=bool(os.environ.get("CI")),
)
settings.load_profile("patient")
settings.register_profile("brief", settings.get_profile("patient"), max_examples=10)

# A shell starts background jobs with SIGINT ignored, and child processes inherit that. Tests that interrupt a
# child process would then wait forever.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.fixture(autouse=True)
def _restore_umask() -> Iterator[None]:
    """Restore the umask after each test, because a command that runs in-process may restrict it."""
    before = os.umask(0o022)
    os.umask(before)
    yield
    os.umask(before)


@pytest.fixture(autouse=True)
def _restore_runtime_logger() -> Iterator[None]:
    """Restore the runtime's logger after each test, because its settings decide what `caplog` records."""
    log = logging.getLogger(logs.ROOT)
    level, propagate, handlers = log.level, log.propagate, list(log.handlers)
    yield
    log.setLevel(level)
    log.propagate, log.handlers = propagate, handlers


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Exclude the collected modules and tests from garbage collection, which would find no garbage there.

    Many tests call `gc.collect()` to surface unobserved exceptions. Freezing keeps those calls fast.
    """
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


ASYNC_TEST_TIMEOUT_SECONDS = 240.0
"""Far longer than any async test takes, so that only a test that hangs reaches it."""


def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Run an async test under uvloop, as the agents run, inside its async context manager fixtures."""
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

    with asyncio.Runner(loop_factory=EventLoop) as runner:
        runner.run(run_test())
    return True


DEBIAN_PACKAGES = {
    "pg_ctlcluster": "postgresql",
    "redis-cli": "redis-server",
    "libvirtd": "libvirt-daemon-system",
    "virsh": "libvirt-clients",
    "qemu-system-x86_64": "qemu-system-x86",
    "qemu-img": "qemu-utils",
    "qemu-nbd": "qemu-utils",
    "systemd-analyze": "systemd",
    "fusermount": "fuse3",
    "losetup": "mount",
    "mkfs.exfat": "exfatprogs",
    "mount.exfat-fuse": "exfat-fuse",
}
"""The Debian package of each program whose package has a different name."""


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip a test whose `needs` marker names a program that is not installed. The summary lists the skips."""
    needed = {str(program) for mark in item.iter_markers("needs") for program in mark.args}
    if missing := sorted(program for program in needed if shutil.which(program) is None):
        packages = " ".join(DEBIAN_PACKAGES.get(program, program) for program in missing)
        installer = "npm install --global" if missing == ["renovate"] else "apt-get install"
        pytest.skip(f"needs {' and '.join(missing)}: {installer} {packages}")


SKIP_LOG = skips.claim_log()


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Report the skipped tests to `python -m tests.suites`, if it started this run."""
    skipped = {}
    for report in terminalreporter.stats.get("skipped", []):
        _file, _line, reason = report.longrepr
        skipped[report.nodeid] = reason.removeprefix("Skipped: ")
    passed = [report.nodeid for report in terminalreporter.stats.get("passed", [])]
    skips.append(SKIP_LOG, skipped, passed)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option `--sample SECONDS`."""
    parser.addoption(
        "--sample",
        type=float,
        metavar="SECONDS",
        help="run a random sample of the long tests that fits in SECONDS; $SEED selects it",
    )


def pytest_report_header(config: pytest.Config) -> str | None:
    """Report how to reproduce the sample. This also sets the seed that the xdist workers inherit."""
    budget_seconds = config.getoption("--sample")
    return None if budget_seconds is None else f"long tests: {sample.describe(budget_seconds)}"


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """Fail the collection of a module with an invalid marker, even if `-m` deselects the test."""
    report = yield
    errors = []
    for node in report.result:
        for error in filter(None, map(markers.usage_error, node.iter_markers())):
            errors.append(f"{node.nodeid}: invalid marker; {error}")
    if errors:
        return pytest.CollectReport(report.nodeid, "failed", "\n".join(errors), [])
    return report


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Mark the tests that need built tools. With `--sample`, deselect the tests outside the sample."""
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
