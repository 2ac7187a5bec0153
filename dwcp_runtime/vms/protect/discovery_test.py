import subprocess
import sys

import pytest

from dwcp_runtime.vms.protect import discovery as module
from dwcp_runtime.vms.protect.discovery import (
    Claim,
    Resident,
    claimed,
    claims,
    disks_left_out,
    is_left_out,
    listed,
    short,
    without_effect,
)

UUID = "6695eb01-f6a4-8304-79aa-97f2502e193f"


def test_a_name_may_have_spaces():
    assert listed(f"{UUID} web 1                     \n\n") == [Resident("web 1", UUID)]


@pytest.mark.parametrize(
    ("pattern", "machine", "disks"),
    [
        ("db", True, ()),
        ("d*", True, ()),
        ("web", False, ()),
        ("db:vdb", False, ("vdb",)),
        ("*:vd[bc]", False, ("vd[bc]",)),
        ("web:vdb", False, ()),
    ],
)
def test_a_pattern_leaves_out_a_machine_or_a_disk_of_it(pattern, machine, disks):
    assert is_left_out("db", [pattern]) == machine
    assert disks_left_out("db", [pattern]) == disks
    assert without_effect([pattern], ["db"]) == ([] if machine or disks else [pattern])


@pytest.fixture(autouse=True)
def run_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(module, "run_folder", lambda: tmp_path)
    return tmp_path


def test_a_claim_is_seen_for_as_long_as_its_block_lasts():
    with claimed("web 1@x", "there:1", by_name=True), claimed("db", "there:1", by_name=False):
        found = {each.vm: each for each in claims()}
        assert found["web 1@x"] == Claim(vm="web 1@x", receiver=short("there:1"), by_name=True)
        assert not found["db"].by_name
    assert claims() == []


DIES = """
import os, signal, sys
from pathlib import Path
from dwcp_runtime.vms.protect import residents
residents.run_folder = lambda: Path(sys.argv[1])
with residents.claimed("db", "there", by_name=True):
    print(residents.claims()[0].vm, flush=True)
    os.kill(os.getpid(), signal.SIGKILL)
"""


def test_the_claim_of_a_killed_process_is_none(run_folder):
    done = subprocess.run([sys.executable, "-c", DIES, run_folder], capture_output=True, text=True)
    assert done.stdout == "db\n", done.stderr
    assert list((run_folder / "claims").iterdir())
    assert claims() == []
    assert not list((run_folder / "claims").iterdir())
