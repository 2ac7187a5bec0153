"""Describe everything that a command will change, for the user's confirmation."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from datetime import datetime

from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.wording import short_duration
from charts_py.contract.schema.quantity import parse
from charts_py.restore.decisions import binding, history, lifecycle, shared_storage, survivors, switching
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, Storage, qualified_name, uid
from charts_py.restore.decisions.progress import Progress, Request, Volume, existing_volumes, timestamp
from charts_py.restore.decisions.scope import requested_bytes
from charts_py.restore.decisions.targets import is_database_claim


def of_restore(request: Request, progress: Progress, storage: Storage, *, is_retry: bool) -> list[str]:
    claims = [each.claim for each in progress.volumes]
    undo = lifecycle.command("undo", request.target.path, progress)
    exception = ", except on the surviving disks" if progress.use_volumes else ""
    lines = [
        f"The following data is replaced by that of {progress.recovery_point}, without any later "
        f"change{exception}:",
        *_comparison_lines(progress.volumes, storage, progress.started_at),
        *_pod_lines(claims, storage),
        f"The new volumes need {additional_storage(request, progress)} of additional storage. No pod stops "
        "until all of them are downloaded and checked.",
        *_finalizer_lines(progress.all_targets, storage),
    ]
    if any(storage.volume_of(claim) for claim in claims):
        earlier = "the data from before both restores" if is_retry else "them"
        lines.append(f"The current volumes are retained. `{undo}` returns to {earlier}.")
    permanent = [
        *(f"Namespace {name} is created." for name in progress.new_namespaces),
        *(f"Secret {name} is recreated." for name in progress.secrets),
    ]
    for volume in progress.volumes:
        if not volume.replaces and volume.claim not in MEMBER_CLAIMS:
            permanent.append(f"PVC {volume.claim} has no volume to return to.")
    database = request.target.postgresql
    if database is not None and progress.restores_database:
        permanent.append(f"PostgreSQL returns to {database.restore_to or 'the end of its archive'}.")
    if progress.replaced_database:
        permanent.append("The PostgreSQL Cluster is deleted, with the changes that it has not archived.")

    lines += [f"Cannot be undone: {each}" for each in permanent]
    lines += [f"Not restored: {each}" for each in (*progress.not_restored, *progress.failures)]
    if progress.failures:
        lines.append(
            "The restore will end as incomplete, with exit code 1. To accept that the backup lacks a PVC's "
            "data, add --skip-volume NAMESPACE/NAME."
        )
    return lines


def of_reused_directories(progress: Progress, storage: Storage, classes: Mapping[str, Manifest]) -> list[str]:
    """Name the volumes whose PVCs a controller recreates, so that no download inspects their successors."""
    recreated = set(MEMBER_CLAIMS[1:]) if progress.loads_snapshot else set()
    if progress.replaced_database:
        recreated.update(filter(is_database_claim, storage.claims))

    lines = []
    for claim in sorted(recreated):
        volume = storage.volume_of(claim)
        if volume is None or binding.is_spare(volume, classes):
            continue
        if shared_storage.may_reuse_directory(volume, classes, uid(storage.claims[claim])):
            lines.append(
                f"Cannot be undone: the new PVC {claim} may get the directory of PersistentVolume "
                f"{qualified_name(volume)}, and overwrite its data. To prevent that, make its StorageClass "
                "give each volume its own directory."
            )
    return lines


def additional_storage(request: Request, progress: Progress) -> str:
    total = 0
    for volume in progress.downloads:
        count = request.target.dwcp.acp.nodes if volume.claim in MEMBER_CLAIMS else 1
        total += count * requested_bytes(volume.spec)
    return str(parse(f"{-(-total >> 20)}Mi"))


def for_previous(previous: Progress, start: lifecycle.Start) -> list[str]:
    if previous.has_ended and start == "new":
        return []
    lines = [f"The {previous.title}, which began at {timestamp(previous.started_at)}, is abandoned."]
    if previous.switching:
        lines += ["First, this data returns to its previous volumes:", *_data_lines(previous.switching)]
    return lines


def of_cancel(progress: Progress, targets: Mapping[str, str], storage: Storage, now: float) -> list[str]:
    lines = [f"This cancels the {progress.title}, which includes:", *_data_lines(progress.targets)]
    if targets:
        lines += ["It stopped during a switch, which is reversed.", *of_switch(targets, storage, now)]
    return lines


def of_switch(targets: Mapping[str, str], storage: Storage, now: float) -> list[str]:
    lines = [
        "The following data is replaced:",
        *_comparison_lines(existing_volumes(targets), storage, now),
        *_pod_lines(targets, storage),
        *_finalizer_lines(targets, storage),
    ]
    if any(uid(storage.volume_of(claim)) not in ("", target) for claim, target in targets.items()):
        lines.append("The current volumes are retained. `novacron restore switch` returns to them.")
    if MEMBER_CLAIMS[0] in targets:
        lines.append(
            "etcd's revisions and fencing tokens return to earlier values. Restart your etcd clients."
        )
    return lines


def of_partial_undo(returning: Collection[str], staying: Collection[str], storage: Storage) -> list[str]:
    """Warn about each pod that gets only some of its previous volumes."""
    restarted = {qualified_name(pod) for claim in returning for pod in storage.pods_of(claim)}
    lines = []
    for claim in sorted(staying):
        for pod in sorted(restarted.intersection(map(qualified_name, storage.pods_of(claim)))):
            lines.append(
                f"WARNING: Pod {pod} gets a mix of old and new data: PVC {claim} keeps its current volume, "
                "while other PVCs of the pod return to their previous volumes."
            )
    return lines


def _finalizer_lines(claims: Iterable[str], storage: Storage) -> list[str]:
    lines = []
    for claim in claims:
        for finalizer in switching.foreign_finalizers(storage.claims.get(claim)):
            lines.append(
                f"WARNING: PVC {claim} has the finalizer {finalizer}. Once the PVC is being deleted, its "
                "workload is down until that finalizer is removed."
            )
    return lines


def _comparison_lines(volumes: Iterable[Volume], storage: Storage, now: float) -> list[str]:
    """Describe the current and the new volume of each claim. One member stands for all of etcd."""
    by_title: dict[str, Volume] = {}
    for volume in volumes:
        (title,) = data_titles([volume.claim])
        if title not in by_title or (volume.checked and not by_title[title].checked):
            by_title[title] = volume

    lines = []
    for title, volume in by_title.items():
        current = storage.volume_of(volume.claim)
        if current and uid(current) == volume.checked:
            lines += [f"  {title}", f"    keeps:   {_describe(current, now)}"]
            continue
        lines += [
            f"  {title}",
            f"    current: {_describe(current, now) if current else 'no volume'}",
            f"    new:     {_describe_new(volume, storage, now)}",
        ]
    return lines


def _describe(volume: Manifest, now: float) -> str:
    size = text(volume, "spec", "capacity", "storage")
    created = text(volume, "metadata", "creationTimestamp")
    age = short_duration(max(0, round(now - datetime.fromisoformat(created).timestamp())))
    return f"PersistentVolume {qualified_name(volume)}, {size}, created at {created} ({age} ago)"


def _describe_new(new: Volume, storage: Storage, now: float) -> str:
    if new.method != "existing":
        content = "the etcd snapshot" if new.claim in MEMBER_CLAIMS else _amount(new.size)
        return f"a download, {text(new.spec, 'resources', 'requests', 'storage')}, with {content}"
    volume = storage.volume_with_uid(new.checked)
    if volume is None:
        return "an empty volume"

    description, recorded = _describe(volume, now), history.read(volume)
    if recorded and recorded.retained_at:
        description += f", in use until {timestamp(recorded.retained_at)}"
    elif released := survivors.released_at(volume):
        description += f", in use until {released}"
    if recorded and recorded.is_replacement:
        if shared_storage.may_have_inherited_data(volume):
            return f"{description}. WARNING: it replaced a lost volume, and may be empty or have older data"
        return f"{description}. WARNING: it was created empty, and has only the writes of that period"
    if recorded and recorded.backup:
        return (
            f"{description}, restored from backup {recorded.backup} with {_amount(recorded.downloaded_bytes)}"
        )
    return f"{description}, with {_amount(None)}"


def _amount(size: int | None) -> str:
    if size is None:
        return "an unknown amount of data"
    return f"{size:,} bytes" if size else "no data (empty)"


def not_undone(progress: Progress) -> list[str]:
    lines = []
    if "retain" in progress.finished_steps:
        lines += [f"Secret {name}: if it was recreated, it stays" for name in progress.secrets]
    if progress.replaced_database and "postgresql" in progress.finished_steps:
        lines.append("PostgreSQL: its previous Cluster was deleted")
    return lines


def data_titles(claims: Iterable[str]) -> list[str]:
    keys = "all etcd keys, including locks and leases"
    return list(dict.fromkeys(keys if claim in MEMBER_CLAIMS else f"PVC {claim}" for claim in claims))


def _data_lines(claims: Iterable[str]) -> list[str]:
    return [f"  {title}" for title in data_titles(claims)]


def _pod_lines(claims: Iterable[str], storage: Storage) -> list[str]:
    pods: dict[str, Manifest] = {}
    for claim in claims:
        for each in MEMBER_CLAIMS if claim in MEMBER_CLAIMS else [claim]:
            pods |= {qualified_name(pod): pod for pod in storage.pods_of(each)}
    lines = [f"These pods are deleted: {', '.join(sorted(pods))}."] if pods else []
    for name, pod in sorted(pods.items()):
        if not mappings(pod, "metadata", "ownerReferences"):
            lines.append(f"Cannot be undone: Pod {name} has no controller that recreates it.")
    return lines
