"""Fill a new volume for each claim in the staging namespaces, and check it. No live object changes.

A *helper* pod mounts the new volumes of one pod of a workload. It makes the scheduler choose their zone,
shows that they are empty, receives the downloads, and measures the result.

A backup from NovaCron 3.1 or earlier restores every recovery point as a full copy, so the replica store may
not fit into its new volume. The remedy is a newer backup, with `--start-over`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.node_filters import Node
from charts_py.resources.backup.restore import RUN_LABEL, staging_namespace
from charts_py.restore import available, disk_snapshots, inspection, measure, retention, temporary, velero
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions import (
    binding,
    controllers,
    node_agent,
    placement,
    reclaim,
    staging,
    workloads,
)
from charts_py.restore.decisions.errors import RestoreError, VolumeError
from charts_py.restore.decisions.inventory import (
    MEMBER_CLAIMS,
    BackupContents,
    Storage,
    by_name,
    is_terminating,
    namespace_of,
    namespaces_of,
    qualified_name,
    uid,
)
from charts_py.restore.decisions.placement import Placement
from charts_py.restore.decisions.progress import Progress, Volume
from charts_py.restore.polling import WaitReason
from charts_py.restore.recovery import Recovery


@dataclass(frozen=True, kw_only=True)
class _Helper:
    volumes: Sequence[Volume]
    placement: Placement
    pull_secrets: Sequence[str] = ()


def check(cluster: Cluster, progress: Progress, backup: BackupContents, survivors: Sequence[str]) -> None:
    """Raise RestoreError if a download has no node with Velero's agent, or could overwrite a volume.

    `survivors` names the PersistentVolumes that the command has already described.
    """
    _plan_helpers(cluster, progress, backup)
    available.require_own_directories(cluster, progress.downloads)
    available.require_reserved(cluster, progress.downloads, survivors)


def download(recovery: Recovery) -> None:
    owner = recovery.owner
    helpers = _prepare_helpers(recovery)
    # Each further round has set aside one more volume that has data.
    while True:
        owner.retry_until_done(lambda: _delete_rejected_and_create_claims(recovery))
        disk_snapshots.start(recovery)
        owner.retry_until_done(lambda: _advance_volumes(recovery, helpers))
        if all(each.checked for each in recovery.progress.downloads):
            return


def _advance_volumes(recovery: Recovery, helpers: Sequence[_Helper]) -> WaitReason | None:
    """Return None when all volumes are checked, or when a staged PVC must be replaced."""
    owner, progress = recovery.owner, recovery.progress
    inspection.record_bindings(owner)
    # The requests are read first, so that the volume of a completed download is bound.
    requests = _read_requests(recovery)
    storage = _read_staged(recovery)

    obstacles, failures = {}, []
    for helper in helpers:
        unchecked = [each for each in helper.volumes if not each.checked]
        pod = _ensure_pod(recovery, helper, storage) if unchecked else None
        # Replacing one volume also replaces the pod, so all inspections precede the pod's downloads.
        uninspected = [each for each in unchecked if _needs_inspection(recovery, each, pod, storage)]
        for volume in uninspected or unchecked:
            staged = storage.claims.get(staging.staged_name(volume.claim, progress.id))
            try:
                if not uninspected:
                    if obstacle := _advance(recovery, volume, pod, storage, requests):
                        obstacles[f"PVC {volume.claim}: {obstacle.summary}"] = obstacle.details
                elif staged and pod and inspection.accept(owner, volume, staged, pod, storage):
                    obstacles[f"PVC {volume.claim}: its new volume is being prepared"] = ""
                else:
                    volume.rejected = uid(staged)
            except VolumeError as error:
                volume.rejected = uid(staged)
                failures.append(f"PVC {volume.claim}: {error}")
    owner.save()

    if failures:
        # The user may delete the staging namespace instead of canceling.
        owner.retry_until_done(lambda: retention.protect_staged(owner, _read_staged(recovery)))
        raise RestoreError(
            f"{'; '.join(failures)}. This restore has changed no live data. Run the command again to "
            "retry, add --skip-volume NAMESPACE/NAME, or run `novacron restore cancel`"
        )
    rejected = {each.rejected for each in progress.downloads}
    if not obstacles or any(uid(each) in rejected for each in storage.claims.values()):
        return None
    return WaitReason("; ".join(obstacles), "; ".join(filter(None, obstacles.values())))


def _needs_inspection(recovery: Recovery, volume: Volume, pod: Manifest | None, storage: Storage) -> bool:
    name = staging.staged_name(volume.claim, recovery.progress.id)
    new = storage.volume_of(name)
    return _is_mounted(pod) and storage.is_bound(name, uid(new)) and not _may_download(volume, name, storage)


def _may_download(volume: Volume, staged: str, storage: Storage) -> bool:
    """Return whether the staged PVC was found empty, or gets its volume from Velero."""
    content = binding.content_of(storage.volume_of(staged))
    if volume.method == "disk-snapshot" or staging.awaits_data_mover(storage.claims[staged]):
        return content != "foreign"
    return content in ("empty", "download")


def _read_requests(recovery: Recovery) -> dict[str, Manifest]:
    selector = f"{RUN_LABEL}={recovery.progress.id}"
    requests = recovery.cluster.items(velero.DOWNLOADS, names.VELERO_NAMESPACE, selector)
    return {each["metadata"]["name"]: each for each in requests}


def _read_staged(recovery: Recovery) -> Storage:
    progress = recovery.progress
    staged = [staging.staged_name(each.claim, progress.id) for each in progress.downloads]
    return recovery.cluster.storage(namespaces_of(staged))


def _prepare_helpers(recovery: Recovery) -> list[_Helper]:
    pull_secrets: dict[str, list[str]] = {}
    helpers = []
    for helper in _plan_helpers(recovery.cluster, recovery.progress, recovery.backup):
        namespace = staging_namespace(recovery.progress.id, namespace_of(helper.volumes[0].claim))
        if namespace not in pull_secrets:
            pull_secrets[namespace] = temporary.prepare_namespace(recovery, namespace)
        helpers.append(replace(helper, pull_secrets=pull_secrets[namespace]))
    return helpers


def _plan_helpers(cluster: Cluster, progress: Progress, backup: BackupContents) -> list[_Helper]:
    claims = [each.claim for each in progress.downloads]
    live = placement.with_existing_targets(cluster.storage(namespaces_of(claims)), progress.volumes)
    users = workloads.consumers(claims, live.pods.values(), cluster.workloads(namespaces_of(claims)))
    # Argo CD may not have recreated a workload yet.
    unused = set(claims).difference(*(each.claims for each in users))
    users += workloads.consumers(unused, backup.of("pods").values(), [])

    manifests = by_name(cluster.items("nodes"))
    usable = placement.usable_nodes(manifests.values())
    nodes = [Node.of(manifests[name]) for name in sorted(usable)]
    unserved = _unserved_nodes(cluster, nodes)
    classes = cluster.storage_classes()

    helpers = []
    for volumes in placement.helper_groups(progress.downloads, users):
        namespace = staging_namespace(progress.id, namespace_of(volumes[0].claim))
        consumer = next((each for each in users if volumes[0].claim in each.claims), None)
        chosen = Placement()
        if consumer is not None:
            reachable = placement.nodes_with_kept_volumes(consumer, claims, live, nodes)
            chosen = placement.place(consumer, claims, live, reachable, namespace)
        if all(placement.follows_helper(each, classes) for each in volumes):
            for volume in volumes:
                placement.keep_zone(chosen, live.volume_of(volume.claim), nodes)
        node_agent.restrict(chosen, volumes, nodes, unserved)
        helpers.append(_Helper(volumes=volumes, placement=chosen))
    return helpers


def _unserved_nodes(cluster: Cluster, nodes: Sequence[Node]) -> dict[str, str]:
    agent = cluster.find("daemonsets.apps", names.VELERO_NODE_AGENT, names.VELERO_NAMESPACE)
    unserved = node_agent.unserved_nodes(agent, nodes)
    # An agent stays on a node that got a NoSchedule taint later.
    for pod in cluster.items("pods", names.VELERO_NAMESPACE) if unserved else ():
        if controllers.owner_of(pod).get("uid") == uid(agent) and controllers.is_ready(pod):
            unserved.pop(pod["spec"]["nodeName"], None)
    return unserved


def _delete_rejected_and_create_claims(recovery: Recovery) -> str | None:
    owner, progress = recovery.owner, recovery.progress
    inspection.record_bindings(owner)
    storage, requests = _read_staged(recovery), _read_requests(recovery)
    retention.protect_staged(owner, storage)
    classes = recovery.cluster.storage_classes()
    for volume in progress.downloads:
        name = staging.staged_name(volume.claim, progress.id)
        if name not in storage.claims or binding.content_of(storage.volume_of(name)) == "foreign":
            volume.checked = ""
    unchecked = [each for each in progress.downloads if not each.checked]
    available.require_own_directories(recovery.cluster, unchecked)
    available.require_reserved(recovery.cluster, unchecked)

    # An earlier run may have chosen a node that can no longer be used.
    outdated = [pod for pod in storage.pods.values() if "nodeName" not in pod["spec"]]
    for volume in progress.downloads:
        name = staging.staged_name(volume.claim, progress.id)
        if reclaim.is_deleting_directory(name, storage, classes):
            return f"the provisioner is deleting the directory of an earlier download of PVC {volume.claim}"
        live = storage.claims.get(name)
        for_data_mover = binding.needs_data_mover(volume, classes)
        if live is None:
            if volume.method != "disk-snapshot":
                owner.create(staging.staged_claim(volume, progress.id, for_data_mover=for_data_mover))
            continue

        # Releases before 3.7 also left volumes to the data mover that can be inspected.
        avoids_inspection = (
            volume.method == "data-mover" and staging.awaits_data_mover(live) and not for_data_mover
        )
        has_started = bool(volume.checked) or staging.request_name(live) in requests
        if uid(live) == volume.rejected or is_terminating(live) or (avoids_inspection and not has_started):
            outdated += [live, *storage.pods_of(name)]

    # A helper must keep its other volumes mounted until Velero has stopped writing to them.
    by_uid = {uid(each): each for each in outdated}
    unfinished = [each for each in requests.values() if not velero.is_finished(each)]
    writers = [each for each in unfinished if text(each, "spec", "pod", "uid") in by_uid]
    for each in writers or by_uid.values():
        owner.delete(each)
    return "Kubernetes is deleting the objects of an earlier download" if outdated else None


def _ensure_pod(recovery: Recovery, helper: _Helper, storage: Storage) -> Manifest | None:
    """Return the helper's pod, or None if it cannot exist yet."""
    claims = [staging.staged_name(each.claim, recovery.progress.id) for each in helper.volumes]
    if not all(claim in storage.claims for claim in claims):
        return None
    staged = [storage.claims[claim] for claim in claims]
    for name, pod in by_name(pod for claim in claims for pod in storage.pods_of(claim)).items():
        if (
            name != staging.helper_name(staged)
            or is_terminating(pod)
            or text(pod, "status", "phase") == "Failed"
        ):
            recovery.owner.delete(pod)
            return None
    image = recovery.request.target.image("consensus")
    desired = staging.helper_pod(staged, helper.placement, image, helper.pull_secrets)
    return storage.pods.get(qualified_name(desired)) or recovery.owner.create(desired)


def _advance(
    recovery: Recovery,
    volume: Volume,
    pod: Manifest | None,
    storage: Storage,
    requests: Mapping[str, Manifest],
) -> WaitReason | None:
    """Take the next step towards a checked volume. Raise VolumeError if its download or check fails."""
    name = staging.staged_name(volume.claim, recovery.progress.id)
    staged, request = storage.claims.get(name), None
    if volume.method == "disk-snapshot":
        request = disk_snapshots.restore_of(recovery.owner, volume, staged)
    elif staged is None:
        raise VolumeError(f"the PVC {name} was deleted during the download")
    if staged is None or pod is None:
        return WaitReason("its new volume is being prepared")
    if not _may_download(volume, name, storage):
        reasons = [
            _missing_volume(recovery.cluster, volume, staged, storage),
            _mount_problem(recovery.cluster, pod),
        ]
        return WaitReason("its new volume is being prepared", ", and ".join(filter(None, reasons)))

    if volume.method in ("file-system", "data-mover"):
        desired = staging.download_request(volume, staged, pod, recovery.progress)
        request = requests.get(staging.request_name(staged)) or recovery.owner.create(desired)
        # A file system download is valid for only one pod, which may have been evicted.
        if request["spec"].get("pod") != desired["spec"].get("pod"):
            recovery.owner.delete(request)
            return WaitReason("its download is starting again")
    if request is not None and not velero.is_finished(request):
        copied = velero.copied_size(recovery.cluster, request)
        return WaitReason(f"{copied} downloaded", _start_download_pod(recovery, request, pod))
    if request is not None and (failure := velero.failure(recovery.cluster, request)):
        raise VolumeError(failure)

    new = uid(storage.volume_of(name))
    problem = _mount_problem(recovery.cluster, pod)
    if problem or not storage.is_bound(name, new):
        return WaitReason(f"pod {qualified_name(pod)} is mounting its new volume", problem)
    _check(recovery, volume, staged, pod)
    volume.checked = new
    recovery.progress.new_volumes.append(new)
    return None


def _missing_volume(cluster: Cluster, volume: Volume, staged: Manifest, storage: Storage) -> str:
    classes = cluster.storage_classes()
    if "volumeName" in staged["spec"] or not binding.lacks_volume(volume, storage.volumes.values(), classes):
        return ""
    advice = "create an empty PersistentVolume for it"
    if volume.claim not in MEMBER_CLAIMS:
        advice += f", or add --skip-volume {volume.claim}"
    return f"PVC {volume.claim} has no provisioner, so you must {advice}"


def _start_download_pod(recovery: Recovery, request: Manifest, helper: Manifest) -> str:
    """Let Velero's pod join the helper on a tainted node. Return why the download has not started, or ""."""
    cluster = recovery.cluster
    if request["kind"] == "Restore":
        return _mount_problem(cluster, helper)
    if text(request, "status", "phase") == "InProgress":
        return ""
    pod = cluster.find("pods", request["metadata"]["name"], names.VELERO_NAMESPACE)
    if pod is None:
        reason = f"Velero has created no pod for {request['kind']} {qualified_name(request)}"
        if problem := _mount_problem(cluster, helper):
            return f"{reason}, and {problem}"
        return (
            f"{reason}. Check its node agent on the node {text(helper, 'spec', 'nodeName')} with "
            f"`kubectl get pods -n {names.VELERO_NAMESPACE} -o wide`"
        )

    if missing := node_agent.missing_tolerations(pod, request, helper):
        # Kubernetes allows additions to the tolerations of an existing pod.
        recovery.owner.update(
            pod, {"spec": {"tolerations": [*mappings(pod, "spec", "tolerations"), *missing]}}
        )
    if text(pod, "status", "phase") == "Running":
        return f"pod {qualified_name(pod)} needs Velero's node agent on node {text(pod, 'spec', 'nodeName')}"
    return _not_started(cluster, pod)


def _is_mounted(pod: Manifest | None) -> bool:
    statuses = mappings(pod, "status", "initContainerStatuses")
    return bool(statuses) and "waiting" not in statuses[0]["state"]


def _mount_problem(cluster: Cluster, pod: Manifest) -> str:
    return "" if _is_mounted(pod) else _not_started(cluster, pod)


def _not_started(cluster: Cluster, pod: Manifest) -> str:
    events = cluster.items("events", pod["metadata"]["namespace"])
    return f"pod {qualified_name(pod)} has not started ({controllers.waiting_reason(pod, events)})"


def _check(recovery: Recovery, volume: Volume, staged: Manifest, pod: Manifest) -> None:
    measured = inspection.run_script(recovery.cluster, measure, staged, pod)
    if problem := staging.size_problem(volume, measured):
        raise VolumeError(problem)
    if volume.claim not in MEMBER_CLAIMS:
        recovery.record_check(staging.describe_check(volume, measured))
