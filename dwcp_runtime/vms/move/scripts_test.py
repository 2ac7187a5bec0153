"""What is run at the new host, beside machines and disks of others."""

import os
import subprocess
from types import SimpleNamespace

import pytest

from dwcp_runtime.vms.move.scripts import TargetScripts, protection
from dwcp_runtime.vms.move.target import is_older
from dwcp_runtime.vms.recovery_points.record import Disk
from dwcp_runtime.vms.recovery_points.store_layout import tag

DOMAIN = """<domain><name>web-1</name><uuid>u-1</uuid><os><nvram>{folder}/nvram.fd</nvram></os>
<metadata><n:starts xmlns:n="https://novacron.io/starts">{mark}</n:starts></metadata>
<devices><disk><source file="{folder}/vda.qcow2"/></disk>
<disk><source file="/other/vdb.raw"/></disk>
<disk device="cdrom"><source file="{folder}/shared.iso"/><readonly/></disk></devices>
</domain>"""


@pytest.fixture
def run(tmp_path):
    """Runs commands. Programs of the host say what they were called with."""
    programs, calls = tmp_path / "programs", tmp_path / "calls"
    programs.mkdir()
    for name, more in {
        "virsh": "",
        "systemctl": "",
        "dwcp": 'echo "ExecStart=dwcp $*"',
        "pgrep": 'cat "$0.says"',
    }.items():
        program = programs / name
        program.write_text(f'#!/bin/sh\necho "{name} $*" >> "{calls}"\n{more}\n')
        program.chmod(0o755)
    (programs / "pgrep.says").touch()

    def run(script, *, services=""):
        (programs / "pgrep.says").write_text(services)
        calls.write_text("")
        path = {"PATH": f"{programs}:{os.environ['PATH']}"}
        done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, env=path)
        return SimpleNamespace(code=done.returncode, said=done.stdout + done.stderr, calls=calls.read_text())

    return run


def a_copy(root):
    return SimpleNamespace(disks=[Disk(name="vda", size=1, block_size=1, root=root)])


def scripts_for(folder):
    return TargetScripts(folder=str(folder), uuid="u-1")


def test_claim_discards_only_our_download_of_another_recovery_point(run, tmp_path):
    folder = tmp_path / "images/web 1"
    folder.mkdir(parents=True)
    scripts, disk = scripts_for(folder), folder / "vda.qcow2"
    disk.write_text("a neighbour's")
    refused = run(scripts.claim(a_copy("a")))
    assert (refused.code, disk.read_text()) == (1, "a neighbour's")
    assert str(disk) in refused.said

    disk.unlink()
    assert run(scripts.claim(a_copy("a"))).code == 0
    disk.write_text("of a")
    assert run(scripts.record_disks(a_copy("a"))).code == 0
    assert run(scripts.claim(a_copy("a"))).code == 0
    assert disk.exists()
    assert run(scripts.claim(a_copy("b"))).code == 0
    assert not disk.exists()


def test_marker_of_an_earlier_release_counts_only_for_the_same_disks(run, tmp_path):
    scripts, marker, disk = scripts_for(tmp_path), tmp_path / ".never-ran", tmp_path / "vda.qcow2"
    (tmp_path / "programs/virsh").write_text('#!/bin/sh\necho "${DOMAINS-}"\n')
    defined = "export DOMAINS=u-1\n"
    marker.write_text(f"{tag(a_copy('a').disks[0])}\n")
    disk.touch()
    assert "never ran" not in run(defined + scripts.state(a_copy("b"))).said
    assert (run(scripts.claim(a_copy("b"))).code, marker.exists(), disk.exists()) == (1, True, True)
    assert "never ran" in run(defined + scripts.state(a_copy("a"))).said
    assert (run(scripts.claim(a_copy("a"))).code, marker.exists(), disk.exists()) == (0, False, True)
    assert "never ran" in run(defined + scripts.state(None)).said


def test_missing_prerequisites_are_reported_in_one_list(run, tmp_path):
    (tmp_path / "programs/id").write_text("#!/bin/sh\necho 0\n")
    (tmp_path / "programs/id").chmod(0o755)
    scripts, record = scripts_for(tmp_path), a_copy("a")
    assert run(scripts_for(tmp_path / "new/one").prerequisites(record, 1 << 20, None)).said == ""
    (tmp_path / "vda.qcow2").touch()
    result = run(scripts.prerequisites(record, 1 << 60, "home"))
    assert result.code == 1
    first, *missing = result.said.splitlines()
    assert first == "This host lacks:"
    assert missing[0].startswith("- disk space in ")
    assert missing[1].startswith("- an unused file name: ")
    (tmp_path / "vda.qcow2").unlink()
    assert run(scripts.claim(record)).code == 0
    (tmp_path / "vda.qcow2").touch()
    assert run(scripts.prerequisites(record, 1, None)).code == 0
    assert run(scripts.prerequisites(a_copy("b"), 1, None)).code == 1


def test_earlier_instance_is_moved_aside_without_shared_files(run, tmp_path):
    folder = tmp_path / "web-1"
    folder.mkdir()
    for name in ("vda.qcow2", "nvram.fd", "kernel", "shared.iso"):
        (folder / name).touch()
    kept, script = scripts_for(folder).put_aside(DOMAIN.format(folder=folder, mark="c" * 32), a_copy("a"))
    for _ in range(2):
        done = run(script)
        assert done.code == 0, done.said
    assert kept == f"{folder}/before-cccccccc"
    assert sorted(each.name for each in folder.glob("[!.]*")) == ["before-cccccccc", "kernel", "shared.iso"]
    definition = (folder / "before-cccccccc/domain.xml").read_text()
    assert f'"{kept}/vda.qcow2"' in definition
    assert f">{kept}/nvram.fd<" in definition
    assert (folder / "before-cccccccc/nvram.fd").exists()
    assert '"/other/vdb.raw"' in definition
    assert done.calls == "virsh undefine --keep-nvram --checkpoints-metadata u-1\n"


@pytest.mark.parametrize(
    ("theirs", "ours", "older"),
    [((), ("b",), True), (("a",), ("a", "b"), True), (("c",), ("a", "b"), False), ((), (), False)],
    ids=["the first one", "an earlier start", "another side", "nobody knows"],
)
def test_only_what_this_machine_goes_on_from_is_put_aside(theirs, ours, older):
    assert is_older(theirs, ours) is older


def test_it_is_protected_there_once_and_units_of_others_stay(run, tmp_path):
    def protect(receiver, **more):
        return run(protection("web-1", receiver, units=str(tmp_path)), **more)

    unit = tmp_path / "protect-web-1.service"
    by_all = protect("home", services="7 dwcp protect --all home\n")
    assert ("--all home" in by_all.said, by_all.code, unit.exists()) == (True, 0, False)

    for _ in range(2):
        done = protect("home", services="7 dwcp protect --all home --except web-1\n")
        assert (done.said, done.code) == ("protect-web-1\n", 0)
        assert "enable --now protect-web-1" in done.calls
        assert unit.read_text() == "ExecStart=dwcp protect web-1 home --unit\n"
    other = protect("elsewhere")
    assert (other.code, "enable" in other.calls) == (1, False)
    assert unit.read_text() == "ExecStart=dwcp protect web-1 home --unit\n"
