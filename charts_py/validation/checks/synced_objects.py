"""Report the objects of a region that its generated Applications cannot sync safely."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from charts_py.contract import labels
from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.deletion_protection import holds_data
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.validation.checks.rule import Rule, RuleSeverity

HOOK_HOLDS_DATA: Final = "argo-hook-holds-data"
NAMESPACE_NOT_DECLARED: Final = "argo-namespace-not-declared"
APPLICATION_UNREAD: Final = "argo-application-not-read"
_UNREAD_RULE: Final = Rule(
    APPLICATION_UNREAD,
    RuleSeverity.DEFAULT_ERROR,
    "Each of your own Applications is in the cluster and namespace of Argo CD.",
)
RULES: Final = (
    Rule(
        HOOK_HOLDS_DATA,
        RuleSeverity.ERROR,
        "No object that holds data is a hook, or has the sync options Force and Replace.",
    ),
    Rule(
        NAMESPACE_NOT_DECLARED,
        RuleSeverity.ERROR,
        "A layer that declares its namespaces has no object in another namespace.",
    ),
    _UNREAD_RULE,
)

_RECREATED: Final = (
    "the object holds data, but Argo CD would delete it and create it again on every sync, without asking "
    "for confirmation."
)
_ARGOCD_KINDS: Final = frozenset(["Application", "ApplicationSet", "AppProject"])


def findings(region: Region, objects: Mapping[str, Sequence[Manifest]]) -> Iterator[Finding]:
    """Yield the findings for a region's objects, which are keyed by their file in the region's directory."""
    if not region.synced_by_argocd:
        return
    for manifests in objects.values():
        for manifest in manifests:
            if holds_data(manifest) and argo.is_recreated(None, manifest):
                message = f"{_RECREATED} {_remedy(manifest)}"
                yield Finding(
                    HOOK_HOLDS_DATA,
                    message,
                    cluster=region.path,
                    object=ObjectId.of(manifest),
                    field="metadata",
                )


def _remedy(manifest: Manifest) -> str:
    if not argo.is_hook(manifest):
        return (
            "Remove the sync options Force=true and Replace=true. If it already runs with them, remove them "
            "from the live object too, because Argo CD also reads them there."
        )
    identity = ObjectId.of(manifest)
    names = [name for name in (labels.HOOK, labels.HELM_HOOK) if argo.annotation_values(manifest, name)]
    patch = "{metadata: {annotations: {" + ", ".join(f"{name}: null" for name in names) + "}}}"
    return (
        "Remove its hook annotation. For an object of a Helm chart, add this entry to patches: "
        f"{identity.kind}/{identity.name}: {patch}"
    )


def placement_findings(layers: Sequence[RegionLayer], argocd: ArgoCd) -> Iterator[Finding]:
    """Yield the findings for the objects that the layers sync to the wrong namespace or cluster."""
    for layer in layers:
        for identity in layer.objects:
            if message := undeclared_message(layer, identity):
                yield Finding(
                    NAMESPACE_NOT_DECLARED,
                    message,
                    cluster=layer.region.path,
                    object=identity,
                    field="metadata",
                )
            if message := _unread_message(layer, identity, argocd):
                finding = Finding(
                    APPLICATION_UNREAD, message, cluster=layer.region.path, object=identity, field="metadata"
                )
                yield replace(finding, severity=_UNREAD_RULE.level(layer.region.checks))


def undeclared_message(layer: RegionLayer, identity: ObjectId) -> str:
    declared = layer.settings.namespaces
    namespace = identity.name if (identity.group, identity.kind) == ("", "Namespace") else identity.namespace
    if declared is None or not namespace or namespace in declared:
        return ""
    return (
        f"{layer.name} has not declared the namespace {namespace}. Correct the namespace, or add it to "
        f"argocd.layers.{layer.name}.namespaces."
    )


def _unread_message(layer: RegionLayer, identity: ObjectId, argocd: ArgoCd) -> str:
    """Return why Argo CD would not read one of its own kinds, or "" if it does."""
    if identity.group != "argoproj.io" or identity.kind not in _ARGOCD_KINDS:
        return ""
    otherwise = f"If an Argo CD does read it there, set checks.rules.{APPLICATION_UNREAD} to ignore."
    if argocd.mode == "hub" and layer.destination.value != IN_CLUSTER:
        return (
            f"the object would be created in the cluster {layer.destination.value}, but Argo CD reads it "
            "only in the hub. Render the chart with cdk8s.Helm, or move the object to a region with "
            f"`cluster: {IN_CLUSTER}`, which is the hub. {otherwise}"
        )
    if identity.namespace != argocd.namespace:
        return f"Argo CD reads this kind only in {argocd.namespace}. Move it to that namespace. {otherwise}"
    return ""
