"""Admission policies that keep the status of generated Applications true, and their syncs moving.

No field of an Application can change these behaviors of Argo CD:

- After a failed comparison, it caches "no difference" for every object (`CompareAppState`). With server-side
  diff, it reuses that cache until the revision or the spec changes (`useDiffCache`), and reports Synced.
  Version 3.6.2 fixes that, but a policy cannot tell the versions apart.
- A sync either stops retrying for good, or never ends and so blocks the commit that would fix it.
- A sync waits for the objects that it applied before it retries those that the cluster rejected.
- Self-heal runs no hooks, even in an empty cluster.

Argo CD keeps the relevant state in the Application, so the API server can correct it on each write. The
mutating policies only replace manual steps: no release passes a region because one of them is missing.

The validating policy `reject-cached` keeps an Application Unknown until a comparison has bypassed the cache.
`confirmations` keeps a confirmed deletion from also approving the deletions of the next sync.

Without them, as on Kubernetes 1.35 or older:

- A rollout repeats a failed comparison only for a region that a later region waits for. Any other Application
  stays Unknown until the next commit or refresh.
- A failed sync is retried ten times over eight minutes, and a fix waits for those retries.
- A fix for an unhealthy release takes about a minute to arrive.
- After a failed sync, a fix that changes no live object, such as a corrected hook, starts no sync.
- A sync can wait forever for pods that need a rejected object, such as a Certificate.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.resources.admission import match_writes, mutating_policy, validating_policy
from charts_py.resources.argocd import overrides
from charts_py.resources.argocd.projects import API_VERSION, COMPONENT
from charts_py.resources.argocd.rollout import COMMIT_LENGTH

_UPDATES: Final = match_writes(API_VERSION, "applications", operations=("UPDATE",))

_GENERATED: Final = {
    "generated": f"object.metadata.?labels[?'{labels.PART}'].hasValue()",
    # Argo CD compares an Application that another one syncs with the result of a dry run.
    "not-a-dry-run": "!request.dryRun",
}

_STARTS_AUTOMATED_SYNC: Final = {
    "starts-sync": "has(object.operation) && !has(oldObject.operation)",
    "automated": "object.?operation.?initiatedBy.?automated.orValue(false) == true",
}

_STATE: Final = "object.status.operationState"
_PHASE: Final = "object.?status.?operationState.?phase.orValue('')"
_SYNC: Final = f"{_STATE}.operation.sync"

_IS_AUTOMATED: Final = (
    "object.?status.?operationState.?operation.?initiatedBy.?automated.orValue(false) "
    f"&& !{_STATE}.operation.?retry.?refresh.orValue(false)"
)
"""Whether Argo CD started the last sync by itself, and that sync stays on one revision."""

_HAS_NEWER_SOURCE: Final = (
    f"object.spec.source != {_SYNC}.source && object.status.sync.comparedTo.source != {_SYNC}.source"
)
_HAS_NEWER_COMMIT: Final = (
    f"object.status.sync.revision != {_SYNC}.revision "
    # While Git is unreachable, the status has the name of the branch.
    f"&& object.status.sync.revision.matches('^[0-9a-f]{{{COMMIT_LENGTH}}}$') "
    # Argo CD starts a sync before it writes the comparison, so the status can briefly be the older one.
    f"&& timestamp(object.status.reconciledAt) > timestamp({_STATE}.startedAt)"
)
_IS_SUPERSEDED: Final = f"({_HAS_NEWER_SOURCE}) || ({_HAS_NEWER_COMMIT})"

_RETRIES_NEWEST: Final = "object.?status.?operationState.?operation.?retry.?refresh.orValue(false)"
_IS_PARTIAL: Final = f"has({_SYNC}.resources)"
_ATTEMPTED: Final = f"{_STATE}.?syncResult.?revision.orValue('')"
_DELAYS_OVERRIDE: Final = (
    f"{_RETRIES_NEWEST} && object.metadata.labels['{labels.PART}'] != '{names.ADD_ONS}' "
    # While Git is unreachable, an attempt has no commit, and keeps its backoff.
    f"&& size({_ATTEMPTED}) == {COMMIT_LENGTH} "
    f"&& ({_IS_PARTIAL} || {_ATTEMPTED} != object.status.sync.revision) "
    f"&& object.status.?resources.orValue([]).exists(each, each.?syncWave.orValue(0) == {overrides.WAVE} "
    "&& each.kind == 'Application' && each.?status.orValue('') == 'OutOfSync')"
)
"""Whether the last comparison has found an override that the running attempt will not apply."""

_INTERRUPTIBLE_WAITS: Final = "^(waiting for (healthy state|deletion) of|Sync operation blocked)"
"""A sync that waits for a hook or for a confirmation is not listed. Termination would kill a database
migration, or replace the deletions that an administrator is about to confirm.
"""

_RETRY_SAME_REVISION: Final = (
    "op: 'add', path: '/operation/retry/limit', value: -1",
    "op: 'add', path: '/operation/retry/refresh', value: false",
)


def reject_cached_comparisons(namespace: str) -> list[Manifest]:
    """Return a policy that keeps an Application Unknown until a comparison has bypassed the cache.

    It works on every Kubernetes version. Where `mutating_policies` are installed, it has nothing to reject.
    """
    old, new = "oldObject.status.sync", "object.status.sync"
    refresh = f"metadata.?annotations[?'{labels.REFRESH}'].hasValue()"
    # Up to 3.5, Argo CD removes the annotation in the write that reports the refresh. Version 3.6 removes it
    # afterwards, so the comparison must not have started before the request. Both times have whole seconds.
    follows_request = (
        "has(object.status.reconciledAt) && oldObject.metadata.?managedFields.orValue([]).exists(entry, "
        f"entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?'f:{labels.REFRESH}'].hasValue() "
        "&& timestamp(entry.time) <= timestamp(object.status.reconciledAt))"
    )
    bypassed_cache = (
        f"{old}.?revision != {new}.?revision || {old}.?comparedTo != {new}.?comparedTo "
        f"|| (oldObject.{refresh} && (!object.{refresh} || ({follows_request})))"
    )
    return validating_policy(
        f"{names.PRODUCT}-reject-cached-{namespace}",
        component=COMPONENT,
        requests=_UPDATES,
        conditions={
            **_GENERATED,
            "was-unknown": "oldObject.?status.?sync.?status.orValue('') == 'Unknown'",
            "is-known": "object.?status.?sync.?status.orValue('Unknown') != 'Unknown'",
            # Without live objects, Argo CD caches nothing that a later comparison could match. If it
            # rewords this exception, the Application waits for a refresh, which is safe.
            "cached-a-failure": (
                "oldObject.?status.?conditions.orValue([]).exists(each, each.type == 'ComparisonError' "
                "&& !each.message.startsWith('Failed to load live state'))"
            ),
        },
        validations=[
            {
                "expression": bypassed_cache,
                "message": "this sync status comes from the cache of a failed comparison. Refresh the "
                "Application",
            }
        ],
        namespaces=(namespace,),
    )


def mutating_policies(namespace: str) -> list[Manifest]:
    """Return the policies with which a region recovers from a failure without a manual step."""
    return [
        *_repeat_failed_comparisons(namespace),
        *_retry_without_limit(namespace),
        *_retry_all_objects(namespace),
        *_retry_rejected_objects(namespace),
        *_reinstall_with_hooks(namespace),
        *_end_superseded_syncs(namespace),
        *_finish_ended_syncs(namespace),
    ]


def _repeat_failed_comparisons(namespace: str) -> list[Manifest]:
    """Make the comparison after a failed one bypass the cache.

    Argo CD uses the cache only if `comparedTo` equals the spec. For an Application with one source, nothing
    else reads `comparedTo.sources`, and the next successful comparison removes the field.
    """
    conditions = {
        "failed": "object.?status.?sync.?status.orValue('') == 'Unknown'",
        "has-one-source": "has(object.spec.source) && object.?status.?sync.?comparedTo.hasValue()",
    }
    patch = "op: 'add', path: '/status/sync/comparedTo/sources', value: [{'repoURL': 'comparison-failed'}]"
    return _policy("compare-again", namespace, conditions, [patch])


def _retry_without_limit(namespace: str) -> list[Manifest]:
    """Retry an automated sync until it succeeds or `_end_superseded_syncs` ends it.

    The Applications cannot have this retry policy themselves, because it would block every later commit
    where these policies are missing.
    """
    return _policy("keep-retrying", namespace, _STARTS_AUTOMATED_SYNC, _RETRY_SAME_REVISION)


def _retry_all_objects(namespace: str) -> list[Manifest]:
    """Turn a failed self-heal into a complete sync.

    Self-heal covers only the objects that had drifted when it started. Its retries would never recreate
    their Namespace, or revert any later drift.
    """
    conditions = {
        "automated": _IS_AUTOMATED,
        "awaits-retry": f"{_PHASE} == 'Running' && has({_STATE}.finishedAt)",
        "partial": "object.?status.?operationState.?operation.?sync.?resources.hasValue()",
    }
    patch = "op: 'remove', path: '/status/operationState/operation/sync/resources'"
    return _policy("retry-all-objects", namespace, conditions, [patch])


def _retry_rejected_objects(namespace: str) -> list[Manifest]:
    """Stop waiting for a wave in which the cluster rejected an object, so that the sync fails and retries.

    The other objects may need the rejected one. If cert-manager's webhook is not running yet, a StatefulSet
    would wait forever for the Secret of its Certificate. The rejected object still holds back later waves.
    """
    results = "object.?status.?operationState.?syncResult.?resources.orValue([])"
    message = "object.?status.?operationState.?message.orValue('')"
    conditions = {
        "automated": _IS_AUTOMATED,
        # The message is different while a hook runs or a deletion awaits its confirmation.
        "waiting": f"{_PHASE} == 'Running' && {message}.startsWith('waiting for healthy state of')",
        "rejected": f"{results}.exists(result, result.?status.orValue('') == 'SyncFailed')",
    }
    # Argo CD also uses `hookPhase` for the progress of ordinary objects.
    path = "'/status/operationState/syncResult/resources/' + string(index) + '/hookPhase'"
    patches = (
        f"{results}.transformList(index, result, result.?hookPhase.orValue('') == 'Running', "
        f"JSONPatch{{op: 'replace', path: {path}, value: 'Succeeded'}})"
    )
    return _policy("retry-rejected", namespace, conditions, patches)


def _reinstall_with_hooks(namespace: str) -> list[Manifest]:
    """Turn the self-heal of an add-on that has lost its cluster or its namespace into a complete sync.

    Only a complete sync runs hooks, and the Prometheus Operator does not start without the Secret that a hook
    creates. ServiceAccounts rarely drift, so a self-heal that includes one indicates such a loss.
    """
    resources = "object.?operation.?sync.?resources.orValue([])"
    conditions = {
        "add-on": f"object.metadata.?labels[?'{labels.PART}'].orValue('') == '{names.ADD_ONS}'",
        **_STARTS_AUTOMATED_SYNC,
        "reinstalls": f"{resources}.exists(resource, resource.kind == 'ServiceAccount')",
    }
    patch = "op: 'remove', path: '/operation/sync/resources'"
    return _policy("reinstall-with-hooks", namespace, conditions, [patch])


def _end_superseded_syncs(namespace: str) -> list[Manifest]:
    """Terminate a waiting sync when there is a newer commit, as `argocd app terminate-op` does.

    A rollout's sync that `_retry_without_limit` has not changed, such as a manual one, follows the branch.
    If it delays an override, only its attempt ends, and it retries immediately with the newest commit.
    Termination could hit an attempt that has just fetched that commit, which Argo CD would never repeat.
    """
    is_waiting = (
        f"has({_STATE}.finishedAt) || {_STATE}.?message.orValue('').matches('{_INTERRUPTIBLE_WAITS}')"
    )
    # Argo CD also runs the finalizers of a deleted Application only after its sync has ended.
    is_superseded = f"has(object.metadata.deletionTimestamp) || {_IS_SUPERSEDED}"
    conditions = {
        "waiting": f"{_PHASE} == 'Running' && ({is_waiting})",
        "superseded": f"({_IS_AUTOMATED} && ({is_superseded})) || ({_DELAYS_OVERRIDE})",
    }

    terminate = "JSONPatch{op: 'replace', path: '/status/operationState/phase', value: 'Terminating'}"
    # Argo CD retries a running sync that has `finishedAt`, and counts the backoff from that time.
    retry = "JSONPatch{op: 'add', path: '/status/operationState/finishedAt', value: '2000-01-01T00:00:00Z'}"
    widen = "JSONPatch{op: 'remove', path: '/status/operationState/operation/sync/resources'}"
    patches = f"!{_RETRIES_NEWEST} ? [{terminate}] : {_IS_PARTIAL} ? [{retry}, {widen}] : [{retry}]"
    return _policy("end-superseded", namespace, conditions, patches)


def _finish_ended_syncs(namespace: str) -> list[Manifest]:
    """Sync the newer commit even if the terminated sync has already applied all of its objects.

    Otherwise its hooks would never run, and later regions would wait for a manual sync.
    The sync does not prune, because a Synced Application has nothing to prune.
    """
    conditions = {
        "automated": _IS_AUTOMATED,
        "unfinished": f"{_PHASE} in ['Failed', 'Error'] && !has(object.operation)",
        "synced": "object.?status.?sync.?status.orValue('') == 'Synced'",
        "compared": (
            "object.status.sync.comparedTo.source.targetRevision == object.spec.source.targetRevision"
        ),
        "superseded": _IS_SUPERSEDED,
        "may-sync": (
            "has(object.spec.syncPolicy.automated) "
            "&& object.spec.syncPolicy.automated.?enabled.orValue(true) "
            "&& !has(object.metadata.deletionTimestamp)"
        ),
    }
    patches = (
        "op: 'add', path: '/operation', "
        "value: {'initiatedBy': {'automated': true}, 'sync': {'prune': false}}",
        "op: 'copy', from: '/spec/source', path: '/operation/sync/source'",
        "op: 'copy', from: '/status/sync/revision', path: '/operation/sync/revision'",
        "op: 'copy', from: '/spec/syncPolicy/syncOptions', path: '/operation/sync/syncOptions'",
        "op: 'copy', from: '/spec/syncPolicy/retry', path: '/operation/retry'",
        *_RETRY_SAME_REVISION,
    )
    return _policy("finish-ended", namespace, conditions, patches)


def _policy(
    purpose: str, namespace: str, conditions: Mapping[str, str], patches: Sequence[str] | str
) -> list[Manifest]:
    return mutating_policy(
        f"{names.PRODUCT}-{purpose}-{namespace}",
        component=COMPONENT,
        requests=_UPDATES,
        conditions={**_GENERATED, **conditions},
        patches=patches,
        namespace_name=namespace,
        # An unexpected status must not stop Argo CD from writing it.
        failure_policy="Ignore",
    )
