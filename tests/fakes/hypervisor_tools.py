"""Stand-ins for `qm`, `pvesh`, `pvesm` and `kubectl` that refuse what the real programs refuse.

Run as `python hypervisor_tools.py PROGRAM ARGUMENTS...`. Anything that is not modeled here is an error.

The rules for Proxmox VE are those of qemu-server 9.2 (`PVE/API2/Qemu.pm`, `PVE/QemuServer.pm` and
`PVE/QemuServer/Drive.pm`). Configurations are stored below `$DWCP_PROXMOX_ROOT/etc/pve`. The rules for
KubeVirt are those of `pkg/storage/admitters/disks.go`, and the objects are files in `$TARGET_ROOT/objects`.
"""

from __future__ import annotations

import json
import os
import re
import sys
import time
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote, unquote

STORAGES: Final = ("local-lvm", "ceph")

_BOOLEAN: Final = "0|1|on|off|yes|no|true|false"
_COUNT: Final = "[1-9][0-9]*"
_OPTIONS: Final = {
    "args": ".+",
    **dict.fromkeys(("acpi", "kvm", "localtime", "numa", "onboot", "protection", "tablet"), _BOOLEAN),
    **dict.fromkeys(("cores", "sockets", "vcpus"), _COUNT),
    "agent": ".+",
    "bios": "seabios|ovmf",
    "boot": r"order=\w+(;\w+)*",
    "cpu": r"[\w.+,=;-]+",
    "description": r"(?s:.{0,8192})",
    "machine": r"pc|q35|pc(-i440fx|-q35)?-\d+(\.\d+)+(\+pve\d+)?",
    "memory": r"1[6-9]|[2-9]\d|[1-9]\d{2,}",
    "name": r"[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?",
    "scsihw": "lsi|lsi53c810|virtio-scsi-pci|virtio-scsi-single|megasas|pvscsi",
    "serial0": "socket|/dev/.+",
    "smbios1": "uuid=[0-9a-f-]{36}.*",
    **dict.fromkeys(
        (f"net{index}" for index in range(32)),
        r"(e1000|e1000e|ne2k_pci|pcnet|rtl8139|virtio|vmxnet3)(=[0-9A-Fa-f:]{17})?"
        r"(,(macaddr|bridge|tag|firewall|link_down)=[\w.:-]+)*",
    ),
}
_DRIVE: Final = {"import-from": "/.+", "serial": r"[-%\w.!~*'()]{1,60}", "discard": "on|ignore"}
_DRIVES: Final = {
    f"{bus}{index}": _DRIVE | ({"iothread": _BOOLEAN} if bus in ("scsi", "virtio") else {})
    for bus, slots in {"ide": 4, "sata": 6, "scsi": 31, "virtio": 16}.items()
    for index in range(slots)
} | {"efidisk0": {"import-from": "/.+", "efitype": "2m|4m", "pre-enrolled-keys": _BOOLEAN}}

_UNESCAPED: Final = "".join(chr(code) for code in range(0x20, 0x7F) if chr(code) not in "%:")


def _require(condition: object, message: str) -> None:
    if not condition:
        sys.exit(message)


def _pve() -> Path:
    return Path(os.environ["DWCP_PROXMOX_ROOT"], "etc/pve")


def _cluster_ids() -> set[str]:
    return {path.stem for node in _pve().glob("nodes/*") for path in (node / "qemu-server").glob("*.conf")}


def read_config(path: Path) -> dict[str, str]:
    lines = path.read_text().splitlines()
    options = dict(line.split(": ", 1) for line in lines if not line.startswith("#"))
    return options | {"description": "\n".join(unquote(line[1:]) for line in lines if line.startswith("#"))}


def _write_config(path: Path, config: dict[str, str]) -> None:
    lines = [f"#{quote(line, safe=_UNESCAPED)}" for line in config.pop("description", "").split("\n")]
    path.write_text("\n".join([*lines, *(f"{key}: {config[key]}" for key in sorted(config))]) + "\n")


def _configured(vmid: str, config: dict[str, str], arguments: list[str]) -> dict[str, str]:
    names = [name.removeprefix("--") for name in arguments[::2]]
    _require(len(arguments) % 2 == 0 and len(set(names)) == len(names), "400 unable to parse option")
    for name, value in zip(names, arguments[1::2], strict=True):
        if name in _DRIVES:
            value = _allocate(vmid, config, name, value)
        else:
            _require(name in _OPTIONS, f"Unknown option: {name}")
            _require(re.fullmatch(_OPTIONS[name], value), f"400 Parameter verification failed: {name}")
        config[name] = value
    for device in config["boot"].removeprefix("order=").split(";") if "boot" in names else ():
        _require(device in config, f"invalid bootorder: device '{device}' does not exist")
    return config


def _allocate(vmid: str, config: dict[str, str], slot: str, value: str) -> str:
    volume, *rest = filter(None, value.split(","))
    storage, _, size = volume.partition(":")
    properties = dict(each.split("=", 1) for each in rest)
    _require(storage in STORAGES, f"storage '{storage}' does not exist")
    _require(len(properties) == len(rest), "duplicate key in comma-separated list property")
    for key, setting in properties.items():
        _require(re.fullmatch(_DRIVES[slot].get(key, "(?!)"), setting), f"{slot}.{key}: invalid format")
    if source := properties.pop("import-from", None):
        _require(
            size == "0", "'import-from' requires special syntax - use <storage ID>:0,import-from=<source>"
        )
        _require(Path(source).is_file(), f"non-existent or non-regular file: {source}")
    count = sum(name in _DRIVES or name.startswith("unused") for name in config)
    if slot in config:
        # Proxmox VE does not refuse a slot that is in use. It keeps the previous volume.
        config[f"unused{count}"] = config[slot].partition(",")[0]
    return ",".join([f"{storage}:vm-{vmid}-disk-{count}", *map("=".join, properties.items())])


def qm(action: str, vmid: str, *arguments: str) -> None:
    _require(re.fullmatch("[1-9][0-9]{2,8}", vmid), "400 Parameter verification failed: vmid")
    path = _pve() / f"qemu-server/{vmid}.conf"
    running = path.with_suffix(".on")
    if action == "create":
        _require(vmid not in _cluster_ids(), f"unable to create VM {vmid} - VM {vmid} already exists")
        _write_config(path, _configured(vmid, {}, list(arguments)))
        return
    _require(path.exists(), f"Configuration file '{path}' does not exist")
    config = read_config(path)
    _require(action in ("config", "status") or "lock" not in config, f"VM is locked ({config.get('lock')})")
    match action, arguments:
        case "set", [_, *_]:
            _write_config(path, _configured(vmid, config, list(arguments)))
        case "config", []:
            config["description"] = quote(config["description"], safe=_UNESCAPED)
            print("\n".join(f"{key}: {config[key]}" for key in sorted(config)))
        case "status", []:
            print("status:", "running" if running.exists() else "stopped")
        case "start", []:
            _require(not running.exists(), f"VM {vmid} already running")
            running.touch()
        case _:
            sys.exit(f"ERROR: unknown command 'qm {action}'")


def pvesh(*arguments: str) -> None:
    match " ".join(arguments).split("/"):
        case "get ", "cluster", "nextid":
            taken = _cluster_ids()
            print(next(vmid for vmid in range(100, 101 + len(taken)) if str(vmid) not in taken))
        case "get ", "nodes", node, "qemu", vmid, "status", "current --output-format json":
            if (_pve() / f"nodes/{node}/hangs").exists():
                time.sleep(60)
            path = _pve() / f"nodes/{node}/qemu-server/{vmid}.conf"
            _require(path.exists(), f"Configuration file '{path}' does not exist")
            status = "running" if path.with_suffix(".on").exists() else "stopped"
            print(json.dumps({"status": status, "vmid": int(vmid)}, separators=(",", ":")))
        case _:
            sys.exit(f"no handler for {arguments}")


def pvesm(*arguments: str) -> None:
    _require(arguments[:-1] == ("status", "--storage"), f"ERROR: unknown command {arguments}")
    _require(arguments[-1] in STORAGES, f"storage '{arguments[-1]}' does not exist")


def _fields(value: dict[str, Any], allowed: str) -> None:
    unknown = value.keys() - set(allowed.split())
    _require(not unknown, f"strict decoding error: unknown fields {sorted(unknown)}")


def _check_vm(spec: dict[str, Any]) -> None:
    _fields(spec, "runStrategy template")
    _require(spec["runStrategy"] in ("Always", "Halted"), "invalid runStrategy")
    instance = spec["template"]["spec"]
    _fields(instance["domain"], "cpu memory devices firmware clock")
    _fields(instance["domain"].get("clock", {}), "utc timezone timer")
    disks, interfaces = (instance["domain"]["devices"][key] for key in ("disks", "interfaces"))
    for devices, backends in ((disks, instance["volumes"]), (interfaces, instance["networks"])):
        names = sorted(each["name"] for each in devices)
        _require(names == sorted({each["name"] for each in backends}), "names must be unique and must match")
    _require(sum("pod" in each for each in instance["networks"]) < 2, "more than one pod network")
    order = [each["bootOrder"] for each in (*disks, *interfaces) if "bootOrder" in each]
    _require(len(set(order)) == len(order) and 0 not in order, "boot orders must be unique and positive")
    for disk in disks:
        _fields(disk, "name disk serial blockSize bootOrder shareable")
        _fields(disk.get("blockSize", {}), "custom matchVolume")
        _require(re.fullmatch("[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", disk["name"]), "invalid disk name")
        _require(disk["disk"]["bus"] in ("virtio", "scsi", "sata", "usb"), "unrecognized bus")
        _require(re.fullmatch("[A-Za-z0-9_.+-]{1,256}", disk.get("serial", "x")), "invalid serial")
    for interface in interfaces:
        _fields(interface, "name model masquerade bridge macAddress bootOrder state")
        _require(re.fullmatch("e1000e?|igb|ne2k_pci|pcnet|rtl8139|virtio", interface["model"]), "bad model")


def check_object(item: dict[str, Any]) -> list[str]:
    """Validate a Kubernetes object, and return the kinds of the objects that it results in."""
    _require(re.fullmatch("[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?", item["metadata"]["name"]), "invalid name")
    match item["apiVersion"], item["kind"]:
        case "v1", "Secret":
            return ["secret"]
        case "cdi.kubevirt.io/v1beta1", "DataVolume":
            # `checksum` exists since CDI 1.65.
            _fields(item["spec"]["source"]["http"], "url checksum secretExtraHeaders")
            return ["datavolume", "pvc"]
        case "kubevirt.io/v1", "VirtualMachine":
            _check_vm(item["spec"])
            return ["vm"]
    sys.exit(f"no matches for kind {item['kind']}")


def kubectl(*arguments: str) -> None:
    objects = Path(os.environ["TARGET_ROOT"], "objects")
    match arguments:
        case (
            "get",
            name,
            "--ignore-not-found",
            "-o",
            r"jsonpath=x{.metadata.annotations.novacron\.io/failover}",
        ):
            path = objects / name.replace("/", ".")
            print(path.read_text() if path.exists() else "", end="")
        case "delete", "secret", name, "--ignore-not-found":
            (objects / f"secret.{name}").unlink(missing_ok=True)
        case "apply", "-f", "-":
            document = json.load(sys.stdin)
            for item in document.get("items", [document]):
                metadata = item["metadata"]
                if item["kind"] == "DataVolume":
                    source = item["spec"]["source"]["http"]
                    _require(re.fullmatch("sha256:[0-9a-f]{64}", source["checksum"]), "invalid checksum")
                    _require(re.match("https?://", source["url"]), "Invalid source URL")
                owner = metadata.get("annotations", {}).get("novacron.io/failover", "")
                for kind in check_object(item):
                    (objects / f"{kind}.{metadata['name']}").write_text(f"x{owner}")
                if item["kind"] == "VirtualMachine" and item["spec"]["runStrategy"] == "Always":
                    (objects / f"vmi.{metadata['name']}").touch()
        case "wait", *names, "--for=condition=Ready", "--timeout=24h":
            for name in names:
                ready = name.replace("vm/", "vmi/").replace("/", ".")
                _require((objects / ready).exists(), f"timed out waiting for the condition on {name}")
        case _:
            sys.exit(f"error: unknown command {arguments}")


if __name__ == "__main__":
    {"qm": qm, "pvesh": pvesh, "pvesm": pvesm, "kubectl": kubectl}[sys.argv[1]](*sys.argv[2:])
