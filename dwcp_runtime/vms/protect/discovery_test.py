import subprocess
import sys

import pytest

from dwcp_runtime.vms.protect import discovery as module
from dwcp_runtime.vms.protect.discovery import (
    Claim,
    LocalVm,
    active_claims,
    claim_vm,
    excluded_disk_patterns,
    is_excluded,
    parse_virsh_list,
    receiver_id,
    unmatched_patterns,
)

UUID = "6695eb01-f6a4-8304-79aa-97f2502e193f"


def test_vm_name_in_virsh_list_may_contain_spaces():
    assert parse_virsh_list(f"{UUID} web 1                     \n\n") == [LocalVm("web 1", UUID)]


@pytest.mark.parametrize(
    ("pattern", "excludes_vm", "disks"),
    [
        ("db", True, ()),
        ("d*", True, ()),
        ("web", False, ()),
        ("db:vdb", False, ("vdb",)),
        ("*:vd[bc]", False, ("vd[bc]",)),
        ("web:vdb", False, ()),
    ],
)
def test_pattern_excludes_vm_or_one_of_its_disks(pattern, excludes_vm, disks):
    assert is_excluded("db", [pattern]) == excludes_vm
    assert excluded_disk_patterns("db", [pattern]) == disks
    assert unmatched_patterns([pattern], ["db"]) == ([] if excludes_vm or disks else [pattern])


@pytest.fixture(autouse=True)
def runtime_dir(tmp_path, monkeypatch):
    monkeypatch.setattr(module, "runtime_dir", lambda: tmp_path)
    return tmp_path


def test_claim_is_visible_until_its_block_ends():
    with claim_vm("web 1@x", "there:1", by_name=True), claim_vm("db", "there:1", by_name=False):
        by_vm = {each.vm: each for each in active_claims()}
        assert by_vm["web 1@x"] == Claim(vm="web 1@x", receiver=receiver_id("there:1"), by_name=True)
        assert not by_vm["db"].by_name
    assert active_claims() == []


KILLED_SCRIPT = """
import os, signal, sys
from pathlib import Path
from dwcp_runtime.vms.protect import discovery
discovery.runtime_dir = lambda: Path(sys.argv[1])
with discovery.claim_vm("db", "there", by_name=True):
    print(discovery.active_claims()[0].vm, flush=True)
    os.kill(os.getpid(), signal.SIGKILL)
"""


def test_claim_of_killed_process_is_ignored_and_deleted(runtime_dir):
    result = subprocess.run(
        [sys.executable, "-c", KILLED_SCRIPT, runtime_dir], capture_output=True, text=True
    )
    assert result.stdout == "db\n", result.stderr
    assert list((runtime_dir / "claims").iterdir())
    assert active_claims() == []
    assert not list((runtime_dir / "claims").iterdir())
