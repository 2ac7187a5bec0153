"""Let a PreSync hook, such as a Helm chart's `pre-install` Job, use a team's credentials. No I/O.

Argo CD runs such a hook before it applies the ExternalSecret, so the sync would never finish. The hook moves
to the Sync phase instead, between the credentials and the other objects. The credentials cannot become hooks,
because Argo CD would recreate them in every sync, and never prune them.

The hooks that run after it move too.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from charts_py.causes.attribution import PlacedObject
from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.argocd import objects as argo
from charts_py.contract.deletion_protection import with_annotation
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.argocd.layers import application_layer
from charts_py.resources.credentials import accounts
from charts_py.resources.network.clients import is_policy_of
from charts_py.validation.checks.pods import pod_template
from charts_py.validation.checks.rules.config import references


def with_credentials_before_hooks(region: Region, objects: Sequence[PlacedObject]) -> list[PlacedObject]:
    result = list(objects)
    if not region.synced_by_argocd or not any(_is_credential(each.manifest) for each in objects):
        return result

    by_application = group_by(
        range(len(objects)), lambda at: application_layer(region, objects[at].directory)
    )
    for positions in by_application.values():
        for position, manifest in _reordered({at: objects[at].manifest for at in positions}).items():
            result[position] = objects[position]._replace(manifest=manifest)
    return result


def _reordered(manifests: Mapping[int, Manifest]) -> dict[int, Manifest]:
    """Return the objects of one Application that must change, by position."""
    credentials = {at: each for at, each in manifests.items() if _is_credential(each)}
    secrets = {ObjectId.of(each) for each in credentials.values() if each["kind"] == "ExternalSecret"}
    hooks = {at: each for at, each in manifests.items() if "PreSync" in argo.sync_phases(each)}
    waiting = [hook for hook in hooks.values() if _reads_any(hook, secrets)]
    if not waiting:
        return {}

    # The hooks keep their order, so each one after the first waiting hook moves too.
    first_wave = min(map(argo.sync_wave, waiting))
    moved = {at: hook for at, hook in hooks.items() if argo.sync_wave(hook) >= first_wave}
    synced = [each for each in manifests.values() if "Sync" in argo.sync_phases(each)]
    next_wave = min(map(argo.sync_wave, synced), default=0)
    shift = min(0, next_wave - 1 - max(map(argo.sync_wave, moved.values())))

    changed = {}
    for at, manifest in manifests.items():
        identity = ObjectId.of(manifest)
        if at in moved:
            phases = dict.fromkeys(each.replace("PreSync", "Sync") for each in argo.sync_phases(manifest))
            in_sync_phase = with_annotation(manifest, labels.HOOK, ",".join(phases))
            changed[at] = _in_wave(in_sync_phase, argo.sync_wave(manifest) + shift)
        elif at in credentials or any(is_policy_of(identity, ObjectId.of(hook)) for hook in waiting):
            changed[at] = _in_wave(manifest, first_wave + shift - 1)
    return changed


def _is_credential(manifest: Manifest) -> bool:
    return text(manifest, "metadata", "labels", "app.kubernetes.io/component") == accounts.COMPONENT


def _reads_any(hook: Manifest, secrets: Collection[ObjectId]) -> bool:
    identity = ObjectId.of(hook)
    pod = pod_template(identity, hook)
    used = {each.name for each in references(pod) if each.kind == "Secret"} if pod else set()
    return any(secret.namespace == identity.namespace and secret.name in used for secret in secrets)


def _in_wave(manifest: Manifest, wave: int) -> Manifest:
    return with_annotation(manifest, labels.SYNC_WAVE, str(wave))
