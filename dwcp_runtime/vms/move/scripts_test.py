"""Tests for the scripts that run on the target host, next to other VMs and their disks."""

import os
import subprocess
from types import SimpleNamespace

import pytest

from dwcp_runtime.vms.move.scripts import TargetScripts, install_protect_service
from dwcp_runtime.vms.move.target import is_older
from dwcp_runtime.vms.recovery_points.record import Disk
from dwcp_runtime.vms.recovery_points.store_layout import thin_disk_etag

DOMAIN = """<domain><name>web-1</name><uuid>u-1</uuid><os><nvram>{folder}/nvram.fd</nvram></os>
<metadata><n:starts xmlns:n="https://novacron.io/starts">{mark}</n:starts></metadata>
<devices><disk><source file="{folder}/vda.qcow2"/></disk>
<disk><source file="/other/vdb.raw"/></disk>
<disk device="cdrom"><source file="{folder}/shared.iso"/><readonly/></disk></devices>
</domain>"""


@pytest.fixture
def run(tmp_path):
    """Return a function that runs a script with stub programs, which log their arguments."""
    programs, calls = tmp_path / "programs", tmp_path / "calls"
    programs.mkdir()
    for name, body in {
        "virsh": "",
        "systemctl": "",
        "dwcp": 'echo "ExecStart=dwcp $*"',
        "pgrep": 'cat "$0.says"',
    }.items():
        program = programs / name
        program.write_text(f'#!/bin/sh\necho "{name} $*" >> "{calls}"\n{body}\n')
        program.chmod(0o755)
    (programs / "pgrep.says").touch()

    def run(script, *, services=""):
        (programs / "pgrep.says").write_text(services)
        calls.write_text("")
        path = {"PATH": f"{programs}:{os.environ['PATH']}"}
        result = subprocess.run(["sh", "-c", script], capture_output=True, text=True, env=path)
        return SimpleNamespace(
            code=result.returncode, output=result.stdout + result.stderr, calls=calls.read_text()
        )

    return run


def make_record(root):
    return SimpleNamespace(disks=[Disk(name="vda", size=1, block_size=1, root=root)])


def scripts_for(directory):
    return TargetScripts(directory=str(directory), uuid="u-1")


def test_claim_discards_only_our_download_of_another_recovery_point(run, tmp_path):
    directory = tmp_path / "images/web 1"
    directory.mkdir(parents=True)
    scripts, disk = scripts_for(directory), directory / "vda.qcow2"
    disk.write_text("a neighbour's")
    refused = run(scripts.claim(make_record("a")))
    assert (refused.code, disk.read_text()) == (1, "a neighbour's")
    assert str(disk) in refused.output

    disk.unlink()
    assert run(scripts.claim(make_record("a"))).code == 0
    disk.write_text("of a")
    assert run(scripts.record_disks(make_record("a"))).code == 0
    assert run(scripts.claim(make_record("a"))).code == 0
    assert disk.exists()
    assert run(scripts.claim(make_record("b"))).code == 0
    assert not disk.exists()


def test_marker_of_an_earlier_release_counts_only_for_the_same_disks(run, tmp_path):
    scripts, marker, disk = scripts_for(tmp_path), tmp_path / ".never-ran", tmp_path / "vda.qcow2"
    (tmp_path / "programs/virsh").write_text('#!/bin/sh\necho "${DOMAINS-}"\n')
    defined = "export DOMAINS=u-1\n"
    marker.write_text(f"{thin_disk_etag(make_record('a').disks[0])}\n")
    disk.touch()
    assert "never ran" not in run(defined + scripts.state(make_record("b"))).output
    assert (run(scripts.claim(make_record("b"))).code, marker.exists(), disk.exists()) == (1, True, True)
    assert "never ran" in run(defined + scripts.state(make_record("a"))).output
    assert (run(scripts.claim(make_record("a"))).code, marker.exists(), disk.exists()) == (0, False, True)
    assert "never ran" in run(defined + scripts.state(None)).output


def test_missing_prerequisites_are_reported_in_one_list(run, tmp_path):
    (tmp_path / "programs/id").write_text("#!/bin/sh\necho 0\n")
    (tmp_path / "programs/id").chmod(0o755)
    scripts, record = scripts_for(tmp_path), make_record("a")
    assert run(scripts_for(tmp_path / "new/one").prerequisites(record, 1 << 20, None)).output == ""
    (tmp_path / "vda.qcow2").touch()
    result = run(scripts.prerequisites(record, 1 << 60, "home"))
    assert result.code == 1
    first, *missing = result.output.splitlines()
    assert first == "This host lacks:"
    assert missing[0].startswith("- disk space in ")
    assert missing[1].startswith("- an unused file name: ")
    (tmp_path / "vda.qcow2").unlink()
    assert run(scripts.claim(record)).code == 0
    (tmp_path / "vda.qcow2").touch()
    assert run(scripts.prerequisites(record, 1, None)).code == 0
    assert run(scripts.prerequisites(make_record("b"), 1, None)).code == 1


def test_earlier_instance_is_moved_aside_without_shared_files(run, tmp_path):
    directory = tmp_path / "web-1"
    directory.mkdir()
    for name in ("vda.qcow2", "nvram.fd", "kernel", "shared.iso"):
        (directory / name).touch()
    aside_dir, script = scripts_for(directory).move_aside(
        DOMAIN.format(folder=directory, mark="c" * 32), make_record("a")
    )
    for _ in range(2):
        result = run(script)
        assert result.code == 0, result.output
    assert aside_dir == f"{directory}/before-cccccccc"
    assert sorted(each.name for each in directory.glob("[!.]*")) == [
        "before-cccccccc",
        "kernel",
        "shared.iso",
    ]
    definition = (directory / "before-cccccccc/domain.xml").read_text()
    assert f'"{aside_dir}/vda.qcow2"' in definition
    assert f">{aside_dir}/nvram.fd<" in definition
    assert (directory / "before-cccccccc/nvram.fd").exists()
    assert '"/other/vdb.raw"' in definition
    assert result.calls == "virsh undefine --keep-nvram --checkpoints-metadata u-1\n"


@pytest.mark.parametrize(
    ("theirs", "ours", "older"),
    [((), ("b",), True), (("a",), ("a", "b"), True), (("c",), ("a", "b"), False), ((), (), False)],
    ids=["original instance", "earlier failover", "diverged", "unknown lineage"],
)
def test_instance_counts_as_older_only_if_this_vm_descends_from_it(theirs, ours, older):
    assert is_older(theirs, ours) is older


def test_reprotect_service_is_installed_once_and_other_units_are_unchanged(run, tmp_path):
    def protect(receiver, **options):
        return run(install_protect_service("web-1", receiver, units=str(tmp_path)), **options)

    unit = tmp_path / "protect-web-1.service"
    by_all = protect("home", services="7 dwcp protect --all home\n")
    assert ("--all home" in by_all.output, by_all.code, unit.exists()) == (True, 0, False)

    for _ in range(2):
        result = protect("home", services="7 dwcp protect --all home --except web-1\n")
        assert (result.output, result.code) == ("protect-web-1\n", 0)
        assert "enable --now protect-web-1" in result.calls
        assert unit.read_text() == "ExecStart=dwcp protect web-1 home --unit\n"
    other = protect("elsewhere")
    assert (other.code, "enable" in other.calls) == (1, False)
    assert unit.read_text() == "ExecStart=dwcp protect web-1 home --unit\n"
