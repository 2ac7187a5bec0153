"""Choose the backup and the scope of a new restore, and get the user's consent.

This happens before the command becomes the owner, so a mistake or a refusal disturbs no running restore.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Sequence
from dataclasses import replace

from charts_py import contexts
from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.resources.prerequisites.externals import externals, user_provided_secrets
from charts_py.resources.prerequisites.prerequisites import api_path
from charts_py.restore import admission, backup_files, backups, coverage, database, download, region
from charts_py.restore.cluster import Cluster
from charts_py.restore.confirmation import confirm
from charts_py.restore.decisions import (
    consequences,
    history,
    lifecycle,
    offers,
    scope,
    selection,
    survivors,
)
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import by_name
from charts_py.restore.decisions.progress import Progress, Request
from charts_py.restore.decisions.selection import Backup
from charts_py.synth.streams import print_diagnostic


def plan_and_confirm(
    cluster: Cluster, request: Request, incident: str, operations: Sequence[Progress]
) -> Progress:
    """Return the progress of the new restore. `operations` are those in the ledger."""
    available = backups.open_locations(cluster, request)
    candidates = backups.list_backups(cluster, [name for name in available if available[name]])
    lease = region.read_lease(cluster)
    live_id = region.lease_id(lease)
    print_diagnostic("\n".join(selection.format_backups(candidates, live_id)))

    record = cluster.find("configmaps", names.ETCD_CLUSTER_RECORD, names.SYSTEM_NAMESPACE)
    is_accepted = record is not None and not text(record, "data", "formerVolumes")
    backup = selection.choose(
        request, candidates, live_id, has_all_buckets=all(available.values()), is_accepted=is_accepted
    )
    selection.check_key_consent(request, candidates, live_id, lease is not None)

    situation = _observe(cluster, request, backup)
    storage = history.including(operations, situation.storage)
    parts, known = scope.requested_parts(situation), [each.id for each in operations]
    found = survivors.find(
        situation.backup, backup.started_at, storage, parts, record, backup.name, operations=known
    )
    situation = replace(situation, attached=offers.attached(situation, found))
    # The user also needs these lines if the backup has nothing to restore, or if a check fails.
    for line in offers.describe(situation, found):
        print_diagnostic(contexts.in_advice(line, cluster.context))

    progress = _new_progress(request, backup, scope.decide(situation), lease)
    progress.incident = incident
    offers.record(progress, situation, found)
    notes, is_retry = [], False
    for previous in operations:
        if previous.overlaps(progress.reserved):
            start = lifecycle.how_to_start(request, previous, incident, storage)
            notes += consequences.for_previous(previous, start)
            is_retry = is_retry or start == "replace"

    lifecycle.check_capacity(progress, operations)
    admission.require(cluster, progress.all_targets, progress.claims)
    download.check(cluster, progress, situation.backup, [each.name for each in found])
    if not request.parts:
        _check_dependencies(cluster, request, progress)
    if request.loss is not None:
        database.select(cluster, request.target, progress, candidates)

    title = f"This restores backup {backup.name} into {request.target.path} (context {cluster.context})."
    lines = [title, *notes, *consequences.of_restore(request, progress, storage, is_retry=is_retry)]
    lines += consequences.of_reused_directories(progress, storage, situation.storage_classes)
    lines += coverage.missing_volume_lines(cluster, situation, progress)
    lines = [contexts.in_advice(line, cluster.context) for line in lines]
    confirm(lines, request.target.name, is_confirmed=request.confirmed)
    return progress


def _observe(cluster: Cluster, request: Request, backup: Backup) -> scope.Situation:
    contents = backup_files.read_contents(cluster, backup.name)
    scheduled = coverage.scheduled_namespaces(cluster, request.target)
    namespaces = scope.candidate_namespaces(request, contents, scheduled)
    return scope.Situation(
        request=request,
        backup=contents,
        scheduled=scheduled,
        namespaces=by_name(cluster.items("namespaces")),
        storage=cluster.storage(namespaces),
        storage_classes=cluster.storage_classes(),
        workloads=cluster.workloads(namespaces),
        secrets=by_name(cluster.items_in("secrets", namespaces)),
    )


def _new_progress(request: Request, backup: Backup, chosen: scope.Scope, lease: Manifest | None) -> Progress:
    progress = Progress(
        id=secrets.token_hex(4),
        source=request.source.path,
        loss=request.loss,
        parts=list(request.parts),
        keep_volumes=request.keep_volumes,
        started_at=time.time(),
        backup=backup.name,
        location=backup.location,
        recovery_point=backup.started_at,
        epoch=max(backup.epoch, region.lease_epoch(lease)),
        snapshot_id=backup.data_id,
        data_id=backup.data_id,
        **vars(chosen),
    )
    if request.is_into_other_region:
        # The source region may return, and two running etcd clusters must not share an ID.
        progress.data_id = region.lease_id(lease)
        progress.not_restored.append("Secrets, volumes and PostgreSQL: --into restores only the etcd keys")
    if request.loss is not None and request.target.redis is not None:
        progress.not_restored.append("Redis: it has no backup")
    store = f"{names.NAMESPACE}/{names.DWCP_DATA}-{names.DWCP_STORE}-0"
    if any(each.claim == store for each in progress.downloads):
        progress.not_restored.append("older recovery points: a backup has only the latest of each VM")
    return progress


def _check_dependencies(cluster: Cluster, request: Request, progress: Progress) -> None:
    """Check the issuers and Secrets without which the region's pods cannot start."""
    required = [each for each in externals(request.target) if each.kind in ("Issuer", "ClusterIssuer")]
    for secret in user_provided_secrets(request.target):
        is_pull_secret = secret.content is not None and ".dockerconfigjson" in secret.content.keys
        if is_pull_secret and f"{secret.namespace}/{secret.name}" not in progress.secrets:
            required.append(secret)

    missing = [str(each.identity) for each in required if cluster.get(api_path(each)) is None]
    if missing:
        raise RestoreError(
            f"context {cluster.context} lacks {', '.join(missing)}, which the restore does not provide. "
            "Create each object, and run the command again"
        )
