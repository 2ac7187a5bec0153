"""KubeVirt's own backups, for machines of which it notes what they write.

Such a backup serves all disks as of one instant, and lists what was written since the one before. A tracker
keeps the mark of that one. Read in 1.8 and 1.9: `staging/src/kubevirt.io/api/backup` and `pkg/storage/cbt`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.quantity import parse
from dwcp_runtime.operator.decisions.vm_objects import belongs, name_of, owned, part
from dwcp_runtime.vms.recovery_points.snapshot_job import Served, SnapshotCopy

GROUP: Final = "backup.kubevirt.io"
VERSION: Final = f"{GROUP}/v1alpha1"

_LIFETIME: Final = "24h0m0s"
"""For how long KubeVirt serves the disks, if nobody removes the backup before."""

_ROOM_PERCENT: Final = 120
"""Of the disks: all may be overwritten while they are read, and where there is no room to put aside what they
had, the guest's writes fail."""

ATTACH_TIMEOUT_SECONDS: Final = 120.0
"""Time for KubeVirt to add the scratch PVC to the VM's spec, which is its first step and needs no storage."""

RETRY_AFTER_REFUSAL_SECONDS: Final = 86400.0
"""How long volume snapshots replace a refused backup. Each further attempt delays one sync by the timeout."""

REFUSED: Final = (
    "KubeVirt did not start its backup, so volume snapshots are used for a day; changed block tracking "
    "also needs the feature gate UtilityVolumes"
)

TOKEN: Final = "/etc/kubevirt-export"
ROOM: Final = "/scratch"
"""Where the pod finds the token, and the claim on which KubeVirt puts aside what the machine overwrites."""


def has_notes(instance: Manifest, disks: Iterable[str]) -> bool:
    """Whether KubeVirt notes what the machine writes to all of these."""
    status = instance["status"]
    # One that was added to the running machine is noted from its next start on.
    added = {each["name"] for each in status.get("volumeStatus") or () if "hotplugVolume" in each}
    return (status.get("changedBlockTracking") or {}).get("state") == "Enabled" and added.isdisjoint(disks)


def keeps_state(instance: Manifest) -> bool:
    """Whether its UEFI or its TPM keeps something. KubeVirt's notes lie on the same claim."""
    domain = instance["spec"]["domain"]
    efi = ((domain.get("firmware") or {}).get("bootloader") or {}).get("efi") or {}
    tpm = (domain.get("devices") or {}).get("tpm") or {}
    return bool(efi.get("persistent") or tpm.get("persistent"))


def lasting(about: Manifest, machine: Manifest, claims: Sequence[Manifest]) -> list[Manifest]:
    """What all backups of a machine with its disks on these claims share."""
    name, metadata = _lasting_name(about), machine["metadata"]
    source = {"apiGroup": "kubevirt.io", "kind": "VirtualMachine", "name": metadata["name"]}
    size = sum(parse(each["status"]["capacity"]["storage"]).nano for each in claims) // 10**9
    room = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": claims[0]["spec"].get("storageClassName"),
        "volumeMode": "Filesystem",
        "resources": {"requests": {"storage": str(size * _ROOM_PERCENT // 100)}},
    }
    return [
        owned(VERSION, "VirtualMachineBackupTracker", name, about, spec={"source": source}),
        owned("v1", "PersistentVolumeClaim", name, about, spec=room),
    ]


def lasts(found: Manifest, about: Manifest) -> bool:
    """Whether it is one of these."""
    return found["metadata"]["name"] == _lasting_name(about) and belongs(found, about)


def _lasting_name(about: Manifest) -> str:
    return f"{names.VMS}-{about['metadata']['uid'][:8]}"


def backup(about: Manifest, instant: datetime, *, whole: bool) -> Manifest:
    """`whole`: whether a disk has no mark yet. libvirt would look for one on each, and begin no backup."""
    lasts = _lasting_name(about)
    spec = {
        "source": {"apiGroup": GROUP, "kind": "VirtualMachineBackupTracker", "name": lasts},
        "mode": "Pull",
        "pvcName": lasts,
        "tokenSecretRef": name_of(about, instant),
        "ttlDuration": _LIFETIME,
        "forceFullBackup": whole,
    }
    return part(about, instant, None, VERSION, "VirtualMachineBackup", spec=spec)


def token(made: Manifest, word: str) -> Manifest:
    """The Secret with what has to be said to read the disks. It goes with the backup."""
    body = {"type": "Opaque", "stringData": {"token": word}}
    return owned("v1", "Secret", made["metadata"]["name"], made, **body)


def served(
    copy: SnapshotCopy, about: Manifest, backups: Iterable[Manifest], trackers: Iterable[Manifest]
) -> SnapshotCopy | str:
    """The copy with where its disks are read, or what it waits for. ValueError: they will never be served."""
    name = name_of(about, copy.instant)
    own = (each for each in backups if belongs(each, about) and each["metadata"]["name"] == name)
    if (found := next(own, None)) is None:
        raise ValueError("the KubeVirt backup was deleted")
    status: dict[str, Any] = found.get("status") or {}
    said = {each["type"]: each for each in status.get("conditions") or ()}
    for ended in ("Failed", "Complete", "Done"):
        if ended in said and said[ended]["status"] == "True":
            raise ValueError(
                said[ended].get("message") or "the KubeVirt backup finished before its disks were read"
            )
    volumes = {each["volumeName"]: each for each in status.get("includedVolumes") or ()}
    authority = status.get("endpointCert")
    if link := (status.get("links") or {}).get("internal"):
        # From 1.10 on.
        authority = link["cert"]
        for each in link.get("volumes") or ():
            volumes[each["volumeName"]] = {**volumes.get(each["volumeName"], {}), **each}
    if not authority or not volumes or any("mapEndpoint" not in each for each in volumes.values()):
        words = [each["message"] for each in said.values() if each.get("message")]
        return f"the KubeVirt backup is not ready: {'; '.join(words) or 'it has not started'}"
    if lacking := [each for each in copy.noted if each not in volumes]:
        raise ValueError(f"the KubeVirt backup does not include {', '.join(lacking)}")
    kinds = {volumes[each].get("type", status.get("type")) for each in copy.noted}
    # While a backup is read, this is the mark of the one before.
    before = next((_mark(each) for each in trackers if lasts(each, about)), None)
    # KubeVirt 1.8 doesn't say it.
    frozen = said.get("Quiesced")
    why = copy.not_frozen_why if frozen is None else None if frozen["status"] == "True" else frozen["message"]
    return replace(
        copy,
        not_frozen_why=why,
        served=Served(
            disks={
                each: (volumes[each]["dataEndpoint"], volumes[each]["mapEndpoint"]) for each in copy.noted
            },
            authority=authority,
            token=f"{TOKEN}/token",
            mark=status["checkpointName"],
            since=before if kinds == {"Incremental"} else None,
            memory=f"{ROOM}/{names.VMS}",
        ),
    )


def is_refused(copy: SnapshotCopy, about: Manifest, instance: Manifest, now: float) -> bool:
    """Return whether KubeVirt has failed to attach the scratch PVC in time.

    Without the feature gate `UtilityVolumes`, its webhook rejects the attachment. Its controller then retries
    forever and reports nothing in the backup's status (`pkg/storage/cbt/backup_target_pvc.go`).
    """
    attached = [each.get("claimName") for each in instance["spec"].get("utilityVolumes") or ()]
    return _lasting_name(about) not in attached and now - copy.instant.timestamp() > ATTACH_TIMEOUT_SECONDS


def _mark(tracker: Manifest) -> str | None:
    return ((tracker.get("status") or {}).get("latestCheckpoint") or {}).get("name")


def reading(pod: Manifest, about: Manifest, copy: SnapshotCopy, node: str) -> Manifest:
    """The pod with what it needs to read such disks. It runs on the machine's node: both use one claim."""
    spec = pod["spec"]
    (container,) = spec["containers"]
    mounts = [{"name": "token", "mountPath": TOKEN, "readOnly": True}, {"name": "room", "mountPath": ROOM}]
    volumes = [
        {"name": "token", "secret": {"secretName": name_of(about, copy.instant)}},
        {"name": "room", "persistentVolumeClaim": {"claimName": _lasting_name(about)}},
    ]
    there = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}]
    near = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": there}}}
    return {
        **pod,
        "spec": {
            **spec,
            "affinity": {**spec.get("affinity", {}), **near},
            "containers": [{**container, "volumeMounts": [*container["volumeMounts"], *mounts]}],
            "volumes": [*spec["volumes"], *volumes],
        },
    }
