"""A machine for a host with libvirt, and what that must have for it: shell commands look for it before
anything is fetched, and `lacks` of the script notes what isn't there."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from dataclasses import replace
from typing import Final
from uuid import NAMESPACE_URL, UUID, uuid5
from xml.etree.ElementTree import Element, SubElement, fromstring, indent, tostring

from dwcp_runtime.vms.hardware import VARIABLES, Hardware, Wishes
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.recovery_points.vm_config import into_domain
from dwcp_runtime.vms.start import domain, domain_builder, firmware_state, instant_recovery, ownership
from dwcp_runtime.vms.start.autostart import restore_autostart
from dwcp_runtime.vms.start.disks import fit
from dwcp_runtime.vms.start.start_script import (
    NOT_STARTED,
    OTHER_SETTINGS_LOST,
    TPM_LOST,
    Copy,
    Recipe,
    comment,
    file,
    found_first,
)

_IMAGES: Final = "/var/lib/libvirt/images"
"""Where libvirt and the guards around it let a machine read."""

_XML: Final = '"$WORK/domain.xml"'

_STAYS_OFF: Final = "echo 'The VM was shut off at this recovery point. To start it, run: virsh start {uuid}'"

_WORD: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")
_VERSION: Final = re.compile(r"-(rhel|ubuntu)?\d.*|-(xenial|bionic|focal|jammy|noble)\b.*")


def target_domain(record: Record, found: Hardware | None, folder: str, wishes: Wishes, recipe: Recipe) -> str:
    """Return the domain XML that a failover defines, and add the notes about it to `recipe`.

    `found` is the source VM's hardware, or None if the source is libvirt too. Raises DefinitionError.
    """
    state_files = {each.name for each in record.state}
    if found is None:
        text = domain.adapted(
            record.vm,
            record.definition,
            [disk.name for disk in record.disks],
            folder,
            wishes,
            recipe,
            state=state_files,
            password=firmware_state.PASSWORD_HERE if record.display_password else None,
        )
    else:
        found = replace(found, boot=found.boot and found.boot.below(f"{folder}/"))
        found = fit(found, domain_builder.DISKS, recipe.lost)
        text = domain_builder.build(record.vm, found, folder, wishes, has_variables=NVRAM in state_files)
        now = f"the network {wishes.network or domain_builder.DEFAULT_NETWORK}"
        for nic in found.nics:
            recipe.differs("network", was=nic.network, now=now, change="&network=NAME (see `virsh net-list`)")
        recipe.needs += found.boot.files if found.boot else []
        recipe.lost += [TPM_LOST] if TPM in state_files else []
        recipe.lost.append(OTHER_SETTINGS_LOST)
    # A name or a kernel command line can contain characters that XML does not allow.
    domain.parse(text)
    return text


def target_hardware(record: Record, source: Hardware) -> Hardware:
    """Return the hardware of the domain that a failover defines, read back from its XML.

    The chipset is the exact machine type, and the CPU model is a value for QEMU's `-cpu`. The disks keep
    their names from `record`. Raises DefinitionError.
    """
    other = None if record.hypervisor == "libvirt" else source
    text = target_domain(record, other, _IMAGES, Wishes(), Recipe())
    root = fromstring(text)
    files = {f"{_IMAGES}/{thin_file(disk.name)}": disk.name for disk in record.disks}
    names = {
        target.get("dev", ""): files[file.attrib["file"]]
        for disk in root.iterfind("devices/disk")
        for file in disk.findall("source")
        for target in disk.findall("target")[:1]
    }
    found = domain.hardware(text, list(names))
    system = root.find("os/type")
    # Without a model of its own, the domain gets either QEMU's default or all that the host can provide.
    is_default = root.find("cpu") is None and found.architecture == "x86_64"
    return replace(
        found,
        chipset=("" if system is None else system.get("machine")) or found.chipset,
        processor=domain.DEFAULT_X86_PROCESSOR if is_default else "max",
        disks=tuple(replace(disk, name=names[disk.name]) for disk in found.disks),
        boot=source.boot,
    )


def write(copy: Copy, found: Hardware | None, wishes: Wishes) -> Recipe:
    """`found` is what it is made of; None: its definition is libvirt's own. DefinitionError."""
    record, recipe = copy.record, Recipe()
    folder = wishes.folder or f"{_IMAGES}/{copy.short}"
    text = target_domain(record, found, folder, wishes, recipe)
    if copy.starts:
        text = into_domain(text, copy.starts)
    kept = firmware_state.for_libvirt(copy, text)
    run = uuid5(NAMESPACE_URL, "/".join((copy.path, record.place, *copy.starts)))
    suffix = f".start-{run.hex[:12]}"
    text, uuid = _with_uuid(text, default=run)
    text, written = _with_unique_files(text, folder, suffix)
    autostart = restore_autostart(copy, recipe.lost, command=f"virsh autostart {uuid}")
    has_password = firmware_state.PASSWORD_HERE in text
    place: list[str] = []
    looks, disks_here, disks_follow = [], copy.download(), []
    if wishes.at_once:
        text, place = instant_recovery.behind(text, copy, folder), instant_recovery.place(_XML)
        looks, disks_here = instant_recovery.checks(), instant_recovery.prepare(copy)
        disks_follow = instant_recovery.follow(copy, uuid)
    if NVRAM in kept:
        looks.append("command -v qemu-img > /dev/null || lacks 'qemu-img: install qemu-utils or qemu-img'")
    recipe.commands = copy.script(
        *_refuse_existing_domain(record.vm, uuid),
        "require_no_domain",
        *copy.enter_directory(folder),
        *ownership.require_free(copy.disk_files),
        *file(_XML, text),
        *place,
        *(firmware_state.password_into(_XML) if has_password else []),
        *found_first(recipe.needs, [*looks, *checks(uuid, text, _XML)]),
        *disks_here,
        *firmware_state.get(copy, kept),
        *_prefer_plain_names(written, suffix),
        "require_no_domain",
        f"virsh define {_XML}",
        *([firmware_state.SHOW_PASSWORD] if has_password else []),
        *firmware_state.into_libvirt(copy, kept, uuid),
        NOT_STARTED,
        _STAYS_OFF.format(uuid=uuid) if copy.stays_off else f"virsh start {uuid}",
        *([f"virsh autostart {uuid} > /dev/null"] if autostart else []),
        ownership.REMOVE_WORK_DIRECTORY,
        *copy.take_over(marked=True),
        *disks_follow,
        *comment(f"To open the console, run: virsh console {uuid}"),
    )
    return recipe


def _with_uuid(definition: str, *, default: UUID) -> tuple[str, str]:
    """Return the domain XML with exactly one UUID, and that UUID.

    The script addresses the domain by UUID, because virsh takes a name such as `101` for another domain's ID.
    """
    root = fromstring(definition)
    try:
        uuid = str(UUID(root.findtext("uuid", "").strip()))
    except ValueError:
        uuid = str(default)
    root[:] = [each for each in root if each.tag != "uuid"]
    element = Element("uuid")
    element.text = uuid
    root.insert(1, element)
    indent(root)
    return tostring(root, encoding="unicode") + "\n", uuid


def _with_unique_files(definition: str, folder: str, suffix: str) -> tuple[str, list[str]]:
    """Append `suffix` to each file that libvirt creates for the VM. Return the XML and the plain names."""
    root, paths = fromstring(definition), []
    if (system := root.find("os[@firmware='efi']")) is not None:
        # libvirt's default path is derived from the VM's name, so it may hold another VM's variables.
        for each in system.findall("nvram") or [SubElement(system, "nvram")]:
            each.text = f"{folder}/{VARIABLES}{suffix}"
        paths.append(VARIABLES)
    for port in ("serial", "console", "parallel"):
        for tag, key in (("source", "path"), ("log", "file")):
            for each in root.iterfind(f"devices/{port}/{tag}[@{key}]"):
                paths.append(each.attrib[key].removeprefix(f"{folder}/"))
                each.attrib[key] += suffix
    indent(root)
    return tostring(root, encoding="unicode") + "\n", list(dict.fromkeys(paths))


def _prefer_plain_names(names: list[str], suffix: str) -> Iterator[str]:
    if not names:
        return
    yield from comment(f"The VM's own files keep the suffix {suffix} only if a plain name is taken.")
    yield f"suffix={suffix}"
    yield f"if {' && '.join(f'! exists {shlex.quote(name)}' for name in names)}; then"
    yield f"  sed -i 's/\\{suffix}//g' {_XML}"
    yield "  suffix="
    yield "fi"
    if VARIABLES in names:
        yield f'nvram="{VARIABLES}$suffix"'


def _refuse_existing_domain(name: str, uuid: str) -> list[str]:
    """Define `require_no_domain`. It also fails if libvirt cannot list its domains."""
    exists = f"This host already has a VM with the name {name} or the UUID {uuid}."
    return [
        "require_no_domain() {",
        "  domains=$(virsh list --all --uuid && virsh list --all --name)",
        """  printf '%s\\n' "$domains" | while read -r each; do""",
        f'    [ "$each" != {uuid} ] && [ "$each" != {shlex.quote(name)} ] || {{',
        f"      echo {shlex.quote(exists)} >&2",
        "      exit 1",
        "    }",
        "  done",
        "}",
    ]


def checks(uuid: str, definition: str, file: str) -> Iterator[str]:
    """Check that this host can run the domain. `file` is the quoted path of its XML, in which an unsupported
    machine type is replaced."""
    root = fromstring(definition)
    system = root.find("os")
    if system is not None:
        yield from _system(root.get("type", "kvm"), system, file)
    for source in root.iterfind("devices/interface/source"):
        yield from _network(source)
    if root.find("devices/tpm") is not None:
        lacking = shlex.quote("a TPM emulator: install swtpm and swtpm-tools")
        yield f"can | grep -q '<value>emulator</value>' || lacks {lacking}"
    yield from comment("Let libvirt validate the XML, then undefine the domain until its disks are ready.")
    # Older versions of libvirt don't know the option.
    yield "keep=--keep-nvram"
    yield "options=$(virsh help undefine)"
    yield """case "$options" in *--keep-tpm*) keep='--keep-nvram --keep-tpm' ;; esac"""
    yield f"if said=$(virsh define {file} 2>&1); then"
    yield f"  virsh undefine $keep {uuid} > /dev/null"
    yield "else"
    yield '  lacks "$said"'
    yield "fi"


def lasting(machine: str) -> str:
    """What every version and distribution calls this type of machine: its newest one there."""
    if machine.startswith("pc-q35"):
        return "q35"
    return "pc" if machine.startswith("pc-") else _VERSION.sub("", machine)


def _system(kind: str, system: Element, file: str) -> Iterator[str]:
    found = system.find("type")
    machine, architecture = ("", "") if found is None else (found.get("machine", ""), found.get("arch", ""))
    words = ["virsh", "domcapabilities", "--virttype", kind]
    if _WORD.fullmatch(architecture):
        words += ["--arch", architecture]
    yield f'can() {{ {shlex.join(words)} "$@" 2> /dev/null; }}'
    other, option = lasting(machine), ""
    if _WORD.fullmatch(machine):
        option = f" --machine {other}"
    if option and other != machine:
        yield f"if ! can --machine {machine} > /dev/null && can{option} > /dev/null; then"
        yield f"""  sed -i 's/ machine="{machine}"/ machine="{other}"/' {file}"""
        yield f"  echo 'This host does not support machine type {machine}. Using {other} instead.'"
        yield "fi"
    if system.get("firmware") == "efi":
        lacking = shlex.quote("UEFI firmware: install ovmf or edk2-ovmf")
        yield f"can{option} | grep -q '<value>efi</value>' || lacks {lacking}"


def _network(source: Element) -> Iterator[str]:
    other = "choose one from `virsh net-list` with &network=NAME (dwcp: --network NAME)"
    if network := source.get("network"):
        words = f"an active network named {network}: start it with `virsh net-start`, or {other}"
        yield f"virsh net-list --name | grep -qxF -e {shlex.quote(network)} || lacks {shlex.quote(words)}"
    elif device := source.get("bridge") or source.get("dev"):
        words = f"the network device {device}: create it, or {other}"
        yield f"[ -e {shlex.quote(f'/sys/class/net/{device}')} ] || lacks {shlex.quote(words)}"
