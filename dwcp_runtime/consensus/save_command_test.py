"""Test `consensus save`, which stores the snapshot for backups, against a real cluster."""

import json
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.fakes.key_client import put
from tests.repository import ROOT


def file_names(directory):
    return {path.name for path in directory.iterdir()}


@pytest.mark.long(seconds=12)
def test_save_keeps_one_snapshot_from_any_member_that_has_a_quorum(lab, tmp_path):
    directory = tmp_path / "backup"
    directory.mkdir()
    lab.start_cluster(0, 1, 2)
    assert lab.save(directory).returncode == 0
    first = file_names(directory)
    put(lab, 1, "k", b"v")
    lab.kill(0)
    lab.wait(1, lambda status: (status.get("quorum") or {}).get("held") and status["leader"] != "lab-0")
    result = lab.save(directory)
    assert result.returncode == 0, result.stderr
    name = json.loads(result.stdout)["name"]
    assert name.startswith("lab-1-")
    assert file_names(directory) == {name, name.replace(".db", ".json")}
    assert file_names(directory) != first

    lab.kill(1)
    refused = lab.save(directory)
    assert refused.returncode == 4
    assert "no member provided a snapshot" in refused.stderr
    assert "lab-2: " in refused.stderr
    assert name in file_names(directory)


def waits_for_signals(process):
    return "sigtimedwait" in Path(f"/proc/{process.pid}/wchan").read_text()


def test_save_stay_waits_for_sigterm_and_exits_cleanly():
    command = [sys.executable, "-m", "dwcp_runtime.cli.runtime", "consensus", "save", "--stay"]
    with subprocess.Popen(command, cwd=ROOT) as process:
        deadline = time.monotonic() + 30
        while not waits_for_signals(process) and time.monotonic() < deadline:
            time.sleep(0.02)
        process.terminate()
        assert process.wait(30) == 0
