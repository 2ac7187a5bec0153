import json
import re
import shutil
import subprocess
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from dwcp_runtime.vms.hardware import DefinitionError, StartOverrides
from dwcp_runtime.vms.recovery_points.record import StateFile
from dwcp_runtime.vms.start.start_script import EXIT_IF_PARTIAL, VARIABLES_LOST, comment
from dwcp_runtime.vms.start.targets import Hypervisor, generate_start_script, source_hardware
from tests.fakes.vm_configs import KUBEVIRT, LIBVIRT, PROXMOX, remote_point

NIC = ["-netdev", "bridge,id=n,br=br0", "-device", "virtio-net-pci,netdev=n,mac=52:54:00:11:22:33"]
QEMU = ["qemu-system-x86_64", "-accel", "kvm", "-m", "2G", "-smp", "cores=2,sockets=2", "-machine", "q35"]


def qemu_argv(definition, *disks, **overrides):
    """Return the QEMU command line in the start script, as a shell splits it."""
    text = "\n".join(
        generate_start_script(
            Hypervisor.QEMU, remote_point(definition, *disks), StartOverrides(**overrides)
        ).commands
    )
    command = text[text.rindex("\nqemu-") + 1 : text.rindex(f"\n{EXIT_IF_PARTIAL}")]
    printed = subprocess.run(["sh", "-c", f"printf '%s\\n' {command}"], capture_output=True, text=True)
    return printed.stdout.splitlines()


THIN = "driver=qcow2,node-name=a,file.driver=file,file.filename=vda.qcow2"


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (["-blockdev", "driver=qcow2,node-name=a,file.driver=file,file.filename=/x"], ["-blockdev", THIN]),
        (
            [
                "-blockdev",
                '{"driver": "qcow2", "node-name": "a", "file": {"driver": "file"}, "discard": "unmap"}',
            ],
            ["-blockdev", f"{THIN},discard=unmap"],
        ),
        (
            ["-blockdev", "file,node-name=f,filename=/x", "-blockdev", "qcow2,node-name=a,file=f,backing=b"],
            ["-blockdev", THIN],
        ),
        (
            ["-drive", "file=/a,,b.qcow2,format=qcow2,if=none,id=a,cache=none"],
            ["-drive", "file=vda.qcow2,format=qcow2,if=none,id=a,cache=none"],
        ),
    ],
)
def test_qemu_drives_are_rewritten_to_the_downloaded_disks(before, after):
    device = ["-device", "virtio-blk-pci,drive=a,id=vda"]
    assert qemu_argv([*QEMU, *before, *device]) == [*QEMU, *after, *device]


@pytest.mark.parametrize(
    ("before", "disk", "after"),
    [
        (["-hda", "/x"], "ide0-hd0", "file=ide0-hd0.qcow2,format=qcow2,index=0,media=disk"),
        (["/x"], "disk0", "file=disk0.qcow2,format=qcow2,index=0,media=disk"),
        (["-drive", "file=/x,if=virtio"], "virtio0", "file=virtio0.qcow2,format=qcow2,if=virtio"),
    ],
)
def test_qemu_disk_without_an_id_is_found_by_its_default_name(before, disk, after):
    assert qemu_argv([*QEMU, *before], disk) == [*QEMU, "-drive", after]


def test_qemu_host_paths_move_to_the_vm_directory_and_the_kernel_is_a_prerequisite():
    before = ["-qmp", "unix:/run/web.qmp,server=on", "-pidfile", "/run/web.pid", "-daemonize", "-S"]
    chardev = "socket,path=/run/agent,server=on,wait=off,id=agent"
    line = [*QEMU, "-hda", "/x", *before, "-chardev", chardev, "-kernel", "/boot/linux", "-append", "-x 'y'"]
    assert qemu_argv(line)[len(QEMU) + 2 :] == [
        *("-qmp", "unix:web.qmp,server=on", "-pidfile", "web.pid"),
        *("-chardev", "socket,path=agent,server=on,wait=off,id=agent"),
        *("-kernel", "linux", "-append", "-x 'y'"),
    ]
    assert generate_start_script(Hypervisor.QEMU, remote_point(line), StartOverrides()).prerequisites == [
        "linux"
    ]


def test_qemu_network_and_cpu_model_are_reported_and_can_be_overridden():
    line = [*QEMU, "-hda", "/x", "-cpu", "Skylake-Server", *NIC]
    script = generate_start_script(Hypervisor.QEMU, remote_point(line), StartOverrides())
    assert [(each.what, each.was, each.now) for each in script.differences] == [
        ("CPU model", "Skylake-Server", "Skylake-Server"),
        ("network", "bridge br0", "the same"),
    ]
    assert "bridge,id=n,br=br7" in qemu_argv(line, network="br7")
    changed = qemu_argv(line, network="user", cpu_model="max")
    assert "user,id=n" in changed
    assert changed[changed.index("-cpu") + 1] == "max"


def libvirt_domain(definition=LIBVIRT, hypervisor="libvirt", **overrides):
    script = generate_start_script(
        Hypervisor.LIBVIRT, remote_point(definition, hypervisor=hypervisor), StartOverrides(**overrides)
    )
    lines = list(script.commands)
    begin = next(at for at, line in enumerate(lines) if line.startswith("cat >"))
    return script, ElementTree.fromstring("\n".join(lines[begin + 1 : lines.index("END_OF_FILE")]))


def test_libvirt_domain_gets_the_downloaded_disks_and_loses_host_specific_parts():
    script, root = libvirt_domain()
    disk, cd = root.findall("devices/disk")
    assert disk.get("type") == "file"
    assert disk.find("source").attrib == {"file": "/var/lib/libvirt/images/web-1/vda.qcow2"}
    assert disk.find("driver").attrib == {"name": "qemu", "type": "qcow2", "discard": "unmap"}
    assert [each.tag for each in disk] == ["driver", "source", "target"]
    assert cd.find("source") is None
    assert root.find("cpu").get("mode") == "host-model"
    assert root.find("cpu/topology") is not None
    # Not libvirt's default path, which may hold the variables of another VM with this name.
    assert root.findtext("os/nvram").startswith("/var/lib/libvirt/images/web-1/nvram.fd.start-")
    assert not [
        tag for tag in ("devices/hostdev", "devices/emulator", "seclabel") if root.find(tag) is not None
    ]
    assert root.find("devices/channel/source") is None
    assert [each.what for each in script.differences] == ["network", "CPU model"]
    assert script.lost == [
        "disk vdz (not replicated)",
        "the removable medium in sda",
        "hostdev",
        VARIABLES_LOST,
        "qemu:commandline",
    ]


@pytest.mark.parametrize("target", Hypervisor)
def test_unreplicated_disk_is_reported_once_on_every_target(target):
    script = generate_start_script(
        target, remote_point(LIBVIRT, hypervisor="libvirt"), StartOverrides(storage="fast")
    )
    assert script.lost.count("disk vdz (not replicated)") == 1


def test_libvirt_network_cpu_model_and_directory_can_be_overridden():
    _, root = libvirt_domain(network="lan", cpu_model="Nehalem", directory="/srv/vms")
    assert root.find("devices/interface").get("type") == "network"
    assert root.find("devices/interface/source").attrib == {"network": "lan"}
    assert root.findtext("cpu/model") == "Nehalem"
    assert root.find("devices/disk/source").get("file") == "/srv/vms/vda.qcow2"
    _, root = libvirt_domain(network="user")
    assert root.find("devices/interface").get("type") == "user"


SOURCE_VMS = {
    "qemu": (
        [*QEMU, "-drive", "file=/x,if=none,id=a", "-device", "scsi-hd,drive=a,id=vda", *NIC],
        "bridge br0",
        None,
    ),
    "libvirt": (LIBVIRT, "bridge br0", "Skylake-Server"),
    "proxmox": (PROXMOX, "bridge vmbr1", "x86-64-v3"),
    "kubevirt": (json.dumps(KUBEVIRT), "office", None),
}
"""The same VM on each hypervisor, with its network and its CPU model."""
MAC = "52:54:00:11:22:33"
EXPECTED_TEXT = {
    Hypervisor.QEMU: (
        "-m 2048 -smp 4",
        "-machine q35",
        "-device scsi-hd,drive=disk-",
        "netdev=net0",
    ),
    Hypervisor.LIBVIRT: ('<memory unit="MiB">2048<', "<vcpu>4<", 'machine="q35"', 'dev="sda" bus="scsi"'),
    Hypervisor.KUBEVIRT: ('"guest": "2048Mi"', '"cores": 4', '"bus": "scsi"'),
    Hypervisor.PROXMOX: ("--memory 2048", "--cores 4", "--machine q35", "--scsi0 local-lvm:0,import-from="),
}


@pytest.mark.parametrize(
    ("hypervisor", "target"),
    [(each, target) for each in SOURCE_VMS for target in Hypervisor if each != target],
)
def test_failover_to_another_hypervisor_keeps_the_hardware(hypervisor, target):
    definition, network, cpu_model = SOURCE_VMS[hypervisor]
    point = remote_point(definition, hypervisor=hypervisor)
    script = generate_start_script(target, point, StartOverrides())
    text = script.render("")
    assert [
        each
        for each in (MAC, f"{point.record.disks[0].name}.qcow2", *EXPECTED_TEXT[target])
        if each not in text
    ] == []
    assert ("network", network) in [(each.what, each.was) for each in script.differences]
    assert (source_hardware(point.record).cpu_model, source_hardware(point.record).uefi) == (
        cpu_model,
        hypervisor != "qemu",
    )


def test_kubevirt_gets_a_data_volume_for_each_disk_and_a_vm_that_uses_them():
    point = remote_point(LIBVIRT, hypervisor="libvirt", vm="Web 1")
    script = generate_start_script(Hypervisor.KUBEVIRT, point, StartOverrides(storage="fast", network="lan"))
    lines = list(script.commands)
    begin = next(at for at, line in enumerate(lines) if line.startswith("cat > web-1.json"))
    volume, vm = json.loads("\n".join(lines[begin + 1 : lines.index("END_OF_FILE")]))["items"]
    source = volume["spec"]["source"]["http"]
    assert source["url"] == "@API@/v1/vms/Web%201/points/20261222T062537.123Z/vda.qcow2"
    assert volume["spec"]["storage"] == {
        "resources": {"requests": {"storage": "4096"}},
        "storageClassName": "fast",
    }
    spec = vm["spec"]["template"]["spec"]
    assert spec["volumes"] == [{"name": "vda", "dataVolume": {"name": volume["metadata"]["name"]}}]
    assert spec["networks"] == [{"name": "net0", "multus": {"networkName": "lan"}}]
    assert spec["domain"]["memory"] == {"guest": "2048Mi"}
    assert [each.what for each in script.differences] == ["storage class", "network", "CPU model"]


def test_proxmox_imports_the_disks_into_the_chosen_storage():
    script = generate_start_script(
        Hypervisor.PROXMOX, remote_point(LIBVIRT, hypervisor="libvirt"), StartOverrides(storage="ceph")
    )
    text = "\n".join(script.commands)
    assert "--net0 virtio,macaddr=52:54:00:11:22:33,bridge=vmbr0" in text
    assert "--efidisk0 ceph:1,efitype=4m,pre-enrolled-keys=0" in text
    assert 'qm set "$number" --scsi0 ceph:0,import-from="$PWD/vda.qcow2"' in text


def test_proxmox_to_proxmox_keeps_the_configuration_except_host_specific_options():
    script = generate_start_script(
        Hypervisor.PROXMOX, remote_point(PROXMOX, hypervisor="proxmox"), StartOverrides()
    )
    text = "\n".join(script.commands).replace(" \\\n ", "")
    assert (
        "--agent 1 --bios ovmf --cores 2 --cpu x86-64-v3 --machine pc-q35-9.2+pve1 --memory 2048 --name web "
        "--net0 virtio=52:54:00:11:22:33,bridge=vmbr1,tag=5 --scsihw virtio-scsi-single "
        "--smbios1 uuid=5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11 --sockets 2\n"
    ) in text
    assert 'local-lvm:0,import-from="$PWD/scsi0.qcow2",discard=on,iothread=1\n' in text
    assert "--boot 'order=scsi0;net0' " in text
    assert "the bridge vmbr1: create it" in text
    assert [each.partition(":")[0] for each in script.lost] == ["args", "hostpci0", "ide2", "serial0"]


@pytest.mark.parametrize(
    ("size", "expected", "lost"),
    [
        (540_672, """0,efitype=4m,pre-enrolled-keys=0,import-from="$PWD/nvram.state""", False),
        (131_072, """0,efitype=2m,pre-enrolled-keys=0,import-from="$PWD/nvram.state""", False),
        (4096, "1,efitype=4m,pre-enrolled-keys=0\n", True),
    ],
)
def test_proxmox_restores_uefi_variables_only_if_its_firmware_can_read_them(size, expected, lost):
    point = remote_point(PROXMOX, hypervisor="proxmox")
    nvram = StateFile(name="nvram", size=size, sha256="0" * 64)
    script = generate_start_script(
        Hypervisor.PROXMOX, replace(point, record=replace(point.record, state=(nvram,))), StartOverrides()
    )
    assert f'qm set "$number" --efidisk0 local-lvm:{expected}' in "\n".join(script.commands)
    assert (VARIABLES_LOST in script.lost) == lost


@pytest.mark.parametrize(
    ("model", "on_kubevirt", "on_proxmox"),
    [
        ("virtio", "virtio", "virtio"),
        ("virtio-non-transitional", "virtio", "virtio"),
        ("igb", "igb", "e1000"),
        ("vmxnet3", "e1000", "vmxnet3"),
    ],
)
def test_unsupported_nic_model_becomes_the_closest_supported_one(model, on_kubevirt, on_proxmox):
    point = remote_point(
        LIBVIRT.replace("<model type='virtio'/>", f"<model type='{model}'/>"), hypervisor="libvirt"
    )
    assert f'"model": "{on_kubevirt}"' in "\n".join(
        generate_start_script(Hypervisor.KUBEVIRT, point, StartOverrides()).commands
    )
    assert f"--net0 {on_proxmox},mac" in "\n".join(
        generate_start_script(Hypervisor.PROXMOX, point, StartOverrides()).commands
    )


@pytest.mark.parametrize("target", list(Hypervisor))
@pytest.mark.parametrize(
    ("hypervisor", "definition"),
    [
        ("qemu", [*QEMU, "-hda", "/x"]),
        ("libvirt", LIBVIRT),
        ("proxmox", PROXMOX.replace("ask ann", "it's $(id)")),
    ],
)
def test_script_is_valid_shell_for_any_vm_name(target, hypervisor, definition):
    vm = """it's "$(touch x)" `id` \\ !! %s END_OF_FILE"""
    text = generate_start_script(
        target, remote_point(definition, hypervisor=hypervisor, vm=vm), StartOverrides()
    ).render("it must be off")
    for shell in filter(shutil.which, ("sh", "bash")):
        result = subprocess.run([shell, "-n"], input=text, text=True, capture_output=True)
        assert (result.returncode, result.stderr) == (0, "")


@pytest.mark.parametrize(
    ("hypervisor", "definition"),
    [
        ("qemu", []),
        ("qemu", [1]),
        ("libvirt", "no xml"),
        ("libvirt", "<network/>"),
        ("libvirt", "<domain/>"),
        ("libvirt", LIBVIRT.replace("vda", "vdb")),
        ("proxmox", ""),
        ("proxmox", PROXMOX.replace("scsi0", "scsi1")),
        ("kubevirt", "[]"),
        ("kubevirt", '{"spec": {"template": {"spec": {"domain": {}}}}}'),
    ],
)
def test_unusable_configuration_is_refused_on_every_target(hypervisor, definition):
    for target in Hypervisor:
        with pytest.raises(DefinitionError, match=r"^the VM configuration "):
            generate_start_script(target, remote_point(definition, hypervisor=hypervisor), StartOverrides())


def test_qemu_command_line_without_the_disk_is_refused():
    with pytest.raises(DefinitionError, match="has no disk vda"):
        generate_start_script(Hypervisor.QEMU, remote_point(QEMU), StartOverrides())


@pytest.mark.parametrize(
    "option",
    [
        ["-pflash", "/usr/share/OVMF/OVMF_VARS.fd"],
        ["-drive", "if=pflash,file=/usr/share/OVMF/OVMF_VARS.fd,readonly=off"],
        ["-blockdev", "file,node-name=f,filename=/usr/share/OVMF/OVMF_VARS.fd", "-machine", "pflash0=f"],
    ],
)
def test_firmware_files_of_the_host_are_read_only(option):
    (drive,) = (argument for argument in qemu_argv([*QEMU, "-hda", "/x", *option]) if "OVMF_VARS" in argument)
    assert re.findall("read-?only=(\\w+)", drive) == ["on"]


def test_comment_escapes_control_characters_and_wraps_long_text():
    assert comment("a\nrm -r /\r\x1b[2J") == ["# a\\nrm -r /\\r\\x1b[2J"]
    assert comment("word " * 60)[1].startswith("# word")
