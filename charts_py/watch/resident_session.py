"""What a worker keeps between runs: the compiled schemas, and the results of the regions and of Argo CD."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.contract.repository import APP
from charts_py.fleet.read import read_fleet
from charts_py.resources.argocd import argocd
from charts_py.synth.progress import Progress
from charts_py.synth.region_build import RegionResult, region_findings
from charts_py.synth.second_build import SecondBuild
from charts_py.synth.session import BuildSession
from charts_py.validation.checks.argocd_view import ChartNamespaces, Files, index_directories
from charts_py.validation.checks.registry import argocd_instances

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult

_MAX_BUILDS: Final = 100
"""jsii never frees an object that has crossed between Python and Node.js. A worker is therefore replaced
after this many runs and rebuilt regions together, or after twice the fleet if that is more."""
_WARM_UP_REGIONS: Final = 3
"""Enough for Node.js to optimize cdk8s, and to compile the schemas that an app's regions need."""


class ResidentSession(BuildSession):
    """Builds only the regions whose settings or objects have changed.

    Without an app, a result depends only on the `Region` and on `schemas/`, and the supervisor replaces the
    worker if `schemas/` changes. An app can read anything and can keep state from one region to the next, so
    it always builds all regions.
    """

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        self.built = 0
        """The number of output directories that the last run built."""
        self._has_run_app = False
        self._discarded_builds = 0
        self._results: dict[str, tuple[str, RegionResult]] = {}
        """By `Region.path`, with the key of the region."""
        self._argocd_build: tuple[str, BuildResult] | None = None
        self._argocd_findings: tuple[object, list[Finding]] | None = None

    @property
    def is_reusable(self) -> bool:
        """Whether this process may serve another run.

        An app can leave state in any module, and jsii cannot reload the types in `imports/`, so a process
        runs an app only once.
        """
        return not self._has_run_app and self._discarded_builds < max(_MAX_BUILDS, 2 * len(self._results))

    def warm_up(self) -> None:
        """Do the work of the next run that needs no app. cdk8s must be loaded."""
        regions = self.regions(read_fleet(self.root / "fleet"))
        if not (self.root / APP).is_file():
            with SecondBuild(self.root, regions) as second_build:
                self.build_regions(regions, Progress(), second_build)
            return
        for region in regions[:_WARM_UP_REGIONS]:
            region_findings(region, self.builder.region(region, None), self.schemas, self.memo)

    def build_regions(
        self, regions: Sequence[Region], progress: Progress, second_build: SecondBuild
    ) -> Mapping[str, RegionResult]:
        if (self.root / APP).is_file():
            self._has_run_app = True
            self.built = len(regions)
            return super().build_regions(regions, progress, second_build)
        # Unlike `==`, the text distinguishes 1 from 1.0 and true, and keeps the order of keys.
        keys = {region.path: repr(region) for region in regions}
        kept = {path: entry for path, entry in self._results.items() if keys.get(path) == entry[0]}
        self._discarded_builds += len(self._results) - len(kept) + 1
        self._results = kept
        for path in kept:
            progress.advance(path)
        outdated = [region for region in regions if region.path not in kept]
        self.built = len(outdated)
        try:
            results = super().build_regions(outdated, progress, second_build) if outdated else {}
        finally:
            self._has_run_app = (self.root / APP).is_file()  # The user may just have added it.
        for path, result in results.items():
            kept[path] = keys[path], result
        return {path: kept[path][1] for path in keys}

    def build_argocd(self, manifests: argocd.Files, release_programs: Mapping[str, str]) -> BuildResult:
        key = repr((manifests, release_programs))
        if self._argocd_build is None or self._argocd_build[0] != key:
            self._argocd_build = key, super().build_argocd(manifests, release_programs)
            self.built += 1
        return self._argocd_build[1]

    def check_argocd(
        self,
        files: Files,
        path_prefixes: Collection[str],
        foreign_projects: Collection[str],
        chart_namespaces: ChartNamespaces,
    ) -> list[Finding]:
        # These are the arguments of `ArgoView`, through which the rules see everything.
        key = (
            repr(argocd_instances(files)),
            index_directories(files),
            path_prefixes,
            foreign_projects,
            chart_namespaces,
        )
        if self._argocd_findings is None or self._argocd_findings[0] != key:
            self._argocd_findings = (
                key,
                super().check_argocd(files, path_prefixes, foreign_projects, chart_namespaces),
            )
        return self._argocd_findings[1]
