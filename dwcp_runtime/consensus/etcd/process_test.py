import asyncio
import logging
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from dwcp_runtime.consensus.etcd import process as process_module
from dwcp_runtime.consensus.etcd.process import parse_line, start_etcd
from tests.harness.wait import until

ROOT = Path(__file__).parents[3]
SLEEPS = [sys.executable, "-c", "import time; time.sleep(600)"]
IGNORES_SIGTERM = [
    sys.executable,
    "-c",
    "import signal, sys, time; signal.signal(15, signal.SIG_IGN); open(sys.argv[1], 'w'); time.sleep(600)",
]
PANICS = [sys.executable, "-c", "import sys; print('panic: no', file=sys.stderr); sys.exit(3)"]


def is_alive(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] not in "ZX"
    except OSError:
        return False


async def test_stop_sends_sigterm_and_removes_the_pid_file(tmp_path):
    process = await start_etcd(SLEEPS, pid_file=tmp_path / "pid")
    assert (tmp_path / "pid").read_text().split()[0] == str(process.pid)
    assert await process.stop() == -signal.SIGTERM
    assert not (tmp_path / "pid").exists()


async def test_process_that_ignores_sigterm_is_killed(tmp_path):
    process = await start_etcd([*IGNORES_SIGTERM, str(tmp_path / "ready")], pid_file=tmp_path / "pid")
    await until((tmp_path / "ready").exists)
    assert await process.stop(seconds=0.2) == -signal.SIGKILL


async def test_exit_is_detected_when_other_code_reaps_the_process(tmp_path, monkeypatch):
    monkeypatch.setattr(process_module, "REAP_CHECK_INTERVAL_SECONDS", 0.05)
    process = await start_etcd(SLEEPS, pid_file=tmp_path / "pid")
    waiting = asyncio.ensure_future(process.wait())
    os.kill(process.pid, signal.SIGKILL)
    os.waitpid(process.pid, 0)
    assert await asyncio.wait_for(waiting, 10) == process_module.EXIT_CODE_LOST
    assert not process.running
    assert await process.stop() == process_module.EXIT_CODE_LOST


async def test_last_logged_error_is_recorded(tmp_path):
    process = await start_etcd(PANICS, pid_file=tmp_path / "pid")
    assert await process.wait() == 3
    assert process.last_error == "panic: no"


def test_process_dies_when_its_agent_is_killed(tmp_path):
    program = (
        "import asyncio, pathlib, sys, time\n"
        "from dwcp_runtime.consensus.etcd.process import start_etcd\n"
        "async def work():\n"
        "    process = await start_etcd(sys.argv[2:], pid_file=pathlib.Path(sys.argv[1]))\n"
        "    print(process.pid, flush=True)\n"
        "    await asyncio.sleep(600)\n"
        "asyncio.run(work())\n"
    )
    agent = subprocess.Popen(
        [sys.executable, "-c", program, str(tmp_path / "pid"), *SLEEPS],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE,
        text=True,
    )
    pid = int(agent.stdout.readline())
    assert is_alive(pid)
    agent.kill()
    agent.communicate()
    deadline = time.monotonic() + 20
    while is_alive(pid):
        assert time.monotonic() < deadline
        time.sleep(0.02)


def test_parse_line_preserves_level_and_fields():
    line = b'{"level":"warn","ts":"x","caller":"y","msg":"slow","took":"1s"}\n'
    assert parse_line(line) == (logging.WARNING, "slow", {"took": "1s"})
    assert parse_line(b"panic: x\n") == (logging.ERROR, "panic: x", {})
    assert parse_line(b"[1]\n")[0] == logging.ERROR
