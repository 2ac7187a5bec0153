"""The scripts, run by a shell: the API is real, and stand-ins of what starts machines note all."""

import asyncio
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from urllib.parse import quote

import pytest

from dwcp_runtime.api.vms import sha256_sums
from dwcp_runtime.vms.start.ownership import work_directory
from tests.fakes.point_store import PointStore
from tests.fakes.regional_api import ADMIN
from tests.fakes.target_host import TOOLS, create_proxmox_node

POINT = "20261222T062537.123Z"
QEMU = ["qemu-system-x86_64", "-m", "64", "-drive", "file=/old/a.qcow2,if=none,id=vda"]

NOTE = """#!/bin/sh
{ echo "$(basename "$0") $*"; env; } >> "$HEARD"
"""
KUBECTL = """
case "$*" in
  apply*) cat > /dev/null ;;
  get*) printf %s "$THERE" ;;
  wait*) touch "$WAITS"; exec sh -c "$WAIT" ;;
esac
"""
STAND_INS = {
    "qemu-system-x86_64": "",
    "virsh": "",
    "qemu-img": 'case "$1" in create) touch "${10}" ;; esac\n',
    "kubectl": KUBECTL,
    **{name: TOOLS[name] for name in ("qm", "pvesh", "pvesm")},
    "curl": f'exec {shutil.which("curl")} "$@"\n',
}


class Host:
    """Where a script runs."""

    def __init__(self, folder):
        self.programs, self.here, self.heard = (folder / each for each in ("programs", "here", "heard"))
        self.waits = folder / "waits"
        """Is there when `kubectl` waits for the machine."""
        self.programs.mkdir()
        self.here.mkdir()
        self.heard.touch()
        (folder / "vms").mkdir()
        create_proxmox_node(folder, folder / "vms")
        for name, does in STAND_INS.items():
            (self.programs / name).write_text(NOTE + does)
            (self.programs / name).chmod(0o755)

    def start(self, script, *, there="", wait="true"):
        file = self.here.with_suffix(".sh")
        file.write_text(script)
        environment = {
            "PATH": f"{self.programs}:{os.environ['PATH']}",
            "TMPDIR": str(self.here),
            "DWCP_PROXMOX_ROOT": str(self.here.parent),
            "HEARD": str(self.heard),
            "THERE": there,
            "WAIT": wait,
            "WAITS": str(self.waits),
        }
        return subprocess.Popen(
            ["sh", file], stderr=subprocess.PIPE, text=True, cwd=self.here, env=environment
        )

    async def run(self, script, **how):
        """Exit code, and what went wrong."""
        process = self.start(script, **how)
        _, said = await asyncio.to_thread(process.communicate)
        return process.returncode, said

    def heard_of(self, words):
        return [line for line in self.heard.read_text().splitlines() if line.startswith(words)]


@pytest.fixture
def host(tmp_path, monkeypatch):
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.05)
    return Host(tmp_path)


@pytest.fixture
def store(tmp_path):
    return PointStore(tmp_path)


async def asked(place, vm, query):
    path = f"/v1/vms/{quote(vm, safe='')}/start?{query}"
    status, headers, script = await place.ask(path, token=ADMIN.token, Accept="text/plain")
    assert (status, headers["Cache-Control"]) == (200, "no-store"), script
    return script


def right_in(script):
    (found,) = (line.removeprefix("RIGHT=") for line in script.splitlines() if line.startswith("RIGHT="))
    return found


NAMES = ("web-1", "-rf", "web[1-3]", "a%2Fb", "é磁", "...", "~")
WORST = """it's -x "$(id)" `id` \\ ; 100% [1-3]"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("where", "starts", "vm"),
    [
        *(("qemu", "qemu-system-x86_64 -m 64", name) for name in (*NAMES, WORST)),
        ("libvirt", "virsh start", WORST),
        ("libvirt&atOnce=1", "virsh start", WORST),
        ("kubevirt", "kubectl wait", WORST),
        ("proxmox", "qm start", WORST),
    ],
)
async def test_a_script_starts_a_machine_of_any_name_and_no_user_sees_its_right(
    tmp_path, host, place, store, where, starts, vm
):
    store.seal(vm=vm, definition=json.dumps(QEMU), disks={"vda": b"data"})
    folder = "" if where == "qemu" else f"&folder={tmp_path}/disks"
    script = await asked(place, vm, f"for={where}{folder}")
    code, said = await host.run(script)
    assert code == 0, said
    assert host.heard_of(starts)
    assert ADMIN.token not in script
    assert right_in(script) not in host.heard.read_text()
    assert (await place.ask(f"/v1/vms/{quote(vm, safe='')}"))[2]["takeover"]["by"] == "ann"


LIBVIRT = """<domain type='kvm'><name>web-1</name><memory>65536</memory>
  <os firmware='efi'><type arch='x86_64' machine='pc-q35-99.0'>hvm</type><kernel>/old/linux</kernel></os>
  <devices><disk type='file'><source file='/old/a'/><target dev='vda'/></disk>
    <interface type='network'><source network='old&apos;s'/></interface>
    <interface type='bridge'><source bridge='br-there'/></interface></devices></domain>"""
OLDER = """
case "$*" in
  *99.0*) exit 1 ;;
  define*) grep -q 'machine="q35"' "$2" || exit 1; echo "no KVM here" >&2; exit 1 ;;
esac
"""


async def test_all_that_a_host_lacks_is_told_at_once_before_anything_is_fetched(tmp_path, host, place, store):
    store.seal(hypervisor="libvirt", definition=LIBVIRT, disks={"vda": b"data"})
    (host.programs / "virsh").write_text(NOTE + OLDER)
    code, said = await host.run(await asked(place, "web-1", f"for=libvirt&folder={tmp_path}/disks"))
    first, *lacking = [line.partition(":")[0] for line in said.splitlines()]
    assert (code, first) == (1, "This host lacks")
    assert lacking == [
        f"- {tmp_path}/disks/linux",
        "- UEFI firmware",
        "- an active network named old's",
        "- the network device br-there",
        "- no KVM here",
    ]
    assert not host.heard_of("curl")


@pytest.mark.parametrize("why", ["the copy is damaged", "the machine has run here"])
async def test_a_machine_is_not_started_at_once_when(tmp_path, host, place, store, why):
    raw, folder = (
        store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"}) / "vda.raw",
        tmp_path / "disks",
    )
    script = await asked(place, "web-1", f"for=libvirt&atOnce=1&folder={folder}")
    if why == "the copy is damaged":
        before = raw.stat()
        raw.write_bytes(b"atad")
        os.utime(raw, ns=(before.st_atime_ns, before.st_mtime_ns))
    else:
        folder.mkdir(mode=0o711)
        (folder / "vda.qcow2").write_bytes(b"what it wrote here")
    code, said = await host.run(script)
    assert (code, host.heard_of("virsh start"), host.heard_of("qemu-img create")) == (1, [], [])
    assert (
        "do not match their checksum" if why == "the copy is damaged" else "start the VM directly"
    ) in said


async def test_uefi_begins_with_the_variables_of_the_copy_and_goes_on_with_its_own(host, place, store):
    flash = ["-drive", "if=pflash,file=/old/web_VARS.fd"]
    store.seal(definition=json.dumps([*QEMU, *flash]), disks={"vda": b"data"}, kept={"nvram": b"of the copy"})
    script = await asked(place, "web-1", "for=qemu")
    assert (await host.run(script))[0] == 0
    variables = host.here / "web-1/nvram.fd"
    assert (variables.read_bytes(), variables.stat().st_mode & 0o777) == (b"of the copy", 0o600)
    variables.write_bytes(b"written since")
    assert (await host.run(script))[0] == 0
    assert variables.read_bytes() == b"written since"
    assert "file=nvram.fd" in host.heard_of("qemu-system-x86_64 -m")[-1]


async def test_a_display_gets_a_new_password_that_is_told_once(host, place, store):
    vnc = json.dumps([*QEMU, "-vnc", ":1,password=on"])
    store.seal(definition=vnc, disks={"vda": b"data"}, display_password=True)
    script = await asked(place, "web-1", "for=qemu")
    for said in (True, False):
        output = host.here.with_suffix(".out")
        code, _ = await host.run(f"exec > '{output}'\n{script}")
        assert code == 0
        password = (host.here / "web-1/display-password").read_text()
        assert (len(password), password in output.read_text()) == (8, said)
    assert password not in host.heard.read_text()


async def test_a_type_of_machine_that_this_qemu_lacks_becomes_the_newest_one(host, place, store):
    line = [*QEMU, "-machine", "pc-q35-99.0,usb=off", "-name", "web"]
    store.seal(definition=json.dumps(line), disks={"vda": b"data"})
    script = await asked(place, "web-1", "for=qemu")
    for has, gets in (("", "q35"), ("echo 'pc-q35-99.0  Standard PC'", "pc-q35-99.0")):
        (host.programs / "qemu-system-x86_64").write_text(NOTE + has)
        code, said = await host.run(script)
        assert code == 0, said
        assert f" -machine {gets},usb=off -name web" in host.heard_of("qemu-system-x86_64 -m 64")[-1]


@pytest.mark.parametrize("how", ["it fails", "it is ended"])
async def test_a_cluster_keeps_no_right_when_a_machine_does_not_start(host, place, store, how):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = await asked(place, "web-1", "for=kubevirt")
    process = host.start(script, wait="exit 1" if how == "it fails" else "exec sleep 60")
    if how == "it is ended":
        async with asyncio.timeout(60):
            while not host.waits.exists():
                await asyncio.sleep(0.05)
        (shell,) = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
        os.kill(int(shell), signal.SIGTERM)
    _, said = await asyncio.to_thread(process.communicate)
    assert process.returncode != 0, said
    assert host.heard_of("kubectl delete secret web-1-copy")
    assert list(host.here.iterdir()) == []
    assert (await place.ask("/v1/vms/web-1"))[2]["takeover"] is None


async def test_a_machine_of_the_cluster_with_the_same_name_is_left_alone(host, place, store):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = await asked(place, "web-1", "for=kubevirt")
    for there in ("x", "xdb", "xweb-1"):
        code, said = await host.run(script, there=there)
        assert (code, said.partition(" and ")[0]) == (1, "vm/web-1 already exists")
    assert not host.heard_of("kubectl apply")
    (ours,) = set(re.findall(r'"novacron.io/failover": "(\w+)"', script))
    assert (await host.run(script, there=f"x{ours}"))[0] == 0


@pytest.mark.parametrize("made", ["a link", "a folder for all", "a file"])
async def test_disks_are_put_into_no_folder_that_others_made(tmp_path, host, place, store, made):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    folder, other = tmp_path / "disks", tmp_path / "other"
    other.mkdir()
    match made:
        case "a link":
            folder.symlink_to(other)
        case "a folder for all":
            folder.mkdir()
            folder.chmod(0o777)
        case _:
            folder.touch()
    code, said = await host.run(await asked(place, "web-1", f"for=proxmox&folder={folder}"))
    assert code == 1
    assert str(folder) in said
    assert list(other.iterdir()) == []
    assert not host.heard_of("curl")


@pytest.mark.slow
async def test_a_download_that_was_cut_goes_on_in_the_folder_that_is_there(tmp_path, host, place, store):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    folder = tmp_path / "disks"
    folder.mkdir(mode=0o711)
    script = await asked(place, "web-1", f"for=libvirt&folder={folder}")
    code, said = await host.run(script)
    assert code == 0, said
    disk = folder / "vda.qcow2"
    whole = disk.read_bytes()
    (cut,) = re.findall(r"get vda.qcow2 (\S+)", script)
    work = folder / work_directory("web-1")
    for there in (100_000, len(whole)):
        disk.unlink()
        work.mkdir()
        (work / "vda.qcow2.of-another-copy.part").write_bytes(b"other")
        (work / f"vda.qcow2.{cut}.part").write_bytes(whole[:there])
        code, said = await host.run(script)
        assert code == 0, said
        assert disk.read_bytes() == whole
        assert f"Resuming transfer from byte position {there}" in said


async def test_a_download_begins_anew_when_the_store_has_the_disk_in_another_form(host, place, store):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = (await asked(place, "web-1", "for=qemu")).replace("-qcow2-1\n", "-qcow2-0\n")
    (cut,) = re.findall(r"get vda.qcow2 (\S+-0)", script)
    (host.here / "web-1").mkdir(mode=0o711)
    work = host.here / "web-1" / work_directory("web-1")
    work.mkdir()
    (work / f"vda.qcow2.{cut}.part").write_bytes(b"of another form")
    code, said = await host.run(script.replace("sleep 5", "sleep 0"))
    assert code == 0, said
    assert (host.here / "web-1/vda.qcow2").read_bytes()[:4] == b"QFI\xfb"


async def test_a_disk_that_has_run_here_is_never_written_over(host, place, store):
    store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"})
    script = await asked(place, "web-1", "for=qemu")
    assert (await host.run(script))[0] == 0
    disk = host.here / "web-1/vda.qcow2"
    disk.write_bytes(b"what it wrote here")
    code, said = await host.run(script)
    assert (code, disk.read_bytes()) == (1, b"what it wrote here")
    assert "If this VM has already run from it, start the VM directly." in said
