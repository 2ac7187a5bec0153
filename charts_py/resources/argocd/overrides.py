"""Run one commit of a layer in one region, regardless of the order and the soak.

`synth/overrides.py` validates that commit. See this package's `README.md`.

An Application runs one sync at a time, so the syncs of the bad commit must end before an override applies:

- If the rollout waits for a region, or is in its backoff, `end-superseded` terminates its sync, and Argo CD
  starts one for the override's commit. If a user started the sync, the policy starts its next attempt.
  Without the mutating policies, the health check fails a wait that is 30 seconds old, and the backoff lasts
  at most 20 seconds. Argo CD runs the health check at each poll, and when a region's status changes.
- If the rollout retries a self-heal that omits the region, the policy does the same, with all regions.
  Without the mutating policies, the user must terminate the rollout's sync.
- If the region's own sync waits for an unhealthy object or retries, the policy terminates it. Without the
  mutating policies, the user must do so.
- If the region's sync waits for a hook or a confirmation, or was started manually, the user must always
  terminate it.

Without a rollout, the first two cases apply to the parent that orders dependent charts. With `per-cluster`,
its backoff lasts up to a minute. An override bypasses neither a sync window nor disabled auto-sync.

In `argocd/`, an Application's annotation `novacron.io/override` has the commit, `novacron.io/regular-wave`
has its sync wave without the override, and `novacron.io/held-by` lists the regions that hold it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import value_at
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.deletion_protection import with_annotation
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.delivery import ArgoCd, LayerSettings
from charts_py.resources.argocd import handover, patches
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.argocd.rollout import region_waves

WAVE: Final = -1
"""The sync wave of an overridden Application. It precedes every region and every chart."""


def held_regions(argocd: ArgoCd, layer: str, regions: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """Return each region that gets no new commits, with the overridden regions of earlier waves.

    `regions` are those that have the layer, in the order of the fleet file.
    """
    overrides = argocd.layers.get(layer, LayerSettings()).overrides
    if argocd.mode != "hub" or not overrides:
        return {}

    waves = region_waves(argocd, regions, {})
    overridden = [region for region in regions if region in overrides]
    held = {}
    for region in regions:
        earlier = tuple(other for other in overridden if waves[other] < waves[region])
        if earlier and region not in overrides:
            held[region] = earlier
    return held


def held_copy(application: Manifest, holding_regions: Sequence[str]) -> Manifest:
    """Return a copy that the rollout neither applies nor prunes, and that does not affect its status."""
    return handover.skipped_copy(with_annotation(application, labels.HELD_BY, ",".join(holding_regions)))


def with_override(application: Manifest, layer: RegionLayer) -> Manifest:
    """Return an Application or its template, pinned to the layer's override if there is one."""
    if layer.override is None:
        return application

    pin = {
        "metadata": {"annotations": {labels.OVERRIDE: layer.override, labels.AWAITED: "false"}},
        "spec": {"source": {"targetRevision": layer.override}},
    }
    result = patches.merged(application, pin)
    if layer.pinned.application is not None:
        result = patches.merged(result, _content_settings(layer.pinned.application))

    annotations = result["metadata"]["annotations"]
    # The order policy admits an Application that lists no waves.
    annotations.pop(labels.WAVES, None)
    annotations.pop(labels.SOAK, None)
    # A refresh would renew the time of the last apply, which shows the age of the override.
    annotations.pop(labels.REFRESH, None)
    if labels.SYNC_WAVE in annotations:
        annotations[labels.REGULAR_WAVE] = annotations[labels.SYNC_WAVE]
        annotations[labels.SYNC_WAVE] = str(WAVE)
    return result


def _content_settings(application: ArgoApplication) -> dict[str, Any]:
    """Return a patch with the fields of an Application that depend on the objects that it syncs."""
    policy: dict[str, Any] = {"syncOptions": application.sync_options}
    if value_at(application.manifest, "spec", "syncPolicy", "automated", "allowEmpty"):
        policy["automated"] = {"allowEmpty": True}

    patch: dict[str, Any] = {"spec": {"syncPolicy": policy}}
    if ignored := value_at(application.manifest, "spec", "ignoreDifferences"):
        patch["spec"]["ignoreDifferences"] = ignored
    if excluded := value_at(application.manifest, "spec", "source", "directory", "exclude"):
        patch["spec"]["source"] = {"directory": {"exclude": excluded}}
    if value_at(application.manifest, "metadata", "annotations", labels.HAS_HOOKS):
        patch["metadata"] = {"annotations": {labels.HAS_HOOKS: "true"}}
    return patch
