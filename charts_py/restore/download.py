"""Fill a new volume for each claim in the staging namespaces, and check it. No live object changes.

A *helper* pod mounts the new volumes of one pod of a workload. It makes the scheduler choose their zone,
receives the file system downloads, and measures the result.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.node_filters import Node
from charts_py.resources.backup.restore import RUN_LABEL, staging_namespace
from charts_py.restore import disk_snapshots, measure, retention, temporary, velero
from charts_py.restore.cluster import Cluster, Container
from charts_py.restore.decisions import controllers, node_agent, placement, reclaim, staging, workloads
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


def check_nodes(cluster: Cluster, progress: Progress, backup: BackupContents) -> None:
    """Raise RestoreError if a volume can be used only on nodes where Velero cannot download it."""
    _plan_helpers(cluster, progress, backup)


def download(recovery: Recovery) -> None:
    owner, cluster, progress = recovery.owner, recovery.cluster, recovery.progress
    helpers = _prepare_helpers(recovery)
    owner.retry_until_done(lambda: _delete_rejected_and_create_claims(recovery))
    disk_snapshots.start(recovery)

    def advance_volumes() -> WaitReason | None:
        # The requests are read first, so that the volume of a completed download is bound.
        requests = by_name(
            cluster.items(velero.DOWNLOADS, names.VELERO_NAMESPACE, f"{RUN_LABEL}={progress.id}")
        )
        storage = _read_staged(recovery)
        obstacles, failures = {}, []
        for helper in helpers:
            unchecked = [each for each in helper.volumes if not each.checked]
            pod = _ensure_pod(recovery, helper, storage) if unchecked else None
            for volume in unchecked:
                try:
                    if obstacle := _advance(recovery, volume, pod, storage, requests):
                        obstacles[f"PVC {volume.claim}: {obstacle.summary}"] = obstacle.details
                except VolumeError as error:
                    volume.rejected = uid(storage.claims.get(staging.staged_name(volume.claim, progress.id)))
                    failures.append(f"PVC {volume.claim}: {error}")
        owner.save()
        if failures:
            # The user may delete the staging namespace instead of canceling.
            owner.retry_until_done(lambda: retention.protect_staged(owner, _read_staged(recovery)))
            raise RestoreError(
                f"{'; '.join(failures)}. This restore has changed no live data. Run the command again to "
                "retry, add --skip-volume NAMESPACE/NAME, or run `novacron restore cancel`"
            )
        return (
            WaitReason("; ".join(obstacles), "; ".join(filter(None, obstacles.values())))
            if obstacles
            else None
        )

    owner.retry_until_done(advance_volumes)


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
    storage = _read_staged(recovery)
    retention.protect_staged(owner, storage)
    classes = owner.cluster.storage_classes()
    # An earlier run may have chosen a node that can no longer be used.
    outdated = [pod for pod in storage.pods.values() if "nodeName" not in pod["spec"]]
    for volume in progress.downloads:
        name = staging.staged_name(volume.claim, progress.id)
        if reclaim.is_deleting_directory(name, storage, classes):
            return f"the provisioner is deleting the directory of an earlier download of PVC {volume.claim}"
        live = storage.claims.get(name)
        if live is None:
            volume.checked = ""
            if volume.method != "disk-snapshot":
                owner.create(staging.staged_claim(volume, progress.id))
        elif uid(live) == volume.rejected or is_terminating(live):
            outdated += [live, *storage.pods_of(name)]
    for each in {uid(each): each for each in outdated}.values():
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

    if volume.method in ("file-system", "data-mover"):
        desired = staging.download_request(volume, staged, pod, recovery.progress)
        request = requests.get(qualified_name(desired)) or recovery.owner.create(desired)
        # A file system download is valid for only one pod, which may have been evicted.
        if request["spec"].get("pod") != desired["spec"].get("pod"):
            recovery.owner.delete(request)
            return WaitReason("its download is starting again")
    if request is not None and not velero.is_finished(request):
        copied = velero.copied_mebibytes(recovery.cluster, request)
        return WaitReason(f"{copied} MiB downloaded", _start_download_pod(recovery, request, pod))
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
        return ", and ".join(filter(None, [reason, _mount_problem(cluster, helper)]))

    if missing := node_agent.missing_tolerations(pod, request, helper):
        # Kubernetes allows additions to the tolerations of an existing pod.
        recovery.owner.update(
            pod, {"spec": {"tolerations": [*mappings(pod, "spec", "tolerations"), *missing]}}
        )
    if text(pod, "status", "phase") == "Running":
        return f"pod {qualified_name(pod)} needs Velero's node agent on node {text(pod, 'spec', 'nodeName')}"
    return _not_started(cluster, pod)


def _mount_problem(cluster: Cluster, pod: Manifest) -> str:
    statuses = mappings(pod, "status", "initContainerStatuses")
    return "" if statuses and "waiting" not in statuses[0]["state"] else _not_started(cluster, pod)


def _not_started(cluster: Cluster, pod: Manifest) -> str:
    events = cluster.items("events", pod["metadata"]["namespace"])
    return f"pod {qualified_name(pod)} has not started ({controllers.waiting_reason(pod, events)})"


def _check(recovery: Recovery, volume: Volume, staged: Manifest, pod: Manifest) -> None:
    metadata = pod["metadata"]
    container = Container(
        namespace=metadata["namespace"], pod=metadata["name"], name=staging.HELPER_CONTAINER
    )
    script = Path(measure.__file__).read_text(encoding="utf-8")
    measured = recovery.cluster.execute_json(container, "python3", "-c", script, staging.mount_path(staged))
    if problem := staging.size_problem(volume, measured):
        raise VolumeError(problem)
    if volume.claim not in MEMBER_CLAIMS:
        recovery.record_check(staging.describe_check(volume, measured))
