"""Boot order, disk order, serial numbers, clock and autostart survive a failover between hypervisors."""

import json
import re
import shlex
from dataclasses import replace
from pathlib import PurePosixPath
from xml.etree import ElementTree

import pytest

from dwcp_runtime.vms.hardware import VIRTIO_SCSI, Clock, DefinitionError, SectorSize, StartOverrides
from dwcp_runtime.vms.start.disks import sharing_lost
from dwcp_runtime.vms.start.isolation import LOST_PREFIX
from dwcp_runtime.vms.start.start_script import EXIT_IF_PARTIAL, MARK_PARTIAL
from dwcp_runtime.vms.start.targets import Hypervisor, drill_hardware, generate_start_script, source_hardware
from tests.fakes.cross_hypervisor import (
    MAC,
    SOURCES,
    here_document,
    many_disks,
    source,
    with_sector_size,
)
from tests.fakes.hypervisor_tools import check_object

PAIRS = [(kind, hypervisor) for kind in SOURCES for hypervisor in Hypervisor]


def target(point, hypervisor):
    """Return the hardware that the script creates, and the file that each of its disks is made from."""
    commands = generate_start_script(hypervisor, point, StartOverrides()).commands
    text = "\n".join(commands).replace("\\\n", "")
    if hypervisor is Hypervisor.LIBVIRT:
        definition = here_document(commands)
        files = {
            disk.find("target").get("dev"): PurePosixPath(disk.find("source").get("file")).stem
            for disk in ElementTree.fromstring(definition).iter("disk")
        }
    elif hypervisor is Hypervisor.KUBEVIRT:
        *volumes, vm = json.loads(here_document(commands))["items"]
        assert all(map(check_object, [*volumes, vm]))
        definition, files = json.dumps(vm), {disk.name: disk.name for disk in point.record.disks}
    elif hypervisor is Hypervisor.QEMU:
        definition = json.dumps(
            shlex.split(text[text.rindex("\nqemu-") : text.rindex(f"\n{EXIT_IF_PARTIAL}")])
        )
        files = {disk.name: disk.name for disk in point.record.disks}
    else:
        options = re.findall(r" --(\w+) ('-set [^']+'|\S+)", text[text.index("qm create") :])
        definition = "".join(f"{name}: {value}\n" for name, value in options)
        # Proxmox VE stores the MAC address as the value of the model.
        definition = re.sub("['\"]", "", definition).replace(",macaddr=", "=")
        files = dict(re.findall(r"(\w+): .*/(\w+)\.qcow2", definition))
    disks = tuple(replace(point.record.disks[0], name=name) for name in files)
    return source_hardware(
        replace(point.record, hypervisor=hypervisor, definition=definition, disks=disks)
    ), files


def boot_order(target_hardware, files):
    devices = [(disk.boot_index, files[disk.name]) for disk in target_hardware.disks]
    devices += [(nic.boot_index, nic.mac) for nic in target_hardware.nics]
    return [name for _, name in sorted(each for each in devices if each[0] is not None)]


@pytest.mark.parametrize(("kind", "hypervisor"), PAIRS)
def test_disk_order_serials_controller_and_boot_order_are_kept(kind, hypervisor):
    _, root, data = SOURCES[kind]
    point = source(kind)
    target_hardware, files = target(point, hypervisor)
    assert [
        (files[disk.name], disk.serial, disk.bus, disk.scsi_controller) for disk in target_hardware.disks
    ] == [
        (data, "DATA", "scsi", VIRTIO_SCSI),
        (root, "ROOT", "scsi", VIRTIO_SCSI),
    ]
    assert boot_order(target_hardware, files) == [root, MAC]


@pytest.mark.parametrize(("kind", "hypervisor"), [pair for pair in PAIRS if pair[0] != "proxmox"])
def test_shared_disk_is_reported(kind, hypervisor):
    script = generate_start_script(hypervisor, source(kind), StartOverrides())
    assert sharing_lost(SOURCES[kind][2]) in script.lost
    assert "<shareable" not in script.render("")


@pytest.mark.parametrize("hypervisor", Hypervisor)
def test_legacy_proxmox_boot_disk_is_kept(hypervisor):
    target_hardware, files = target(
        source("proxmox", {"order=ide2;scsi10;net0": "c\nbootdisk: scsi10"}), hypervisor
    )
    assert boot_order(target_hardware, files) == ["scsi10"]


@pytest.mark.parametrize("hypervisor", Hypervisor)
def test_vm_that_booted_only_from_a_cd_boots_from_its_disks(hypervisor):
    target_hardware, files = target(source("proxmox", {"ide2;scsi10;net0": "ide2"}), hypervisor)
    assert boot_order(target_hardware, files) == ["scsi2", "scsi10"]


@pytest.mark.parametrize("hypervisor", Hypervisor)
def test_default_lsi_controller_of_proxmox_is_kept_or_reported(hypervisor):
    point = source("proxmox", {"scsihw: virtio-scsi-single\n": ""})
    controllers = {disk.scsi_controller for disk in target(point, hypervisor)[0].disks}
    is_reported = any(
        "lsi53c895a controller" in each
        for each in generate_start_script(hypervisor, point, StartOverrides()).lost
    )
    expected = ({VIRTIO_SCSI}, True) if hypervisor is Hypervisor.KUBEVIRT else ({"lsi53c895a"}, False)
    assert (controllers, is_reported) == expected


@pytest.mark.parametrize("hypervisor", Hypervisor)
def test_kubevirt_usb_disk_is_kept_or_moved_to_sata(hypervisor):
    point = source("kubevirt", {'"lun": {"bus": "scsi"}': '"disk": {"bus": "usb"}'})
    buses = {disk.serial: disk.bus for disk in target(point, hypervisor)[0].disks}
    is_reported = (
        "the usb bus of disk data (it is attached to sata)"
        in generate_start_script(hypervisor, point, StartOverrides()).lost
    )
    assert (buses["DATA"], is_reported) == (
        ("sata", True) if hypervisor is Hypervisor.PROXMOX else ("usb", False)
    )


def test_serial_that_the_target_would_refuse_is_reported():
    point = source("kubevirt", {"DATA": "D" * 21})
    assert [disk.serial for disk in target(point, Hypervisor.PROXMOX)[0].disks] == [None, "ROOT"]
    assert (
        "the serial number of disk data"
        in generate_start_script(Hypervisor.PROXMOX, point, StartOverrides()).lost
    )


@pytest.mark.parametrize("hypervisor", [Hypervisor.QEMU, Hypervisor.LIBVIRT, Hypervisor.KUBEVIRT])
@pytest.mark.parametrize(
    ("bus", "length", "is_kept"),
    [("usb", 20, True), ("usb", 21, False), ("scsi", 36, True), ("scsi", 37, False), ("virtio", 36, True)],
)
def test_serial_is_kept_only_if_current_qemu_accepts_it_on_the_bus(hypervisor, bus, length, is_kept):
    serial = "D" * length
    point = source("kubevirt", {'"lun": {"bus": "scsi"}': f'"disk": {{"bus": "{bus}"}}', "DATA": serial})
    serials = [disk.serial for disk in target(point, hypervisor)[0].disks]
    lost = generate_start_script(hypervisor, point, StartOverrides()).lost
    assert (serial in serials) == is_kept
    assert ("the serial number of disk data" in lost) != is_kept


ISOLATED = [
    # The source, its changes, and the target on which the setting is restored.
    ("proxmox", {"firewall=off": "firewall=on"}, None),
    ("proxmox", {"#novacron:firewall=off": ""}, None),
    ("proxmox", {"firewall=1": "tag=30"}, "proxmox"),
    ("libvirt", {"<model ": "<filterref filter='clean-traffic'/><model "}, "libvirt"),
    ("libvirt", {"<model ": "<vlan><tag id='30'/></vlan><model "}, "libvirt"),
    ("libvirt", {"<model ": "<port isolated='yes'/><model "}, "libvirt"),
    ("libvirt", {"type='user'>": "type='network'><source network='a' portgroup='b'/>"}, "libvirt"),
    ("qemu", {"user,id=n": "user,id=n,restrict=on"}, "qemu"),
]


@pytest.mark.parametrize("hypervisor", Hypervisor)
@pytest.mark.parametrize(("kind", "changes", "restored_on"), ISOLATED)
def test_interface_keeps_its_isolation_or_is_disconnected(hypervisor, kind, changes, restored_on):
    point = source(kind, changes)
    script = generate_start_script(hypervisor, point, StartOverrides())
    (before,), (after,) = source_hardware(point.record).nics, target(point, hypervisor)[0].nics
    if hypervisor == restored_on:
        assert (after.isolation, after.is_connected, script.shortfalls) == (before.isolation, True, [])
    else:
        assert not after.is_connected
        assert script.lost[0].startswith(LOST_PREFIX)
        assert MARK_PARTIAL in script.commands


@pytest.mark.parametrize(
    ("kind", "network", "is_connected"),
    [("bridge", "user", False), ("ethernet", None, False), ("ethernet", "lan", True)],
)
def test_libvirt_filter_is_not_given_up_for_user_networking(kind, network, is_connected):
    point = source("libvirt", {"type='user'>": f"type='{kind}'><filterref filter='clean-traffic'/>"})
    script = generate_start_script(Hypervisor.LIBVIRT, point, StartOverrides(network=network))
    (nic,) = source_hardware(replace(point.record, definition=here_document(script.commands))).nics
    assert (nic.is_connected, bool(nic.isolation), not script.shortfalls) == (is_connected,) * 3
    assert ("virsh nwfilter-dumpxml --nwfilter clean-traffic" in script.render("")) == is_connected


@pytest.mark.parametrize(("kind", "hypervisor"), PAIRS)
@pytest.mark.parametrize("is_connected", [True, False])
def test_interface_without_isolation_keeps_its_link_state(kind, hypervisor, is_connected):
    link_down = {
        "libvirt": {"<model ": "<link state='down'/><model "},
        "qemu": {"user,id=n": "hubport,hubid=3,id=n"},
        "proxmox": {"firewall=1": "link_down=1"},
        "kubevirt": {'"name": "lan"': '"name": "lan", "state": "down"'},
    }
    point = source(kind, {} if is_connected else link_down[kind])
    assert [each.is_connected for each in target(point, hypervisor)[0].nics] == [is_connected]
    assert MARK_PARTIAL not in generate_start_script(hypervisor, point, StartOverrides()).commands


def sector_sizes(point, hypervisor):
    """Return the sector sizes on the target by serial number, and the losses that concern them."""
    lost = generate_start_script(hypervisor, point, StartOverrides()).lost
    sizes = {disk.serial: disk.sector_size for disk in target(point, hypervisor)[0].disks}
    return sizes, [each for each in lost if "sector size" in each or "block_size" in each]


NATIVE_4K, EMULATED_512 = SectorSize(logical=4096, physical=4096), SectorSize(physical=4096)


@pytest.mark.parametrize(("kind", "hypervisor"), PAIRS)
@pytest.mark.parametrize("size", [NATIVE_4K, EMULATED_512])
def test_sector_size_is_kept(kind, hypervisor, size):
    point = with_sector_size(kind, size.logical, size.physical)
    assert sector_sizes(point, hypervisor) == ({"DATA": size, "ROOT": SectorSize()}, [])
    assert [disk.sector_size for disk in drill_hardware(point.record).disks] == [size, SectorSize()]


@pytest.mark.parametrize("hypervisor", Hypervisor)
@pytest.mark.parametrize("kind", ["qemu", "proxmox"])
@pytest.mark.parametrize(
    "default",
    ["scsi-hd.physical_block_size=4k", "driver=scsi-hd,property=physical_block_size,value=0x1000"],
)
def test_sector_size_from_global_and_set_options_is_kept(kind, hypervisor, default):
    options = f"-global {default} -set device.{SOURCES[kind][2]}.logical_block_size=4096"
    changes = {
        "qemu": {'"-netdev"': json.dumps([*options.split(), "-netdev"])[1:-1]},
        "proxmox": {"kvm: 0": f"args: {options}"},
    }
    sizes, _ = sector_sizes(source(kind, changes[kind]), hypervisor)
    assert sizes == {"DATA": NATIVE_4K, "ROOT": EMULATED_512}


@pytest.mark.parametrize("hypervisor", [Hypervisor.LIBVIRT, Hypervisor.KUBEVIRT, Hypervisor.PROXMOX])
@pytest.mark.parametrize(("size", "bus"), [(NATIVE_4K, "scsi"), (EMULATED_512, "sata")])
def test_nvme_disk_moves_to_a_bus_that_supports_its_sector_size(hypervisor, size, bus):
    point = with_sector_size(
        "qemu", size.logical, size.physical, {"scsi-hd,bus=hba.0,drive=b": "nvme,drive=b"}
    )
    (disk,) = (each for each in target(point, hypervisor)[0].disks if each.serial == "DATA")
    assert (disk.bus, disk.sector_size) == (bus, size)


@pytest.mark.parametrize("hypervisor", Hypervisor)
@pytest.mark.parametrize("setting", ['{"matchVolume": {}}', '{"custom": {"logical": 4096, "physical": 512}}'])
def test_unknown_sector_size_is_reported(hypervisor, setting):
    sizes, (loss,) = sector_sizes(
        source("kubevirt", {'"DATA"': f'"DATA", "blockSize": {setting}'}), hypervisor
    )
    assert loss.startswith("the sector size of disk data")
    assert sizes["DATA"] == (None if hypervisor is Hypervisor.KUBEVIRT else SectorSize())


def test_sector_size_that_older_qemu_ignores_on_usb_is_reported():
    point = with_sector_size("kubevirt", 4096, 4096, {'"lun": {"bus": "scsi"}': '"disk": {"bus": "usb"}'})
    sizes, (loss,) = sector_sizes(point, Hypervisor.LIBVIRT)
    assert (sizes["DATA"], "older than 9.0" in loss) == (NATIVE_4K, True)


def test_set_option_for_a_device_that_was_dropped_is_dropped_too():
    point = source("qemu", {'"-netdev"': '"-set", "device.gone.logical_block_size=4096", "-netdev"'})
    assert "device.gone" not in "".join(
        generate_start_script(Hypervisor.QEMU, point, StartOverrides()).commands
    )


ENABLES = {Hypervisor.LIBVIRT: "\nvirsh autostart ", Hypervisor.PROXMOX: '\nqm set "$number" --onboot 1'}


@pytest.mark.parametrize("hypervisor", [*ENABLES, Hypervisor.QEMU])
@pytest.mark.parametrize(
    ("point", "autostart"),
    [
        *((source("libvirt", autostart=value), value) for value in (True, False, None)),
        (source("proxmox", {"kvm: 0": "onboot: 1"}, autostart=None), True),
        (source("proxmox", autostart=None), False),
        (source("qemu", autostart=None), False),
        (source("kubevirt", autostart=None), None),
    ],
)
def test_autostart_is_kept_or_reported(hypervisor, point, autostart):
    script = generate_start_script(hypervisor, point, StartOverrides())
    is_reported = any(each.startswith("autostart") for each in script.lost)
    if hypervisor is Hypervisor.QEMU:
        assert is_reported == bool(autostart)
    else:
        assert (ENABLES[hypervisor] in script.render(""), is_reported) == (bool(autostart), autostart is None)


@pytest.mark.parametrize("hypervisor", Hypervisor)
def test_thirty_scsi_disks_keep_their_order(hypervisor):
    target_hardware, files = target(many_disks("scsi", 30), hypervisor)
    assert [files[disk.name] for disk in target_hardware.disks] == [f"d{index}" for index in range(30)]


def test_more_disks_than_proxmox_has_slots_for_are_refused():
    with pytest.raises(DefinitionError, match="more disks than the target supports"):
        generate_start_script(Hypervisor.PROXMOX, many_disks("scsi", 40), StartOverrides())


UTC, LOCAL, PARIS = Clock(), Clock(host_local_time=True), Clock(time_zone="Europe/Paris")


def with_clock(kind, setting):
    changes = {
        "libvirt": {"<devices>": f"<clock {setting}/><devices>"},
        "qemu": {'"-m"': f'"-rtc", "{setting}", "-m"'},
        "proxmox": {"kvm: 0": f"kvm: 0\n{setting}"},
        "kubevirt": {'"memory"': f'"clock": {setting}, "memory"'},
    }
    return source(kind, changes[kind])


def clock_losses(point, hypervisor):
    lost = generate_start_script(hypervisor, point, StartOverrides()).lost
    return [each for each in lost if "clock" in each]


@pytest.mark.parametrize("hypervisor", Hypervisor)
@pytest.mark.parametrize(
    ("kind", "setting", "clock"),
    [
        ("libvirt", "offset='utc' adjustment='reset'", UTC),
        ("libvirt", "offset='localtime'", LOCAL),
        ("libvirt", "offset='variable' basis='localtime' adjustment='0'", LOCAL),
        ("libvirt", "offset='timezone' timezone='Europe/Paris'", PARIS),
        ("qemu", "base=utc", UTC),
        ("qemu", "driftfix=slew,base=localtime", LOCAL),
        ("proxmox", "ostype: l26", UTC),
        ("proxmox", "localtime: 1", LOCAL),
        ("proxmox", "ostype: win11", LOCAL),
        ("proxmox", "ostype: win11\nlocaltime: 0", UTC),
        ("kubevirt", '{"utc": {}, "timezone": "Europe/Paris"}', UTC),
        ("kubevirt", '{"timezone": "Europe/Paris"}', PARIS),
    ],
)
def test_hardware_clock_is_kept_or_reported(kind, setting, clock, hypervisor):
    point = with_clock(kind, setting)
    unsupported = {"qemu": PARIS, "proxmox": PARIS, "kubevirt": LOCAL}
    is_lost = clock == unsupported.get(hypervisor)
    assert target(point, hypervisor)[0].clock == (UTC if is_lost else clock)
    assert bool(clock_losses(point, hypervisor)) == is_lost


@pytest.mark.parametrize(
    ("kind", "setting", "hypervisor", "loss"),
    [
        ("libvirt", "offset='variable' adjustment='-18000'", Hypervisor.QEMU, "offset of -18000 s"),
        ("kubevirt", '{"utc": {"offsetSeconds": 3600}}', Hypervisor.PROXMOX, "offset of 3600 s"),
        ("kubevirt", '{"timezone": "../zone"}', Hypervisor.LIBVIRT, "time zone '../zone'"),
    ],
)
def test_clock_offset_or_invalid_time_zone_is_dropped_and_reported(kind, setting, hypervisor, loss):
    point = with_clock(kind, setting)
    (message,) = clock_losses(point, hypervisor)
    assert loss in message
    assert target(point, hypervisor)[0].clock == UTC


@pytest.mark.parametrize("setting", ["ostype: w2k8", "args: -rtc base=localtime"])
def test_drill_keeps_a_local_time_clock(setting):
    assert drill_hardware(with_clock("proxmox", setting).record).clock == LOCAL


@pytest.mark.parametrize("hypervisor", Hypervisor)
@pytest.mark.parametrize("kind", ["libvirt", "qemu"])
def test_uuid_that_the_guest_sees_is_kept(kind, hypervisor):
    uuid = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
    changes = {
        "libvirt": {"</name>": f"</name><uuid>{uuid}</uuid>"},
        "qemu": {'"-m", ': f'"-uuid", "{uuid}", "-m", '},
    }
    setting = {"libvirt": "<uuid>", "qemu": "-uuid ", "proxmox": "--smbios1 uuid=", "kubevirt": '"uuid": "'}
    script = generate_start_script(hypervisor, source(kind, changes[kind]), StartOverrides())
    assert setting[hypervisor] + uuid in script.render("")
