"""Run failover scripts in a shell against a real API, with fake hypervisor tools that log their calls."""

import asyncio
import json
import os
import re
import signal
from pathlib import Path
from urllib.parse import quote

import pytest
from aiohttp import web

from charts_py.contract.access import http_paths
from dwcp_runtime.vms.start.ownership import work_directory
from tests.fakes.bit_rot import flip_bit
from tests.fakes.failover_script_host import (
    LOG_CALL,
    QEMU,
    fetch_script,
    host,
    store,
)
from tests.fakes.regional_api import ADMIN

__all__ = ["host", "store"]

POINT = "20261222T062537.123Z"


def scoped_token_in(script):
    (token,) = (line.removeprefix("RIGHT=") for line in script.splitlines() if line.startswith("RIGHT="))
    return token


NAMES = ("web-1", "-rf", "web[1-3]", "a%2Fb", "é磁", "...", "~")
HOSTILE_NAME = """it's -x "$(id)" `id` \\ ; 100% [1-3]"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "start_command", "vm"),
    [
        *(("qemu", "qemu-system-x86_64 -m 64", name) for name in (*NAMES, HOSTILE_NAME)),
        ("libvirt", "virsh start", HOSTILE_NAME),
        ("libvirt&atOnce=1", "virsh start", HOSTILE_NAME),
        ("kubevirt", "kubectl wait", HOSTILE_NAME),
        ("proxmox", "qm start", HOSTILE_NAME),
    ],
)
async def test_failover_script_handles_any_vm_name_and_never_exposes_its_token(
    tmp_path, host, api, store, target, start_command, vm
):
    store.seal(vm=vm, definition=json.dumps(QEMU), disks={"vda": b"data"})
    directory_query = "" if target in ("qemu", "kubevirt") else f"&folder={tmp_path}/disks"
    script = await fetch_script(api, vm, f"for={target}{directory_query}")
    code, stderr = await host.run(script)
    assert code == 0, stderr
    assert host.calls(start_command)
    assert ADMIN.token not in script
    assert scoped_token_in(script) not in host.call_log.read_text()
    assert (await api.request(f"/v1/vms/{quote(vm, safe='')}"))[2]["takeover"]["by"] == "ann"


LIBVIRT = """<domain type='kvm'><name>web-1</name><memory>65536</memory>
  <os firmware='efi'><type arch='x86_64' machine='pc-q35-99.0'>hvm</type><kernel>/old/linux</kernel></os>
  <devices><disk type='file'><source file='/old/a'/><target dev='vda'/></disk>
    <interface type='network'><source network='old&apos;s'/></interface>
    <interface type='bridge'><source bridge='br-there'/></interface></devices></domain>"""
OUTDATED_VIRSH = """
case "$*" in
  *99.0*) exit 1 ;;
  define*) grep -q 'machine="q35"' "$2" || exit 1; echo "no KVM here" >&2; exit 1 ;;
esac
"""


async def test_failover_script_lists_all_missing_prerequisites_before_downloading(tmp_path, host, api, store):
    store.seal(hypervisor="libvirt", definition=LIBVIRT, disks={"vda": b"data"})
    (host.programs / "virsh").write_text(LOG_CALL + OUTDATED_VIRSH)
    code, stderr = await host.run(await fetch_script(api, "web-1", f"for=libvirt&folder={tmp_path}/disks"))
    first, *missing = [line.partition(":")[0] for line in stderr.splitlines()]
    assert (code, first) == (1, "This host lacks")
    assert missing == [
        f"- {tmp_path}/disks/linux",
        "- UEFI firmware",
        "- an active network named old's",
        "- the network device br-there",
        "- no KVM here",
    ]
    assert not host.calls("curl")


@pytest.mark.parametrize("reason", ["the recovery point is damaged", "the VM has already run on this host"])
async def test_instant_recovery_refuses_to_start(tmp_path, host, api, store, reason):
    raw, directory = (
        store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"}) / "vda.raw",
        tmp_path / "disks",
    )
    script = await fetch_script(api, "web-1", f"for=libvirt&atOnce=1&folder={directory}")
    if reason == "the recovery point is damaged":
        before = raw.stat()
        raw.write_bytes(b"atad")
        os.utime(raw, ns=(before.st_atime_ns, before.st_mtime_ns))
    else:
        directory.mkdir(mode=0o711)
        (directory / "vda.qcow2").write_bytes(b"what it wrote here")
    code, stderr = await host.run(script)
    assert (code, host.calls("virsh start"), host.calls("qemu-img create")) == (1, [], [])
    assert (
        "do not match their checksum"
        if reason == "the recovery point is damaged"
        else "start the VM directly"
    ) in stderr


async def test_instant_recovery_reports_damage_behind_a_cached_checksum(tmp_path, host, api, store):
    point = store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = await fetch_script(api, "web-1", f"for=libvirt&atOnce=1&folder={tmp_path}/disks")
    await api.request(f"/v1/vms/web-1/points/{point.name}/SHA256SUMS-qcow2.txt", token=ADMIN.token)
    flip_bit(point / "vda.raw")
    code, stderr = await host.run(script)
    assert (code, f"{point.name} is damaged: " in stderr, "The VM is running" in stderr) == (1, True, True)
    vm = (await api.request("/v1/vms/web-1"))[2]
    assert (vm["damaged_points"], vm["takeover"]["by"]) == (1, "ann")


async def test_instant_recovery_that_cannot_be_verified_exits_with_8(tmp_path, host, api, store):
    point = store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = await fetch_script(api, "web-1", f"for=libvirt&atOnce=1&folder={tmp_path}/disks")
    # The script removes its secret when streaming has finished.
    (host.programs / "virsh").write_text(f'{LOG_CALL}[ "$1" != secret-undefine ] || rm -r "{point}"\n')
    code, stderr = await host.run(script)
    assert (code, "could not be verified again" in stderr, len(host.calls("virsh start"))) == (8, True, 1)


async def test_uefi_variables_are_restored_once_and_not_overwritten(host, api, store):
    flash = ["-drive", "if=pflash,file=/old/web_VARS.fd"]
    store.seal(
        definition=json.dumps([*QEMU, *flash]),
        disks={"vda": b"data"},
        firmware_state={"nvram": b"of the copy"},
    )
    script = await fetch_script(api, "web-1", "for=qemu")
    assert (await host.run(script))[0] == 0
    variables = host.work_dir / "web-1/nvram.fd"
    assert (variables.read_bytes(), variables.stat().st_mode & 0o777) == (b"of the copy", 0o600)
    variables.write_bytes(b"written since")
    assert (await host.run(script))[0] == 0
    assert variables.read_bytes() == b"written since"
    assert "file=nvram.fd" in host.calls("qemu-system-x86_64 -m")[-1]


async def test_display_gets_a_new_password_that_is_printed_once(host, api, store):
    vnc = json.dumps([*QEMU, "-vnc", ":1,password=on"])
    store.seal(definition=vnc, disks={"vda": b"data"}, display_password=True)
    script = await fetch_script(api, "web-1", "for=qemu")
    for printed in (True, False):
        output = host.work_dir.with_suffix(".out")
        code, _ = await host.run(f"exec > '{output}'\n{script}")
        assert code == 0
        password = (host.work_dir / "web-1/display-password").read_text()
        assert (len(password), password in output.read_text()) == (8, printed)
    assert password not in host.call_log.read_text()


async def test_unsupported_qemu_machine_type_falls_back_to_the_latest(host, api, store):
    line = [*QEMU, "-machine", "pc-q35-99.0,usb=off", "-name", "web"]
    store.seal(definition=json.dumps(line), disks={"vda": b"data"})
    script = await fetch_script(api, "web-1", "for=qemu")
    for supported, expected in (("", "q35"), ("echo 'pc-q35-99.0  Standard PC'", "pc-q35-99.0")):
        (host.programs / "qemu-system-x86_64").write_text(LOG_CALL + supported)
        code, stderr = await host.run(script)
        assert code == 0, stderr
        assert f" -machine {expected},usb=off -name web" in host.calls("qemu-system-x86_64 -m 64")[-1]


@pytest.mark.parametrize("outcome", ["failed", "terminated"])
async def test_kubevirt_token_secret_is_deleted_if_the_vm_does_not_start(host, api, store, outcome):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = await fetch_script(api, "web-1", "for=kubevirt")
    process = host.start(script, wait="exit 1" if outcome == "failed" else "exec sleep 60")
    if outcome == "terminated":
        async with asyncio.timeout(60):
            while not host.wait_marker.exists():
                await asyncio.sleep(0.05)
        (shell,) = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
        os.kill(int(shell), signal.SIGTERM)
    _, stderr = await asyncio.to_thread(process.communicate)
    assert process.returncode != 0, stderr
    assert host.calls("kubectl delete secret web-1-copy")
    assert list(host.work_dir.iterdir()) == []
    assert (await api.request("/v1/vms/web-1"))[2]["takeover"] is None


async def test_existing_kubevirt_vm_with_the_same_name_is_left_alone(host, api, store):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = await fetch_script(api, "web-1", "for=kubevirt")
    for existing in ("x", "xdb", "xweb-1"):
        code, stderr = await host.run(script, existing=existing)
        assert (code, stderr.partition(" and ")[0]) == (1, "vm/web-1 already exists")
    assert not host.calls("kubectl apply")
    (failover_id,) = set(re.findall(r'"novacron.io/failover": "(\w+)"', script))
    assert (await host.run(script, existing=f"x{failover_id}"))[0] == 0


@pytest.mark.parametrize("existing", ["a link", "a world-writable directory", "a file"])
async def test_failover_script_refuses_an_unsafe_disk_directory(tmp_path, host, api, store, existing):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    directory, other = tmp_path / "disks", tmp_path / "other"
    other.mkdir()
    match existing:
        case "a link":
            directory.symlink_to(other)
        case "a world-writable directory":
            directory.mkdir()
            directory.chmod(0o777)
        case _:
            directory.touch()
    code, stderr = await host.run(await fetch_script(api, "web-1", f"for=proxmox&folder={directory}"))
    assert code == 1
    assert str(directory) in stderr
    assert list(other.iterdir()) == []
    assert not host.calls("curl")


@pytest.mark.slow
async def test_interrupted_download_resumes_in_the_existing_directory(tmp_path, host, api, store):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    directory = tmp_path / "disks"
    directory.mkdir(mode=0o711)
    script = await fetch_script(api, "web-1", f"for=libvirt&folder={directory}")
    code, stderr = await host.run(script)
    assert code == 0, stderr
    disk = directory / "vda.qcow2"
    content = disk.read_bytes()
    (version,) = re.findall(r"get vda.qcow2 (\S+)", script)
    work = directory / work_directory("web-1")
    for downloaded_bytes in (100_000, len(content)):
        disk.unlink()
        work.mkdir()
        (work / "vda.qcow2.of-another-copy.part").write_bytes(b"other")
        (work / f"vda.qcow2.{version}.part").write_bytes(content[:downloaded_bytes])
        code, stderr = await host.run(script)
        assert code == 0, stderr
        assert disk.read_bytes() == content
        assert f"Resuming transfer from byte position {downloaded_bytes}" in stderr


async def test_download_restarts_if_the_disk_layout_has_changed(host, api, store):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = (await fetch_script(api, "web-1", "for=qemu")).replace("-qcow2-1\n", "-qcow2-0\n")
    (version,) = re.findall(r"get vda.qcow2 (\S+-0)", script)
    (host.work_dir / "web-1").mkdir(mode=0o711)
    work = host.work_dir / "web-1" / work_directory("web-1")
    work.mkdir()
    (work / f"vda.qcow2.{version}.part").write_bytes(b"of another form")
    code, stderr = await host.run(script)
    assert code == 0, stderr
    assert (host.work_dir / "web-1/vda.qcow2").read_bytes()[:4] == b"QFI\xfb"


async def test_disk_of_a_vm_that_has_already_run_is_never_overwritten(host, api, store):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = await fetch_script(api, "web-1", "for=qemu")
    assert (await host.run(script))[0] == 0
    disk = host.work_dir / "web-1/vda.qcow2"
    disk.write_bytes(b"what it wrote here")
    code, stderr = await host.run(script)
    assert (code, disk.read_bytes()) == (1, b"what it wrote here")
    assert "If this VM has already run from it, start the VM directly." in stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "content_type", "is_refusal"),
    [
        (302, "text/html", False),
        (403, "text/plain", False),
        (429, None, False),
        (409, "application/json", True),
    ],
)
async def test_proxy_response_neither_commits_nor_refuses_the_failover(
    host, api, store, monkeypatch, status, content_type, is_refusal
):
    dispatch = api.front._dispatch

    async def intercept_commit(request):
        if request.path.endswith("/takeover"):
            return web.Response(status=status, content_type=content_type, headers={"Location": "/"})
        return await dispatch(request)

    monkeypatch.setattr(api.front, "_dispatch", intercept_commit)
    monkeypatch.setattr(http_paths, "RETRY_SECONDS", 0)
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    code, stderr = await host.run(await fetch_script(api, "web-1", "for=qemu"))
    assert (code, host.calls("qemu-system-x86_64 -m")) == (1, [])
    assert ("did not confirm the failover" not in stderr) is is_refusal
