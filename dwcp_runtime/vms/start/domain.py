"""Adapt libvirt domain XML to another host and to a recovery point's disks, and read its hardware. No I/O.

Element reference: https://libvirt.org/formatdomain.html.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Final
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from dwcp_runtime.vms.config_limits import parse_number
from dwcp_runtime.vms.hardware import (
    NVRAM_FILE,
    VIRTIO_SCSI,
    Clock,
    DefinitionError,
    HardDisk,
    Hardware,
    KernelBoot,
    Nic,
    StartOverrides,
    local_file_name,
    parse_uuid,
    qemu_program,
)
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start import domain_allowlist
from dwcp_runtime.vms.start.disks import sharing_lost
from dwcp_runtime.vms.start.isolation import report_disconnected
from dwcp_runtime.vms.start.qemu_sectors import parse_sector_size
from dwcp_runtime.vms.start.start_script import TPM_LOST, VARIABLES_LOST, StartScript

_HOST_DEVICES: Final = ("hostdev", "filesystem", "redirdev", "shmem", "lease")
_HOST_TUNING: Final = ("cputune", "numatune", "resource")
"""Elements that refer to the source host's CPUs, NUMA nodes and cgroups."""

_UNIT_BYTES: Final = {
    "b": 1,
    "bytes": 1,
    "KB": 10**3,
    "MB": 10**6,
    "GB": 10**9,
    "TB": 10**12,
    **dict.fromkeys(("M", "MiB"), 2**20),
    **dict.fromkeys(("G", "GiB"), 2**30),
    **dict.fromkeys(("T", "TiB"), 2**40),
}
"""By libvirt's unit name. Any other unit is read as KiB."""

_PORTABLE_NETWORKS: Final = frozenset({"network", "bridge", "direct"})

_ISOLATION: Final = {
    "filterref": "network filter",
    "vlan": "VLAN",
    "source[@portgroup]": "port group",
    "port[@isolated='yes']": "isolated port",
    "source[@mode='private']": "private macvtap",
}
"""The settings of an interface that restrict its traffic, by their path in its XML."""

_LOOPBACK: Final = frozenset({"127.0.0.1", "::1", "localhost"})

_BUSES: Final = frozenset({"virtio", "scsi", "sata", "ide", "nvme", "usb"})

SCSI_MODELS: Final = {
    VIRTIO_SCSI: "virtio-scsi",
    "lsi53c895a": "lsilogic",
    "megasas": "lsisas1078",
    "mptsas1068": "lsisas1068",
    "pvscsi": "vmpvscsi",
}
"""libvirt's names for QEMU's SCSI controllers."""

DEFAULT_X86_CPU: Final = "qemu64"


def adapt(
    name: str,
    definition: str,
    disks: Sequence[str],
    directory: str,
    overrides: StartOverrides,
    script: StartScript,
    *,
    state: Collection[str] = (),
    password: str | None = None,
) -> str:
    """Return the domain XML adapted to the target host.

    Args:
        disks: The names of the replicated disks.
        directory: Where the disks are stored on the target.
        script: Receives the differences and losses that the user should review.
        state: The names of the recovery point's state files.
        password: The new password of the graphical consoles.

    Raises:
        DefinitionError: The XML is invalid or lacks one of the disks.
    """
    root = parse(definition)
    devices = _devices(root)
    root.attrib.pop("id", None)
    # Use the name that the script checks for conflicts before it defines the domain.
    _remove(root, "seclabel", "name")
    name_element = Element("name")
    name_element.text = name
    root.insert(0, name_element)
    for device in devices:
        _remove(device, "alias")
    _set_disks(devices, disks, directory, script)
    _set_networks(devices, overrides.network, script)
    _set_cpu(root, overrides.cpu_model, script)
    script.lost += [device.tag for device in _remove(devices, *_HOST_DEVICES)]
    if TPM not in state and _remove(devices, "tpm"):
        script.lost.append(TPM_LOST)
    for channel in devices.findall("channel"):
        # libvirt chooses a new socket path.
        _remove(channel, "source")
    for port in (each for kind in ("serial", "console", "parallel") for each in devices.findall(kind)):
        _set_port(port, directory, script)
    for backend in devices.iterfind("rng/backend[@model='random']"):
        backend.text = "/dev/urandom"
    for sound in devices.findall("audio"):
        if sound.get("type") != "spice":
            sound.attrib.update(type="none")
            sound[:] = []
    _listen_on_localhost(devices, script)
    _remove_host_tuning(root, script)
    # The emulator's path depends on the distribution, and libvirt finds it by itself.
    emulators = _remove(devices, "emulator")
    script.lost += [f"emulator {each.text}" for each in emulators if not qemu_program(each.text or "")]
    _set_firmware(root, directory, script, has_variables=NVRAM in state)
    # The allowlist runs last, so that nothing can bypass it.
    script.lost += domain_allowlist.remove_disallowed(root, directory)
    if password is not None:
        for graphics in devices.findall("graphics"):
            graphics.set("passwd", password)
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode") + "\n"


def parse(definition: str) -> Element:
    """Return the root element of domain XML. Raises DefinitionError."""
    try:
        root = ElementTree.fromstring(definition)
    except (ElementTree.ParseError, ValueError) as error:
        raise DefinitionError(f"the VM configuration is not valid libvirt domain XML: {error}") from None
    if root.tag != "domain":
        raise DefinitionError(
            f"the VM configuration is not libvirt domain XML: its root element is <{root.tag}>"
        )
    for name in ("os", "devices"):
        # libvirt would read every occurrence, but only the first is adapted here.
        if len(root.findall(name)) > 1:
            raise DefinitionError(f"the VM configuration has more than one <{name}> element")
    if (kind := root.get("type", "kvm")) not in ("kvm", "qemu"):
        raise DefinitionError(f"the VM configuration is for {kind}, but only KVM and QEMU are supported")
    return root


def _devices(root: Element) -> Element:
    devices = root.find("devices")
    if devices is None:
        raise DefinitionError("the VM configuration has no <devices> element")
    return devices


def _remove(parent: Element, *names: str) -> list[Element]:
    removed = [each for name in names for each in parent.findall(name)]
    _discard(parent, removed)
    return removed


def _discard(parent: Element, children: Sequence[Element]) -> None:
    """Remove the children in linear time, which `Element.remove` does not."""
    unwanted = set(children)
    parent[:] = [each for each in parent if each not in unwanted]


def _set_disks(devices: Element, disks: Sequence[str], directory: str, script: StartScript) -> None:
    missing, skipped = set(disks), []
    for disk in devices.findall("disk"):
        target = disk.find("target")
        name = "" if target is None else target.get("dev", "")
        if name in missing:
            missing.remove(name)
            _set_disk(disk, f"{directory}/{thin_file(name)}")
            # libvirt refuses to share a qcow2 image.
            if _remove(disk, "shareable"):
                script.lost.append(sharing_lost(name))
        elif disk.get("device") in ("cdrom", "floppy"):
            disk.set("type", "file")
            if _remove(disk, "source"):
                script.lost.append(f"the removable medium in {name}")
            _remove(disk, "backingStore")
        else:
            skipped.append(disk)
            script.lost.append(f"disk {name} (not replicated)")
    if missing:
        raise _missing_disk_error(missing)
    _discard(devices, skipped)
    has_scsi_disk = devices.find("disk/target[@bus='scsi']") is not None
    if has_scsi_disk and devices.find("controller[@type='scsi']") is None:
        SubElement(devices, "controller", {"type": "scsi", "index": "0", "model": SCSI_MODELS[VIRTIO_SCSI]})


def _missing_disk_error(missing: set[str]) -> DefinitionError:
    return DefinitionError(f"the VM configuration has no disk {', '.join(sorted(missing))}")


def _set_disk(disk: Element, path: str) -> None:
    disk.attrib.clear()
    disk.attrib.update(type="file", device="disk")
    _remove(disk, "source", "backingStore", "mirror", "auth", "encryption", "transient")
    driver = disk.find("driver")
    if driver is None:
        driver = SubElement(disk, "driver")
    driver.attrib.update(name="qemu", type="qcow2")
    disk.insert(1, Element("source", {"file": path}))


def _describe_network(nic: Element) -> str:
    source = nic.find("source")
    return " ".join([nic.get("type", ""), *([] if source is None else list(source.attrib.values())[:1])])


def _is_portable(nic: Element) -> bool:
    """Return whether another host can provide the interface's network.

    It can unless the interface is a socket or an exclusive device.
    """
    source = nic.find("source")
    is_exclusive = source is not None and source.get("mode") == "passthrough"
    return nic.get("type") in _PORTABLE_NETWORKS and not is_exclusive


def _isolation(nic: Element) -> tuple[str, ...]:
    return tuple(name for path, name in _ISOLATION.items() if nic.find(path) is not None)


def _set_networks(devices: Element, override: str | None, script: StartScript) -> None:
    for nic in devices.findall("interface"):
        if nic.get("type") == "user":
            continue
        old_network, new_network = _describe_network(nic), "the same"
        _remove(nic, "target")
        network = override
        if network is None and not _is_portable(nic):
            # The source host's sockets and devices do not exist on the target.
            network = "user"
        if network == "user" and (isolation := _isolation(nic)):
            # User networking enforces none of these settings, and libvirt may ignore a filter silently.
            _remove(nic, "filterref", "vlan", "port", "link")
            SubElement(nic, "link", {"state": "down"})
            report_disconnected(_attribute(nic, "mac", "address", old_network), isolation, script)
        if network is not None:
            _remove(nic, "source", "virtualport", "script")
            nic.set("type", "user" if network == "user" else "network")
            new_network = network if network == "user" else f"network {network}"
            if network != "user":
                nic.insert(0, Element("source", {"network": network}))
        change = "&network=NAME (see `virsh net-list`), or &network=user for outbound connections only"
        script.add_difference("network", source=old_network, target=new_network, hint=change)


def _set_cpu(root: Element, override: str | None, script: StartScript) -> None:
    """Replace a fixed CPU model, because it may be newer than the target host's CPU."""
    old = root.find("cpu")
    if old is None:
        return
    if override is None and old.get("mode", "custom") != "custom":
        _make_features_optional(old, script)
        return
    source_model = old.findtext("model") or old.get("mode") or "libvirt's default"
    at, topology = list(root).index(old), old.find("topology")
    root.remove(old)
    new = cpu_element(override, source_model=old.findtext("model"), emulated=root.get("type") == "qemu")
    if new is not None:
        if topology is not None:
            new.append(topology)
        root.insert(at, new)
    script.add_difference(
        "CPU model", source=source_model, target=override or "the host's model", hint="&cpu=MODEL"
    )


def cpu_element(override: str | None, *, source_model: str | None, emulated: bool) -> Element | None:
    """Return the `<cpu>` of the target VM, or None for QEMU's default. `was` is the source VM's model."""
    if override is not None:
        element = Element("cpu", {"mode": "custom"})
        SubElement(element, "model").text = override
        return element
    if not emulated:
        return Element("cpu", {"mode": "host-model"})
    # An emulated CPU has no host model, and the default lacks features that the guest may depend on.
    return None if source_model in (None, DEFAULT_X86_CPU) else Element("cpu", {"mode": "maximum"})


def _make_features_optional(cpu: Element, script: StartScript) -> None:
    """The VM uses its host's CPU model, and the target host may lack features that the source had."""
    required = [
        feature for feature in cpu.findall("feature") if feature.get("policy", "require") == "require"
    ]
    for feature in required:
        feature.set("policy", "optional")
    if required:
        names = ", ".join(feature.get("name", "") for feature in required)
        script.add_difference(
            "CPU features", source=f"{names} required", target="optional", hint="&cpu=MODEL"
        )


def _set_port(port: Element, directory: str, script: StartScript) -> None:
    """Redirect the output files of a serial, console or parallel port to `directory`.

    Other backends become a pty.
    """
    source = port.find("source")
    outputs = [(log, "file") for log in port.findall("log")]
    if port.get("type") == "file" and source is not None:
        outputs.append((source, "path"))
    elif (kind := port.get("type", "pty")) not in ("stdio", "null", "vc"):
        if kind not in ("pty", "unix", "pipe", "dev"):
            script.lost.append(f"{port.tag} {kind}")
        port.set("type", "pty")
        port.attrib.pop("tty", None)
        _remove(port, "source", "protocol")
    for element, key in outputs:
        element.set(key, f"{directory}/{local_file_name(element.get(key, ''), f'{port.tag}.log')}")


def _listen_on_localhost(devices: Element, script: StartScript) -> None:
    """Make the graphical consoles listen only on localhost, whatever their address was on the source."""
    for graphics in devices.findall("graphics"):
        listens = [graphics, *graphics.findall("listen")]
        addresses = {address for each in listens if (address := each.get("listen") or each.get("address"))}
        graphics.attrib.pop("listen", None)
        _remove(graphics, "listen")
        for address in sorted(addresses - _LOOPBACK):
            script.lost.append(
                f"remote access to the graphical console on {address} (it now listens on localhost)"
            )


def _remove_host_tuning(root: Element, script: StartScript) -> None:
    """Remove tuning that depends on the source host's CPUs and memory."""
    removed = _remove(root, *_HOST_TUNING)
    removed += [each for each in root.findall("vcpu") if each.attrib.pop("cpuset", None)]
    for backing in root.findall("memoryBacking"):
        removed += _remove(backing, "hugepages", "locked")
    if removed:
        script.lost.append(
            "host-specific tuning (CPU pinning, NUMA placement, huge pages, locked memory, cgroups)"
        )


def _set_firmware(root: Element, directory: str, script: StartScript, *, has_variables: bool) -> None:
    """Let libvirt select the target host's firmware. A kernel for direct boot must be in `directory`."""
    system = root.find("os")
    if system is None:
        return
    for name in ("kernel", "initrd"):
        for each in system.findall(name):
            each.text = f"{directory}/{local_file_name(each.text or '', name)}"
            script.prerequisites.append(each.text)
    loader = system.find("loader")
    if _is_uefi(system):
        system.set("firmware", "efi")
        features = system.find("firmware")
        if features is None:
            features = SubElement(system, "firmware")
        if features.find("feature[@name='secure-boot']") is None:
            # libvirt enables Secure Boot unless it is explicitly disabled.
            secure = "no" if loader is None else loader.get("secure", "no")
            SubElement(features, "feature", {"enabled": secure, "name": "secure-boot"})
    _remove(system, "loader")
    had_variables = _remove(system, "nvram")
    if has_variables and _is_uefi(system):
        # Avoid libvirt's default path, which may hold the variables of another VM that had this name.
        SubElement(system, "nvram").text = f"{directory}/{NVRAM_FILE}"
    elif had_variables:
        # The variables were not replicated, so libvirt creates new ones.
        script.lost.append(VARIABLES_LOST)


def _is_uefi(system: Element) -> bool:
    loader = system.find("loader")
    return system.get("firmware") == "efi" or (loader is not None and loader.get("type") == "pflash")


def read_hardware(definition: str, disks: Sequence[str]) -> Hardware:
    """Return the hypervisor-neutral hardware of a domain. Raises DefinitionError."""
    root = parse(definition)
    devices = _devices(root)
    system = root.find("os")
    if system is None:
        system = Element("os")
    kind, kernel = system.find("type"), system.findtext("kernel")
    machine_type = kind.get("machine", "") if kind is not None else ""
    boot = None
    if kernel:
        cmdline = system.findtext("cmdline") or ""
        boot = KernelBoot(kernel=kernel, initrd=system.findtext("initrd"), cmdline=cmdline)
    hardware = Hardware(
        memory_mib=_memory_mib(root),
        vcpus=parse_number(root.findtext("vcpu", "1")),
        cpu_model=root.findtext("cpu/model"),
        emulated=root.get("type") == "qemu",
        architecture=kind.get("arch", "x86_64") if kind is not None else "x86_64",
        chipset="q35"
        if "q35" in machine_type
        else "pc"
        if machine_type.startswith("pc") or not machine_type
        else machine_type,
        uefi=_is_uefi(system),
        secure_boot=system.find("loader[@secure='yes']") is not None
        or system.find("firmware/feature[@name='secure-boot'][@enabled='yes']") is not None,
        clock=_clock(root),
        disks=_disks(devices, disks),
        nics=tuple(map(_nic, devices.findall("interface"))),
        boot=boot,
        uuid=parse_uuid(root.findtext("uuid", "")),
    )
    if devices.find("*/boot") is None:
        hardware = _with_boot_devices(
            hardware, [each.get("dev", "") for each in system.findall("boot")] or ["hd"]
        )
    return replace(hardware, disks=_in_address_order(hardware.disks, devices))


def _clock(root: Element) -> Clock:
    clock = root.find("clock")
    if clock is None:
        return Clock()
    mode = clock.get("offset")
    if mode == "timezone":
        return Clock(time_zone=clock.get("timezone"))

    basis = clock.get("basis") if mode == "variable" else mode
    # The adjustment is either a number of seconds or the word `reset`.
    seconds = re.fullmatch(r"[+-]?[0-9]{1,19}", clock.get("adjustment", ""))
    return Clock(host_local_time=basis == "localtime", offset_seconds=int(seconds[0]) if seconds else 0)


def _disk_elements(devices: Element) -> dict[str, Element]:
    """Return the disks by target name. If a name occurs twice, the first disk counts."""
    by_name: dict[str, Element] = {}
    for disk in devices.findall("disk"):
        by_name.setdefault(_attribute(disk, "target", "dev"), disk)
    return by_name


def _attribute(parent: Element, child: str, name: str, default: str = "") -> str:
    element = parent.find(child)
    return default if element is None else element.get(name, default)


def _disks(devices: Element, names: Sequence[str]) -> tuple[HardDisk, ...]:
    elements, replicated = _disk_elements(devices), set(names)
    if unknown := replicated - elements.keys():
        raise _missing_disk_error(unknown)
    models = {model: name for name, model in SCSI_MODELS.items()}
    controllers = {
        each.get("index", "0"): models.get(each.get("model", "lsilogic"), VIRTIO_SCSI)
        for each in devices.findall("controller[@type='scsi']")
    }
    return tuple(_disk(name, disk, controllers) for name, disk in elements.items() if name in replicated)


def _disk(name: str, disk: Element, controllers: Mapping[str, str]) -> HardDisk:
    bus = _attribute(disk, "target", "bus", "virtio")
    blockio = disk.find("blockio")
    return HardDisk(
        name=name,
        bus=bus if bus in _BUSES else "sata",
        scsi_controller=controllers.get(_attribute(disk, "address", "controller", "0"), VIRTIO_SCSI),
        serial=disk.findtext("serial") or None,
        sector_size=parse_sector_size({} if blockio is None else blockio.attrib),
        shareable=disk.find("shareable") is not None,
        boot_index=_boot_index(disk),
    )


def _boot_index(device: Element) -> int | None:
    order = _attribute(device, "boot", "order")
    return parse_number(order) if order else None


def _with_boot_devices(hardware: Hardware, kinds: Sequence[str]) -> Hardware:
    """Apply the `<boot dev=...>` elements of `<os>`. Each one selects the next device of its kind."""
    disks, nics = ([at for at, each in enumerate(kinds) if each == kind] for kind in ("hd", "network"))
    disk_order, nic_order = dict(enumerate(disks)), dict(enumerate(nics))
    return replace(
        hardware,
        disks=tuple(replace(disk, boot_index=disk_order.get(at)) for at, disk in enumerate(hardware.disks)),
        nics=tuple(replace(nic, boot_index=nic_order.get(at)) for at, nic in enumerate(hardware.nics)),
    )


def _in_address_order(disks: Sequence[HardDisk], devices: Element) -> tuple[HardDisk, ...]:
    """Sort the disks of each bus by address. A guest ignores the target names by which libvirt sorts them."""
    elements = _disk_elements(devices)

    def address(disk: HardDisk) -> list[tuple[int, str]]:
        keys = ("controller", "bus", "slot", "function", "target", "unit")
        values = [_attribute(elements[disk.name], "address", key) for key in keys]
        # This orders decimal numbers and padded hexadecimal numbers alike.
        return [(len(value), value) for value in values]

    buses = {disk.bus for disk in disks}
    queues = {bus: iter(sorted((disk for disk in disks if disk.bus == bus), key=address)) for bus in buses}
    return tuple(next(queues[disk.bus]) for disk in disks)


def _nic(nic: Element) -> Nic:
    mac, model = nic.find("mac"), nic.find("model")
    return Nic(
        network=_describe_network(nic),
        mac=None if mac is None else mac.get("address"),
        model="virtio" if model is None else model.get("type", "virtio"),
        boot_index=_boot_index(nic),
        isolation=_isolation(nic),
        is_connected=nic.find("link[@state='down']") is None,
    )


def _memory_mib(root: Element) -> int:
    memory = root.find("memory")
    if memory is None:
        raise DefinitionError("the VM configuration has no <memory> element")
    return max(1, parse_number(memory.text or "") * _UNIT_BYTES.get(memory.get("unit", "KiB"), 2**10) >> 20)
