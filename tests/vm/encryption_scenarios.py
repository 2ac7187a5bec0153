"""A disk that the host encrypts leaves it only with `--allow-plaintext`. The VMs here stay paused."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Any, Final

from tests.harness.wait import wait_until
from tests.vm.qemu_vm import QemuVm
from tests.vm.site import DWCP_COMMAND, Region, Site, run_json, scenario

_PASSPHRASE: Final = "passphrase"
_SECRET: Final = f"secret,id=key,data={_PASSPHRASE}"
_SECRET_UUID: Final = "0e6b1f0c-3c56-4d0e-8f7a-5a1d9c2b7e41"

_DOMAIN_XML: Final = """\
<domain type='qemu'><name>{name}</name><memory unit='MiB'>32</memory><os><type arch='x86_64'>hvm</type></os>
  <features><acpi/></features>
  <devices>
    <disk type='file'><driver name='qemu' type='qcow2'/><source file='{plain}'/><target dev='vda'/></disk>
    <disk type='file'><driver name='qemu' type='qcow2'/><source file='{overlay}'/><target dev='vdb'/>
      <backingStore type='file'><format type='raw'/><source file='{luks}'>
        <encryption format='luks'><secret type='passphrase' uuid='{secret}'/></encryption></source>
      </backingStore></disk>
  </devices>
</domain>
"""


def _create_luks(path: Path) -> Path:
    command = ["qemu-img", "create", "-q", "--object", _SECRET, "-f", "luks"]
    # qemu-img times the key derivation, and fails if a fast hash finishes within one clock tick.
    subprocess.run(
        [*command, "-o", "key-secret=key,iter-time=10,hash-alg=ripemd160", path, "16M"], check=True
    )
    return path


def _check_listed(region: Region, name: str, disks: str, *, points: int) -> None:
    assert f"the host encrypts {disks}, but" in region.request("/v1/vms", accept="text/plain")
    assert len(region.points(name)) == points


@scenario("encryption: a disk that is attached to QEMU later stops replication, whichever node decrypts it")
def attached_to_qemu(site: Site) -> None:
    region = site.start_region()
    plain, overlay = site.create_images(2)
    qmp = site.supervisor.directory / f"{site.name}.qmp"
    command = ["qemu-system-x86_64", "-m", "32", "-nodefaults", "-display", "none", "-S", "-object", _SECRET]
    command += ["-qmp", f"unix:{qmp},server=on,wait=off", "-object", "throttle-group,id=limits"]
    command += ["-drive", f"file={plain},format=qcow2,if=virtio"]
    vm = QemuVm(site.supervisor.start(site.name, command), qmp, qmp, qmp)
    wait_until("QEMU listens", qmp.exists, seconds=60)
    site.protect(vm)

    def luks(name: str) -> dict[str, Any]:
        file = {"driver": "file", "filename": str(_create_luks(plain.with_name(f"{site.name}-{name}.luks")))}
        return {"driver": "luks", "key-secret": "key", "file": file}

    disks = {
        "direct": luks("direct"),
        "raw": {"driver": "raw", "file": luks("raw")},
        # Proxmox VE puts this filter above every disk.
        "filtered": {"driver": "throttle", "throttle-group": "limits", "file": luks("filtered")},
        "overlay": {
            "driver": "qcow2",
            "file": {"driver": "file", "filename": str(overlay)},
            "backing": luks("backing"),
        },
    }
    for name, node in disks.items():
        vm.execute("blockdev-add", {**node, "node-name": f"{name}-node"})
        vm.execute("device_add", {"driver": "virtio-blk-pci", "id": name, "drive": f"{name}-node"})
    assert "--allow-plaintext" in site.protect(vm, code=2)["error"]
    _check_listed(region, site.name, ", ".join(disks), points=1)
    assert not list(site.received_dir.rglob("direct*"))

    site.protect(vm, "--allow-plaintext")
    assert [each.name for each in site.newest_point().record.disks if each.encrypted] == list(disks)
    site.protect(vm, code=2)
    _check_listed(region, site.name, ", ".join(disks), points=2)


@scenario("encryption: under libvirt, an encrypted backing image stops protect, --all and move")
def backing_image_under_libvirt(site: Site) -> None:
    region, host = site.start_region(), site.libvirt()
    plain, overlay = site.create_images(2)
    luks = _create_luks(plain.with_suffix(".luks"))
    secret, definition = host.directory / "secret.xml", host.directory / "domain.xml"
    secret.write_text(f"<secret ephemeral='yes' private='yes'><uuid>{_SECRET_UUID}</uuid></secret>")
    host.virsh("secret-define", str(secret))
    secret.write_text(_PASSPHRASE)
    host.virsh("secret-set-value", _SECRET_UUID, "--plain", "--file", str(secret))
    definition.write_text(
        _DOMAIN_XML.format(name=site.name, plain=plain, overlay=overlay, luks=luks, secret=_SECRET_UUID)
    )
    host.virsh("define", str(definition))
    host.virsh("start", "--paused", site.name)
    receiver = [f"127.0.0.1:{site.port}", "--insecure", "--json", "--state", str(host.directory / "state")]
    protect_all = [*host.prefix, *DWCP_COMMAND, "protect", "--all", *receiver, "--once"]

    run_json(protect_all, 2)
    _check_listed(region, site.name, "vdb", points=0)
    assert not host.virsh("checkpoint-list", site.name, "--name").strip()
    assert list(run_json([*protect_all, "--except-disk", "vdb"])["disks"]) == ["vda"]
    assert list(run_json([*protect_all, "--allow-plaintext"])["disks"]) == ["vda", "vdb"]

    move = [*host.prefix, *DWCP_COMMAND, "move", site.name, *receiver, *region.options]
    assert "the host encrypts vdb" in run_json(move, 2)["error"]
    assert host.virsh("domstate", site.name).strip() == "paused"
    host.virsh("destroy", site.name)
    point = run_json([*move, "--allow-plaintext"])["point"]
    assert point in region.points(site.name)
    assert "Not restored: the encryption of disk vdb" in region.start_script(site.name, "libvirt").read_text()
