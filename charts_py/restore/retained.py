"""List the volumes that restores have left behind, and delete them together with their disks.

Deleting a retained PersistentVolume leaves its disk. This module instead sets its reclaim policy to Delete,
after which the provisioner deletes the disk and then the object, even if the command is interrupted.

That single update needs no `Owner`. A switch records its target, and then updates the target before it
deletes a PVC. A deletion reads the volume, then the records, and then updates the volume if it is unchanged.
Either the deletion sees the record or gets a conflict, or the switch sees the policy and refuses the volume.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from charts_py import contexts
from charts_py.contract import names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.restore import region
from charts_py.restore.cluster import Cluster
from charts_py.restore.confirmation import confirm
from charts_py.restore.coverage import scheduled_namespaces
from charts_py.restore.decisions import history, unused_volumes
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import (
    MEMBER_CLAIMS,
    Storage,
    by_name,
    claim_reference,
    provisioner,
    uid,
)
from charts_py.restore.decisions.unused_volumes import Situation, UnusedVolume
from charts_py.restore.ownership import read_operations
from charts_py.restore.polling import poll
from charts_py.synth.streams import print_diagnostic

GUIDE: Final = "docs/guides/retained-volumes.md#delete-retained-volumes"


@dataclass(kw_only=True)
class Deletion:
    """The field names are keys of the JSON output."""

    deleted: list[str] = field(default_factory=list)
    not_found: list[str] = field(default_factory=list)
    not_deleted: dict[str, str] = field(default_factory=dict)
    """The reason, by the volume's name."""


def list_volumes(cluster: Cluster, target: Region) -> list[UnusedVolume]:
    _check_context(cluster, target)
    volumes = by_name(cluster.items("persistentvolumes"))
    situation = _read_records(cluster, Storage(claims=_bound_claims(volumes), volumes=volumes))
    return unused_volumes.describe_all(situation, scheduled_namespaces(cluster, target))


def _bound_claims(volumes: Mapping[str, Manifest]) -> dict[str, Manifest]:
    """Derive the PVCs from their volumes, because the viewer role cannot read the teams' namespaces."""
    claims = {}
    for name, volume in volumes.items():
        if text(volume, "status", "phase") == "Bound":
            claims[claim_reference(volume)] = {
                "metadata": mapping(volume, "spec", "claimRef"),
                "spec": {"volumeName": name},
                "status": {"phase": "Bound"},
            }
    return claims


def delete_volumes(
    cluster: Cluster, target: Region, volume_names: Collection[str], *, is_confirmed: bool
) -> Deletion:
    """Delete the volumes and their disks. Skip the names that an interrupted run may have deleted.

    Raises:
        UserError: None of the volumes exists, or one must not be deleted. Nothing has changed.
    """
    region.check_access(cluster)
    _check_context(cluster, target)
    volumes = by_name(cluster.items("persistentvolumes"))
    chosen = {name: volumes[name] for name in volume_names if name in volumes}
    result = Deletion(not_found=sorted(set(volume_names) - set(chosen)))
    if not chosen:
        raise UserError(
            f"context {cluster.context} has no PersistentVolume {', '.join(result.not_found)}. To list the "
            f"volumes that are not deleted yet, run `novacron restore volumes {target.path}`"
        )

    situation = _observe(cluster, volumes, chosen)
    _check_deletable(chosen, situation, cluster.context)
    lines = [
        f"This permanently deletes these volumes and disks in {target.path} (context {cluster.context}):"
    ]
    for each in unused_volumes.describe_all(situation, ()):
        if each.name in chosen:
            lines += _consequences(each)
    confirm(lines, target.name, is_confirmed=is_confirmed)

    started: dict[str, Manifest] = {}
    poll(cluster, lambda: _start_deletions(cluster, chosen, started, result))
    _wait_until_gone(cluster, started, result)
    return result


def _check_context(cluster: Cluster, target: Region) -> None:
    if region.own_locations(cluster, target) is None:
        advice = contexts.wrong_cluster_advice(target)
        raise UserError(f"context {cluster.context} lacks the manifests of {target.path}; {advice}")


def _observe(cluster: Cluster, volumes: Mapping[str, Manifest], chosen: Mapping[str, Manifest]) -> Situation:
    namespaces = {text(each, "spec", "claimRef", "namespace") for each in chosen.values()} - {""}
    claims = by_name(cluster.items_in("persistentvolumeclaims", sorted(namespaces)))
    situation = _read_records(cluster, Storage(claims=claims, volumes=volumes))
    return replace(situation, storage_classes=cluster.storage_classes())


def _read_records(cluster: Cluster, storage: Storage) -> Situation:
    operations = read_operations(cluster)
    return Situation(
        storage=history.including(operations, storage),
        operations=operations,
        etcd_record=cluster.find("configmaps", names.ETCD_CLUSTER_RECORD, names.SYSTEM_NAMESPACE),
    )


def _check_deletable(volume_names: Collection[str], situation: Situation, context: str) -> None:
    problems = []
    for name in volume_names:
        if problem := unused_volumes.deletion_problem(situation.storage.volumes[name], situation):
            problems.append(f"cannot delete PersistentVolume {name}: {contexts.in_advice(problem, context)}.")
    if problems:
        raise UserError("\n".join([*problems, f"No volume was deleted; see {GUIDE}"]))


def _consequences(volume: UnusedVolume) -> list[str]:
    usage = f", in use until {volume.unused_since}" if volume.unused_since else ""
    lines = [f"  {volume.name} of PVC {volume.claim} ({volume.size}{usage})"]
    if volume.used_by_undo:
        lines.append("    The last restore or switch of this PVC can then no longer be undone.")
    if volume.origin == "survivor":
        lines.append("    It survived the loss of its PVC, and may contain data that no backup has.")
    if volume.claim in MEMBER_CLAIMS:
        lines.append("    To return to these keys, etcd needs the volumes of most of its members.")
    return lines


def _start_deletions(
    cluster: Cluster, confirmed: Mapping[str, Manifest], started: dict[str, Manifest], result: Deletion
) -> None:
    """Decide again, because the confirmation can take hours. `poll` repeats this after an error."""
    volumes = by_name(cluster.items("persistentvolumes"))
    situation = _observe(cluster, volumes, confirmed)
    for name, shown in confirmed.items():
        if name in result.not_deleted or name in result.not_found:
            continue
        live = volumes.get(name)
        if live is None or uid(live) != uid(shown):
            if name not in started:
                result.not_found.append(name)
            continue

        problem = unused_volumes.deletion_problem(situation.storage.volumes[name], situation)
        if text(live, "spec", "claimRef", "uid") != text(shown, "spec", "claimRef", "uid"):
            problem = problem or "a PVC has used it since the confirmation was shown"
        if problem and not unused_volumes.is_deleting(live):
            result.not_deleted[name] = contexts.in_advice(problem, cluster.context)
            started.pop(name, None)
            continue

        # The update can take effect although its response is lost.
        started[name] = live
        if not unused_volumes.is_deleting(live):
            cluster.update_object(live, {"spec": {"persistentVolumeReclaimPolicy": "Delete"}})


def _wait_until_gone(cluster: Cluster, started: Mapping[str, Manifest], result: Deletion) -> None:
    remaining = dict(started)
    errors: dict[str, str] = {}

    def obstacle() -> str | None:
        volumes = by_name(cluster.items("persistentvolumes"))
        # Kubernetes stores the events of objects without a namespace in `default`.
        events = cluster.items("events", "default")
        for name, volume in list(remaining.items()):
            if uid(volumes.get(name)) != uid(volume):
                result.deleted.append(name)
                del remaining[name]
            elif error := _deletion_error(volumes[name], events):
                if name not in errors:
                    print_diagnostic(f"warning: PersistentVolume {name}: {error}")
                errors[name] = error
        return "; ".join(f"the provisioner has not deleted {name} yet" for name in remaining) or None

    try:
        poll(cluster, obstacle)
    except RestoreError:
        for name, volume in remaining.items():
            result.not_deleted[name] = (
                f"the provisioner {provisioner(volume)} did not delete it within "
                f"{cluster.timeout:.0f} s ({errors.get(name, 'check that the provisioner is running')}). The "
                "volume stays marked for deletion"
            )


def _deletion_error(volume: Manifest, events: Sequence[Manifest]) -> str:
    for event in reversed(events):
        if (
            text(event, "involvedObject", "uid") == uid(volume)
            and event.get("reason") == "VolumeFailedDelete"
        ):
            return text(event, "message")
    return text(volume, "status", "message")
