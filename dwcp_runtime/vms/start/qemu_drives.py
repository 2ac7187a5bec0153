"""What is behind the drives of a QEMU command line: a disk of the copy, firmware, or nothing."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from dwcp_runtime.vms.config_limits import number
from dwcp_runtime.vms.hardware import VARIABLES, DefinitionError, is_firmware
from dwcp_runtime.vms.qemu_options import Option, is_key, joined, plain
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start.qemu_allowlist import BLOCK_NODE, Parts, kept_of_drive

_SHORT: Final = {"hda": 0, "hdb": 1, "hdc": 2, "hdd": 3, "": 0}
_EMPTY: Final = frozenset({"ide-cd", "scsi-cd", "floppy"})
"""Devices that can be without a medium."""

_FLASH: Final = "pflash"

_MAX_LAYERS: Final = 16
"""Block nodes between a flash chip and its file. There are usually two."""


def here(
    options: Sequence[Option], disks: Sequence[str], parts: Parts, *, has_variables: bool
) -> dict[int, Option | None]:
    """By its place in the command line, what each option that is about drives becomes. None: it is left out,
    and `parts` names it. `has_variables`: those of UEFI are here. DefinitionError."""
    found: dict[int, Option | None] = dict(_copied(options, disks))
    there = {None, *(name for name, at in _drives(options) if at in found)}
    flash = {
        plain(node): key
        for option in options
        if option.name in ("machine", "M")
        for key, node in option.parts("type").items()
        if key.startswith(_FLASH)
    }
    nodes = {plain(each.get("node-name")): each for each in _all(options, "blockdev")}
    variables = max(_written_chips(options, flash), default=("", -1))[1] if has_variables else -1
    for at, option in enumerate(options):
        if option.name == "drive" and (invalid := [key for key in option.parts() if not is_key(key)]):
            parts.left(f"-drive: {', '.join(invalid)}")
        if at in found:
            continue
        if option.name in _SHORT:
            found[at] = parts.left(f"disk {option.value} (not replicated)")
        elif option.name == "blockdev":
            given = option.parts("driver")
            node = plain(given.get("node-name"))
            found[at] = None
            if node in flash:
                file = VARIABLES if at == variables else parts.file(_file_behind(nodes, node), node)
                shared = {"read-only": "on"} if is_firmware(file) else {}
                found[at] = _block(node, file, given | shared, kind="raw")
        elif option.name == _FLASH and at == variables:
            found[at] = Option(_FLASH, VARIABLES)
        elif option.name == "drive":
            given = option.parts()
            kept = kept_of_drive(given)
            if given.get("if") == _FLASH:
                file = VARIABLES if at == variables else parts.file(given.get("file", ""), _FLASH)
                kept |= {"file": file, "format": "raw"}
                if is_firmware(file):
                    # A guest must not write to the host's firmware files.
                    kept.pop("read-only", None)
                    kept["readonly"] = "on"
            elif given.get("media") != "cdrom":
                found[at] = parts.left(f"disk {given.get('id', '')} (not replicated)")
                continue
            elif "file" in given:
                parts.left(f"the removable medium in {given.get('id', 'the CD drive')}")
            there.add(given.get("id", ""))
            found[at] = Option("drive", joined(kept))
    for at, option in enumerate(options):
        if option.name == "device" and (given := option.parts("driver")).get("drive") not in there:
            del given["drive"]
            given.setdefault("driver", "")
            empty = Option("device", joined(given, "driver")) if given["driver"] in _EMPTY else None
            name = plain(given.get("id", given["driver"]))
            found[at] = parts.taken(empty) if empty else parts.left(f"disk {name} (not replicated)")
    return found


def _written_chips(options: Sequence[Option], flash: Mapping[str, str]) -> Iterator[tuple[str, int]]:
    """Flash chips that the machine writes to, with their places in the command line: the last one has the
    variables of UEFI. `flash` has those that are block nodes."""
    count = 0
    for at, option in enumerate(options):
        given = option.parts("driver") if option.name in ("drive", "blockdev") else {}
        if option.name == _FLASH or given.get("if") == _FLASH:
            chip = f"{_FLASH}{given.get('unit', count)}"
            count += 1
        elif option.name != "blockdev" or not (chip := flash.get(plain(given.get("node-name")), "")):
            continue
        if "on" not in (plain(given.get(key)) for key in ("readonly", "read-only")):
            yield chip, at


def _all(options: Sequence[Option], name: str) -> Iterator[dict[str, str]]:
    return (option.parts("driver") for option in options if option.name == name)


def locate(options: Sequence[Option], disks: Sequence[str]) -> dict[str, tuple[str, int]]:
    """Return the name and the position of each disk's drive. Disks that have none are omitted."""
    drives = dict(_drives(options))
    attached = [found for found in _all(options, "device") if "drive" in found]
    devices = {found["id"]: found["drive"] for found in attached if "id" in found}
    taken = {devices.get(disk, disk) for disk in disks}
    in_use = {found["drive"] for found in attached if found.get("driver") not in _EMPTY}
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


def _copied(options: Sequence[Option], disks: Sequence[str]) -> Iterator[tuple[int, Option]]:
    """The options that had a disk, with that of the copy."""
    located, seen = locate(options, disks), set()
    for disk in disks:
        if disk not in located or located[disk] in seen:
            raise DefinitionError(f"the VM configuration has no disk {disk}")
        seen.add(located[disk])
        drive, at = located[disk]
        given, file = options[at], thin_file(disk)
        if given.name == "blockdev":
            yield at, _block(drive, file, given.parts("driver"), kind="qcow2")
        else:
            own = {"index": str(_SHORT.get(given.name, 0)), "media": "disk"}
            kept = kept_of_drive(given.parts()) if given.name == "drive" else own
            yield at, Option("drive", joined({"file": file, "format": "qcow2"} | kept))


def _block(node: str, file: str, found: Mapping[str, Any], *, kind: str) -> Option:
    new = {"driver": kind, "node-name": node, "file.driver": "file", "file.filename": file}
    return Option("blockdev", joined(new | {key: found[key] for key in BLOCK_NODE if key in found}))


def _file_behind(nodes: Mapping[str, Mapping[str, str]], node: str) -> str:
    """The file of a block node, whatever layers are between."""
    for _ in range(_MAX_LAYERS):
        found = nodes.get(node, {})
        if "file" not in found:
            return found.get("filename") or found.get("file.filename", "")
        node = found["file"]
    return ""


def _drives(options: Sequence[Option]) -> Iterator[tuple[str, int]]:
    """What is behind disks: by the name that QEMU gives it, where it stands."""
    numbers: dict[str, int] = {}
    for at, option in enumerate(options):
        if option.name == "blockdev":
            yield plain(option.parts("driver").get("node-name", "")), at
        elif option.name in _SHORT:
            yield f"ide{_SHORT[option.name] // 2}-hd{_SHORT[option.name] % 2}", at
        elif option.name == "drive":
            found = option.parts()
            if found.get("media") == "cdrom":
                continue
            kind = found.get("if", "ide")
            numbers[kind] = numbers.get(kind, -1) + 1
            index = number(found.get("index", found.get("unit", str(numbers[kind]))))
            own = f"{kind}{index // 2}-hd{index % 2}" if kind in ("ide", "scsi") else f"{kind}{index}"
            yield found.get("id", own), at
