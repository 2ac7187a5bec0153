import json
import os
import subprocess

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.vms import drill_exit_codes
from tests.fakes.bit_rot import flip_bit
from tests.fakes.point_store import PointStore, editing_seal


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Return a function that runs `dwcp drill` on a receiver's directory, with a shell script as QEMU."""
    store, scratch, programs = (tmp_path / name for name in ("store", "scratch", "bin"))
    for directory in (store, scratch, programs):
        directory.mkdir()

    def drill(script, *options, store=store):
        qemu = programs / "qemu-system-x86_64"
        qemu.write_text(f"#!/bin/sh\n{script}\n")
        qemu.chmod(0o755)
        code = main(["drill", "web-1", "--from", str(store), "--json", "--scratch", str(scratch), *options])
        assert not list(scratch.iterdir())
        output = capsys.readouterr()
        return code, json.loads(output.out), output.err

    monkeypatch.setenv("PATH", str(programs), prepend=os.pathsep)
    drill.store = PointStore(store)
    return drill


def test_drill_passes_when_console_shows_login_prompt(run):
    point = run.store.seal(disks={"vda": b"disk"}, definition='["-m", "64"]')
    code, result, _ = run("echo web-1 login:; sleep 60")
    assert (code, result["point"], result["by"], result["error"]) == (0, point.name, "console", None)
    assert result["answered"] > 0 and result["age"] > 0
    assert (point / "vda.raw").read_bytes() == b"disk"


def test_drill_accepts_relative_directory(run, monkeypatch):
    run.store.seal(disks={"vda": b"disk"}, definition='["-m", "64"]')
    monkeypatch.chdir(run.store.directory.parent)
    print_disk = (
        'for word; do case $word in file=*) file=${word#file=}; cat "${file%%,*}"; sleep 60 ;; esac; done'
    )
    code, result, _ = run(print_disk, "--expect", "disk", store=run.store.directory.name)
    assert (code, result["error"]) == (0, None)


@pytest.mark.needs("swtpm")
def test_drill_provides_the_tpm_state_to_the_vm(run):
    run.store.seal(definition='["-m", "64"]', firmware_state={"tpm": b"a key"})
    code, result, _ = run("[ -S tpm/socket ] && cat tpm/tpm2-00.permall; sleep 60", "--expect", "a key")
    assert (code, result["error"]) == (0, None)


def test_drill_that_does_not_boot_reports_last_console_output(run):
    run.store.seal(definition='["-m", "64"]')
    code, result, stderr = run("echo no bootable device; sleep 60", "--within", "1")
    assert code == drill_exit_codes.NOT_STARTED
    assert "did not respond within 1 s; last console output: no bootable device" in stderr
    assert result["error"] in stderr
    code, result, _ = run("echo out of memory >&2")
    assert (code, result["error"]) == (
        drill_exit_codes.NOT_STARTED,
        "the VM stopped before it responded; last console output: out of memory",
    )


def test_drill_fails_without_recovery_point_or_required_kernel(run):
    code, result, _ = run("")
    assert (code, result["error"].partition("has ")[2]) == (
        drill_exit_codes.NO_RECOVERY_POINT,
        "no recovery points of 'web-1'. VMs in that directory: none",
    )
    run.store.seal(definition='["-kernel", "/no/kernel"]')
    code, result, _ = run("")
    assert (code, result["error"].partition(" to ")[0]) == (exit_codes.BAD_INPUT, "web-1 needs /no/kernel")


BOOTS = "echo login:; sleep 60"


def two_points(store):
    return [
        store.seal(minute, disks={"vda": b"%d" % minute * 9000}, definition='["-m", "64"]')
        for minute in (0, 5)
    ]


@pytest.mark.parametrize(
    "damage",
    [
        lambda point: flip_bit(point / "vda.raw", 8999),
        lambda point: (point / "vda.raw").write_bytes(b"x" * 9000),
        lambda point: os.truncate(point / "vda.raw", 4096),
        lambda point: (point / "vda.raw").unlink(),
        lambda point: (point / "sealed.json").unlink(),
    ],
    ids=["flipped bit", "overwritten", "truncated", "deleted", "lost metadata"],
)
def test_damaged_point_exits_6_and_the_older_one_passes_with_point_in_time(run, damage):
    older, newer = two_points(run.store)
    damage(newer)
    code, result, _ = run(BOOTS)
    assert (code, result["point"]) == (drill_exit_codes.NOT_STARTED, newer.name)
    assert f"recovery point {newer.name} is damaged: " in result["error"]
    code, result, _ = run(BOOTS, "--point-in-time", "2026-12-22 07:28+01:00")
    assert (code, result["point"]) == (0, older.name)


def test_point_that_the_receiver_found_damaged_is_skipped_with_exit_code_8(run):
    older, newer = two_points(run.store)
    with editing_seal(newer) as sealed:
        sealed["disks"]["vda"]["damage"] = "bad block"
    code, result, errors = run(BOOTS)
    assert (code, result["point"]) == (8, older.name)
    assert result["skipped"] == [{"point": newer.name, "damage": "vda: bad block"}]
    assert "warning: skipped damaged recovery point" in errors


@pytest.mark.parametrize("options", [[], ["--touch"]], ids=["whole seconds", "new times"])
def test_directory_restored_by_tar_passes(run, tmp_path, options):
    _, newer = two_points(run.store)
    archive, restored = tmp_path / "backup.tar", tmp_path / "restored"
    restored.mkdir()
    subprocess.run(["tar", "-cSf", archive, "-C", run.store.directory, "."], check=True)
    subprocess.run(["tar", "-xf", archive, "-C", restored, *options], check=True)
    code, result, _ = run(BOOTS, store=restored)
    assert (code, result["point"]) == (0, newer.name)


def test_point_in_time_before_the_oldest_point_names_that_point(run):
    two_points(run.store)
    code, result, _ = run(BOOTS, "--point-in-time", "2026-12-01T00:00Z")
    assert code == drill_exit_codes.NO_RECOVERY_POINT
    assert result["error"].endswith("the oldest one is from 2026-12-22T06:25:37Z")
