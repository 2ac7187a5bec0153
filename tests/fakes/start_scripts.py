"""A recovery point from each hypervisor, and the script that starts it on a `TargetHost`."""

import hashlib
import json
import re
from dataclasses import replace

from dwcp_runtime.vms.hardware import StartOverrides
from dwcp_runtime.vms.recovery_points.record import StateFile
from dwcp_runtime.vms.start.targets import Hypervisor, generate_start_script
from tests.fakes.vm_configs import KUBEVIRT, PROXMOX, remote_point

UUID = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
LIBVIRT = f"""<domain type='kvm'><name>web-1</name><uuid>{UUID}</uuid><memory>65536</memory>
<os firmware='efi'><type arch='x86_64' machine='q35'>hvm</type><nvram>/old/vars.fd</nvram></os><devices>
<disk type='file'><source file='/old/a'/><target dev='vda'/></disk>
<serial type='file'><source path='/old/console.log'/></serial><graphics type='vnc' port='-1'/>
</devices></domain>"""
QEMU = [
    *("qemu-system-x86_64", "-m", "64", "-drive", "file=/old/a,if=none,id=vda", "-vnc", ":1,password=on"),
    *("-drive", "if=pflash,file=/old/vars.fd", "-serial", "file:/old/console.log"),
    *("-qmp", "unix:/old/web.qmp,server=on", "-pidfile", "/old/web.pid"),
]
SOURCES = {
    "libvirt": (LIBVIRT, "vda"),
    "qemu": (QEMU, "vda"),
    # Without a network interface, because the script looks for its bridge in /sys.
    "proxmox": (PROXMOX.replace("net0: ", "#"), "scsi0"),
    "kubevirt": (json.dumps(KUBEVIRT).replace('"interfaces"', '"unused"').replace('"root"', '"vda"'), "vda"),
}


def recovery_point(host, source, content=b"disk"):
    """Serve a recovery point with UEFI variables, and with TPM state where the host's path is not needed."""
    definition, disk = SOURCES[source]
    point = remote_point(definition, disk, hypervisor=source)
    state = {"nvram": b"variables", **({"tpm": b"keys"} if source == "qemu" else {})}
    digest = hashlib.sha256(content).hexdigest()
    served = {f"{disk}.qcow2": content, "SHA256SUMS-qcow2.txt": f"{digest}  {disk}.qcow2\n".encode()}
    for name, data in (served | {f"{name}.state": data for name, data in state.items()}).items():
        (host.served / name).write_bytes(data)
    record = replace(
        point.record,
        disks=(replace(point.record.disks[0], root=digest),),
        display_password=True,
        state=tuple(
            StateFile(name=name, size=540_672, sha256=hashlib.sha256(data).hexdigest())
            for name, data in state.items()
        ),
    )
    return replace(point, record=record, failover_ids=("c" * 32, "d" * 32))


def start_script(host, point, target):
    overrides = StartOverrides(directory=str(host.disks), instant_recovery=target == "instant")
    place = Hypervisor.LIBVIRT if target == "instant" else Hypervisor(target)
    script = generate_start_script(place, point, overrides).render("the source VM must be off")
    # The script checks that the firmware exists, but the stand-in for QEMU does not read it.
    return re.sub(r"/usr/share/OVMF/[\w.]+", "/dev/null", script)
