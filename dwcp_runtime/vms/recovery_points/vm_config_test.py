import json

import pytest

from dwcp_runtime.vms.recovery_points.vm_config import (
    MOST,
    disks_without_copy,
    in_words,
    into_domain,
    into_words,
    starts_of,
    with_new,
)

ONE, TWO = "1" * 32, "2" * 32


def of_libvirt(store, definition):
    return store.bring(hypervisor="libvirt", definition=definition)[0]


def of_qemu(store, *words):
    return store.bring(definition=json.dumps(["qemu-system-x86_64", *words]))[0]


def test_each_start_adds_a_mark_that_nobody_can_guess():
    first, second = with_new([]), with_new([])
    assert first != second
    assert with_new(first)[:-1] == first
    assert len(with_new(map(str, range(99)))) == MOST


def test_a_definition_of_libvirt_has_its_marks_beside_the_name(store):
    before = "<domain><name>web</name><metadata><other/></metadata><uuid>u</uuid></domain>"
    marked = into_domain(into_domain(before, (ONE,)), (ONE, TWO))
    assert marked.count("<metadata>") == 1
    assert starts_of(of_libvirt(store, marked)) == (ONE, TWO)
    assert starts_of(of_libvirt(store, before)) == ()


def test_a_command_line_has_its_marks_among_the_words_of_the_board(store):
    before = [["qemu-system-x86_64"], ["-smbios", "type=1,serial=x"], ["-enable-kvm"]]
    marked = into_words(into_words(before, (ONE,)), (ONE, TWO))
    assert marked == [*before, ["-smbios", f"type=11,value=novacron:start={ONE}.{TWO}"]]
    assert starts_of(of_qemu(store, *(word for group in marked[1:] for word in group))) == (ONE, TWO)


def test_a_machine_of_proxmox_has_its_marks_in_its_notes(store):
    notes = f"#ask ann\n#{in_words((ONE, TWO)).replace(':', '%3A')}\nmemory: 512\n"
    assert starts_of(store.bring(hypervisor="proxmox", definition=notes)[0]) == (ONE, TWO)


@pytest.mark.parametrize(
    "definition",
    ["", "[]", "{}", "7", "[7, 8]", "[null]", '["-smbios", 7]', '["-append", "novacron:start=' + ONE + '"]'],
)
def test_a_definition_without_marks_that_can_be_read_has_none(store, definition):
    for hypervisor in ("qemu", "libvirt", "proxmox"):
        assert starts_of(store.bring(hypervisor=hypervisor, definition=definition)[0]) == ()


DISK = "<disk device='{}'><target dev='{}'/></disk>"
DEFINITION = "<domain><devices>{}</devices></domain>"


def test_a_definition_tells_which_disks_its_copy_has_not():
    devices = [DISK.format("disk", "vda"), DISK.format("lun", "sdb"), DISK.format("cdrom", "sdc")]
    definition = DEFINITION.format("".join([*devices, "<disk><target dev='vdd'/></disk>"]))
    assert disks_without_copy("libvirt", definition, frozenset({"vda"})) == ("sdb", "vdd")


def test_so_does_a_configuration_of_proxmox():
    definition = "scsi0: local:a\nscsi1: local:b,size=1G\nide2: none,media=cdrom\nunused0: local:c\n"
    assert disks_without_copy("proxmox", definition, frozenset({"scsi0"})) == ("scsi1",)


def test_so_does_a_machine_of_kubevirt():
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
    assert disks_without_copy("kubevirt", definition, frozenset({"root"})) == ("swap",)


@pytest.mark.parametrize("hypervisor", ["libvirt", "proxmox", "kubevirt", "qemu", "another"])
@pytest.mark.parametrize(
    "definition", ["", "<domain", "\0", "<domain><devices><disk/></devices></domain>", "scsi0: {", "[]", "{}"]
)
def test_what_a_host_writes_there_breaks_nothing(hypervisor, definition):
    assert disks_without_copy(hypervisor, definition, frozenset()) == ()


def test_virtiofs_share_on_a_pvc_is_listed_as_left_out():
    volumes = [{"name": "files", "persistentVolumeClaim": {}}, {"name": "settings", "configMap": {}}]
    devices = {"disks": [], "filesystems": [{"name": "files"}, {"name": "settings"}]}
    definition = json.dumps(
        {"spec": {"template": {"spec": {"volumes": volumes, "domain": {"devices": devices}}}}}
    )
    assert disks_without_copy("kubevirt", definition, frozenset()) == ("files",)
