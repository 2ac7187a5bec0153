"""The allowlist of QEMU options that a failover copies from the source host.

Everything else is removed, because QEMU options can run programs, read and write files, and open ports.
Option reference: https://www.qemu.org/docs/master/system/invocation.html.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from typing import Any, Final

from dwcp_runtime.vms.hardware import PASSWORD_FILE, is_firmware, local_file_name, name_set
from dwcp_runtime.vms.qemu_options import (
    ENABLED,
    FLAG_OPTIONS,
    Option,
    format_properties,
    format_value,
    is_key,
)
from dwcp_runtime.vms.start.disks import sharing_lost

_LOOPBACK: Final = "127.0.0.1"

_SIMPLE_OPTIONS: Final = name_set("boot-menu cpu k m numa rtc smp uuid vga watchdog watchdog-action")
"""Options whose values are names and numbers that concern only the VM."""

_FILE_PROPERTIES: Final = name_set("pcap romfile")
"""Device properties that name a file. QEMU resolves a name without a slash in the VM's directory, which may
hold the files of other VMs. It reads `romfile`, and overwrites `pcap`."""

_GLOBAL_VALUE: Final = re.compile(
    r"on|off|true|false|yes|no|auto|discard|delay|slew|0x[0-9a-fA-F]+|\d+[kKMGT]?"
)
"""`-global` reaches devices that are not listed here, so only values that are clearly not file names pass."""

_KEYED_OPTIONS: Final[Mapping[str, tuple[str, frozenset[str]]]] = {
    name: (first, name_set(keys))
    for name, first, keys in (
        ("accel", "accel", "accel thread kernel-irqchip split-wx tb-size dirty-ring-size"),
        ("boot", "order", "order once menu strict reboot-timeout splash-time"),
        ("mon", "chardev", "chardev mode pretty"),
        ("name", "guest", "guest process debug-threads"),
        ("overcommit", "", "mem-lock cpu-pm"),
        ("sandbox", "enable", "enable obsolete elevateprivileges spawn resourcecontrol"),
        (
            "machine",
            "type",
            "type accel acpi aes-key-wrap dea-key-wrap gic-version graphics highmem hmat hpet i8042 its "
            "kernel-irqchip max-ram-below-4g mem-merge dump-guest-core memory-backend pic pit pflash0 "
            "pflash1 sata secure smbus smm suppress-vmdesc usb virtualization vmport x-oem-id x-oem-table-id",
        ),
        (
            "smbios",
            "",
            "type asset bank bios-version date designation family instance kind loc_pfx manufacturer part "
            "product release serial sku sock_pfx speed uefi uuid value vendor version",
        ),
    )
}
_FREE_TEXT_OPTIONS: Final = frozenset({"name", "smbios"})
"""Options whose values are free text for the guest, and may contain a slash."""

_DRIVE_KEYS: Final = name_set(
    "aio bps bps_max bps_rd bps_wr bus cache copy-on-read detect-zeroes discard id if index iops iops_max "
    "iops_rd iops_size iops_wr media read-only readonly rerror snapshot unit werror"
)
BLOCK_NODE_KEYS: Final = ("discard", "detect-zeroes", "read-only")

_DEVICES: Final = re.compile(
    "|".join(
        (
            r"virtio-(blk|scsi|net|serial|rng|balloon|gpu|gpu-gl|vga|vga-gl|keyboard|mouse|tablet|sound|iommu)"
            r"(-(pci|device|ccw)(-(non-)?transitional)?)?",
            r"virtserialport|virtconsole|scsi-(hd|cd)|ide-(hd|cd)|nvme(-ns|-subsys)?|floppy",
            r"lsi53c8\w+|lsi|megasas(-gen2)?|mptsas1068|pvscsi|am53c974|dc390|(ich9-)?ahci|piix[34]-ide",
            r"e1000(e|-\w+)?|igb|i82\w+|ne2k_(pci|isa)|pcnet|rtl8139|tulip|vmxnet3|usb-net",
            r"VGA|(secondary|isa|cirrus|isa-cirrus|ati|qxl|vmware)-(vga|svga)|qxl|bochs-display|ramfb",
            r"(qemu|nec-usb)-xhci|ich9-usb-\w+|usb-ehci|piix[34]-usb-uhci|pci-ohci",
            r"usb-(hub|kbd|mouse|tablet|wacom-tablet|storage|bot|uas|audio|serial)",
            r"AC97|ES1370|(ich9-)?intel-hda|hda-(duplex|micro|output)|sb16",
            r"pci-bridge|pcie-(root-port|pci-bridge)|ioh3420|x3130-upstream|xio3130-downstream|pxb(-pcie)?",
            r"i82801b11-bridge|(isa|pci)-serial(-[24]x)?|isa-parallel|isa-fdc|i6300esb|ib700",
            r"pvpanic(-pci)?|vmgenid|vmcoreinfo|intel-iommu|amd-iommu|pc-dimm|vmmouse",
        )
    )
)

NETWORK_KEYS: Final = {
    "user": "id net host dns dhcpstart hostname ipv4 ipv6 restrict",
    "none": "",
    "nic": "netdev id name model mac macaddr addr vectors",
    "hubport": "id hubid netdev",
    "bridge": "id br",
    "tap": "id ifname vhost queues sndbuf vnet_hdr",
}
NIC_KEYS: Final = ("id", "model", "mac", "macaddr", "netdev")

_PATHLESS_CHARDEV: Final = re.compile(r"(mon:)?(null|none|stdio|pty|vc(:\w+)?|chardev:[\w.-]+)")
_PATH_CHARDEV: Final = re.compile(
    r"(?P<kind>(?:mon:)?(?:unix|file|pipe)):(?P<path>[^,]+)(?P<more>(?:,[^,]*)*)"
)
_PATH_CHARDEV_FLAG: Final = re.compile(r"(server|nowait|wait|reconnect|append)(=\w+)?")
_CHARDEV_KEYS: Final = {
    "null": "",
    "pty": "",
    "stdio": "signal mux",
    "vc": "width height cols rows",
    "ringbuf": "size",
    "spicevmc": "name debug",
    "qemu-vdagent": "name mouse clipboard",
    "socket": "path server wait nowait reconnect mux",
    "file": "path append mux",
    "pipe": "path mux",
}

_RANDOM: Final = {"qom-type": "rng-random", "filename": "/dev/urandom"}
_OBJECT_KEYS: Final = {
    "iothread": "poll-max-ns poll-grow poll-shrink aio-max-batch",
    "throttle-group": "x-bps-total x-bps-read x-bps-write x-iops-total x-iops-read x-iops-write x-iops-size",
}


class OptionFilter:
    """Applies the allowlist to QEMU options, one at a time.

    Args:
        lost: Receives a description of everything that is dropped.
        prerequisites: Receives the files that the user has to provide.
        created_files: Receives the files that QEMU creates.
        display_password: Whether graphical consoles require the password in `PASSWORD_FILE`.
    """

    def __init__(
        self, lost: list[str], prerequisites: list[str], created_files: list[str], *, display_password: bool
    ) -> None:
        self._lost = lost
        self._prerequisites = prerequisites
        self._created_files = created_files
        self._reported = set(lost)
        self._needed = set(prerequisites)
        self._display_password = display_password
        self._rules: Mapping[str, Callable[[Option], Option | None]] = {
            **dict.fromkeys(_SIMPLE_OPTIONS, self._simple),
            **dict.fromkeys(_KEYED_OPTIONS, self._keyed),
            **dict.fromkeys(("serial", "parallel"), self._port),
            **dict.fromkeys(("monitor", "qmp", "qmp-pretty"), self._monitor),
            **dict.fromkeys(("netdev", "nic", "net"), self._network),
            **dict.fromkeys(("kernel", "initrd", "dtb", "bios", "pflash"), self._file),
            "M": lambda option: self._keyed(Option("machine", option.value)),
            "append": lambda option: option,
            "global": self._global,
            "usbdevice": self._usb,
            "chardev": self._chardev,
            "device": self._device,
            "display": self._display,
            "object": self._object,
            "audiodev": self._audiodev,
            "pidfile": self._output_file,
            "spice": self._spice,
            "vnc": self._vnc,
        }

    def apply(self, option: Option) -> Option | None:
        """Return a safe form of the option, or None if it is dropped and reported in `lost`."""
        if option.name in FLAG_OPTIONS:
            return Option(option.name)
        rule = self._rules.get(option.name)
        if rule is None or option.value is None:
            return self.drop(f"-{option.name}")
        return rule(option)

    def drop(self, label: str) -> Option | None:
        """Report something as lost, once. Always returns None, which stands for a dropped option."""
        if label not in self._reported:
            self._reported.add(label)
            self._lost.append(label)
        return None

    def keep_keys(
        self, label: str, properties: Mapping[str, Any], keys: Collection[str], *, is_free_text: bool = False
    ) -> dict[str, str]:
        """Return the properties that are among `keys` and name no host path, and report the others."""
        safe = {
            key: format_value(value)
            for key, value in properties.items()
            if key in keys and is_key(key) and (is_free_text or "/" not in format_value(value))
        }
        if dropped := [key for key in properties if key not in safe]:
            self.drop(f"{label}: {', '.join(dropped)}")
        return safe

    def _simple(self, option: Option) -> Option | None:
        return option if "/" not in (option.value or "") else self.drop(f"-{option.name}")

    def _global(self, option: Option) -> Option | None:
        properties = option.properties()
        if properties.keys() == {"driver", "property", "value"}:
            name, value = f"{properties['driver']}.{properties['property']}", properties["value"]
        elif len(properties) == 1:
            ((name, value),) = properties.items()
        else:
            return self.drop("-global")
        if (
            not is_key(name)
            or name.rpartition(".")[2] in _FILE_PROPERTIES
            or not _GLOBAL_VALUE.fullmatch(value)
        ):
            return self.drop(f"-global {name}")
        return Option("global", format_properties(properties))

    def _usb(self, option: Option) -> Option | None:
        is_emulated = option.value in ("tablet", "mouse", "keyboard")
        return option if is_emulated else self.drop("-usbdevice")

    def _keyed(self, option: Option) -> Option:
        first, keys = _KEYED_OPTIONS[option.name]
        safe = self.keep_keys(
            f"-{option.name}", option.properties(first), keys, is_free_text=option.name in _FREE_TEXT_OPTIONS
        )
        return Option(option.name, format_properties(safe, first))

    def _file(self, option: Option) -> Option:
        file = self.require_file(option.value or "", option.name)
        if option.name == "pflash" and is_firmware(file):
            return Option(
                "drive", format_properties({"if": "pflash", "file": file, "format": "raw", "readonly": "on"})
            )
        return Option(option.name, file)

    def require_file(self, path: str, fallback: str) -> str:
        """Return the file's path on the target, and list it as a prerequisite.

        Packaged firmware keeps its path. Any other file must be in the VM's directory.
        """
        name = path if is_firmware(path) else local_file_name(path, fallback)
        if name not in self._needed:
            self._needed.add(name)
            self._prerequisites.append(name)
        return name

    def _output_file(self, option: Option) -> Option:
        return Option(option.name, self._local_output(option.value or "", option.name))

    def _local_output(self, path: str, fallback: str, *, kind: str = "file") -> str:
        """Return the file's name in the VM's directory. QEMU replaces that file unless it is a pipe."""
        name = local_file_name(path, fallback)
        if not kind.endswith("pipe"):
            self._created_files.append(name)
        return name

    def _port(self, option: Option) -> Option:
        """Replace a disallowed backend with `null`, so that the remaining ports keep their numbers."""
        spec = self._chardev_spec(option)
        if spec is None:
            self.drop(f"-{option.name} {(option.value or '').partition(':')[0]}")
        return Option(option.name, spec or "null")

    def _monitor(self, option: Option) -> Option | None:
        spec = self._chardev_spec(option)
        return self.drop(f"-{option.name}") if spec is None else Option(option.name, spec)

    def _chardev_spec(self, option: Option) -> str | None:
        value = option.value or ""
        if _PATHLESS_CHARDEV.fullmatch(value):
            return value
        match = _PATH_CHARDEV.fullmatch(value)
        if match is None:
            return None
        flags = [flag for flag in match["more"].split(",")[1:] if _PATH_CHARDEV_FLAG.fullmatch(flag)]
        name = self._local_output(match["path"], option.name, kind=match["kind"])
        return ",".join([f"{match['kind']}:{name}", *flags])

    def _chardev(self, option: Option) -> Option:
        """Replace a backend that is not allowed with `null`, because another option may refer to its ID."""
        properties = option.properties("backend")
        kind, id_property = (
            format_value(properties.pop("backend", "")),
            {"id": format_value(properties.pop("id", ""))},
        )
        keys = _CHARDEV_KEYS.get(kind)
        if keys is None or ("path" in keys) != ("path" in properties):
            self.drop(f"-chardev {kind}")
            return Option("chardev", format_properties({"backend": "null"} | id_property, "backend"))
        path = (
            {
                "path": self._local_output(
                    format_value(properties["path"]), id_property["id"] or kind, kind=kind
                )
            }
            if "path" in properties
            else {}
        )
        safe = self.keep_keys(f"-chardev {kind}", properties | path, keys.split())
        return Option("chardev", format_properties({"backend": kind} | safe | id_property, "backend"))

    def _device(self, option: Option) -> Option | None:
        properties = option.properties("driver")
        driver = format_value(properties.get("driver", ""))
        if not _DEVICES.fullmatch(driver):
            return self.drop(f"-device {driver}")
        # Devices have dozens of properties, all of which concern only the VM, except those that name a file.
        safe = self.keep_keys(
            f"-device {driver}", properties, {key for key in properties if "." not in key} - _FILE_PROPERTIES
        )
        if safe.get("share-rw") in ENABLED:
            self.drop(sharing_lost(safe.get("id") or safe.get("drive", driver)))
        return Option("device", format_properties(safe, "driver"))

    def _network(self, option: Option) -> Option:
        properties = option.properties("type")
        kind = format_value(properties.get("type", ""))
        allowed = {"type", *NETWORK_KEYS[kind].split(), *NIC_KEYS}
        # Only the target host's default script may run. "no" is allowed because it runs no script.
        allowed |= {key for key in ("script", "downscript") if kind == "tap" and properties.get(key) == "no"}
        return Option(
            option.name,
            format_properties(self.keep_keys(f"-{option.name} {kind}", properties, allowed), "type"),
        )

    def _object(self, option: Option) -> Option | None:
        properties = option.properties("qom-type")
        kind, base = (
            format_value(properties.pop("qom-type", "")),
            {"id": format_value(properties.pop("id", ""))},
        )
        if kind.startswith("rng-"):
            return Option("object", format_properties(_RANDOM | base, "qom-type"))
        if kind.startswith("memory-backend-"):
            # Backing files and huge pages belonged to the source host.
            base |= {
                key: format_value(value) for key, value in properties.items() if key in ("size", "share")
            }
            return Option("object", format_properties({"qom-type": "memory-backend-ram"} | base, "qom-type"))
        if kind not in _OBJECT_KEYS:
            return self.drop(f"-object {kind}")
        safe = self.keep_keys(f"-object {kind}", properties, _OBJECT_KEYS[kind].split())
        return Option("object", format_properties({"qom-type": kind} | base | safe, "qom-type"))

    def _audiodev(self, option: Option) -> Option:
        """Keep a backend, because sound cards need one, but play nothing on the target host."""
        properties = option.properties("driver")
        kind = "spice" if properties.get("driver") == "spice" else "none"
        return Option(
            "audiodev",
            format_properties({"driver": kind, "id": format_value(properties.get("id", ""))}, "driver"),
        )

    def _display(self, option: Option) -> Option | None:
        properties = option.properties("type")
        if properties.get("type") not in ("none", "gtk", "sdl", "curses"):
            return self.drop(f"-display {properties.get('type')}")
        return Option(
            "display",
            format_properties(self.keep_keys("-display", properties, ("type", "gl", "show-cursor")), "type"),
        )

    def _vnc(self, option: Option) -> Option | None:
        """Make VNC listen only on localhost, whatever its address was on the source."""
        address = (option.value or "").partition(",")[0]
        host, colon, number = address.rpartition(":")
        if address == "none":
            return Option("vnc", address)
        if address.startswith("unix:"):
            return Option("vnc", f"unix:{self._local_output(address, 'vnc')}")
        if not colon or not number.isdecimal():
            return self.drop("-vnc")
        if host not in (_LOOPBACK, "localhost"):
            self.drop("remote access to the graphical console (it now listens on localhost)")
        password = f",password-secret={PASSWORD_FILE}" if self._display_password else ""
        return Option("vnc", f"{_LOOPBACK}:{number}{password}")

    def _spice(self, option: Option) -> Option | None:
        properties = option.properties()
        if not format_value(properties.get("port", "")).isdecimal():
            return self.drop("-spice")
        if properties.get("addr") not in (_LOOPBACK, "localhost"):
            self.drop("remote access to the graphical console (it now listens on localhost)")
        password = (
            {"password-secret": PASSWORD_FILE} if self._display_password else {"disable-ticketing": "on"}
        )
        return Option("spice", format_properties({"port": properties["port"], "addr": _LOOPBACK} | password))


def allowed_drive_properties(properties: Mapping[str, Any]) -> dict[str, str]:
    """Return the properties that a drive keeps, regardless of its backing file."""
    return {
        key: format_value(value)
        for key, value in properties.items()
        if (key in _DRIVE_KEYS or key.startswith("throttling."))
        and is_key(key)
        and "/" not in format_value(value)
    }
