"""Generate the script that starts a VM on KubeVirt, with disks fetched by its data importer (CDI)."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final

from dwcp_runtime.vms.hardware import (
    DEFAULT_SECTOR_SIZE,
    VIRTIO_SCSI,
    DefinitionError,
    HardDisk,
    Hardware,
    SectorSize,
    StartOverrides,
)
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start.clock import fit_clock
from dwcp_runtime.vms.start.disks import DiskSupport, fit_disks
from dwcp_runtime.vms.start.isolation import disconnect_isolated
from dwcp_runtime.vms.start.ownership import digest
from dwcp_runtime.vms.start.start_script import (
    KERNEL_LOST,
    OTHER_SETTINGS_LOST,
    SECURE_BOOT_LOST,
    RemotePoint,
    StartScript,
    comment,
    write_file,
)

_DISKS: Final = DiskSupport(
    buses=dict.fromkeys(("virtio", "scsi", "sata", "usb")),
    scsi_controllers=(VIRTIO_SCSI,),
    serial=re.compile(r"[A-Za-z0-9_.+-]{1,256}"),
    unknown_sector_size="it gets the sector size of its new volume",
)
"""See KubeVirt's pkg/storage/admitters/disks.go."""

_NIC_MODELS: Final = frozenset({"e1000", "e1000e", "igb", "ne2k_pci", "pcnet", "rtl8139", "virtio"})
"""KubeVirt refuses other models: see `validInterfaceModels` in its pkg/network/admitter."""

_MAX_NAME_LENGTH: Final = 50

_STAYS_OFF: Final = "The VM was shut off at this recovery point. To start it, run: virtctl start"

_BIND_NOW: Final = {"cdi.kubevirt.io/storage.bind.immediate.requested": "true"}
"""With some storage classes, CDI otherwise postpones the import until the VM starts."""

_FAILOVER_ANNOTATION: Final = "novacron.io/failover"
"""Ties an object to one recovery point of one VM. CDI copies a DataVolume's annotations to its PVC."""


def generate(point: RemotePoint, hardware: Hardware, overrides: StartOverrides) -> StartScript:
    """Return the start script for KubeVirt. Raises DefinitionError."""
    name, script = object_name(point.vm), point.new_script()
    if hardware.boot is not None:
        script.lost.append(KERNEL_LOST)
    if len(hardware.nics) > 1 and overrides.network is None:
        # A pod has one network. Further interfaces need a Multus network.
        hardware = replace(hardware, nics=hardware.nics[:1])
        script.lost.append("all network interfaces except the first")
    hardware = fit_disks(hardware, _DISKS, script.lost)
    hardware = fit_clock(hardware, script.lost, has_local_time=False, has_time_zones=True)
    hardware = disconnect_isolated(hardware, script)
    if len({object_name(disk.name) for disk in hardware.disks}) < len(hardware.disks):
        raise DefinitionError("the VM configuration has disks that would get the same name in Kubernetes")
    if hardware.uefi and hardware.secure_boot:
        script.lost.append(SECURE_BOOT_LOST)
    script.lost.append(OTHER_SETTINGS_LOST)
    objects = [_data_volume(point, name, disk, overrides) for disk in hardware.disks]
    objects.append(_virtual_machine(point, name, hardware, overrides))
    # JSON is valid YAML, and none of its values can be misread as another type.
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}, indent=2)
    storage = overrides.storage or "the cluster's default"
    script.add_difference("storage class", source="host storage", target=storage, hint="&storage=CLASS")
    network = overrides.network or "the pod network (reachable through a Service)"
    for nic in hardware.nics:
        script.add_difference(
            "network",
            source=nic.network,
            target=network,
            hint="&network=NAME with the name of a Multus network",
        )
    cpu_model = overrides.cpu_model or "the cluster's default"
    script.add_difference(
        "CPU model", source=hardware.cpu_model or "QEMU's default", target=cpu_model, hint="&cpu=MODEL"
    )
    script.prerequisites.append(
        f"access to {point.api} from pods as well as from this computer (see API= below)"
    )
    secret = _secret_name(point)
    volumes = [each["metadata"]["name"] for each in objects[:-1]]
    names = [f"vm/{name}", *(f"{kind}/{each}" for each in volumes for kind in ("datavolume", "pvc"))]
    awaited = " ".join(f"datavolume/{each}" for each in volumes) if point.stays_off else f"vm/{name}"
    script.commands = point.wrap_script(
        *_refuse_taken_names(names, _failover_id(point)),
        "require_free_names",
        "umask 077",
        *comment("Remove the token's Secret and the temporary directory, however the script exits."),
        "folder=$(mktemp -d)",
        "waiting=",
        "end() {",
        "  set +e",
        '  [ -z "$waiting" ] || kill "$waiting" 2> /dev/null',
        f"  kubectl delete secret {secret} --ignore-not-found",
        '  rm -r "$folder"',
        "}",
        "trap end EXIT",
        "trap 'exit 1' HUP INT TERM",
        'cd "$folder"',
        *comment("CDI verifies each disk against a checksum that the replica store computes first."),
        *point.fetch_checksums(),
        "require_free_names",
        "kubectl apply -f - <<END_OF_SECRET",
        json.dumps(_secret(secret)),
        "END_OF_SECRET",
        *write_file(f"{name}.json", text),
        "sed \\",
        '  -e "s|@API@|$API|" \\',
        *(
            f'  -e "s|@SHA256 {disk.name}@|$(echo "$sums" | sed -n \'s/  {thin_file(disk.name)}$//p\')|" \\'
            for disk in hardware.disks
        ),
        f"  {name}.json | kubectl apply -f -",
        *comment("Wait in the background so that the shell handles signals immediately."),
        f"kubectl wait {awaited} --for=condition=Ready --timeout=24h &",
        "waiting=$!",
        'wait "$waiting"',
        "waiting=",
        *([f"echo '{_STAYS_OFF} {name}'"] if point.stays_off else []),
        *point.commit_failover(),
        *script.report_shortfalls(),
        *comment(f"To open the console, run: virtctl console {name}"),
    )
    return script


def _failover_id(point: RemotePoint) -> str:
    return digest(point.identity, point.record.point_name)


def _secret_name(point: RemotePoint) -> str:
    """Return a name that no other Secret has. It is stable because a DataVolume's spec cannot be changed."""
    return f"{object_name(point.vm)}-copy-{_failover_id(point)}"


def _refuse_taken_names(names: Sequence[str], failover: str) -> list[str]:
    """Define `require_free_names`, which accepts only objects from an earlier run for this recovery point."""
    annotation = "jsonpath=x{.metadata.annotations." + _FAILOVER_ANNOTATION.replace(".", r"\.") + "}"
    return [
        "require_free_names() {",
        f"  for object in {' '.join(names)}; do",
        f'    found=$(kubectl get "$object" --ignore-not-found -o {shlex.quote(annotation)})',
        f'    [ -z "$found" ] || [ "$found" = x{failover} ] || {{',
        '      echo "$object already exists and was not created from this recovery point." \\',
        '        "Use another namespace, or delete the object if you no longer need it." >&2',
        "      exit 1",
        "    }",
        "  done",
        "}",
    ]


def _secret(name: str) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name},
        "stringData": {"header": "Authorization: Bearer $RIGHT"},
    }


def object_name(vm: str) -> str:
    """Return the valid Kubernetes object name that is closest to `vm`."""
    return re.sub(r"[^a-z0-9]+", "-", vm.lower())[:_MAX_NAME_LENGTH].strip("-") or "vm"


def _data_volume(point: RemotePoint, name: str, disk: HardDisk, overrides: StartOverrides) -> dict[str, Any]:
    size = next(each.size for each in point.record.disks if each.name == disk.name)
    storage: dict[str, Any] = {"resources": {"requests": {"storage": str(size)}}}
    if overrides.storage is not None:
        storage["storageClassName"] = overrides.storage
    source = {
        "url": f"@API@{point.api_path}/points/{point.record.point_name}/{thin_file(disk.name)}",
        "checksum": f"sha256:@SHA256 {disk.name}@",
        "secretExtraHeaders": [_secret_name(point)],
    }
    return {
        "apiVersion": "cdi.kubevirt.io/v1beta1",
        "kind": "DataVolume",
        "metadata": {
            "name": f"{name}-{object_name(disk.name)}",
            "annotations": {_FAILOVER_ANNOTATION: _failover_id(point)}
            | (_BIND_NOW if point.stays_off else {}),
        },
        "spec": {"source": {"http": source}, "storage": storage},
    }


def _block_size(size: SectorSize | None) -> dict[str, Any]:
    if size is None:
        return {"blockSize": {"matchVolume": {}}}
    if size == DEFAULT_SECTOR_SIZE:
        return {}
    return {"blockSize": {"custom": {"logical": size.logical, "physical": size.physical}}}


def _virtual_machine(
    point: RemotePoint, name: str, hardware: Hardware, overrides: StartOverrides
) -> dict[str, Any]:
    domain: dict[str, Any] = {
        "cpu": {"cores": hardware.vcpus},
        "memory": {"guest": f"{hardware.memory_mib}Mi"},
        "devices": {
            "disks": [
                {
                    "name": object_name(disk.name),
                    "disk": {"bus": disk.bus},
                    **({} if disk.serial is None else {"serial": disk.serial}),
                    **_block_size(disk.sector_size),
                    **({} if disk.boot_index is None else {"bootOrder": disk.boot_index}),
                }
                for disk in hardware.disks
            ],
            "interfaces": [
                {
                    "name": f"net{number}",
                    "model": nic.closest_model(_NIC_MODELS),
                    "masquerade" if overrides.network is None else "bridge": {},
                    **({} if nic.mac is None else {"macAddress": nic.mac}),
                    **({} if nic.is_connected else {"state": "down"}),
                    **({} if nic.boot_index is None else {"bootOrder": nic.boot_index}),
                }
                for number, nic in enumerate(hardware.nics)
            ],
        },
    }
    if overrides.cpu_model is not None:
        domain["cpu"]["model"] = overrides.cpu_model
    if hardware.uefi:
        domain["firmware"] = {"bootloader": {"efi": {"secureBoot": False}}}
    if hardware.uuid is not None:
        domain.setdefault("firmware", {})["uuid"] = str(hardware.uuid)
    if hardware.clock.time_zone:
        domain["clock"] = {"timezone": hardware.clock.time_zone}
    network = {"pod": {}} if overrides.network is None else {"multus": {"networkName": overrides.network}}
    spec = {
        "domain": domain,
        "networks": [{"name": f"net{number}", **network} for number, _ in enumerate(hardware.nics)],
        "volumes": [
            {"name": object_name(disk.name), "dataVolume": {"name": f"{name}-{object_name(disk.name)}"}}
            for disk in hardware.disks
        ],
    }
    template = {"metadata": {"labels": {"kubevirt.io/vm": name}}, "spec": spec}
    return {
        "apiVersion": "kubevirt.io/v1",
        "kind": "VirtualMachine",
        "metadata": {
            "name": name,
            "annotations": {"novacron.io/copy-of": point.vm, _FAILOVER_ANNOTATION: _failover_id(point)},
        },
        "spec": {"runStrategy": "Halted" if point.stays_off else "Always", "template": template},
    }
