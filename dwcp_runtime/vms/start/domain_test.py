import re
from xml.etree import ElementTree

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.vms.hardware import DefinitionError, StartOverrides
from dwcp_runtime.vms.start.domain import adapt
from dwcp_runtime.vms.start.start_script import StartScript

DISK = "<disk type='file'><source file='/old/a'/><target dev='vda'/></disk>"


def adapt_domain(devices="", more="<vcpu>2</vcpu>", **options):
    script = StartScript()
    definition = f"<domain><name>web</name>{more}<devices>{DISK}{devices}</devices></domain>"
    text = adapt("web", definition, ["vda"], "/new", StartOverrides(), script, **options)
    return ElementTree.fromstring(text), script.lost


def test_serial_output_is_redirected_to_the_vm_directory_or_a_pty():
    root, lost = adapt_domain(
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


def test_tpm_and_uefi_variables_are_kept_only_if_they_were_replicated():
    root, lost = adapt_domain(TPM, UEFI, state={"nvram", "tpm"})
    assert root.findtext("os/nvram") == "/new/nvram.fd"
    tpm = ElementTree.tostring(root.find("devices/tpm"))
    assert ElementTree.canonicalize(tpm, strip_text=True) == ElementTree.canonicalize(TPM)
    assert lost == []
    root, lost = adapt_domain(TPM, UEFI)
    assert (root.find("os/nvram"), root.find("devices/tpm"), len(lost)) == (None, None, 2)


def test_console_password_is_replaced_and_never_copied():
    display = "<graphics type='vnc' passwd='of the host'/>"
    root, _ = adapt_domain(display, password="new")
    assert root.find("devices/graphics").get("passwd") == "new"
    assert adapt_domain(display)[0].find("devices/graphics").get("passwd") is None


def test_graphical_console_listens_only_on_localhost():
    root, lost = adapt_domain(
        "<graphics type='vnc' listen='192.0.2.5'><listen type='address' address='192.0.2.5'/></graphics>"
        "<graphics type='spice' listen='0.0.0.0'/>"
    )
    vnc, spice = root.findall("devices/graphics")
    assert (vnc.attrib, list(vnc), spice.attrib) == ({"type": "vnc"}, [], {"type": "spice"})
    assert lost == [
        f"remote access to the graphical console on {address} (it now listens on localhost)"
        for address in ("192.0.2.5", "0.0.0.0")
    ]


def test_cpu_pinning_numa_and_huge_pages_are_removed():
    root, lost = adapt_domain(
        more="<vcpu cpuset='40-43'>2</vcpu><cputune><vcpupin vcpu='0' cpuset='40'/></cputune>"
        "<numatune><memory nodeset='1'/></numatune>"
        "<memoryBacking><hugepages/><locked/><nosharepages/></memoryBacking>"
    )
    assert [each.tag for each in root] == ["name", "vcpu", "memoryBacking", "devices"]
    assert root.find("vcpu").attrib == {}
    assert [each.tag for each in root.find("memoryBacking")] == ["nosharepages"]
    assert len(lost) == 1


def test_required_features_of_a_host_cpu_become_optional():
    features = "<feature name='vmx'/><feature policy='disable' name='x2apic'/>"
    root, _ = adapt_domain(more=f"<cpu mode='host-passthrough'>{features}</cpu>")
    assert [each.get("policy") for each in root.find("cpu")] == ["optional", "disable"]


HARMFUL = {
    "a command line": "<q:commandline xmlns:q='http://libvirt.org/schemas/domain/qemu/1.0'>"
    "<q:arg value='-chardev'/><q:arg value='evil'/></q:commandline>",
    "metadata for a hook": "<metadata><evil/></metadata>",
    "an emulator": "<emulator>/evil</emulator>",
    "a script": "<interface type='bridge'><source bridge='br0'/><script path='/evil'/></interface>",
    "a script without a network": "<interface type='ethernet'><script path='/evil'/></interface>",
    "a socket as network": "<interface type='vhostuser'><source type='unix' path='/evil'/></interface>",
    "a device of the host": "<hostdev mode='subsystem' type='pci'><source dev='evil'/></hostdev>",
    "a passthrough NIC": "<interface type='direct'><source dev='evil' mode='passthrough'/></interface>",
    "a host directory": "<filesystem type='mount'><source dir='/evil'/><target dir='x'/></filesystem>",
    "a disk of the host": "<disk type='block'><source dev='/evil'/><target dev='vdb'/></disk>",
    "a CD of the host": "<disk type='file' device='cdrom'><source file='/evil'/><target dev='sda'/></disk>",
    "a log": "<serial type='pty'><log file='/etc/cron.d/..'/></serial>",
    "a log in the place of the disk": "<console type='file'><source path='/x/vda.qcow2'/></console>",
    "a console on the net": "<serial type='tcp'><source mode='connect' host='evil' service='1'/></serial>",
    "a channel to a file": "<channel type='file'><source path='/evil'/><target type='virtio'/></channel>",
    "a channel to a socket": "<channel type='unix'><source path='/evil'/><target type='virtio'/></channel>",
    "an RNG file": "<rng model='virtio'><backend model='random'>/evil</backend></rng>",
    "an RNG on the network": "<rng><backend model='egd'><source host='evil'/></backend></rng>",
    "an option ROM": "<interface type='user'><rom file='/evil'/></interface>",
    "a keyboard of the host": "<input type='evdev'><source dev='/evil'/></input>",
    "sound to a file": "<audio id='1' type='file' path='/evil'/>",
    "a display on a socket": "<graphics type='vnc'><listen type='socket' socket='/evil'/></graphics>",
    "memory in a file": "<memory model='nvdimm'><source><path>/evil</path></source></memory>",
    "firmware": "<os><loader type='pflash'>/evil</loader><nvram template='/evil'/></os>",
    "a table for ACPI": "<os><acpi><table type='slic'>/evil</table></acpi></os>",
    "the host's SMBIOS data": "<os><smbios mode='host'/></os>",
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
NON_DEVICES = ("<q:commandline", "<metadata", "<os", "<on_crash")
"""Elements that belong outside of `<devices>`."""

PATH = re.compile(r"/new/[\w.-]+\Z|/dev/urandom\Z")


def adapt_parts(*parts):
    outside = [part for part in parts if part.startswith(NON_DEVICES)]
    return adapt_domain("".join(part for part in parts if part not in outside), "".join(outside))


def all_values(root):
    """Yield every attribute value and text in the XML."""
    for each in root.iter():
        yield from filter(None, (*each.attrib.values(), (each.text or "").strip()))


@given(
    st.lists(st.sampled_from(ALL), unique_by=lambda part: part[:3] if part.startswith(NON_DEVICES) else part)
)
def test_allowlist_keeps_harmless_elements_and_removes_harmful_ones(parts):
    root, _ = adapt_parts(*parts)
    for value in all_values(root):
        assert "evil" not in value
        assert "coredump" not in value
        assert "/" not in value or PATH.match(value), value
    devices = [ElementTree.tostring(each) for each in root.find("devices")]
    for part in HARMLESS.intersection(parts):
        assert any(
            ElementTree.canonicalize(each, strip_text=True) == ElementTree.canonicalize(part)
            for each in devices
        )


@pytest.mark.parametrize("case", HARMFUL)
def test_removed_element_is_reported(case):
    root, lost = adapt_parts(HARMFUL[case])
    text = ElementTree.tostring(root, encoding="unicode")
    assert "evil" not in text
    assert text.count("vda.qcow2") == 1
    assert lost or case in REPLACED, case


REPLACED = {
    "a script without a network",
    "a socket as network",
    "a passthrough NIC",
    "a log",
    "a log in the place of the disk",
    "a channel to a socket",
    "an RNG file",
    "sound to a file",
    "a display on a socket",
}
"""Cases that are replaced by a safe equivalent and not reported as lost. A network is reported as a
difference.
"""


def test_domain_gets_the_name_that_the_script_checks_for_conflicts():
    root, _ = adapt_domain()
    definition = f"<domain><name>web</name><devices>{DISK}</devices></domain>"
    other = adapt("db", definition, ["vda"], "/new", StartOverrides(), StartScript())
    assert (root.findtext("name"), ElementTree.fromstring(other).findtext("name")) == ("web", "db")


@pytest.mark.parametrize("tag", ["os", "devices"])
def test_duplicate_os_or_devices_element_is_refused(tag):
    with pytest.raises(DefinitionError, match=f"more than one <{tag}>"):
        adapt_domain(more=f"<{tag}/><{tag}/>")


def test_lxc_domain_is_refused():
    definition = f"<domain type='lxc'><os><init>/bin/sh</init></os><devices>{DISK}</devices></domain>"
    with pytest.raises(DefinitionError, match="is for lxc"):
        adapt("web", definition, ["vda"], "/new", StartOverrides(), StartScript())
