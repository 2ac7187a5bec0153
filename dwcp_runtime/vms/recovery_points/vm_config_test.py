import json

import pytest

from dwcp_runtime.vms.recovery_points.vm_config import (
    MAX_FAILOVER_IDS,
    append_new_failover_id,
    format_failover_tag,
    read_failover_ids,
    tag_domain_xml,
    tag_qemu_options,
    unreplicated_disks,
)

ONE, TWO = "1" * 32, "2" * 32


def libvirt_record(store, definition):
    return store.stage(hypervisor="libvirt", definition=definition)[0]


def qemu_record(store, *arguments):
    return store.stage(definition=json.dumps(["qemu-system-x86_64", *arguments]))[0]


def test_each_failover_appends_a_random_id_up_to_the_limit():
    first, second = append_new_failover_id([]), append_new_failover_id([])
    assert first != second
    assert append_new_failover_id(first)[:-1] == first
    assert len(append_new_failover_id(map(str, range(99)))) == MAX_FAILOVER_IDS


def test_failover_ids_round_trip_through_libvirt_metadata(store):
    before = "<domain><name>web</name><metadata><other/></metadata><uuid>u</uuid></domain>"
    tagged = tag_domain_xml(tag_domain_xml(before, (ONE,)), (ONE, TWO))
    assert tagged.count("<metadata>") == 1
    assert read_failover_ids(libvirt_record(store, tagged)) == (ONE, TWO)
    assert read_failover_ids(libvirt_record(store, before)) == ()


def test_failover_ids_round_trip_through_qemu_smbios_option(store):
    before = [["qemu-system-x86_64"], ["-smbios", "type=1,serial=x"], ["-enable-kvm"]]
    tagged = tag_qemu_options(tag_qemu_options(before, (ONE,)), (ONE, TWO))
    assert tagged == [*before, ["-smbios", f"type=11,value=novacron:start={ONE}.{TWO}"]]
    assert read_failover_ids(qemu_record(store, *(word for group in tagged[1:] for word in group))) == (
        ONE,
        TWO,
    )


def test_failover_ids_are_read_from_proxmox_notes(store):
    notes = f"#ask ann\n#{format_failover_tag((ONE, TWO)).replace(':', '%3A')}\nmemory: 512\n"
    assert read_failover_ids(store.stage(hypervisor="proxmox", definition=notes)[0]) == (ONE, TWO)


@pytest.mark.parametrize(
    "definition",
    ["", "[]", "{}", "7", "[7, 8]", "[null]", '["-smbios", 7]', '["-append", "novacron:start=' + ONE + '"]'],
)
def test_malformed_configuration_has_no_failover_ids(store, definition):
    for hypervisor in ("qemu", "libvirt", "proxmox"):
        assert read_failover_ids(store.stage(hypervisor=hypervisor, definition=definition)[0]) == ()


DISK = "<disk device='{}'><target dev='{}'/></disk>"
DEFINITION = "<domain><devices>{}</devices></domain>"


def test_unreplicated_disks_are_listed_for_libvirt():
    devices = [DISK.format("disk", "vda"), DISK.format("lun", "sdb"), DISK.format("cdrom", "sdc")]
    definition = DEFINITION.format("".join([*devices, "<disk><target dev='vdd'/></disk>"]))
    assert unreplicated_disks("libvirt", definition, frozenset({"vda"})) == ("sdb", "vdd")


def test_unreplicated_disks_are_listed_for_proxmox():
    definition = "scsi0: local:a\nscsi1: local:b,size=1G\nide2: none,media=cdrom\nunused0: local:c\n"
    assert unreplicated_disks("proxmox", definition, frozenset({"scsi0"})) == ("scsi1",)


def test_ephemeral_kubevirt_disks_are_listed_as_unreplicated():
    kinds = {
        "root": "dataVolume",
        "swap": "emptyDisk",
        "drivers": "containerDisk",
        "init": "cloudInitNoCloud",
    }
    disks = [{"name": each, "cdrom" if each == "drivers" else "disk": {}} for each in kinds]
    volumes = [{"name": name, kind: {}} for name, kind in kinds.items()]
    spec = {"volumes": volumes, "domain": {"devices": {"disks": disks}}}
    definition = json.dumps({"spec": {"template": {"spec": spec}}})
    assert unreplicated_disks("kubevirt", definition, frozenset({"root"})) == ("swap",)


@pytest.mark.parametrize("hypervisor", ["libvirt", "proxmox", "kubevirt", "qemu", "another"])
@pytest.mark.parametrize(
    "definition", ["", "<domain", "\0", "<domain><devices><disk/></devices></domain>", "scsi0: {", "[]", "{}"]
)
def test_malformed_configuration_has_no_unreplicated_disks(hypervisor, definition):
    assert unreplicated_disks(hypervisor, definition, frozenset()) == ()


def test_virtiofs_share_on_a_pvc_is_listed_as_unreplicated():
    volumes = [{"name": "files", "persistentVolumeClaim": {}}, {"name": "settings", "configMap": {}}]
    devices = {"disks": [], "filesystems": [{"name": "files"}, {"name": "settings"}]}
    definition = json.dumps(
        {"spec": {"template": {"spec": {"volumes": volumes, "domain": {"devices": devices}}}}}
    )
    assert unreplicated_disks("kubevirt", definition, frozenset()) == ("files",)
