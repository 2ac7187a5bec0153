"""Which parts of a QEMU command line are taken over from the old host.

What isn't listed here is left out: options of QEMU run programs, read and write files, and open ports. The
options: https://www.qemu.org/docs/master/system/invocation.html.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from typing import Any, Final

from dwcp_runtime.vms.hardware import PASSWORD_FILE, file_here, is_firmware, words
from dwcp_runtime.vms.qemu_options import ALONE, ENABLED, Option, is_key, joined, plain
from dwcp_runtime.vms.start.disks import sharing_lost

_HERE: Final = "127.0.0.1"

_WORDS: Final = words("boot-menu cpu k m numa rtc smp uuid vga watchdog watchdog-action")
"""Their values are words and numbers of the machine's own."""

_FILE_PROPERTIES: Final = words("pcap romfile")
"""Device properties that name a file. QEMU resolves a name without a slash in the VM's directory, which may
hold the files of other VMs. It reads `romfile`, and overwrites `pcap`."""

_GLOBAL_VALUE: Final = re.compile(
    r"on|off|true|false|yes|no|auto|discard|delay|slew|0x[0-9a-fA-F]+|\d+[kKMGT]?"
)
"""`-global` reaches devices that are not listed here, so only values that are clearly not file names pass."""

_KEYS: Final[Mapping[str, tuple[str, frozenset[str]]]] = {
    name: (first, words(keys))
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
_FREE: Final = frozenset({"name", "smbios"})
"""Whose values are texts for the guest."""

_DRIVE: Final = words(
    "aio bps bps_max bps_rd bps_wr bus cache copy-on-read detect-zeroes discard id if index iops iops_max "
    "iops_rd iops_size iops_wr media read-only readonly rerror snapshot unit werror"
)
BLOCK_NODE: Final = ("discard", "detect-zeroes", "read-only")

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

NETWORKS: Final = {
    "user": "id net host dns dhcpstart hostname ipv4 ipv6 restrict",
    "none": "",
    "nic": "netdev id name model mac macaddr addr vectors",
    "hubport": "id hubid netdev",
    "bridge": "id br",
    "tap": "id ifname vhost queues sndbuf vnet_hdr",
}
CARD: Final = ("id", "model", "mac", "macaddr", "netdev")

_PORTS: Final = re.compile(r"(mon:)?(null|none|stdio|pty|vc(:\w+)?|chardev:[\w.-]+)")
_PLACE: Final = re.compile(r"(?P<kind>(?:mon:)?(?:unix|file|pipe)):(?P<path>[^,]+)(?P<more>(?:,[^,]*)*)")
_OF_PLACES: Final = re.compile(r"(server|nowait|wait|reconnect|append)(=\w+)?")
_BACKENDS: Final = {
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
_OBJECTS: Final = {
    "iothread": "poll-max-ns poll-grow poll-shrink aio-max-batch",
    "throttle-group": "x-bps-total x-bps-read x-bps-write x-iops-total x-iops-read x-iops-write x-iops-size",
}


class Parts:
    """Takes options over one by one. `lost` gets what is left out; `needs` the files that a person has to
    bring; `writes` the files that QEMU creates. `display_password`: displays ask for the one in
    PASSWORD_FILE."""

    def __init__(
        self, lost: list[str], needs: list[str], writes: list[str], *, display_password: bool
    ) -> None:
        self._lost = lost
        self._needs = needs
        self._writes = writes
        self._reported = set(lost)
        self._needed = set(needs)
        self._display_password = display_password
        self._rules: Mapping[str, Callable[[Option], Option | None]] = {
            **dict.fromkeys(_WORDS, self._word),
            **dict.fromkeys(_KEYS, self._keyed),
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
            "audiodev": self._sound,
            "pidfile": self._own_file,
            "spice": self._spice,
            "vnc": self._vnc,
        }

    def taken(self, option: Option) -> Option | None:
        """The option as it may be here. None: it is left out, and `lost` names it."""
        if option.name in ALONE:
            return Option(option.name)
        rule = self._rules.get(option.name)
        if rule is None or option.value is None:
            return self.left(f"-{option.name}")
        return rule(option)

    def left(self, what: str) -> Option | None:
        """Name what is left out."""
        if what not in self._reported:
            self._reported.add(what)
            self._lost.append(what)
        return None

    def only(
        self, what: str, found: Mapping[str, Any], keys: Collection[str], *, free: bool = False
    ) -> dict[str, str]:
        """Those of the keys, where their values name no place of the host."""
        kept = {
            key: plain(value)
            for key, value in found.items()
            if key in keys and is_key(key) and (free or "/" not in plain(value))
        }
        if left := [key for key in found if key not in kept]:
            self.left(f"{what}: {', '.join(left)}")
        return kept

    def _word(self, option: Option) -> Option | None:
        return option if "/" not in (option.value or "") else self.left(f"-{option.name}")

    def _global(self, option: Option) -> Option | None:
        found = option.parts()
        if found.keys() == {"driver", "property", "value"}:
            name, value = f"{found['driver']}.{found['property']}", found["value"]
        elif len(found) == 1:
            ((name, value),) = found.items()
        else:
            return self.left("-global")
        if (
            not is_key(name)
            or name.rpartition(".")[2] in _FILE_PROPERTIES
            or not _GLOBAL_VALUE.fullmatch(value)
        ):
            return self.left(f"-global {name}")
        return Option("global", joined(found))

    def _usb(self, option: Option) -> Option | None:
        own = option.value in ("tablet", "mouse", "keyboard")
        return option if own else self.left("-usbdevice")

    def _keyed(self, option: Option) -> Option:
        first, keys = _KEYS[option.name]
        kept = self.only(f"-{option.name}", option.parts(first), keys, free=option.name in _FREE)
        return Option(option.name, joined(kept, first))

    def _file(self, option: Option) -> Option:
        file = self.file(option.value or "", option.name)
        if option.name == "pflash" and is_firmware(file):
            return Option("drive", joined({"if": "pflash", "file": file, "format": "raw", "readonly": "on"}))
        return Option(option.name, file)

    def file(self, path: str, otherwise: str) -> str:
        """Firmware lies where packages put it. All else has to be in the folder of the copy."""
        found = path if is_firmware(path) else file_here(path, otherwise)
        if found not in self._needed:
            self._needed.add(found)
            self._needs.append(found)
        return found

    def _own_file(self, option: Option) -> Option:
        return Option(option.name, self._local(option.value or "", option.name))

    def _local(self, path: str, otherwise: str, *, kind: str = "file") -> str:
        """Return the file's name in the VM's directory. QEMU replaces that file unless it is a pipe."""
        name = file_here(path, otherwise)
        if not kind.endswith("pipe"):
            self._writes.append(name)
        return name

    def _port(self, option: Option) -> Option:
        """The ports keep their order, so one that can't be had says nothing."""
        found = self._place(option)
        if found is None:
            self.left(f"-{option.name} {(option.value or '').partition(':')[0]}")
        return Option(option.name, found or "null")

    def _monitor(self, option: Option) -> Option | None:
        found = self._place(option)
        return self.left(f"-{option.name}") if found is None else Option(option.name, found)

    def _place(self, option: Option) -> str | None:
        value = option.value or ""
        if _PORTS.fullmatch(value):
            return value
        found = _PLACE.fullmatch(value)
        if found is None:
            return None
        kept = [word for word in found["more"].split(",")[1:] if _OF_PLACES.fullmatch(word)]
        name = self._local(found["path"], option.name, kind=found["kind"])
        return ",".join([f"{found['kind']}:{name}", *kept])

    def _chardev(self, option: Option) -> Option:
        """Something may need it, so one that can't be had says nothing."""
        found = option.parts("backend")
        kind, own = plain(found.pop("backend", "")), {"id": plain(found.pop("id", ""))}
        keys = _BACKENDS.get(kind)
        if keys is None or ("path" in keys) != ("path" in found):
            self.left(f"-chardev {kind}")
            return Option("chardev", joined({"backend": "null"} | own, "backend"))
        path = (
            {"path": self._local(plain(found["path"]), own["id"] or kind, kind=kind)}
            if "path" in found
            else {}
        )
        kept = self.only(f"-chardev {kind}", found | path, keys.split())
        return Option("chardev", joined({"backend": kind} | kept | own, "backend"))

    def _device(self, option: Option) -> Option | None:
        found = option.parts("driver")
        driver = plain(found.get("driver", ""))
        if not _DEVICES.fullmatch(driver):
            return self.left(f"-device {driver}")
        # Each of them has dozens of properties. What they name lies in the machine, but for a file.
        kept = self.only(
            f"-device {driver}", found, {key for key in found if "." not in key} - _FILE_PROPERTIES
        )
        if kept.get("share-rw") in ENABLED:
            self.left(sharing_lost(kept.get("id") or kept.get("drive", driver)))
        return Option("device", joined(kept, "driver"))

    def _network(self, option: Option) -> Option:
        found = option.parts("type")
        kind = plain(found.get("type", ""))
        allowed = {"type", *NETWORKS[kind].split(), *CARD}
        # By another script than that of this host nothing is set up; "no" means that there is none.
        allowed |= {key for key in ("script", "downscript") if kind == "tap" and found.get(key) == "no"}
        return Option(option.name, joined(self.only(f"-{option.name} {kind}", found, allowed), "type"))

    def _object(self, option: Option) -> Option | None:
        found = option.parts("qom-type")
        kind, own = plain(found.pop("qom-type", "")), {"id": plain(found.pop("id", ""))}
        if kind.startswith("rng-"):
            return Option("object", joined(_RANDOM | own, "qom-type"))
        if kind.startswith("memory-backend-"):
            # Files and huge pages were the old host's.
            own |= {key: plain(value) for key, value in found.items() if key in ("size", "share")}
            return Option("object", joined({"qom-type": "memory-backend-ram"} | own, "qom-type"))
        if kind not in _OBJECTS:
            return self.left(f"-object {kind}")
        kept = self.only(f"-object {kind}", found, _OBJECTS[kind].split())
        return Option("object", joined({"qom-type": kind} | own | kept, "qom-type"))

    def _sound(self, option: Option) -> Option:
        """Cards need one, and nobody hears what it plays at another place."""
        found = option.parts("driver")
        kind = "spice" if found.get("driver") == "spice" else "none"
        return Option("audiodev", joined({"driver": kind, "id": plain(found.get("id", ""))}, "driver"))

    def _display(self, option: Option) -> Option | None:
        found = option.parts("type")
        if found.get("type") not in ("none", "gtk", "sdl", "curses"):
            return self.left(f"-display {found.get('type')}")
        return Option("display", joined(self.only("-display", found, ("type", "gl", "show-cursor")), "type"))

    def _vnc(self, option: Option) -> Option | None:
        """Only this host reaches it, whoever did before."""
        where = (option.value or "").partition(",")[0]
        host, colon, number = where.rpartition(":")
        if where == "none":
            return Option("vnc", where)
        if where.startswith("unix:"):
            return Option("vnc", f"unix:{self._local(where, 'vnc')}")
        if not colon or not number.isdecimal():
            return self.left("-vnc")
        if host not in (_HERE, "localhost"):
            self.left("remote access to the graphical console (it now listens on localhost)")
        password = f",password-secret={PASSWORD_FILE}" if self._display_password else ""
        return Option("vnc", f"{_HERE}:{number}{password}")

    def _spice(self, option: Option) -> Option | None:
        found = option.parts()
        if not plain(found.get("port", "")).isdecimal():
            return self.left("-spice")
        if found.get("addr") not in (_HERE, "localhost"):
            self.left("remote access to the graphical console (it now listens on localhost)")
        password = (
            {"password-secret": PASSWORD_FILE} if self._display_password else {"disable-ticketing": "on"}
        )
        return Option("spice", joined({"port": found["port"], "addr": _HERE} | password))


def kept_of_drive(found: Mapping[str, Any]) -> dict[str, str]:
    """What a drive keeps, whatever is behind it."""
    return {
        key: plain(value)
        for key, value in found.items()
        if (key in _DRIVE or key.startswith("throttling.")) and is_key(key) and "/" not in plain(value)
    }
