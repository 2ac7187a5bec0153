"""Check that a VM's UEFI variables and TPM state are replicated with its disks, and survive a failover."""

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

from dwcp_runtime.vms.recovery_points.state_files import extract_state_file
from dwcp_runtime.vms.recovery_points.store_layout import RECORD_FILE
from tests.harness.report import StepSkippedError
from tests.harness.wait import wait_until
from tests.vm.guest import make_disk
from tests.vm.libvirt import Libvirt
from tests.vm.qemu_vm import QemuVm
from tests.vm.site import Region, Site, scenario

SETVAR_COMMAND: Final = "setvar NovaCron -guid 3f2a1c9e-5d4b-4e8f-9a61-0b7c2d8e4f10"
"""A UEFI shell command that prints the variable's value in byte order. It has its own GUID, because UEFI's
names are reserved.
"""
FIRMWARE: Final = Path("/usr/share/OVMF/OVMF_CODE_4M.fd")
PASSWORD: Final = "of-old"
SECRET_UUID: Final = "7c9e6679-7425-40de-944b-e07fc1f90ae7"

DOMAIN_XML: Final = """\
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

ENDORSEMENT_KEY_HANDLE: Final = 0x81010001
"""The persistent handle of the endorsement key, according to the TCG EK Credential Profile."""


@scenario("failover under libvirt keeps UEFI variables and TPM state, and sets a new display password")
def firmware_state_survives_failover(site: Site) -> None:
    if not shutil.which("swtpm") or not FIRMWARE.exists():
        raise StepSkippedError("needs apt-get install swtpm swtpm-tools ovmf")
    region, old = site.start_region(), site.libvirt()
    _start_encrypted(site, old)
    terminal = _terminal(old, site.name)
    UefiShell(terminal, terminal).run(f"{SETVAR_COMMAND} -bs -nv =0x01020304")
    site.protect(old, "--allow-plaintext")
    assert "NOT encrypted here" in region.request("/v1/vms", accept="text/plain")
    key = endorsement_key(_tpm_state_file(old, site.name))
    old.destroy()
    site.drill("--from", site.received_dir, "--expect", "Shell>")

    new = site.libvirt("-elsewhere")
    script_output = region.fail_over(new, site.name)
    terminal = _terminal(new, site.name)
    output = UefiShell(terminal, terminal).run(SETVAR_COMMAND)
    assert "04 03 02 01" in output, output
    assert endorsement_key(_tpm_state_file(new, site.name)) == key
    password = re.search(r"new password: (\S{8})$", script_output, re.MULTILINE)
    assert password, script_output
    domain_xml = new.virsh("dumpxml", "--security-info", site.name)
    assert f"passwd='{password[1]}'" in domain_xml, domain_xml
    assert "listen='127.0.0.1'" in domain_xml, domain_xml

    new.destroy()
    _check_failover_to_qemu(site, region, key)


def _check_failover_to_qemu(site: Site, region: Region, key: bytes) -> None:
    directory = site.supervisor.directory / f"{site.name}-qemu"
    directory.mkdir()
    input_path = directory / "typed"
    input_path.touch()
    script = region.start_script(site.name, "qemu")
    process = site.supervisor.start(
        directory.name, ["sh", "-c", f"tail -f {input_path} | sh {script}"], cwd=directory
    )
    output = UefiShell(input_path, process.log).run(SETVAR_COMMAND)
    assert "04 03 02 01" in output, output
    assert endorsement_key(directory / site.name / "tpm/tpm2-00.permall") == key


def _start_encrypted(site: Site, host: Libvirt) -> None:
    disk, definition = (host.directory / f"{site.name}.{each}" for each in ("qcow2", "xml"))
    secret = host.directory / "secret.xml"
    secret.write_text(f"<secret ephemeral='no' private='yes'><uuid>{SECRET_UUID}</uuid></secret>")
    host.virsh("secret-define", str(secret))
    host.virsh("secret-set-value", SECRET_UUID, "--plain", "--file", str(_passphrase(host.directory)))
    # qemu-img times the key derivation, and fails if a fast hash finishes within one clock tick.
    options = "encrypt.format=luks,encrypt.key-secret=s,encrypt.hash-alg=ripemd160"
    command = ["qemu-img", "create", "-q", "-f", "qcow2", "-o", options]
    command += ["--object", f"secret,id=s,file={_passphrase(host.directory)}", str(disk), "16M"]
    subprocess.run(command, check=True)
    definition.write_text(DOMAIN_XML.format(name=site.name, disk=disk, secret=SECRET_UUID, password=PASSWORD))
    host.virsh("define", str(definition))
    host.virsh("start", site.name)


def _passphrase(directory: Path) -> Path:
    path = directory / "passphrase"
    path.write_text("a passphrase")
    return path


def _terminal(host: Libvirt, name: str) -> Path:
    match = re.search(r"<serial type='pty'>\s*<source path='([^']+)'", host.virsh("dumpxml", name))
    assert match
    return Path(match[1])


class UefiShell:
    """The UEFI shell, which a VM without an operating system boots into.

    Its input and output can be one terminal or two files.
    """

    def __init__(self, input_path: Path, output_path: Path) -> None:
        self._input = os.open(input_path, os.O_WRONLY | os.O_APPEND | os.O_NOCTTY)
        self._output = os.open(output_path, os.O_RDONLY | os.O_NOCTTY | os.O_NONBLOCK)
        self._text = ""
        self.run("")

    def run(self, command: str) -> str:
        """Type a command, wait for the next prompt, and return the output."""
        if command:
            self._text = ""
            os.write(self._input, f"{command}\r".encode())
        wait_until(
            f"the shell completes {command!r}",
            self._at_prompt,
            seconds=180,
            details=lambda: self._text[-1000:],
        )
        return self._text

    def _at_prompt(self) -> bool:
        with suppress(BlockingIOError):
            self._text += os.read(self._output, 1 << 16).decode(errors="replace")
        return re.sub(r"\x1b\[[0-9;]*[A-Za-z]", "", self._text).rstrip(" ").endswith("Shell>")


@scenario("replication under plain QEMU includes UEFI variables but not the display password")
def plain_qemu_uefi_variables(site: Site) -> None:
    if not FIRMWARE.exists():
        raise StepSkippedError("needs apt-get install ovmf")
    site.start_receiver()
    variable_store, disk = (site.supervisor.directory / f"{site.name}.{each}" for each in ("fd", "qcow2"))
    variable_store.write_bytes(os.urandom(512) * 1056)
    make_disk(disk, mebibytes=1)
    sockets = [site.supervisor.directory / f"{site.name}.{each}" for each in ("qmp", "others", "agent")]
    command = ["qemu-system-x86_64", "-machine", "q35", "-nodefaults", "-display", "none", "-S"]
    command += ["-drive", f"if=pflash,format=raw,readonly=on,file={FIRMWARE}"]
    command += [
        "-drive",
        f"if=pflash,format=raw,file={variable_store}",
        "-qmp",
        f"unix:{sockets[0]},server=on,wait=off",
    ]
    command += ["-object", f"secret,id=s,data={PASSWORD}", "-vnc", "none,password-secret=s"]
    command += ["-drive", f"if=none,id=a,file={disk}", "-device", "virtio-blk-pci,drive=a,id=vda"]
    vm = QemuVm(site.supervisor.start(site.name, command), *sockets)
    wait_until("the QMP socket exists", sockets[0].exists, seconds=30)
    site.protect(vm)
    point = site.newest_point()
    text = (point.path / RECORD_FILE).read_bytes()
    assert [extract_state_file(text, each) for each in point.record.state] == [variable_store.read_bytes()]
    assert PASSWORD.encode() not in text
    assert point.record.display_password


def _tpm_state_file(host: Libvirt, name: str) -> Path:
    return host.directory / f"lib/swtpm/{host.virsh('domuuid', name).strip()}/tpm2/tpm2-00.permall"


def endorsement_key(state: Path) -> bytes:
    """Start swtpm with this state, and return its response with the public endorsement key."""
    with tempfile.TemporaryDirectory() as directory:
        shutil.copy(state, directory)
        path = Path(directory) / "socket"
        command = ["swtpm", "socket", "--tpm2", "--tpmstate", f"dir={directory}"]
        command += ["--server", f"type=unixio,path={path}", "--flags", "not-need-init,startup-clear"]
        process = subprocess.Popen(command)
        try:
            wait_until("the TPM listens", path.exists, seconds=30)
            with socket.socket(socket.AF_UNIX) as tpm:
                tpm.connect(str(path))
                # TPM2_ReadPublic without a session. See TPM 2.0 Library, Part 3.
                tpm.sendall(struct.pack(">HIII", 0x8001, 14, 0x173, ENDORSEMENT_KEY_HANDLE))
                response = tpm.recv(4096)
        finally:
            process.kill()
            process.wait()
    assert struct.unpack_from(">I", response, 6) == (0,), response
    return response
