"""The schemas and the builder that all regions of a run share."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from charts_py.charts.startup import is_cdk8s_loaded, starting_cdk8s
from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.contract.repository import SCHEMAS
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd import argocd
from charts_py.synth.progress import Progress
from charts_py.synth.region_build import RegionResult, build_regions
from charts_py.synth.regions import prepare_region
from charts_py.synth.second_build import SecondBuild
from charts_py.validation.checks import registry
from charts_py.validation.checks.argocd_view import ChartNamespaces, Files
from charts_py.validation.checks.memo import Memo
from charts_py.validation.schemas.check import SchemaCheck

if TYPE_CHECKING:
    from charts_py.synth.builder import Builder, BuildResult


class BuildSession:
    """Serves a single run, and builds everything. `charts_py.watch` has a subclass that serves many."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.memo = Memo()
        self.units: Mapping[str, Mapping[str, bytes]] = {}
        """The files of the last build, by output directory."""

    @cached_property
    def schemas(self) -> SchemaCheck:
        return SchemaCheck(self.root / SCHEMAS)

    @cached_property
    def builder(self) -> Builder:
        """The builder. This loads cdk8s, and raises NodeMissingError if that fails."""
        if not is_cdk8s_loaded():
            with starting_cdk8s() as wait_for_cdk8s:
                wait_for_cdk8s()
        from charts_py.synth.builder import Builder

        return Builder(self.schemas)

    def regions(self, environments: Sequence[Environment]) -> list[Region]:
        """Return the regions of a valid fleet, ready to be built."""
        regions = []
        for environment in environments:
            regions += [prepare_region(region, self.schemas) for region in environment.regions]
        return regions

    def build_regions(
        self, regions: Sequence[Region], progress: Progress, second_build: SecondBuild
    ) -> Mapping[str, RegionResult]:
        return build_regions(
            regions, lambda: self.builder, self.schemas, self.root, progress, self.memo, second_build
        )

    def build_argocd(self, manifests: argocd.Files, release_programs: Mapping[str, str]) -> BuildResult:
        return self.builder.argocd(manifests, release_programs)

    def check_argocd(
        self,
        files: Files,
        path_prefixes: Collection[str],
        foreign_projects: Collection[str],
        chart_namespaces: ChartNamespaces,
    ) -> list[Finding]:
        return registry.run_argocd(files, path_prefixes, foreign_projects, chart_namespaces)
