from pathlib import Path
from xml.etree import ElementTree

import pytest

from dwcp_runtime.vms.protect import domain
from dwcp_runtime.vms.protect.domain import DomainDisk

XML = """
<domain type='kvm' id='7'>
  <name>web-1</name><uuid>b5a53543-3869-482c-8bcf-142c55aac196</uuid>
  <devices>
    <disk type='file' device='disk'><driver name='qemu' type='qcow2'{driver}/><target dev='vda'/></disk>
    <disk type='block' device='disk'><driver name='qemu' type='raw'/><target dev='vdb'/></disk>
    <disk type='file'><driver name='qemu' type='qcow2'/><target dev='vdc'/><readonly/></disk>
    <disk type='file' device='cdrom'><target dev='sda'/><readonly/></disk>
  </devices>
</domain>
"""
VDA, VDB = DomainDisk(name="vda", remembers=True), DomainDisk(name="vdb", remembers=False)


def test_a_domain_has_disks_and_libvirt_remembers_changes_on_qcow2():
    found = domain.domain(XML.format(driver=""))
    assert found.disks == (VDA, VDB, DomainDisk(name="vdc", remembers=False))
    assert (found.number, found.name, found.has_threads) == (7, "web-1", False)
    assert domain.domain(XML.format(driver=" iothread='1'")).has_threads


def described(*, system="", devices=""):
    return domain.domain(f"<domain><os>{system}</os><devices>{devices}</devices></domain>")


def test_what_libvirt_keeps_for_a_machine_is_known_by_its_definition():
    found = described(
        system="<nvram template='/usr/vars.fd'>/own/web_VARS.fd</nvram>",
        devices="<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>",
    )
    assert (found.variables, found.has_tpm, found.missing) == ("/own/web_VARS.fd", True, ())
    source = "<nvram type='file'><source file='/own/vars'/></nvram>"
    assert described(system=source).variables == "/own/vars"
    assert described().missing == ()


@pytest.mark.parametrize(
    ("where", "part"),
    [
        ("system", "<nvram type='network'><source protocol='iscsi'/></nvram>"),
        ("devices", "<tpm><backend type='passthrough'><device path='/dev/tpm0'/></backend></tpm>"),
        ("devices", "<tpm><backend type='emulator' version='1.2'/></tpm>"),
        ("devices", "<tpm><backend type='emulator'><encryption secret='x'/></backend></tpm>"),
        ("devices", "<tpm><backend type='emulator'><source type='dir' path='/x'/></backend></tpm>"),
    ],
)
def test_what_is_kept_elsewhere_is_named_and_not_copied(where, part):
    found = described(**{where: part})
    assert (found.variables, found.has_tpm, len(found.missing)) == (None, False, 1)


def test_encrypted_disks_and_guarded_displays_are_known():
    luks = "<encryption format='luks'><secret type='passphrase' uuid='x'/></encryption>"
    disks = f"<disk><source>{luks}</source><target dev='vda'/></disk><disk>{luks}<target dev='vdb'/></disk>"
    found = described(devices=f"{disks}<disk><target dev='vdc'/></disk><graphics type='vnc' passwd='x'/>")
    assert [each.encrypted for each in found.disks] == [True, True, False]
    assert found.display_password
    assert not described(devices="<graphics type='vnc'/>").display_password


@pytest.mark.parametrize(
    ("header", "is_old"),
    [(b"QFI\xfb\0\0\0\2", True), (b"QFI\xfb\0\0\0\3", False), (b"\0" * 8, False), (b"", False)],
)
def test_a_qcow2_file_of_the_first_versions_has_no_room_for_a_list(header, is_old):
    assert domain.is_old_qcow2(header) == is_old


def test_a_backup_asks_for_changes_only_where_they_are_listed():
    scratch = {"vda": Path("/s/a"), "vdb": Path("/s/b")}
    text = domain.backup((VDA, VDB), socket=Path("/s/nbd"), scratch=scratch, since={"vda": "old"})
    disks = {each.get("name"): each for each in ElementTree.fromstring(text).iter("disk")}
    assert disks["vda"].get("incremental") == "old"
    assert disks["vdb"].get("backupmode") == "full"
    assert disks["vdb"].get("incremental") is None


def test_checkpoint_tracks_exactly_one_disk():
    (disk,) = ElementTree.fromstring(domain.checkpoint("vda", "new")).iter("disk")
    assert disk.attrib == {"name": "vda", "checkpoint": "bitmap", "bitmap": "new"}


def backing(*sources, index=1):
    chain = "<backingStore/>"
    for source in reversed(sources):
        chain = f"<backingStore index='{index}'><format type='qcow2'/>{source}{chain}</backingStore>"
    (disk,) = described(devices=f"<disk><source file='/top'/>{chain}<target dev='vda'/></disk>").disks
    return disk.backing


def test_backing_chain_lists_every_image_below_the_top():
    rbd = "<source protocol='rbd' name='pool/base'><host name='{}'/></source>"
    chain = backing("<source file='/middle'/>", "<source dev='/dev/vg/base'/>", rbd.format("one"))
    assert [layer.path for layer in chain] == ["/middle", "/dev/vg/base", None]
    assert backing(rbd.format("one")) != backing(rbd.format("two"))
    assert backing() == ()


def test_backing_chain_ignores_the_index_that_libvirt_assigns_at_each_start():
    assert backing("<source file='/base'/>", index=2) == backing("<source file='/base'/>", index=7)


@pytest.mark.parametrize("name", ["a&b", "<vm>", "ü"])
def test_names_may_have_any_character(name):
    text = domain.checkpoint("vda", name)
    assert ElementTree.fromstring(text).findtext("name") == name
