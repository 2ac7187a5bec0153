"""A machine for a Kubernetes cluster with KubeVirt and its importer (CDI)."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final

from dwcp_runtime.vms.hardware import VIRTIO_SCSI, DefinitionError, HardDisk, Hardware, Wishes
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start.disks import DiskSupport, fit
from dwcp_runtime.vms.start.ownership import digest
from dwcp_runtime.vms.start.start_script import (
    KERNEL_LOST,
    OTHER_SETTINGS_LOST,
    SECURE_BOOT_LOST,
    Copy,
    Recipe,
    comment,
    file,
)

_DISKS: Final = DiskSupport(
    buses=dict.fromkeys(("virtio", "scsi", "sata", "usb")),
    scsi_controllers=(VIRTIO_SCSI,),
    serial=re.compile(r"[A-Za-z0-9_.+-]{1,256}"),
)
"""See KubeVirt's pkg/storage/admitters/disks.go."""

_CARDS: Final = frozenset({"e1000", "e1000e", "igb", "ne2k_pci", "pcnet", "rtl8139", "virtio"})
"""Others are refused: `validInterfaceModels` in KubeVirt's pkg/network/admitter."""

_MOST_NAME: Final = 50

_STAYS_OFF: Final = "The VM was shut off at this recovery point. To start it, run: virtctl start"

_BIND_NOW: Final = {"cdi.kubevirt.io/storage.bind.immediate.requested": "true"}
"""With some storage classes, CDI otherwise postpones the import until the VM starts."""

_FAILOVER: Final = "novacron.io/failover"
"""Ties an object to one recovery point of one VM. CDI copies a DataVolume's annotations to its PVC."""


def write(copy: Copy, found: Hardware, wishes: Wishes) -> Recipe:
    name, recipe = object_name(copy.vm), Recipe()
    if found.boot is not None:
        recipe.lost.append(KERNEL_LOST)
    if len(found.nics) > 1 and wishes.network is None:
        # A pod has one network; others are those of Multus.
        found = replace(found, nics=found.nics[:1])
        recipe.lost.append("all network interfaces except the first")
    found = fit(found, _DISKS, recipe.lost)
    if len({object_name(disk.name) for disk in found.disks}) < len(found.disks):
        raise DefinitionError("the VM configuration has disks that would get the same name in Kubernetes")
    if found.uefi and found.secure_boot:
        recipe.lost.append(SECURE_BOOT_LOST)
    recipe.lost.append(OTHER_SETTINGS_LOST)
    objects = [_volume(copy, name, disk, wishes) for disk in found.disks]
    objects.append(_machine(copy, name, found, wishes))
    # JSON is YAML, and nothing in it can be taken for anything else.
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}, indent=2)
    storage = wishes.storage or "the cluster's default"
    recipe.differs("storage class", was="host storage", now=storage, change="&storage=CLASS")
    network = wishes.network or "the pod network (reachable through a Service)"
    for nic in found.nics:
        recipe.differs(
            "network", was=nic.network, now=network, change="&network=NAME with the name of a Multus network"
        )
    processor = wishes.processor or "the cluster's default"
    recipe.differs("CPU model", was=found.processor or "QEMU's default", now=processor, change="&cpu=MODEL")
    recipe.needs.append(f"access to {copy.api} from pods as well as from this computer (see API= below)")
    secret = _secret_name(copy)
    volumes = [each["metadata"]["name"] for each in objects[:-1]]
    names = [f"vm/{name}", *(f"{kind}/{each}" for each in volumes for kind in ("datavolume", "pvc"))]
    awaited = " ".join(f"datavolume/{each}" for each in volumes) if copy.stays_off else f"vm/{name}"
    recipe.commands = copy.script(
        *_refuse_taken_names(names, _failover_id(copy)),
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
        'sums=$(ask -fsS "$COPY/SHA256SUMS-qcow2.txt")',
        "require_free_names",
        "kubectl apply -f - <<END_OF_SECRET",
        json.dumps(_secret(secret)),
        "END_OF_SECRET",
        *file(f"{name}.json", text),
        "sed \\",
        '  -e "s|@API@|$API|" \\',
        *(
            f'  -e "s|@SHA256 {disk.name}@|$(echo "$sums" | sed -n \'s/  {thin_file(disk.name)}$//p\')|" \\'
            for disk in found.disks
        ),
        f"  {name}.json | kubectl apply -f -",
        *comment("Wait in the background so that the shell handles signals immediately."),
        f"kubectl wait {awaited} --for=condition=Ready --timeout=24h &",
        "waiting=$!",
        'wait "$waiting"',
        "waiting=",
        *([f"echo '{_STAYS_OFF} {name}'"] if copy.stays_off else []),
        *copy.take_over(),
        *comment(f"To open the console, run: virtctl console {name}"),
    )
    return recipe


def _failover_id(copy: Copy) -> str:
    return digest(copy.identity, copy.record.place)


def _secret_name(copy: Copy) -> str:
    """Return a name that no other Secret has. It is stable because a DataVolume's spec cannot be changed."""
    return f"{object_name(copy.vm)}-copy-{_failover_id(copy)}"


def _refuse_taken_names(names: Sequence[str], failover: str) -> list[str]:
    """Define `require_free_names`, which accepts only objects from an earlier run for this recovery point."""
    annotation = "jsonpath=x{.metadata.annotations." + _FAILOVER.replace(".", r"\.") + "}"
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
    """A name that Kubernetes takes, as near as can be."""
    return re.sub(r"[^a-z0-9]+", "-", vm.lower())[:_MOST_NAME].strip("-") or "vm"


def _volume(copy: Copy, name: str, disk: HardDisk, wishes: Wishes) -> dict[str, Any]:
    size = next(each.size for each in copy.record.disks if each.name == disk.name)
    storage: dict[str, Any] = {"resources": {"requests": {"storage": str(size)}}}
    if wishes.storage is not None:
        storage["storageClassName"] = wishes.storage
    source = {
        "url": f"@API@{copy.path}/points/{copy.record.place}/{thin_file(disk.name)}",
        "checksum": f"sha256:@SHA256 {disk.name}@",
        "secretExtraHeaders": [_secret_name(copy)],
    }
    return {
        "apiVersion": "cdi.kubevirt.io/v1beta1",
        "kind": "DataVolume",
        "metadata": {
            "name": f"{name}-{object_name(disk.name)}",
            "annotations": {_FAILOVER: _failover_id(copy)} | (_BIND_NOW if copy.stays_off else {}),
        },
        "spec": {"source": {"http": source}, "storage": storage},
    }


def _machine(copy: Copy, name: str, found: Hardware, wishes: Wishes) -> dict[str, Any]:
    domain: dict[str, Any] = {
        "cpu": {"cores": found.processors},
        "memory": {"guest": f"{found.mebibytes}Mi"},
        "devices": {
            "disks": [
                {
                    "name": object_name(disk.name),
                    "disk": {"bus": disk.bus},
                    **({} if disk.serial is None else {"serial": disk.serial}),
                    **({} if disk.boot_index is None else {"bootOrder": disk.boot_index}),
                }
                for disk in found.disks
            ],
            "interfaces": [
                {
                    "name": f"net{number}",
                    "model": nic.model_among(_CARDS),
                    "masquerade" if wishes.network is None else "bridge": {},
                    **({} if nic.mac is None else {"macAddress": nic.mac}),
                    **({} if nic.boot_index is None else {"bootOrder": nic.boot_index}),
                }
                for number, nic in enumerate(found.nics)
            ],
        },
    }
    if wishes.processor is not None:
        domain["cpu"]["model"] = wishes.processor
    if found.uefi:
        domain["firmware"] = {"bootloader": {"efi": {"secureBoot": False}}}
    network = {"pod": {}} if wishes.network is None else {"multus": {"networkName": wishes.network}}
    spec = {
        "domain": domain,
        "networks": [{"name": f"net{number}", **network} for number, _ in enumerate(found.nics)],
        "volumes": [
            {"name": object_name(disk.name), "dataVolume": {"name": f"{name}-{object_name(disk.name)}"}}
            for disk in found.disks
        ],
    }
    template = {"metadata": {"labels": {"kubevirt.io/vm": name}}, "spec": spec}
    return {
        "apiVersion": "kubevirt.io/v1",
        "kind": "VirtualMachine",
        "metadata": {
            "name": name,
            "annotations": {"novacron.io/copy-of": copy.vm, _FAILOVER: _failover_id(copy)},
        },
        "spec": {"runStrategy": "Halted" if copy.stays_off else "Always", "template": template},
    }
