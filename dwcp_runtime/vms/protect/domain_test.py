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
VDA, VDB = DomainDisk(name="vda", supports_bitmaps=True), DomainDisk(name="vdb", supports_bitmaps=False)


def test_parse_domain_lists_disks_and_only_writable_qcow2_supports_bitmaps():
    parsed = domain.parse_domain(XML.format(driver=""))
    assert parsed.disks == (VDA, VDB, DomainDisk(name="vdc", supports_bitmaps=False))
    assert (parsed.domain_id, parsed.name, parsed.has_iothreads) == (7, "web-1", False)
    assert domain.parse_domain(XML.format(driver=" iothread='1'")).has_iothreads


def make_domain(*, system="", devices=""):
    return domain.parse_domain(f"<domain><os>{system}</os><devices>{devices}</devices></domain>")


def test_parse_domain_finds_nvram_file_and_emulated_tpm():
    parsed = make_domain(
        system="<nvram template='/usr/vars.fd'>/own/web_VARS.fd</nvram>",
        devices="<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>",
    )
    assert (parsed.nvram_path, parsed.has_tpm, parsed.unsupported_state) == ("/own/web_VARS.fd", True, ())
    source = "<nvram type='file'><source file='/own/vars'/></nvram>"
    assert make_domain(system=source).nvram_path == "/own/vars"
    assert make_domain().unsupported_state == ()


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
def test_unsupported_nvram_or_tpm_is_reported_and_not_replicated(where, part):
    parsed = make_domain(**{where: part})
    assert (parsed.nvram_path, parsed.has_tpm, len(parsed.unsupported_state)) == (None, False, 1)


def test_parse_domain_detects_encrypted_disks_and_display_password():
    luks = "<encryption format='luks'><secret type='passphrase' uuid='x'/></encryption>"
    disks = f"<disk><source>{luks}</source><target dev='vda'/></disk><disk>{luks}<target dev='vdb'/></disk>"
    parsed = make_domain(devices=f"{disks}<disk><target dev='vdc'/></disk><graphics type='vnc' passwd='x'/>")
    assert [each.encrypted for each in parsed.disks] == [True, True, False]
    assert parsed.display_password
    assert not make_domain(devices="<graphics type='vnc'/>").display_password


@pytest.mark.parametrize(
    ("header", "is_old"),
    [(b"QFI\xfb\0\0\0\2", True), (b"QFI\xfb\0\0\0\3", False), (b"\0" * 8, False), (b"", False)],
)
def test_only_qcow2_before_version_3_counts_as_old(header, is_old):
    assert domain.is_old_qcow2(header) == is_old


def test_backup_is_incremental_only_for_disks_with_a_checkpoint():
    scratch = {"vda": Path("/s/a"), "vdb": Path("/s/b")}
    text = domain.backup_xml((VDA, VDB), socket=Path("/s/nbd"), scratch=scratch, since={"vda": "old"})
    disks = {each.get("name"): each for each in ElementTree.fromstring(text).iter("disk")}
    assert disks["vda"].get("incremental") == "old"
    assert disks["vdb"].get("backupmode") == "full"
    assert disks["vdb"].get("incremental") is None


def test_checkpoint_tracks_exactly_one_disk():
    (disk,) = ElementTree.fromstring(domain.checkpoint_xml("vda", "new")).iter("disk")
    assert disk.attrib == {"name": "vda", "checkpoint": "bitmap", "bitmap": "new"}


def backing(*sources, index=1):
    chain = "<backingStore/>"
    for source in reversed(sources):
        chain = f"<backingStore index='{index}'><format type='qcow2'/>{source}{chain}</backingStore>"
    (disk,) = make_domain(devices=f"<disk><source file='/top'/>{chain}<target dev='vda'/></disk>").disks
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
def test_checkpoint_name_is_escaped_in_xml(name):
    text = domain.checkpoint_xml("vda", name)
    assert ElementTree.fromstring(text).findtext("name") == name
