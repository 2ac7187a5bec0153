"""Generate the script that defines and starts a VM on a libvirt host.

Before it downloads anything, the script checks the host's prerequisites. Its shell function `lacks` collects
the missing ones.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from dataclasses import replace
from typing import Final
from uuid import NAMESPACE_URL, UUID, uuid5
from xml.etree.ElementTree import Element, SubElement, fromstring, indent, tostring

from dwcp_runtime.vms.hardware import NVRAM_FILE, Hardware, StartOverrides
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.recovery_points.vm_config import tag_domain_xml
from dwcp_runtime.vms.start import domain, domain_builder, firmware_state, instant_recovery, ownership
from dwcp_runtime.vms.start.autostart import restore_autostart
from dwcp_runtime.vms.start.clock import fit_clock
from dwcp_runtime.vms.start.disks import fit_disks
from dwcp_runtime.vms.start.isolation import disconnect_isolated
from dwcp_runtime.vms.start.start_script import (
    EXIT_BEFORE_START,
    OTHER_SETTINGS_LOST,
    TPM_LOST,
    RemotePoint,
    StartScript,
    check_prerequisites,
    comment,
    write_file,
)

_IMAGES_DIR: Final = "/var/lib/libvirt/images"
"""The directory that libvirt and the host's security policy allow a VM to read."""

_XML: Final = '"$WORK/domain.xml"'

_STAYS_OFF: Final = "echo 'The VM was shut off at this recovery point. To start it, run: virsh start {uuid}'"

_IDENTIFIER: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")
_VERSION_SUFFIX: Final = re.compile(r"-(rhel|ubuntu)?\d.*|-(xenial|bionic|focal|jammy|noble)\b.*")


def target_domain(
    record: Record, hardware: Hardware | None, directory: str, overrides: StartOverrides, script: StartScript
) -> str:
    """Return the domain XML that a failover defines, and add the notes about it to `script`.

    `hardware` is the source VM's hardware, or None if the source is libvirt too. Raises DefinitionError.
    """
    state_files = {each.name for each in record.state}
    if hardware is None:
        text = domain.adapt(
            record.vm,
            record.definition,
            [disk.name for disk in record.disks],
            directory,
            overrides,
            script,
            state=state_files,
            password=firmware_state.PASSWORD_PLACEHOLDER if record.display_password else None,
        )
    else:
        hardware = replace(hardware, boot=hardware.boot and hardware.boot.relocated(f"{directory}/"))
        hardware = fit_disks(hardware, domain_builder.DISKS, script.lost)
        hardware = fit_clock(hardware, script.lost, has_local_time=True, has_time_zones=True)
        hardware = disconnect_isolated(hardware, script)
        text = domain_builder.build(
            record.vm, hardware, directory, overrides, has_variables=NVRAM in state_files
        )
        network = f"the network {overrides.network or domain_builder.DEFAULT_NETWORK}"
        for nic in hardware.nics:
            script.add_difference(
                "network", source=nic.network, target=network, hint="&network=NAME (see `virsh net-list`)"
            )
        script.prerequisites += hardware.boot.files if hardware.boot else []
        script.lost += [TPM_LOST] if TPM in state_files else []
        script.lost.append(OTHER_SETTINGS_LOST)
    # A name or a kernel command line can contain characters that XML does not allow.
    domain.parse(text)
    return text


def target_hardware(record: Record, source: Hardware) -> Hardware:
    """Return the hardware of the domain that a failover defines, read back from its XML.

    The chipset is the exact machine type, and the CPU model is a value for QEMU's `-cpu`. The disks keep
    their names from `record`. Raises DefinitionError.
    """
    foreign_hardware = None if record.hypervisor == "libvirt" else source
    text = target_domain(record, foreign_hardware, _IMAGES_DIR, StartOverrides(), StartScript())
    root = fromstring(text)
    files = {f"{_IMAGES_DIR}/{thin_file(disk.name)}": disk.name for disk in record.disks}
    names = {
        target.get("dev", ""): files[file.attrib["file"]]
        for disk in root.iterfind("devices/disk")
        for file in disk.findall("source")
        for target in disk.findall("target")[:1]
    }
    target_spec = domain.read_hardware(text, list(names))
    system = root.find("os/type")
    # Without a model of its own, the domain gets either QEMU's default or all that the host can provide.
    is_default = root.find("cpu") is None and target_spec.architecture == "x86_64"
    return replace(
        target_spec,
        chipset=("" if system is None else system.get("machine")) or target_spec.chipset,
        cpu_model=domain.DEFAULT_X86_CPU if is_default else "max",
        disks=tuple(replace(disk, name=names[disk.name]) for disk in target_spec.disks),
        boot=source.boot,
    )


def generate(point: RemotePoint, hardware: Hardware | None, overrides: StartOverrides) -> StartScript:
    """Return the start script for libvirt.

    `hardware` is the source VM's hardware, or None if the source is libvirt too. Raises DefinitionError.
    """
    record, script = point.record, point.new_script()
    directory = overrides.directory or f"{_IMAGES_DIR}/{point.directory_name}"
    text = target_domain(record, hardware, directory, overrides, script)
    if point.failover_ids:
        text = tag_domain_xml(text, point.failover_ids)
    state_names = firmware_state.files_used_by_domain(point, text)
    run_id = uuid5(NAMESPACE_URL, "/".join((point.api_path, record.point_name, *point.failover_ids)))
    suffix = f".start-{run_id.hex[:12]}"
    text, uuid = _with_uuid(text, default=run_id)
    text, created_files = _with_unique_files(text, directory, suffix)
    autostart = restore_autostart(point, script.lost, command=f"virsh autostart {uuid}")
    has_password = firmware_state.PASSWORD_PLACEHOLDER in text
    address_lines: list[str] = []
    extra_checks, fetch_disks, pull_disks = [], point.download(), []
    if overrides.instant_recovery:
        text, address_lines = (
            instant_recovery.add_backing_stores(text, point, directory),
            instant_recovery.insert_api_address(_XML),
        )
        extra_checks, fetch_disks = instant_recovery.host_checks(), instant_recovery.prepare_disks(point)
        pull_disks = instant_recovery.pull_disks(point, uuid)
    if NVRAM in state_names:
        extra_checks.append(
            "command -v qemu-img > /dev/null || lacks 'qemu-img: install qemu-utils or qemu-img'"
        )
    script.commands = point.wrap_script(
        *_refuse_existing_domain(record.vm, uuid),
        "require_no_domain",
        *point.enter_directory(directory),
        *ownership.require_free(point.disk_files),
        *write_file(_XML, text),
        *address_lines,
        *(firmware_state.insert_password(_XML) if has_password else []),
        *check_prerequisites(script.prerequisites, [*extra_checks, *host_checks(uuid, text, _XML)]),
        *fetch_disks,
        *firmware_state.download_files(point, state_names),
        *_prefer_plain_names(created_files, suffix),
        "require_no_domain",
        f"virsh define {_XML}",
        *([firmware_state.SHOW_PASSWORD] if has_password else []),
        *firmware_state.restore_for_libvirt(point, state_names, uuid),
        EXIT_BEFORE_START,
        _STAYS_OFF.format(uuid=uuid) if point.stays_off else f"virsh start {uuid}",
        *([f"virsh autostart {uuid} > /dev/null"] if autostart else []),
        ownership.REMOVE_WORK_DIRECTORY,
        *point.commit_failover(has_failover_ids=True),
        *script.report_shortfalls(),
        *pull_disks,
        *comment(f"To open the console, run: virsh console {uuid}"),
    )
    return script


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


def _with_unique_files(definition: str, directory: str, suffix: str) -> tuple[str, list[str]]:
    """Append `suffix` to each file that libvirt creates for the VM. Return the XML and the plain names."""
    root, paths = fromstring(definition), []
    if (system := root.find("os[@firmware='efi']")) is not None:
        # libvirt's default path is derived from the VM's name, so it may hold another VM's variables.
        for each in system.findall("nvram") or [SubElement(system, "nvram")]:
            each.text = f"{directory}/{NVRAM_FILE}{suffix}"
        paths.append(NVRAM_FILE)
    for port in ("serial", "console", "parallel"):
        for tag, key in (("source", "path"), ("log", "file")):
            for each in root.iterfind(f"devices/{port}/{tag}[@{key}]"):
                paths.append(each.attrib[key].removeprefix(f"{directory}/"))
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
    if NVRAM_FILE in names:
        yield f'nvram="{NVRAM_FILE}$suffix"'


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


def host_checks(uuid: str, definition: str, file: str) -> Iterator[str]:
    """Check that this host can run the domain.

    `file` is the quoted path of its XML, in which an unsupported machine type is replaced.
    """
    root = fromstring(definition)
    system = root.find("os")
    if system is not None:
        yield from _platform_checks(root.get("type", "kvm"), system, file)
    for source in root.iterfind("devices/interface/source"):
        yield from _network_checks(source)
    for name in (each.attrib["filter"] for each in root.iterfind("devices/interface/filterref[@filter]")):
        message = shlex.quote(f"the network filter {name}: create it with `virsh nwfilter-define`")
        yield f"virsh nwfilter-dumpxml --nwfilter {shlex.quote(name)} > /dev/null 2>&1 || lacks {message}"
    if root.find("devices/tpm") is not None:
        message = shlex.quote("a TPM emulator: install swtpm and swtpm-tools")
        yield f"can | grep -q '<value>emulator</value>' || lacks {message}"
    yield from comment("Let libvirt validate the XML, then undefine the domain until its disks are ready.")
    # Older versions of libvirt do not have --keep-tpm.
    yield "keep=--keep-nvram"
    yield "options=$(virsh help undefine)"
    yield """case "$options" in *--keep-tpm*) keep='--keep-nvram --keep-tpm' ;; esac"""
    yield f"if said=$(virsh define {file} 2>&1); then"
    yield f"  virsh undefine $keep {uuid} > /dev/null"
    yield "else"
    yield '  lacks "$said"'
    yield "fi"


def unversioned_machine_type(machine_type: str) -> str:
    """Return the alias of a machine type that every QEMU maps to its newest version of that type."""
    if machine_type.startswith("pc-q35"):
        return "q35"
    return "pc" if machine_type.startswith("pc-") else _VERSION_SUFFIX.sub("", machine_type)


def _platform_checks(kind: str, system: Element, file: str) -> Iterator[str]:
    type_element = system.find("type")
    machine_type, architecture = (
        ("", "") if type_element is None else (type_element.get("machine", ""), type_element.get("arch", ""))
    )
    argv = ["virsh", "domcapabilities", "--virttype", kind]
    if _IDENTIFIER.fullmatch(architecture):
        argv += ["--arch", architecture]
    yield f'can() {{ {shlex.join(argv)} "$@" 2> /dev/null; }}'
    fallback, option = unversioned_machine_type(machine_type), ""
    if _IDENTIFIER.fullmatch(machine_type):
        option = f" --machine {fallback}"
    if option and fallback != machine_type:
        yield f"if ! can --machine {machine_type} > /dev/null && can{option} > /dev/null; then"
        yield f"""  sed -i 's/ machine="{machine_type}"/ machine="{fallback}"/' {file}"""
        yield f"  echo 'This host does not support machine type {machine_type}. Using {fallback} instead.'"
        yield "fi"
    if system.get("firmware") == "efi":
        message = shlex.quote("UEFI firmware: install ovmf or edk2-ovmf")
        yield f"can{option} | grep -q '<value>efi</value>' || lacks {message}"


def _network_checks(source: Element) -> Iterator[str]:
    alternative = "choose one from `virsh net-list` with &network=NAME (dwcp: --network NAME)"
    if network := source.get("network"):
        message = f"an active network named {network}: start it with `virsh net-start`, or {alternative}"
        yield f"virsh net-list --name | grep -qxF -e {shlex.quote(network)} || lacks {shlex.quote(message)}"
    elif device := source.get("bridge") or source.get("dev"):
        message = f"the network device {device}: create it, or {alternative}"
        yield f"[ -e {shlex.quote(f'/sys/class/net/{device}')} ] || lacks {shlex.quote(message)}"
