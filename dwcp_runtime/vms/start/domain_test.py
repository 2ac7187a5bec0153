import re
from xml.etree import ElementTree

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.vms.hardware import DefinitionError, Wishes
from dwcp_runtime.vms.start.domain import adapted
from dwcp_runtime.vms.start.start_script import Recipe

DISK = "<disk type='file'><source file='/old/a'/><target dev='vda'/></disk>"


def domain(devices="", more="<vcpu>2</vcpu>", **has):
    recipe = Recipe()
    definition = f"<domain><name>web</name>{more}<devices>{DISK}{devices}</devices></domain>"
    text = adapted("web", definition, ["vda"], "/new", Wishes(), recipe, **has)
    return ElementTree.fromstring(text), recipe.lost


def test_what_a_machine_says_goes_to_a_place_that_is_there():
    root, lost = domain(
        "<serial type='file'><source path='/old/web.log'/><log file='/old/more.log'/></serial>"
        "<console type='unix'><source mode='bind' path='/old/socket'/></console><serial type='pty'/>"
    )
    serial, other = root.findall("devices/serial")
    assert serial.find("source").get("path") == "/new/web.log"
    assert serial.find("log").get("file") == "/new/more.log"
    console = root.find("devices/console")
    assert (console.get("type"), list(console), other.get("type")) == ("pty", [], "pty")
    assert lost == []


TPM = "<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>"
UEFI = "<os firmware='efi'><nvram template='/old/vars.fd'>/old/web_VARS.fd</nvram></os>"


def test_a_machine_has_its_tpm_and_its_uefi_variables_where_the_copy_has_them():
    root, lost = domain(TPM, UEFI, state={"nvram", "tpm"})
    assert root.findtext("os/nvram") == "/new/nvram.fd"
    kept = ElementTree.tostring(root.find("devices/tpm"))
    assert ElementTree.canonicalize(kept, strip_text=True) == ElementTree.canonicalize(TPM)
    assert lost == []
    root, lost = domain(TPM, UEFI)
    assert (root.find("os/nvram"), root.find("devices/tpm"), len(lost)) == (None, None, 2)


def test_a_display_that_asked_for_a_password_asks_for_a_new_one():
    display = "<graphics type='vnc' passwd='of the host'/>"
    root, _ = domain(display, password="new")
    assert root.find("devices/graphics").get("passwd") == "new"
    assert domain(display)[0].find("devices/graphics").get("passwd") is None


def test_only_this_host_reaches_a_display():
    root, lost = domain(
        "<graphics type='vnc' listen='192.0.2.5'><listen type='address' address='192.0.2.5'/></graphics>"
        "<graphics type='spice' listen='0.0.0.0'/>"
    )
    vnc, spice = root.findall("devices/graphics")
    assert (vnc.attrib, list(vnc), spice.attrib) == ({"type": "vnc"}, [], {"type": "spice"})
    assert lost == [
        f"remote access to the graphical console on {address} (it now listens on localhost)"
        for address in ("192.0.2.5", "0.0.0.0")
    ]


def test_a_machine_needs_no_processors_and_huge_pages_that_only_the_old_host_had():
    root, lost = domain(
        more="<vcpu cpuset='40-43'>2</vcpu><cputune><vcpupin vcpu='0' cpuset='40'/></cputune>"
        "<numatune><memory nodeset='1'/></numatune>"
        "<memoryBacking><hugepages/><locked/><nosharepages/></memoryBacking>"
    )
    assert [each.tag for each in root] == ["name", "vcpu", "memoryBacking", "devices"]
    assert root.find("vcpu").attrib == {}
    assert [each.tag for each in root.find("memoryBacking")] == ["nosharepages"]
    assert len(lost) == 1


def test_a_processor_like_that_of_the_host_needs_no_feature_that_only_the_old_one_had():
    features = "<feature name='vmx'/><feature policy='disable' name='x2apic'/>"
    root, _ = domain(more=f"<cpu mode='host-passthrough'>{features}</cpu>")
    assert [each.get("policy") for each in root.find("cpu")] == ["optional", "disable"]


HARMFUL = {
    "a command line": "<q:commandline xmlns:q='http://libvirt.org/schemas/domain/qemu/1.0'>"
    "<q:arg value='-chardev'/><q:arg value='evil'/></q:commandline>",
    "a hook's words": "<metadata><evil/></metadata>",
    "an emulator": "<emulator>/evil</emulator>",
    "a script": "<interface type='bridge'><source bridge='br0'/><script path='/evil'/></interface>",
    "a script without a network": "<interface type='ethernet'><script path='/evil'/></interface>",
    "a socket as network": "<interface type='vhostuser'><source type='unix' path='/evil'/></interface>",
    "a device of the host": "<hostdev mode='subsystem' type='pci'><source dev='evil'/></hostdev>",
    "a card of the host": "<interface type='direct'><source dev='evil' mode='passthrough'/></interface>",
    "a folder of the host": "<filesystem type='mount'><source dir='/evil'/><target dir='x'/></filesystem>",
    "a disk of the host": "<disk type='block'><source dev='/evil'/><target dev='vdb'/></disk>",
    "a CD of the host": "<disk type='file' device='cdrom'><source file='/evil'/><target dev='sda'/></disk>",
    "a log": "<serial type='pty'><log file='/etc/cron.d/..'/></serial>",
    "a log in the place of the disk": "<console type='file'><source path='/x/vda.qcow2'/></console>",
    "a console on the net": "<serial type='tcp'><source mode='connect' host='evil' service='1'/></serial>",
    "a channel to a file": "<channel type='file'><source path='/evil'/><target type='virtio'/></channel>",
    "a channel to a socket": "<channel type='unix'><source path='/evil'/><target type='virtio'/></channel>",
    "a source of chance": "<rng model='virtio'><backend model='random'>/evil</backend></rng>",
    "a source of chance on the net": "<rng><backend model='egd'><source host='evil'/></backend></rng>",
    "what a card starts with": "<interface type='user'><rom file='/evil'/></interface>",
    "a keyboard of the host": "<input type='evdev'><source dev='/evil'/></input>",
    "sound to a file": "<audio id='1' type='file' path='/evil'/>",
    "a display on a socket": "<graphics type='vnc'><listen type='socket' socket='/evil'/></graphics>",
    "memory in a file": "<memory model='nvdimm'><source><path>/evil</path></source></memory>",
    "firmware": "<os><loader type='pflash'>/evil</loader><nvram template='/evil'/></os>",
    "a table for ACPI": "<os><acpi><table type='slic'>/evil</table></acpi></os>",
    "what the host's board says": "<os><smbios mode='host'/></os>",
    "a dump": "<on_crash>coredump-destroy</on_crash>",
}
HARMLESS = {
    "<interface type='user'><mac address='52:54:00:11:22:33'/><model type='virtio'/></interface>",
    "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>",
    "<controller type='usb' index='0' model='qemu-xhci' ports='15'/>",
    "<input type='tablet' bus='usb'/>",
    "<memballoon model='virtio'><stats period='5'/></memballoon>",
    "<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>",
    "<serial type='pty'><target type='isa-serial' port='0'/></serial>",
    "<video><model type='virtio' heads='1' primary='yes'/></video>",
    "<watchdog model='i6300esb' action='reset'/>",
}
ALL = [*HARMFUL.values(), *sorted(HARMLESS)]
OUTSIDE = ("<q:commandline", "<metadata", "<os", "<on_crash")
"""Parts that are no devices."""

PATH = re.compile(r"/new/[\w.-]+\Z|/dev/urandom\Z")


def mixed(*parts):
    outside = [part for part in parts if part.startswith(OUTSIDE)]
    return domain("".join(part for part in parts if part not in outside), "".join(outside))


def said(root):
    """All that a definition says, element by element."""
    for each in root.iter():
        yield from filter(None, (*each.attrib.values(), (each.text or "").strip()))


@given(st.lists(st.sampled_from(ALL), unique_by=lambda part: part[:3] if part.startswith(OUTSIDE) else part))
def test_of_harmless_and_harmful_parts_only_the_harmless_ones_are_taken_over(parts):
    root, _ = mixed(*parts)
    for value in said(root):
        assert "evil" not in value
        assert "coredump" not in value
        assert "/" not in value or PATH.match(value), value
    taken = [ElementTree.tostring(each) for each in root.find("devices")]
    for part in HARMLESS.intersection(parts):
        assert any(
            ElementTree.canonicalize(each, strip_text=True) == ElementTree.canonicalize(part)
            for each in taken
        )


@pytest.mark.parametrize("what", HARMFUL)
def test_what_is_not_taken_over_is_named(what):
    root, lost = mixed(HARMFUL[what])
    text = ElementTree.tostring(root, encoding="unicode")
    assert "evil" not in text
    assert text.count("vda.qcow2") == 1
    assert lost or what in REPLACED, what


REPLACED = {
    "a script without a network",
    "a socket as network",
    "a card of the host",
    "a log",
    "a log in the place of the disk",
    "a channel to a socket",
    "a source of chance",
    "sound to a file",
    "a display on a socket",
}
"""The machine keeps them, with what this host has; a network is told of among the differences."""


def test_a_machine_gets_the_name_for_which_the_host_was_searched():
    root, _ = domain()
    definition = f"<domain><name>web</name><devices>{DISK}</devices></domain>"
    other = adapted("db", definition, ["vda"], "/new", Wishes(), Recipe())
    assert (root.findtext("name"), ElementTree.fromstring(other).findtext("name")) == ("web", "db")


@pytest.mark.parametrize("twice", ["os", "devices"])
def test_a_definition_says_each_thing_once(twice):
    with pytest.raises(DefinitionError, match=f"more than one <{twice}>"):
        domain(more=f"<{twice}/><{twice}/>")


def test_a_definition_that_runs_a_program_in_a_container_is_refused():
    definition = f"<domain type='lxc'><os><init>/bin/sh</init></os><devices>{DISK}</devices></domain>"
    with pytest.raises(DefinitionError, match="is for lxc"):
        adapted("web", definition, ["vda"], "/new", Wishes(), Recipe())
