"""Render the charts of the user's add-ons, to learn their kinds, namespaces, volumes and CRDs.

Argo CD installs the charts from their repositories, so none of their objects is written.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.argocd import objects as argo
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.fleet import rendering
from charts_py.fleet.check import FleetSource
from charts_py.fleet.problem import FleetError
from charts_py.fleet.shared_clusters import attach_neighbors
from charts_py.inputs.git import find_git_root
from charts_py.resources.argocd.add_ons import HelmRelease, chart_source, helm_release, installed_add_ons
from charts_py.resources.backup import team_namespaces
from charts_py.resources.prerequisites.region_add_ons import region_add_ons
from charts_py.synth.add_on_checks import add_on_problem
lazy from charts_py.generated_files.chart_objects import chart_request, render_chart
lazy from charts_py.renderers.errors import NotRenderedError
lazy from charts_py.renderers.repository import NO_FILES, Repository
lazy from charts_py.validation.schemas.served_apis import crd_apis

_Objects = tuple[Manifest, ...]


class ChartError(UserError):
    """The chart of the add-on `key` cannot be rendered."""

    def __init__(self, key: str, message: str) -> None:
        super().__init__(message)
        self.key = key


def render_add_ons(
    root: Path, sources: Sequence[FleetSource], environment: str | None
) -> tuple[tuple[FleetSource, ...], list[Finding]]:
    """Return the fleet files with `Region.add_on_objects` set, and the problems of those that are left out.

    Raises:
        FleetError: A chart of `environment` cannot be rendered. None means all environments.
    """
    if not any(_has_charts(region) for file in sources for region in file.environment.regions):
        return tuple(sources), []

    rendered = []
    problems: list[Finding] = []
    with _Renderer(root) as renderer:
        for file in sources:
            try:
                regions = tuple(_rendered_region(renderer, file, each) for each in file.environment.regions)
            except FleetError as error:
                if environment in (None, file.environment.name):
                    raise
                problems += error.problems
            else:
                rendered.append(replace(file, environment=replace(file.environment, regions=regions)))
    return tuple(attach_neighbors(rendered)), problems


def with_add_on_objects(root: Path, region: Region) -> Region:
    """Return one region with `Region.add_on_objects` set. Raise ChartError if a chart cannot be rendered."""
    with _Renderer(root) as renderer:
        return renderer.with_charts(region)


def _has_charts(region: Region) -> bool:
    return region.add_ons is not None and bool(region.add_ons.charts)


def _rendered_region(renderer: _Renderer, file: FleetSource, region: Region) -> Region:
    try:
        # `attach_neighbors` sets the neighbors again, once they have their own objects.
        return replace(renderer.with_charts(region), neighbors=())
    except ChartError as error:
        raise FleetError([add_on_problem(file, region, error.key, str(error))]) from error


def _releases(region: Region) -> Iterator[HelmRelease]:
    """Include the add-ons that Argo CD does not install, because the cluster still has their CRDs."""
    if region.add_ons is None:
        return
    for add_on in region_add_ons(region):
        if settings := region.add_ons.charts.get(add_on.key or ""):
            yield helm_release(region, add_on, add_on.charts[0], settings)


class _Renderer(ExitStack):
    """Regions with the same chart, values and APIs share a rendering."""

    def __init__(self, root: Path) -> None:
        super().__init__()
        self._root = root
        self._repository: Repository | None = None
        self._renderings: dict[str, _Objects] = {}

    def with_charts(self, region: Region) -> Region:
        by_add_on = self._objects_by_add_on(region)
        installed = [each for key in installed_add_ons(region) for each in by_add_on.get(key, ())]
        return replace(
            region,
            add_on_objects={key: tuple(map(_summary, objects)) for key, objects in by_add_on.items()},
            add_on_volume_namespaces=tuple(sorted(team_namespaces.with_volumes(region, installed))),
        )

    def _objects_by_add_on(self, region: Region) -> dict[str, _Objects]:
        releases = {release.chart.release_name: release for release in _releases(region)}
        alone = {key: self._objects(region, release, ()) for key, release in releases.items()}

        # A chart can create more kinds if the cluster serves the API of another add-on.
        objects = {}
        for key, release in releases.items():
            others = [each for other in alone if other != key for each in alone[other]]
            objects[key] = self._objects(region, release, crd_apis(filter(argo.is_crd, others)))
        return objects

    def _objects(self, region: Region, release: HelmRelease, apis: Collection[str]) -> _Objects:
        key = repr((chart_source(release), release.chart.namespace, region.kubernetes, sorted(apis)))
        if key not in self._renderings:
            self._renderings[key] = tuple(self._render(region, release, apis).values())
        return self._renderings[key]

    def _render(
        self, region: Region, release: HelmRelease, apis: Collection[str]
    ) -> Mapping[ObjectId, Manifest]:
        if self._repository is None:
            git_root = find_git_root(self._root) or self._root
            self._repository = self.enter_context(Repository(git_root, NO_FILES, cache=rendering.cache()))

        key = release.chart.release_name
        application = names.region_application(region.environment, region.name, key)
        request = chart_request(
            chart_source(release), application, release.chart.namespace, region.kubernetes, apis
        )
        try:
            return render_chart(self._repository, request).objects
        except NotRenderedError as error:
            raise ChartError(key, rendering.failure_message(error)) from error


def _summary(manifest: Manifest) -> Manifest:
    """Drop the content, which can be random or secret, of everything but a CRD."""
    if argo.is_crd(manifest):
        return manifest
    identity = ObjectId.of(manifest)
    metadata = {"name": identity.name, **({"namespace": identity.namespace} if identity.namespace else {})}
    return {"apiVersion": manifest["apiVersion"], "kind": identity.kind, "metadata": metadata}
