"""Copies of KubeVirt's machines: which are due, what a copy needs next, and what is to go.

A copy goes through three states. Each is seen in the cluster alone, so whoever looks there can go on:

1. Snapshots of all disks are cut as of one instant (`Take`). Then the ProtectedVM's status names the copy.
   KubeVirt's own backup takes their place where it notes what the machine writes: see `vm_backup`.
2. A claim is made from each snapshot, and then the pod that sends them.
3. The pod has ended. The status says what came of it, and names the copy no longer.

What was made for a copy that no status names is a leftover.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final, TypeAlias

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.schema.quantity import parse
from charts_py.contract.settings.vms import ProtectedVms, chosen
from dwcp_runtime.operator.decisions import vm_backup
from dwcp_runtime.operator.decisions.conditions import HinderedError, moment, stamp
from dwcp_runtime.operator.decisions.vm_objects import belongs, is_block, mark, name_of, owned, part, path_of
from dwcp_runtime.vms.recovery_points import snapshot_job
from dwcp_runtime.vms.recovery_points.snapshot_job import STATE, SnapshotCopy

MOST_AT_ONCE: Final = 4
"""Copies of one namespace. Those wait the least whose last copy is the oldest."""

PATIENCE_SECONDS: Final = 6 * 3600.0
"""How long storage may take until a pod can read the snapshots. Some upload them first."""

AGAIN_SECONDS: Final = 900.0
"""From a copy that came to nothing to the next one, where those are further apart."""

SNAPSHOTS: Final = "snapshot.storage.k8s.io"

_INLINE: Final = ("cloudInitNoCloud", "cloudInitConfigDrive")
"""Volumes that may hold passwords. The machine has read them."""

_STATE_OF: Final = "persistent-state-for"
"""KubeVirt's label of the claim for `STATE`. Older ones are called so."""

_TRANSIENT: Final = frozenset({"cdrom", "floppy"})

_NO_SNAPSHOTS: Final = {"hostDisk": "is stored on its node"}
"""Volumes with a machine's data that can't be copied, and why."""


@dataclass(frozen=True, kw_only=True)
class Seen:
    """All that matters in one namespace."""

    namespace: str
    now: float
    """In seconds since 1970."""
    entries: Sequence[ProtectedVms]
    templates: Mapping[str, Manifest]
    """The PodTemplates, by the region that gets the copies."""
    machines: Sequence[Manifest]
    instances: Sequence[Manifest]
    protected: Sequence[Manifest]
    snapshots: Sequence[Manifest]
    claims: Sequence[Manifest]
    pods: Sequence[Manifest]
    backups: Sequence[Manifest] | None = None
    """KubeVirt's own; None: it makes none here."""
    trackers: Sequence[Manifest] = ()
    """Seen after the backups."""


@dataclass(frozen=True, kw_only=True)
class Disk:
    name: str
    """As the machine calls the volume."""
    claim: Manifest

    @property
    def path(self) -> str:
        """Where the pod finds it."""
        whole = self.is_state or is_block(self.claim)
        return path_of(self.name) if whole else f"{path_of(self.name)}/disk.img"

    @property
    def is_state(self) -> bool:
        """Whether it is none that the machine sees, but what its UEFI and its TPM keep."""
        return self.name == STATE


@dataclass(frozen=True, kw_only=True)
class Make:
    body: Manifest


@dataclass(frozen=True, kw_only=True)
class Remove:
    found: Manifest


@dataclass(frozen=True, kw_only=True)
class Tell:
    """Change the status of a ProtectedVM. None takes a field away."""

    about: Manifest
    status: Mapping[str, str | None]


@dataclass(frozen=True, kw_only=True)
class Take:
    """Have all disks of a machine that runs kept as of one instant."""

    about: Manifest
    machine: Manifest
    instance: Manifest
    disks: Sequence[Disk]
    """Those to cut snapshots of."""
    every_seconds: int
    snapshot_class: str | None = None
    """Name of the VolumeSnapshotClass, or None for the CSI driver's default class."""
    noted: tuple[str, ...] = ()
    """Those that KubeVirt serves in a backup of its own."""
    is_new: bool = False
    """Whether KubeVirt has no mark of one of those."""


Step: TypeAlias = Make | Remove | Tell | Take


def plan(seen: Seen) -> list[Step]:
    found: list[Step] = []
    machines = {each["metadata"]["name"]: each for each in seen.machines}
    wanted = {name: entry for name, each in machines.items() if (entry := _entry(seen, each))}
    protected = {}
    for each in seen.protected:
        name = each["metadata"]["name"]
        if name in wanted and each["spec"] == _spec(machines[name], wanted[name]):
            protected[name] = each
        else:
            # What was made for it goes with it.
            found.append(Remove(found=each))
    due = []
    for name, entry in wanted.items():
        template, about = seen.templates.get(entry.to), protected.get(name)
        if template is None:
            continue
        if about is None:
            found.append(Make(body=_protected(machines[name], entry, template)))
            continue
        copy = copy_of(about)
        found += _leftovers(seen, about, copy)
        if copy is not None:
            found += _next(seen, about, copy, template)
        elif _is_due(about, entry, seen.now):
            due.append(about)
    free = MOST_AT_ONCE - sum(copy_of(each) is not None for each in protected.values())
    for about in sorted(due, key=lambda each: _time(each, "newestCopy")):
        name = about["metadata"]["name"]
        try:
            steps = _begin(seen, about, machines[name], wanted[name])
        except HinderedError as problem:
            found += tell(about, message=str(problem))
        else:
            if free > 0:
                found += steps
            free -= 1
    return [each for each in found if not (isinstance(each, Remove) and _is_going(each.found))]


def _is_due(about: Manifest, entry: ProtectedVms, now: float) -> bool:
    tried = _time(about, "tried")
    failed = _time(about, "newestCopy") < tried
    # A clock that was ahead puts it off no longer than that.
    return abs(now - tried) >= (min(entry.seconds, AGAIN_SECONDS) if failed else entry.seconds)


def _entry(seen: Seen, machine: Manifest) -> ProtectedVms | None:
    metadata = machine["metadata"]
    return None if _is_going(machine) else chosen(seen.entries, seen.namespace, metadata.get("labels") or {})


def _spec(machine: Manifest, entry: ProtectedVms) -> dict[str, str]:
    return {"uid": machine["metadata"]["uid"], "to": entry.to}


def _protected(machine: Manifest, entry: ProtectedVms, template: Manifest) -> Manifest:
    name, spec = machine["metadata"]["name"], _spec(machine, entry)
    return owned(names.API_VERSION, "ProtectedVM", name, template, spec=spec)


def _begin(seen: Seen, about: Manifest, machine: Manifest, entry: ProtectedVms) -> list[Step]:
    """HinderedError."""
    instance = _running(seen, machine)
    if instance is None:
        raise HinderedError("the VM is not running")
    disks, noted, is_new = disks_of(instance, seen.claims), tuple[str, ...](), False
    seen_disks = [each for each in disks if not each.is_state]
    use_backup = (
        seen.backups is not None
        and vm_backup.has_notes(instance, [each.name for each in seen_disks])
        and abs(seen.now - _time(about, "backupRefused")) >= vm_backup.RETRY_AFTER_REFUSAL_SECONDS
    )
    if use_backup:
        if instance["status"]["changedBlockTracking"].get("backupStatus"):
            # KubeVirt 1.9 takes the end of one for that of all that wait, and then fails the first.
            raise HinderedError("another KubeVirt backup of the VM is in progress")
        there = {
            each["kind"]: each for each in (*seen.trackers, *seen.claims) if vm_backup.lasts(each, about)
        }
        lasting = vm_backup.lasting(about, machine, [each.claim for each in seen_disks])
        if missing := [each for each in lasting if each["kind"] not in there]:
            return [Make(body=each) for each in missing]
        # Disks grow, and others are added.
        if small := [each for each in lasting if _asked(there[each["kind"]]) < _asked(each)]:
            return [Remove(found=there[each["kind"]]) for each in small]
        noted = tuple(each.name for each in seen_disks)
        tracker = there["VirtualMachineBackupTracker"].get("status") or {}
        marked = [each["volumeName"] for each in (tracker.get("latestCheckpoint") or {}).get("volumes") or ()]
        is_new = bool(marked) and not set(noted).issubset(marked)
        disks = tuple(each for each in disks if each.is_state and vm_backup.keeps_state(instance))
    return [
        Take(
            about=about,
            machine=machine,
            instance=instance,
            disks=disks,
            every_seconds=entry.seconds,
            snapshot_class=entry.snapshot_class,
            noted=noted,
            is_new=is_new,
        )
    ]


def _asked(found: Manifest) -> int:
    """How much storage; 0 for what is no claim."""
    return parse(found["spec"].get("resources", {"requests": {"storage": "0"}})["requests"]["storage"]).nano


def _running(seen: Seen, machine: Manifest) -> Manifest | None:
    for each in seen.instances:
        if belongs(each, machine) and (each.get("status") or {}).get("phase") == "Running":
            return each
    return None


def disks_of(instance: Manifest, claims: Iterable[Manifest]) -> tuple[Disk, ...]:
    """Those that a copy has to have. HinderedError."""
    known = {each["metadata"]["name"]: each for each in claims}
    devices = instance["spec"]["domain"].get("devices", {})
    disks = devices.get("disks") or ()
    skipped = {each["name"] for each in disks if not _TRANSIENT.isdisjoint(each)}
    # The PVC of a virtiofs share holds plain files, not a disk image.
    skipped |= {each["name"] for each in devices.get("filesystems") or ()}
    # The guest sees its disks in the order of the devices, not of the volumes.
    position = {each["name"]: number for number, each in enumerate(disks)}
    volumes = instance["spec"].get("volumes") or ()
    found = []
    for volume in sorted(volumes, key=lambda each: position.get(each["name"], len(position))):
        name = volume["name"]
        if name in skipped:
            continue
        for kind, why in _NO_SNAPSHOTS.items():
            if kind in volume:
                raise HinderedError(f"a recovery point would be incomplete without disk {name}, which {why}")
        claim = _claim_name(volume)
        if claim is not None and claim not in known:
            raise HinderedError(f"the PVC {claim} of disk {name} does not exist")
        if claim is not None:
            found.append(Disk(name=name, claim=known[claim]))
    if not found:
        raise HinderedError("none of the VM's disks is backed by a PVC")
    name = instance["metadata"]["name"]
    kept = [
        each
        for each in known.values()
        if (each["metadata"].get("labels") or {}).get(_STATE_OF) == name
        or each["metadata"]["name"] == f"{_STATE_OF}-{name}"
    ]
    return (*found, *(Disk(name=STATE, claim=each) for each in kept[:1]))


def _claim_name(volume: Manifest) -> str | None:
    name: str | None = (volume.get("dataVolume") or {}).get("name")
    return name or (volume.get("persistentVolumeClaim") or {}).get("claimName")


def _definition(machine: Manifest, instance: Manifest) -> str:
    """The machine as it runs, without what may hold passwords."""
    spec = instance["spec"]
    volumes: list[Manifest] = [
        {key: {} if key in _INLINE else value for key, value in each.items()}
        for each in spec.get("volumes") or ()
    ]
    metadata = {key: machine["metadata"].get(key) for key in ("name", "namespace", "uid", "labels")}
    template = {"spec": {**spec, "volumes": volumes}}
    return json.dumps(
        {
            "apiVersion": "kubevirt.io/v1",
            "kind": "VirtualMachine",
            "metadata": metadata,
            "spec": {"template": template},
        }
    )


def snapshots(request: Take, instant: datetime) -> list[Manifest]:
    """Return one VolumeSnapshot for each disk of the request."""
    snapshot_class = {"volumeSnapshotClassName": request.snapshot_class} if request.snapshot_class else {}
    return [
        part(
            request.about,
            instant,
            number,
            f"{SNAPSHOTS}/v1",
            "VolumeSnapshot",
            spec={"source": {"persistentVolumeClaimName": disk.claim["metadata"]["name"]}, **snapshot_class},
        )
        for number, disk in enumerate(request.disks)
    ]


def cut_copy(taken: Take, region: str, instant: datetime, not_frozen_why: str | None) -> SnapshotCopy:
    """What the snapshots are, once they are cut."""
    metadata = taken.machine["metadata"]
    return SnapshotCopy(
        vm=metadata["name"],
        uuid=metadata["uid"],
        host=f"{metadata['namespace']}.{region}",
        instant=instant,
        definition=_definition(taken.machine, taken.instance),
        not_frozen_why=not_frozen_why,
        every_seconds=taken.every_seconds,
        disks={each.name: each.path for each in taken.disks if not each.is_state},
        state=next((each.path for each in taken.disks if each.is_state), None),
        noted=taken.noted,
    )


def is_cut(snapshot: Manifest) -> bool:
    """Whether nothing that is written from now on gets into it."""
    return bool((snapshot.get("status") or {}).get("creationTime"))


def problem(snapshot: Manifest) -> str | None:
    error = (snapshot.get("status") or {}).get("error") or {}
    return error.get("message")


def copy_of(about: Manifest) -> SnapshotCopy | None:
    """The one that is on its way."""
    text = (about.get("status") or {}).get("copy")
    return snapshot_job.read(text) if text else None


def tell(about: Manifest, **status: str | None) -> list[Step]:
    """Nothing where the status says so already."""
    before = about.get("status") or {}
    changed = {key: value for key, value in status.items() if before.get(key) != value}
    return [Tell(about=about, status=changed)] if changed else []


def _leftovers(seen: Seen, about: Manifest, copy: SnapshotCopy | None) -> list[Step]:
    current = None if copy is None else mark(copy.instant)
    return [
        Remove(found=each)
        for each in (*seen.pods, *seen.claims, *seen.snapshots, *(seen.backups or ()))
        if belongs(each, about) and each["metadata"]["labels"].get(labels.VM_COPY, current) != current
    ]


def _next(seen: Seen, about: Manifest, copy: SnapshotCopy, template: Manifest) -> list[Step]:
    """What a copy needs whose snapshots are cut."""
    steps, waits = _readied(seen, about, copy, template)
    if waits is not None and abs(seen.now - copy.instant.timestamp()) > PATIENCE_SECONDS:
        return tell(about, copy=None, message=f"timed out after {PATIENCE_SECONDS / 3600:.0f} hours: {waits}")
    return steps if waits is None else [*steps, *tell(about, message=waits)]


def _readied(
    seen: Seen, about: Manifest, copy: SnapshotCopy, template: Manifest
) -> tuple[list[Step], str | None]:
    """What can be done, and what storage or the scheduler still keep it from."""

    def own(found: Iterable[Manifest]) -> dict[str, Manifest]:
        return {each["metadata"]["name"]: each for each in found if belongs(each, about)}

    if (pod := own(seen.pods).get(name_of(about, copy.instant))) is not None:
        return _told_by(pod, about, snapshot_job.read(pod["metadata"]["annotations"][labels.VM_COPY]))
    steps: list[Step] = []
    waits: list[str] = []
    cut, made = own(seen.snapshots), own(seen.claims)
    sources = {each["metadata"]["name"]: each for each in seen.claims}
    for number, disk in enumerate(copy.volumes):
        name = name_of(about, copy.instant, number)
        if (snapshot := cut.get(name)) is None:
            return tell(about, copy=None, message=f"the snapshot of disk {disk} was deleted"), None
        if not (snapshot.get("status") or {}).get("readyToUse"):
            waits.append(f"{disk}: {problem(snapshot) or 'its snapshot is not ready'}")
        elif name not in made:
            source = sources.get(snapshot["spec"]["source"]["persistentVolumeClaimName"])
            if source is None:
                return tell(about, copy=None, message=f"the PVC of disk {disk} was deleted"), None
            steps.append(Make(body=_claim(about, copy, number, snapshot, source)))
    instance = next((each for each in seen.instances if each["metadata"]["name"] == copy.vm), None)
    if copy.noted:
        if instance is None:
            return tell(about, copy=None, message="the VM was stopped before its disks were read"), None
        try:
            found = vm_backup.served(copy, about, seen.backups or (), seen.trackers)
        except ValueError as error:
            return tell(about, copy=None, message=str(error)), None
        if isinstance(found, str) and vm_backup.is_refused(copy, about, instance, seen.now):
            # Clearing `tried` starts the next sync immediately.
            refused = stamp(seen.now)
            return tell(about, copy=None, tried=None, backupRefused=refused, message=vm_backup.REFUSED), None
        if isinstance(found, str):
            waits.append(found)
        else:
            copy = _within_run(found, instance)
    if waits:
        return steps, "; ".join(waits)
    if not steps:
        parts = [made[name_of(about, copy.instant, number)] for number, _ in enumerate(copy.volumes)]
        pod = _pod(about, copy, template, parts)
        if copy.served and instance:
            pod = vm_backup.reading(pod, about, copy, instance["status"]["nodeName"])
        steps.append(Make(body=pod))
    return steps, None


def _within_run(copy: SnapshotCopy, instance: Manifest) -> SnapshotCopy:
    """KubeVirt keeps its marks from one run of a machine to the next, and knows nothing of what was written
    between them, nor in one without notes. So a mark is only good within its run, and only while each
    disk stays on its PVC: a volume update can put another PVC behind a disk's name without a restart."""
    assert copy.served
    claims = {each["name"]: _claim_name(each) for each in instance["spec"].get("volumes") or ()}
    run = " ".join(
        [instance["metadata"]["uid"], *(f"{disk}={claims.get(disk)}" for disk in sorted(copy.noted))]
    )
    notes = instance["status"].get("changedBlockTracking") or {}
    since = copy.served.since and f"{copy.served.since} {run}"
    return replace(
        copy,
        # KubeVirt 1.8 says only here that the guest didn't freeze.
        not_frozen_why=copy.not_frozen_why or (notes.get("backupStatus") or {}).get("backupMsg"),
        served=replace(copy.served, mark=f"{copy.served.mark} {run}", since=since),
    )


def _told_by(pod: Manifest, about: Manifest, copy: SnapshotCopy) -> tuple[list[Step], str | None]:
    status = pod.get("status") or {}
    match status.get("phase"):
        case "Succeeded":
            newest = stamp(copy.instant.timestamp())
            return tell(
                about, copy=None, newestCopy=newest, message=copy.not_frozen_why and _not_frozen(copy)
            ), None
        case "Failed":
            ended = [each["state"].get("terminated") or {} for each in status.get("containerStatuses") or ()]
            words = [str(each["message"]).strip() for each in ended if each.get("message")]
            why = "; ".join(words) or status.get("message") or "the replication pod was terminated"
            return tell(about, copy=None, message=why), None
        case "Running":
            return tell(
                about, message=f"replicating the recovery point of {stamp(copy.instant.timestamp())}"
            ), None
    scheduled = [each for each in status.get("conditions") or () if each["type"] == "PodScheduled"]
    why = next((each["message"] for each in scheduled if each.get("message")), "it is starting")
    return [], f"the replication pod is not ready: {why}"


def _not_frozen(copy: SnapshotCopy) -> str:
    return f"the recovery point is only crash-consistent: {copy.not_frozen_why}"


def _claim(
    about: Manifest, copy: SnapshotCopy, number: int, snapshot: Manifest, source: Manifest
) -> Manifest:
    sizes = [snapshot["status"].get("restoreSize"), source["status"]["capacity"]["storage"]]
    size = max(filter(None, sizes), key=lambda each: parse(each).nano)
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": source["spec"].get("storageClassName"),
        "volumeMode": source["spec"].get("volumeMode"),
        "resources": {"requests": {"storage": size}},
        "dataSource": {"apiGroup": SNAPSHOTS, "kind": "VolumeSnapshot", "name": snapshot["metadata"]["name"]},
    }
    return part(about, copy.instant, number, "v1", "PersistentVolumeClaim", spec=spec)


def _pod(about: Manifest, copy: SnapshotCopy, template: Manifest, claims: Sequence[Manifest]) -> Manifest:
    """The template's, with the disks and what is to be known of them."""
    metadata, spec = template["template"]["metadata"], template["template"]["spec"]
    (container,) = spec["containers"]
    disks = list(zip(copy.volumes, claims, strict=True))
    container = {
        **container,
        "env": [*container.get("env", ()), _COPY],
        "volumeDevices": [
            {"name": f"disk-{number}", "devicePath": path_of(disk)}
            for number, (disk, claim) in enumerate(disks)
            if is_block(claim)
        ],
        "volumeMounts": [
            *container["volumeMounts"],
            *(
                {"name": f"disk-{number}", "mountPath": path_of(disk), "readOnly": True}
                for number, (disk, claim) in enumerate(disks)
                if not is_block(claim)
            ),
        ],
    }
    volumes = [
        {"name": f"disk-{number}", "persistentVolumeClaim": {"claimName": claim["metadata"]["name"]}}
        for number, claim in enumerate(claims)
    ]
    body = part(about, copy.instant, None, "v1", "Pod")
    body["metadata"]["labels"] = {**metadata["labels"], **body["metadata"]["labels"]}
    body["metadata"]["annotations"] = {**metadata.get("annotations", {}), labels.VM_COPY: copy.written()}
    return {**body, "spec": {**spec, "containers": [container], "volumes": [*spec["volumes"], *volumes]}}


_COPY: Final = {
    "name": commands.VM_COPY_VARIABLE,
    "valueFrom": {"fieldRef": {"fieldPath": f"metadata.annotations['{labels.VM_COPY}']"}},
}


def _is_going(found: Manifest) -> bool:
    return "deletionTimestamp" in found["metadata"]


def _time(about: Manifest, field: str) -> float:
    """0 where there is none."""
    text = (about.get("status") or {}).get(field)
    return moment(text) if text else 0.0
