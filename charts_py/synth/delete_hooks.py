"""Keep delete hooks from running beside live workloads.

Argo CD runs them whenever their Application is deleted, even if its objects stay. The generated Applications
are deleted only in that way: a rename replaces them, and a removed region keeps running.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping
from charts_py.contract.argocd import objects as argo
from charts_py.contract.deletion_protection import with_annotation
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.resources.argocd import add_ons
from charts_py.resources.argocd.deployed import DeployedApplication
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.synth.generated_version import Version
from charts_py.synth.removals import listed

_HELM_DELETE_HOOKS: Final = frozenset(["pre-delete", "post-delete"])


def is_helm_delete_hook(manifest: Manifest) -> bool:
    """Return whether the object is only a delete hook of Helm, without Argo CD's own hook annotation."""
    hooks = argo.annotation_values(manifest, labels.HELM_HOOK) - {""}
    return bool(hooks) and hooks <= _HELM_DELETE_HOOKS and not argo.annotation_values(manifest, labels.HOOK)


def without_helm_delete_types(manifest: Manifest) -> Manifest:
    hooks = argo.annotation_values(manifest, labels.HELM_HOOK)
    if hooks.isdisjoint(_HELM_DELETE_HOOKS):
        return manifest
    return with_annotation(manifest, labels.HELM_HOOK, ",".join(sorted(hooks - _HELM_DELETE_HOOKS)))


def refuse_delete_hooks(layers: Sequence[RegionLayer], committed: Version) -> None:
    """Raise UserError if an Application with a delete hook is replaced in a cluster that stays in use."""
    hooks = [*_hooks_of_replaced_layers(layers, committed), *_hooks_of_replaced_add_ons(layers, committed)]
    if hooks:
        raise UserError(
            "this change replaces Applications that have delete hooks, so Argo CD would run the hooks beside "
            f"the live workloads:\n  {listed(hooks)}\n"
            "Undo the change, remove the hooks, run novacron synth, and merge. Repeat the change after every "
            "region has synced. You can restore the hooks in that commit."
        )


class _ClustersInUse:
    """The clusters to which the fleet still deploys after the change."""

    def __init__(self, layers: Sequence[RegionLayer]) -> None:
        self._clusters = {(layer.instance, layer.destination) for layer in layers}
        # A region's own Argo CD is known by the region's name, which a rename moves to `cluster`.
        self._renamed_instances = {f"{layer.region.environment}/{layer.region.cluster}" for layer in layers}

    def has_cluster_of(self, application: DeployedApplication) -> bool:
        return application.cluster in self._clusters or application.instance in self._renamed_instances


def _hooks_of_replaced_layers(layers: Sequence[RegionLayer], committed: Version) -> list[str]:
    replaced = _replaced_directories(layers, committed)
    if not replaced:
        return []

    paths = sorted(path for path in committed.paths if committed.deployed.directory_of(path) in replaced)
    return [name for name, manifest in committed.objects(paths) if argo.is_delete_hook(manifest)]


def _replaced_directories(layers: Sequence[RegionLayer], committed: Version) -> set[str]:
    """Return the directories that move to another Argo CD, or vanish from a cluster that stays in use."""
    in_use = _ClustersInUse(layers)
    instances = {layer.directory: layer.instance for layer in layers}

    replaced = set()
    for directory, application in committed.deployed.applications.items():
        is_needed = directory in instances or in_use.has_cluster_of(application)
        if is_needed and instances.get(directory) != application.instance:
            replaced.add(directory)
    return replaced


def _hooks_of_replaced_add_ons(layers: Sequence[RegionLayer], committed: Version) -> Iterator[str]:
    in_use = _ClustersInUse(layers)
    regions = {(layer.instance, layer.region.environment, layer.region.name) for layer in layers}

    for application in filter(in_use.has_cluster_of, committed.deployed.add_ons.values()):
        manifest = application.definition.manifest if application.definition else None
        old_labels = mapping(manifest, "metadata", "labels")
        old_region = (application.instance, old_labels.get(labels.ENVIRONMENT), old_labels.get(labels.REGION))
        if old_region not in regions:
            for hook in add_ons.delete_hooks(manifest):
                yield f"{ObjectId.of(hook)} in {application.name}"
