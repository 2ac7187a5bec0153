"""Build the RolloutRecords of rollouts with an order, an approval or a freeze. No controller reads them.

A record has two jobs:

- Its CRD is installed after the admission policies, and Argo CD applies nothing while a kind is unknown. A
  hub whose policies would ignore the gates therefore does not sync the rollout. Only an override passes.
- If another environment waits, the record is the rollout's last wave. The order policy admits it as it would
  one more region, so it has a release only after that release has soaked and the regions have responded.

The CRD does not show that someone has deleted a policy since. `novacron status` reports that.

A record (`novacron.io/v1alpha1`) is named after its rollout, and its `spec.source.name` is the last proved
release. Its source is `record.jsonnet` in the rollout's directory. As in `applications.jsonnet`, the
variables `common` and `regions` hold JSON. Frozen add-ons have the manifest `_record.yaml` instead.
`novacron diff` reads the base commit's files, and reports a deleted program of another form as not evaluated.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.argocd import order, records
from charts_py.contract.argocd.objects import sync_wave
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.resources.argocd import overrides, rollout
from charts_py.resources.argocd.projects import COMPONENT
from charts_py.resources.objects import MAY_BE_MISSING, manifest

_SOURCE_FIELDS: Final = ("repoURL", "targetRevision", "name")
"""The same fields as in an Application, so that one policy reads both kinds."""


def definition() -> Manifest:
    source = {"type": "object", "properties": {field: {"type": "string"} for field in _SOURCE_FIELDS}}
    schema = {
        "description": "Written by a NovaCron rollout. spec.source.name is the last release that it proved.",
        "type": "object",
        "properties": {"spec": {"type": "object", "properties": {"source": source}}},
    }
    version = records.API_VERSION.partition("/")[2]
    spec = {
        "group": names.API_GROUP,
        "scope": "Namespaced",
        "names": {"kind": records.KIND, "plural": records.PLURAL},
        "versions": [
            {"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
        ],
    }
    return manifest(
        "apiextensions.k8s.io/v1", "CustomResourceDefinition", records.CRD, component=COMPONENT, spec=spec
    )


def plain_record(argocd: ArgoCd, name: str, wave: int, own_labels: Mapping[str, str]) -> Manifest:
    """Return a record that proves no release."""
    return manifest(
        records.API_VERSION,
        records.KIND,
        name,
        component=COMPONENT,
        namespace=argocd.namespace,
        labels=own_labels,
        annotations={labels.SYNC_WAVE: str(wave)},
        spec={"source": {"repoURL": argocd.repo_url}},
    )


def rollout_record(
    argocd: ArgoCd, name: str, applications: Sequence[Manifest], *, is_gated: bool, is_awaited: bool
) -> Manifest:
    """Return the record of the rollout that creates these Applications."""
    first_labels = mapping(applications[0], "metadata", "labels")
    keys = (labels.ENVIRONMENT, labels.PART, labels.CHART)
    own_labels = {key: first_labels[key] for key in keys if key in first_labels}
    by_region = {text(each, "metadata", "labels", labels.REGION): each for each in applications}
    remaining = {region: each for region, each in by_region.items() if region not in argocd.lost_regions}
    has_override = any(labels.OVERRIDE in each["metadata"]["annotations"] for each in remaining.values())

    # Sharing the first wave costs the rollout no time.
    record = plain_record(argocd, name, min(map(sync_wave, applications)), own_labels)
    metadata = record["metadata"]
    if has_override or not is_gated:
        # Without the CRD, the sync then fails only in the record's wave. An override shares that wave.
        metadata["annotations"] |= MAY_BE_MISSING
    if has_override:
        metadata["annotations"][labels.SYNC_WAVE] = str(overrides.WAVE)
    elif is_awaited and remaining:
        metadata["labels"][labels.ORDER_SHARD] = first_labels[labels.ORDER_SHARD]
        metadata["annotations"] |= _last_wave_annotations(argocd, by_region, list(remaining))
        record["spec"]["source"]["name"] = rollout.release_reference(own_labels[labels.ENVIRONMENT])
    return record


def _last_wave_annotations(
    argocd: ArgoCd, by_region: Mapping[str, Manifest], remaining: Sequence[str]
) -> dict[str, Any]:
    if argocd.region_by_region:
        annotations = order.to_annotations(rollout.group_regions(argocd, remaining), argocd.soak_seconds)
    else:
        annotations = order.to_annotations([remaining], 0)
    if labels.SOAK in annotations:
        annotations[labels.REFRESH] = "normal"  # Makes the policy wait for the regions' responses.

    last = max(sync_wave(by_region[region]) for region in remaining)
    # A wave after that of a lost region would never start.
    is_shared = any(sync_wave(each) == last for region, each in by_region.items() if region not in remaining)
    return annotations | {labels.SYNC_WAVE: str(last if is_shared else last + 1)}
