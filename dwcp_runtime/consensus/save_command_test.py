"""What backups keep, taken from a real group and given back to one that lost everything."""

import json
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.fakes.key_client import put
from tests.repository import ROOT


def kept(folder):
    return {path.name for path in folder.iterdir()}


@pytest.mark.long(seconds=12)
def test_one_snapshot_is_kept_and_comes_from_whichever_member_answers(lab, tmp_path):
    folder = tmp_path / "backup"
    folder.mkdir()
    lab.start_group(0, 1, 2)
    assert lab.save(folder).returncode == 0
    first = kept(folder)
    put(lab, 1, "k", b"v")
    lab.kill(0)
    lab.wait(1, lambda status: (status.get("quorum") or {}).get("held") and status["leader"] != "lab-0")
    done = lab.save(folder)
    assert done.returncode == 0, done.stderr
    name = json.loads(done.stdout)["name"]
    assert name.startswith("lab-1-")
    assert kept(folder) == {name, name.replace(".db", ".json")}
    assert kept(folder) != first

    lab.kill(1)
    refused = lab.save(folder)
    assert refused.returncode == 4
    assert "no member provided a snapshot" in refused.stderr
    assert "lab-2: " in refused.stderr
    assert name in kept(folder)


def waits_for_signals(process):
    return "sigtimedwait" in Path(f"/proc/{process.pid}/wchan").read_text()


def test_the_pod_of_the_backups_waits_until_it_is_told_to_end():
    command = [sys.executable, "-m", "dwcp_runtime.cli.runtime", "consensus", "save", "--stay"]
    with subprocess.Popen(command, cwd=ROOT) as process:
        end = time.monotonic() + 30
        while not waits_for_signals(process) and time.monotonic() < end:
            time.sleep(0.02)
        process.terminate()
        assert process.wait(30) == 0
