"""Rewrite the drives of a QEMU command line, so that each opens a replicated disk, firmware or nothing."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from dwcp_runtime.vms.config_limits import parse_number
from dwcp_runtime.vms.hardware import NVRAM_FILE, DefinitionError, is_firmware
from dwcp_runtime.vms.qemu_options import Option, format_properties, format_value, is_key
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start.qemu_allowlist import BLOCK_NODE_KEYS, OptionFilter, allowed_drive_properties

_SHORTHAND_INDEXES: Final = {"hda": 0, "hdb": 1, "hdc": 2, "hdd": 3, "": 0}
_REMOVABLE_DEVICES: Final = frozenset({"ide-cd", "scsi-cd", "floppy"})
"""Devices that work without a medium."""

_FLASH: Final = "pflash"

_MAX_LAYERS: Final = 16
"""Block nodes between a flash chip and its file. There are usually two."""


def rewrite_drives(
    options: Sequence[Option], disks: Sequence[str], option_filter: OptionFilter, *, has_variables: bool
) -> dict[int, Option | None]:
    """Return the replacement for each drive-related option, by its position in the command line.

    None means that the option is dropped, and `option_filter` reports what is lost. `has_variables` says
    whether the recovery point includes the UEFI variables. Raises DefinitionError.
    """
    rewritten: dict[int, Option | None] = dict(_replicated_drives(options, disks))
    available = {None, *(name for name, at in _named_drives(options) if at in rewritten)}
    flash = {
        format_value(node): key
        for option in options
        if option.name in ("machine", "M")
        for key, node in option.properties("type").items()
        if key.startswith(_FLASH)
    }
    nodes = {format_value(each.get("node-name")): each for each in _properties_of(options, "blockdev")}
    variables_index = (
        max(_writable_flash_devices(options, flash), default=("", -1))[1] if has_variables else -1
    )
    for at, option in enumerate(options):
        if option.name == "drive" and (invalid := [key for key in option.properties() if not is_key(key)]):
            option_filter.drop(f"-drive: {', '.join(invalid)}")
        if at in rewritten:
            continue
        if option.name in _SHORTHAND_INDEXES:
            rewritten[at] = option_filter.drop(f"disk {option.value} (not replicated)")
        elif option.name == "blockdev":
            properties = option.properties("driver")
            node = format_value(properties.get("node-name"))
            rewritten[at] = None
            if node in flash:
                file = (
                    NVRAM_FILE
                    if at == variables_index
                    else option_filter.require_file(_resolve_file(nodes, node), node)
                )
                shared = {"read-only": "on"} if is_firmware(file) else {}
                rewritten[at] = _blockdev(node, file, properties | shared, kind="raw")
        elif option.name == _FLASH and at == variables_index:
            rewritten[at] = Option(_FLASH, NVRAM_FILE)
        elif option.name == "drive":
            properties = option.properties()
            allowed = allowed_drive_properties(properties)
            if properties.get("if") == _FLASH:
                file = (
                    NVRAM_FILE
                    if at == variables_index
                    else option_filter.require_file(properties.get("file", ""), _FLASH)
                )
                allowed |= {"file": file, "format": "raw"}
                if is_firmware(file):
                    # A guest must not write to the host's firmware files.
                    allowed.pop("read-only", None)
                    allowed["readonly"] = "on"
            elif properties.get("media") != "cdrom":
                rewritten[at] = option_filter.drop(f"disk {properties.get('id', '')} (not replicated)")
                continue
            elif "file" in properties:
                option_filter.drop(f"the removable medium in {properties.get('id', 'the CD drive')}")
            available.add(properties.get("id", ""))
            rewritten[at] = Option("drive", format_properties(allowed))
    for at, option in enumerate(options):
        if (
            option.name == "device"
            and (properties := option.properties("driver")).get("drive") not in available
        ):
            del properties["drive"]
            properties.setdefault("driver", "")
            empty = (
                Option("device", format_properties(properties, "driver"))
                if properties["driver"] in _REMOVABLE_DEVICES
                else None
            )
            name = format_value(properties.get("id", properties["driver"]))
            rewritten[at] = (
                option_filter.apply(empty) if empty else option_filter.drop(f"disk {name} (not replicated)")
            )
    return rewritten


def _writable_flash_devices(options: Sequence[Option], flash: Mapping[str, str]) -> Iterator[tuple[str, int]]:
    """Yield the name and position of each writable flash device. The highest name holds the UEFI variables.

    `flash` maps the names of block nodes to the flash devices that use them.
    """
    count = 0
    for at, option in enumerate(options):
        properties = option.properties("driver") if option.name in ("drive", "blockdev") else {}
        if option.name == _FLASH or properties.get("if") == _FLASH:
            chip = f"{_FLASH}{properties.get('unit', count)}"
            count += 1
        elif option.name != "blockdev" or not (
            chip := flash.get(format_value(properties.get("node-name")), "")
        ):
            continue
        if "on" not in (format_value(properties.get(key)) for key in ("readonly", "read-only")):
            yield chip, at


def _properties_of(options: Sequence[Option], name: str) -> Iterator[dict[str, str]]:
    return (option.properties("driver") for option in options if option.name == name)


def locate(options: Sequence[Option], disks: Sequence[str]) -> dict[str, tuple[str, int]]:
    """Return the name and the position of each disk's drive. Disks that have none are omitted."""
    drives = dict(_named_drives(options))
    attached = [device for device in _properties_of(options, "device") if "drive" in device]
    devices = {device["id"]: device["drive"] for device in attached if "id" in device}
    taken = {devices.get(disk, disk) for disk in disks}
    in_use = {device["drive"] for device in attached if device.get("driver") not in _REMOVABLE_DEVICES}
    free = (
        name
        for name, at in drives.items()
        if name not in taken
        and not name.startswith(_FLASH)
        and (name in in_use or options[at].name != "blockdev")
    )
    located = {}
    for disk in disks:
        named = devices.get(disk, disk)
        drive = named if named in drives else next(free, None)
        if drive is not None:
            located[disk] = (drive, drives[drive])
    return located


def _replicated_drives(options: Sequence[Option], disks: Sequence[str]) -> Iterator[tuple[int, Option]]:
    """Yield the position of each replicated disk's option, and a replacement that opens the download."""
    located, used = locate(options, disks), set()
    for disk in disks:
        if disk not in located or located[disk] in used:
            raise DefinitionError(f"the VM configuration has no disk {disk}")
        used.add(located[disk])
        drive, at = located[disk]
        option, file = options[at], thin_file(disk)
        if option.name == "blockdev":
            yield at, _blockdev(drive, file, option.properties("driver"), kind="qcow2")
        else:
            defaults = {"index": str(_SHORTHAND_INDEXES.get(option.name, 0)), "media": "disk"}
            allowed = allowed_drive_properties(option.properties()) if option.name == "drive" else defaults
            yield at, Option("drive", format_properties({"file": file, "format": "qcow2"} | allowed))


def _blockdev(node: str, file: str, properties: Mapping[str, Any], *, kind: str) -> Option:
    base = {"driver": kind, "node-name": node, "file.driver": "file", "file.filename": file}
    return Option(
        "blockdev",
        format_properties(base | {key: properties[key] for key in BLOCK_NODE_KEYS if key in properties}),
    )


def _resolve_file(nodes: Mapping[str, Mapping[str, str]], node: str) -> str:
    """Return the file name of a block node, following any intermediate nodes."""
    for _ in range(_MAX_LAYERS):
        properties = nodes.get(node, {})
        if "file" not in properties:
            return properties.get("filename") or properties.get("file.filename", "")
        node = properties["file"]
    return ""


def _named_drives(options: Sequence[Option]) -> Iterator[tuple[str, int]]:
    """Yield the name that QEMU gives each drive, and the position of its option."""
    numbers: dict[str, int] = {}
    for at, option in enumerate(options):
        if option.name == "blockdev":
            yield format_value(option.properties("driver").get("node-name", "")), at
        elif option.name in _SHORTHAND_INDEXES:
            yield f"ide{_SHORTHAND_INDEXES[option.name] // 2}-hd{_SHORTHAND_INDEXES[option.name] % 2}", at
        elif option.name == "drive":
            properties = option.properties()
            if properties.get("media") == "cdrom":
                continue
            kind = properties.get("if", "ide")
            numbers[kind] = numbers.get(kind, -1) + 1
            index = parse_number(properties.get("index", properties.get("unit", str(numbers[kind]))))
            default_name = (
                f"{kind}{index // 2}-hd{index % 2}" if kind in ("ide", "scsi") else f"{kind}{index}"
            )
            yield properties.get("id", default_name), at
