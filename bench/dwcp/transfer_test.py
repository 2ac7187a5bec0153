import shlex
import sys
from pathlib import Path

from bench.dwcp.transfer import Task, Tool, Transfer, run
from bench.dwcp.wan_link import LOOPBACK

_WAIT = "{python} -c 'import signal; print(\"listening on x\", flush=True); signal.pause()'"


def _run(client: str, folder: Path, *, server: str = _WAIT, needs=(), limit_s: float = 30):
    (folder / "source").write_bytes(b"content")
    tool = Tool(name="x", server=server, client=client, needs=needs)
    task = Task(source=folder / "source", line=LOOPBACK, folder=folder / "made", secrets=folder)
    found = run(tool, task, limit_s=limit_s)
    assert not task.target.parent.exists()
    return found


def test_a_file_that_arrives_gives_figures_of_both_ends(tmp_path: Path) -> None:
    outcome = _run("cp {source} {target}", tmp_path)
    assert isinstance(outcome, Transfer)
    assert outcome.size == len(b"content")
    assert outcome.sender.peak_bytes > 0
    assert outcome.receiver.peak_bytes > 0


def test_a_file_that_arrives_changed_or_not_at_all_is_a_failure(tmp_path: Path) -> None:
    for client in ("echo c0ntent | tee {target}", "true"):
        assert _run(client, tmp_path) == "failed: what arrived is not what was sent"


def test_a_server_that_ends_at_once_is_a_failure_with_what_it_said(tmp_path: Path) -> None:
    server = "{python} -c 'raise SystemExit(\"address in use\")'"
    assert _run("true", tmp_path, server=server) == "failed: address in use"


def test_what_takes_longer_than_the_limit_is_ended_at_both_ends(tmp_path: Path) -> None:
    outcome = _run(f"{shlex.quote(sys.executable)} -c 'import signal; signal.pause()'", tmp_path, limit_s=0.5)
    assert isinstance(outcome, Transfer)
    assert outcome.cut
    assert outcome.rate == 0.0


def test_a_tool_that_is_not_here_is_an_outcome(tmp_path: Path) -> None:
    name = "no-such-program"
    assert _run("true", tmp_path, needs=[name]) == f"{name}: not found here"
