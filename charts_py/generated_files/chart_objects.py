"""Render the Helm chart of an add-on's Application."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from charts_py.contract.accessors import identify
from charts_py.contract.argocd import objects as argo
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.fleet.normalize import apply_default_namespace, cluster_scoped_kinds
from charts_py.renderers.objects import Rendering
from charts_py.renderers.repository import Repository
from charts_py.renderers.source import Request
from charts_py.validation.schemas.served_apis import ADD_ON_PROJECTS, kind_apis


class RenderedChart(NamedTuple):
    objects: dict[ObjectId, Manifest]
    """The objects that Argo CD syncs, in their namespaces."""
    rendering: Rendering
    definitions: Sequence[Manifest] = ()
    """Unlike `objects`, this also has the definitions that a later one replaces."""


def chart_request(
    source: Mapping[str, Any], application: str, namespace: str, kubernetes: str, apis: Collection[str] = ()
) -> Request:
    """Describe a cluster that serves `apis`, and the APIs of all built-in add-ons."""
    return Request(
        settings=source,
        application=application,
        namespace=namespace,
        kube_version=f"{kubernetes}.0",
        api_versions=sorted({*kind_apis(kubernetes, ADD_ON_PROJECTS), *apis}),
    )


def render_chart(repository: Repository, request: Request) -> RenderedChart:
    rendering = repository.render(request)
    manifests = [each.manifest for each in rendering.objects]
    cluster_scoped = cluster_scoped_kinds(manifests)
    placed = [
        apply_default_namespace(each, request.namespace, cluster_scoped)
        for each in manifests
        if identify(each)
    ]
    definitions = [manifest for manifest in placed if not argo.is_skipped(manifest)]
    return RenderedChart({ObjectId.of(each): each for each in definitions}, rendering, definitions)
