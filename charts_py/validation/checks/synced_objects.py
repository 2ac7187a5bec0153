"""Report the objects of a region that its generated Applications cannot sync safely."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from charts_py.contract import labels
from charts_py.contract.argocd import objects as argo
from charts_py.contract.data_holders import holds_data
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.validation.finding import Finding

HOOK_HOLDS_DATA: Final = "argo-hook-holds-data"
DOCS: Final = {
    HOOK_HOLDS_DATA: "No object that holds data is a hook, because Argo CD deletes hooks without asking.",
}


def findings(region: Region, objects: Mapping[str, Sequence[Manifest]]) -> Iterator[Finding]:
    """Yield the findings for a region's objects, which are keyed by their file in the region's directory."""
    if not region.synced_by_argocd:
        return
    for manifests in objects.values():
        for manifest in manifests:
            if argo.is_hook(manifest) and holds_data(manifest):
                yield _hook_finding(region, manifest)


def _hook_finding(region: Region, manifest: Manifest) -> Finding:
    identity = ObjectId.of(manifest)
    names = [name for name in (labels.HOOK, labels.HELM_HOOK) if argo.annotation_values(manifest, name)]
    removal = ", ".join(f"{name}: null" for name in names)
    patch = "{metadata: {annotations: {" + removal + "}}}"
    message = (
        "the object holds data and is a hook, so Argo CD would delete it and create it again on every sync, "
        "without asking for confirmation. Remove the hook annotation. For an object of a Helm chart, add "
        f"this entry to patches: {identity.kind}/{identity.name}: {patch}"
    )
    return Finding(HOOK_HOLDS_DATA, region.path, identity, "metadata.annotations", message)
