"""What a machine keeps beside its disks comes along: the variables of its UEFI, and what its TPM holds."""

from __future__ import annotations

import os
import re
import shutil
import socket
import struct
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.recovery_points.state_files import content
from dwcp_runtime.vms.recovery_points.store_layout import RECORD
from tests.harness.report import NotRunError
from tests.harness.wait import until
from tests.vm.guest import make_disk
from tests.vm.libvirt import Libvirt
from tests.vm.qemu_vm import Running
from tests.vm.site import Region, Site, scenario

VARIABLE: Final = "setvar NovaCron -guid 3f2a1c9e-5d4b-4e8f-9a61-0b7c2d8e4f10"
"""A command of UEFI's shell, which shows the value in the order of its bytes. UEFI's own names are taken."""
FIRMWARE: Final = Path("/usr/share/OVMF/OVMF_CODE_4M.fd")
PASSWORD: Final = "of-old"
SECRET: Final = "7c9e6679-7425-40de-944b-e07fc1f90ae7"

DEFINITION: Final = """\
<domain type='qemu'>
  <name>{name}</name><memory unit='MiB'>256</memory>
  <os firmware='efi'><type arch='x86_64' machine='q35'>hvm</type>
    <firmware><feature enabled='no' name='secure-boot'/></firmware></os>
  <features><acpi/></features>
  <devices>
    <disk type='file'><driver name='qemu' type='qcow2'/>
      <source file='{disk}'>
        <encryption format='luks'><secret type='passphrase' uuid='{secret}'/></encryption></source>
      <target dev='vda' bus='virtio'/></disk>
    <serial type='pty'/>
    <graphics type='vnc' port='-1' passwd='{password}'/>
    <tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>
  </devices>
</domain>
"""

KEY: Final = 0x81010001
"""Where a TPM keeps its endorsement key, by the TCG's EK Credential Profile."""


@scenario("a machine starts elsewhere with its UEFI variables, its TPM and a new display password")
def kept(site: Site) -> None:
    if not shutil.which("swtpm") or not FIRMWARE.exists():
        raise NotRunError("needs apt-get install swtpm swtpm-tools ovmf")
    region, old = site.region(), site.libvirt()
    _start_encrypted(site, old)
    terminal = _terminal(old, site.name)
    Shell(terminal, terminal).do(f"{VARIABLE} -bs -nv =0x01020304")
    told = site.protect(old)
    assert "encrypted on this host, but NOT in the recovery points" in told["said"], told["said"]
    assert "NOT encrypted here" in region.ask("/v1/vms", accept="text/plain")
    key = endorsement_key(_tpm(old, site.name))
    old.end()
    site.drill("--from", site.received, "--expect", "Shell>")

    new = site.libvirt("-elsewhere")
    started = region.start(new, site.name)
    terminal = _terminal(new, site.name)
    said = Shell(terminal, terminal).do(VARIABLE)
    assert "04 03 02 01" in said, said
    assert endorsement_key(_tpm(new, site.name)) == key
    password = re.search(r"new password: (\S{8})$", started, re.MULTILINE)
    assert password, started
    shown = new.virsh("dumpxml", "--security-info", site.name)
    assert f"passwd='{password[1]}'" in shown, shown
    assert "listen='127.0.0.1'" in shown, shown

    new.end()
    _starts_under_qemu(site, region, key)


def _starts_under_qemu(site: Site, region: Region, key: bytes) -> None:
    place = site.supervisor.folder / f"{site.name}-qemu"
    place.mkdir()
    typed = place / "typed"
    typed.touch()
    script = region.script(site.name, "qemu")
    process = site.supervisor.start(place.name, ["sh", "-c", f"tail -f {typed} | sh {script}"], cwd=place)
    said = Shell(typed, process.log).do(VARIABLE)
    assert "04 03 02 01" in said, said
    assert endorsement_key(place / site.name / "tpm/tpm2-00.permall") == key


def _start_encrypted(site: Site, host: Libvirt) -> None:
    disk, definition = (host.folder / f"{site.name}.{each}" for each in ("qcow2", "xml"))
    secret = host.folder / "secret.xml"
    secret.write_text(f"<secret ephemeral='no' private='yes'><uuid>{SECRET}</uuid></secret>")
    host.virsh("secret-define", str(secret))
    host.virsh("secret-set-value", SECRET, "--plain", "--file", str(_passphrase(host.folder)))
    words = ["qemu-img", "create", "-q", "-f", "qcow2", "-o", "encrypt.format=luks,encrypt.key-secret=s"]
    words += ["--object", f"secret,id=s,file={_passphrase(host.folder)}", str(disk), "16M"]
    subprocess.run(words, check=True)
    definition.write_text(DEFINITION.format(name=site.name, disk=disk, secret=SECRET, password=PASSWORD))
    host.virsh("define", str(definition))
    host.virsh("start", site.name)


def _passphrase(folder: Path) -> Path:
    path = folder / "passphrase"
    path.write_text("a passphrase")
    return path


def _terminal(host: Libvirt, name: str) -> Path:
    found = re.search(r"<serial type='pty'>\s*<source path='([^']+)'", host.virsh("dumpxml", name))
    assert found
    return Path(found[1])


class Shell:
    """UEFI's own, which a machine without a system ends up in. What is typed and what it shows may be one
    terminal, or files."""

    def __init__(self, typed: Path, shown: Path) -> None:
        self._typed = os.open(typed, os.O_WRONLY | os.O_APPEND | os.O_NOCTTY)
        self._shown = os.open(shown, os.O_RDONLY | os.O_NOCTTY | os.O_NONBLOCK)
        self._text = ""
        self.do("")

    def do(self, command: str) -> str:
        """Type it once the shell asks for one, and return all that it says to that."""
        if command:
            self._text = ""
            os.write(self._typed, f"{command}\r".encode())
        until(f"the shell has done {command!r}", self._asks, seconds=180, seen=lambda: self._text[-1000:])
        return self._text

    def _asks(self) -> bool:
        with suppress(BlockingIOError):
            self._text += os.read(self._shown, 1 << 16).decode(errors="replace")
        return re.sub(r"\x1b\[[0-9;]*[A-Za-z]", "", self._text).rstrip(" ").endswith("Shell>")


@scenario("the UEFI variables of a plain QEMU are copied, and no password is")
def of_plain_qemu(site: Site) -> None:
    if not FIRMWARE.exists():
        raise NotRunError("needs apt-get install ovmf")
    site.receive()
    chip, disk = (site.supervisor.folder / f"{site.name}.{each}" for each in ("fd", "qcow2"))
    chip.write_bytes(os.urandom(512) * 1056)
    make_disk(disk, mebibytes=1)
    sockets = [site.supervisor.folder / f"{site.name}.{each}" for each in ("qmp", "others", "agent")]
    command = ["qemu-system-x86_64", "-machine", "q35", "-nodefaults", "-display", "none", "-S"]
    command += ["-drive", f"if=pflash,format=raw,readonly=on,file={FIRMWARE}"]
    command += [
        "-drive",
        f"if=pflash,format=raw,file={chip}",
        "-qmp",
        f"unix:{sockets[0]},server=on,wait=off",
    ]
    command += ["-object", f"secret,id=s,data={PASSWORD}", "-vnc", "none,password-secret=s"]
    command += ["-drive", f"if=none,id=a,file={disk}", "-device", "virtio-blk-pci,drive=a,id=vda"]
    machine = Running(site.supervisor.start(site.name, command), *sockets)
    until("its monitor is there", sockets[0].exists, seconds=30)
    site.protect(machine)
    found = site.newest()
    text = (found.path / RECORD).read_bytes()
    assert [content(text, each) for each in found.record.state] == [chip.read_bytes()]
    assert PASSWORD.encode() not in text
    assert found.record.display_password


def _tpm(host: Libvirt, name: str) -> Path:
    return host.folder / f"lib/swtpm/{host.virsh('domuuid', name).strip()}/tpm2/tpm2-00.permall"


def endorsement_key(state: Path) -> bytes:
    """The public part, as a TPM tells it that has this state."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(state, folder)
        path = Path(folder) / "socket"
        command = ["swtpm", "socket", "--tpm2", "--tpmstate", f"dir={folder}"]
        command += ["--server", f"type=unixio,path={path}", "--flags", "not-need-init,startup-clear"]
        process = subprocess.Popen(command)
        try:
            until("the TPM listens", path.exists, seconds=30)
            with socket.socket(socket.AF_UNIX) as tpm:
                tpm.connect(str(path))
                # TPM2_ReadPublic, without a session: TPM 2.0 Library, Part 3.
                tpm.sendall(struct.pack(">HIII", 0x8001, 14, 0x173, KEY))
                answer = tpm.recv(4096)
        finally:
            process.kill()
            process.wait()
    assert struct.unpack_from(">I", answer, 6) == (0,), answer
    return answer
