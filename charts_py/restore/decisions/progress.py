"""The request for a restore, and its progress. The field names of the progress are a stored format."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Literal

from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.backup.restore import Loss
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, namespace_of, namespaces_of

Kind = Literal["restore", "undo", "switch"]
"""The command that started an *operation*. An undo or a switch is a restore that downloads nothing."""

State = Literal["restoring", "finished", "canceling", "canceled", "undoing", "undone"]
"""An operation of any kind is `restoring` while it runs. Only 3.5.0 stored `undoing`."""

Method = Literal["empty", "file-system", "data-mover", "disk-snapshot", "existing"]
"""How a new volume gets its data. `disk-snapshot` stands for every method that needs a plugin of Velero."""


@dataclass(frozen=True, kw_only=True)
class Request:
    source: Region
    """The region whose backup is restored."""
    target: Region
    loss: Loss | None
    """None if the target stays in service, because only its etcd keys or only `parts` are restored."""
    parts: tuple[str, ...] = ()
    """The namespaces and claims of a partial restore, which leaves etcd alone."""
    skipped: tuple[str, ...] = ()
    use_volumes: tuple[str, ...] = ()
    """The names of the PersistentVolumes that take the place of their claims' downloads."""
    backup: str | None = None
    replace_keys: bool = False
    keep_volumes: bool = False
    start_over: bool = False
    confirmed: bool = False

    @property
    def is_into_other_region(self) -> bool:
        return self.loss is None and not self.parts


@dataclass(kw_only=True)
class Volume:
    """The new volume for one claim."""

    claim: str
    method: Method
    spec: Manifest
    """The spec of the PVC in the staging namespace."""
    size: int | None = 0
    """The bytes of data that the backup recorded, if it did."""
    snapshot: str = ""
    uploader: str = ""
    replaces: str = ""
    """The UID of the PersistentVolume that the user agreed to replace, if the PVC had one."""
    checked: str = ""
    """The UID of the new PersistentVolume, once its content has passed the check."""
    rejected: str = ""
    """The UID of a staged PVC whose download or check failed. The next run replaces it."""


def existing_volumes(targets: Mapping[str, str]) -> list[Volume]:
    return [Volume(claim=claim, method="existing", spec={}, checked=each) for claim, each in targets.items()]


@dataclass(kw_only=True)
class Origin:
    """The state that a cancel or an undo returns to."""

    time: float = 0
    volumes: dict[str, str] = field(default_factory=dict)
    """The UID of each claim's PersistentVolume, or "" if it had none."""
    lease: Manifest | None = None
    """The bootstrap Lease that belongs to the etcd members' volumes."""

    @property
    def members(self) -> dict[str, str]:
        return {claim: volume for claim, volume in self.volumes.items() if claim in MEMBER_CLAIMS}


@dataclass(kw_only=True)
class Progress:
    id: str
    """A random suffix for the names of this restore's objects."""
    source: str
    loss: Loss | None
    parts: list[str] = field(default_factory=list)
    keep_volumes: bool = False
    use_volumes: list[str] = field(default_factory=list)
    incident: str = ""
    """See `region.incident`."""
    is_format_1: bool = False
    kind: Kind = "restore"
    number: int = 0
    """Orders the cluster's operations, because the clocks of two terminals can differ."""
    reverses: str = ""
    """For an undo: the ID of the operation that it reverses."""
    has_history: bool = False
    """Whether the volumes' annotations record this operation."""

    state: State = "restoring"
    finished_steps: list[str] = field(default_factory=list)
    started_at: float = 0
    seconds: int = 0
    """The time from the start to the end of the last finished step, including interruptions."""

    backup: str = ""
    location: str = ""
    """The backup's BackupStorageLocation."""
    recovery_point: str = ""

    data_id: str | None = None
    """The ID that the restored etcd cluster gets."""
    snapshot_id: str | None = None
    """The ID of the etcd cluster that was backed up."""
    epoch: int = 1
    """The highest epoch before the restore. Only a restored etcd cluster has a higher one."""
    snapshot: str = ""
    snapshot_pod: str = ""
    """The UID of the pod whose copy of the snapshot has passed the test."""
    keys: int | None = None
    """The number of permanent keys in the snapshot. Backups from before 3.4 do not count them."""
    lease: Manifest | None = None
    """The bootstrap Lease of the existing volumes that the members get, if it is known."""

    namespaces: list[str] = field(default_factory=list)
    """The namespaces whose objects are compared with the backup."""
    new_namespaces: list[str] = field(default_factory=list)
    secrets: list[str] = field(default_factory=list)
    """The missing Secrets that the user agreed to recreate, as NAMESPACE/NAME."""

    volumes: list[Volume] = field(default_factory=list)
    claims: dict[str, Manifest] = field(default_factory=dict)
    """The manifest from which each PVC is recreated."""
    switching: list[str] = field(default_factory=list)
    """The claims whose switch has begun and not ended. Their PVCs may be missing."""
    before: Origin = field(default_factory=Origin)
    """The state before this restore, of the claims that it has touched."""
    earlier: Origin = field(default_factory=Origin)
    """The same for the restores that --start-over abandoned."""
    new_volumes: list[str] = field(default_factory=list)
    """The UIDs of the PersistentVolumes of all these restores. An undo replaces no other volume."""
    retained_volumes: dict[str, str] = field(default_factory=dict)
    """The claim of each PersistentVolume that is retained, by the volume's name."""
    marked: list[str] = field(default_factory=list)
    """The claims that these restores added to the marker of `marker.py`."""
    unmarks: list[str] = field(default_factory=list)
    """The other claims that leave the marker, because an undo returns etcd to the state of their data."""
    survivors: dict[str, str] = field(default_factory=dict)
    """The UID of each surviving disk that is newer than the backup and is not used, by its claim."""
    other_survivors: dict[str, str] = field(default_factory=dict)
    """If a claim has several surviving disks: the claim of each remaining disk, by its UID."""
    running: list[dict[str, Any]] = field(default_factory=list)
    """The workloads that must run again. See `restarts.py`."""

    restores_database: bool = False
    replaced_database: str = ""
    """The UID of the PostgreSQL Cluster that the user agreed to delete."""
    stopped_database: bool = False

    checks: dict[str, str] = field(default_factory=dict)
    """The time of each passed check, by its description."""
    not_restored: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)

    @classmethod
    def from_json(cls, fields: dict[str, Any]) -> Progress:
        progress = cls(**fields)
        progress.volumes = [Volume(**each) for each in fields["volumes"]]
        progress.before = Origin(**fields["before"])
        progress.earlier = Origin(**fields["earlier"])
        return progress

    @property
    def has_ended(self) -> bool:
        return self.state in ("finished", "canceled", "undone")

    @property
    def final_state(self) -> State:
        return "undone" if self.kind == "undo" else "finished"

    @property
    def title(self) -> str:
        return f"restore of backup {self.backup}" if self.kind == "restore" else self.kind

    @property
    def downloads(self) -> list[Volume]:
        return [each for each in self.volumes if each.method != "existing"]

    @property
    def targets(self) -> dict[str, str]:
        return {each.claim: each.checked for each in self.volumes}

    @property
    def all_targets(self) -> dict[str, str]:
        """`targets`, and "" for each etcd member that starts empty."""
        targets = self.targets
        return dict.fromkeys(MEMBER_CLAIMS, "") | targets if MEMBER_CLAIMS[0] in targets else targets

    @property
    def loads_snapshot(self) -> bool:
        return any(each.claim in MEMBER_CLAIMS for each in self.downloads)

    @property
    def needed_volumes(self) -> set[str]:
        """The UIDs of the PersistentVolumes without which the operation cannot finish or be reversed."""
        if self.has_ended:
            return set()
        volumes = {*self.before.volumes.values(), *self.earlier.volumes.values(), *self.targets.values()}
        return volumes.union(each.replaces for each in self.volumes) - {""}

    @property
    def reserved(self) -> list[str]:
        """The namespaces and claims that no other operation may change until this one ends."""
        parts = {*self.parts, *self.targets, *self.before.volumes, *self.earlier.volumes}
        if self.kind == "restore" and not self.parts:
            parts.update(MEMBER_CLAIMS)
        return sorted(parts.union(namespaces_of(self.secrets)))

    def overlaps(self, parts: Collection[str]) -> bool:
        reserved = self.reserved
        return any(covers(parts, each) for each in reserved) or any(covers(reserved, each) for each in parts)


def covers(parts: Collection[str], name: str) -> bool:
    """Return whether a claim or namespace is within these claims and namespaces. No parts mean all."""
    return not parts or name in parts or namespace_of(name) in parts


def timestamp(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
