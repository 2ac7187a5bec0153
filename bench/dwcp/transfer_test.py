import shlex
import sys
from pathlib import Path

from bench.dwcp.transfer import Task, Tool, Transfer, run
from bench.dwcp.wan_link import LOOPBACK

_IDLE_SERVER = "{python} -c 'import signal; print(\"listening on x\", flush=True); signal.pause()'"


def _run(client: str, directory: Path, *, server: str = _IDLE_SERVER, needs=(), limit_s: float = 30):
    (directory / "source").write_bytes(b"content")
    tool = Tool(name="x", server=server, client=client, needs=needs)
    task = Task(source=directory / "source", link=LOOPBACK, directory=directory / "made", secrets=directory)
    outcome = run(tool, task, limit_s=limit_s)
    assert not task.target.parent.exists()
    return outcome


def test_successful_transfer_measures_both_ends(tmp_path: Path) -> None:
    outcome = _run("cp {source} {target}", tmp_path)
    assert isinstance(outcome, Transfer)
    assert outcome.size == len(b"content")
    assert outcome.sender.peak_bytes > 0
    assert outcome.receiver.peak_bytes > 0


def test_corrupted_or_missing_file_is_a_failure(tmp_path: Path) -> None:
    for client in ("echo c0ntent | tee {target}", "true"):
        assert _run(client, tmp_path) == "failed: the received file differs from the source"


def test_server_that_exits_at_startup_fails_with_its_error_message(tmp_path: Path) -> None:
    server = "{python} -c 'raise SystemExit(\"address in use\")'"
    assert _run("true", tmp_path, server=server) == "failed: address in use"


def test_transfer_that_exceeds_the_time_limit_is_marked_as_timed_out(tmp_path: Path) -> None:
    outcome = _run(f"{shlex.quote(sys.executable)} -c 'import signal; signal.pause()'", tmp_path, limit_s=0.5)
    assert isinstance(outcome, Transfer)
    assert outcome.timed_out
    assert outcome.rate == 0.0


def test_missing_program_is_reported_as_the_outcome(tmp_path: Path) -> None:
    name = "no-such-program"
    assert _run("true", tmp_path, needs=[name]) == f"{name}: not installed"
