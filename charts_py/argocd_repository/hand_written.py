"""Evaluate the hand-written Applications in a fleet repository's `argocd/`, as `--directory` does."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from charts_py.argocd_repository import settings
from charts_py.argocd_repository.compare import compare_directory
from charts_py.argocd_repository.discovery import read_revisions
from charts_py.argocd_repository.step1_git_tree.snapshot import Snapshot
from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.repository import ARGOCD, GENERATED
from charts_py.contract.risks import RiskRule
from charts_py.renderers.cache import Cache
from charts_py.review.fleet.takeovers import LiveKey, Takeover
from charts_py.review.model import Effect, Report
from charts_py.review.sync import Fate


@dataclass(frozen=True, kw_only=True)
class _OtherFiles(Snapshot):
    """A fleet repository without the files that NovaCron generates."""

    hand_written: frozenset[str]
    """The hand-written manifests in `argocd/`, relative to that directory's parent."""

    @cached_property
    def paths(self) -> frozenset[str]:
        return frozenset(filter(self._is_included, super().paths))

    def changed_paths(self, commit: str) -> list[str]:
        return list(filter(self._is_included, super().changed_paths(commit)))

    def _is_included(self, path: str) -> bool:
        fleet = self.directory.removesuffix(ARGOCD)
        is_output = path.startswith((f"{fleet}{ARGOCD}/", f"{fleet}{GENERATED}/"))
        return not is_output or path.removeprefix(fleet) in self.hand_written


class HandWritten:
    """The hand-written files in `argocd/`, and everything that their Applications deploy."""

    def __init__(self, root: Path, paths: Collection[str], cache: Cache) -> None:
        whole = Snapshot.of_working_tree(root / ARGOCD)
        self._cache = cache
        self._working_tree = _OtherFiles(
            root=whole.root, directory=whole.directory, has_git=whole.has_git, hand_written=frozenset(paths)
        )

    def report(self, base: str, takeovers: Mapping[LiveKey, Takeover], *, full: bool) -> Report:
        """Return their changes since `base`, without the objects that the fleet takes over."""
        report = compare_directory(
            self._working_tree, base, {}, cache=self._cache, full=full, omitted=takeovers
        )
        replaced = {takeover.application for takeover in takeovers.values()}
        verdicts = []
        for verdict in report.verdicts:
            risks = verdict.risks
            if verdict.object.kind == "Application" and verdict.object.name in replaced:
                # Any object that the fleet does not take over has its own verdict.
                risks = tuple(risk for risk in risks if risk.rule is not RiskRule.LEFT_RUNNING)
            verdicts.append(replace(verdict, risks=risks))
        return replace(report, verdicts=verdicts)

    def takeovers(self, base: str, added: Collection[LiveKey]) -> dict[LiveKey, Takeover]:
        """Return the objects that the change adds to the fleet, and that an Application already delivers."""
        if not added:
            return {}
        before, _ = self._deliveries(replace(self._working_tree, commit=base))
        after, applications = self._deliveries(self._working_tree)
        successors = {application.identity: application for application in applications}
        takeovers = {}
        for key in added:
            placed = after.get(key) or before.get(key)
            if placed is None or placed.application is None:
                continue
            successor = successors.get(placed.application.identity)
            fate = Fate(application=successor or placed.application, is_deleted=successor is None)
            takeovers[key] = Takeover(
                manifest=before[key].manifest if key in before else None,
                application=placed.application.name,
                is_still_delivered=key in after,
                may_be_deleted=fate.of(placed.manifest).effect is Effect.PRUNED,
            )
        return takeovers

    def overlap_warnings(self, generated: Collection[LiveKey]) -> Iterator[Finding]:
        """Yield a warning for each Application that also delivers objects of the fleet."""
        shared: dict[str, set[str]] = {}
        try:
            deliveries, _ = self._deliveries(self._working_tree)
        except UserError:
            yield synth_warning(
                "the hand-written Applications cannot be read", f"run novacron validate {ARGOCD} to see why"
            )
            return
        for key, placed in deliveries.items():
            if key in generated and placed.application is not None:
                name = f"{placed.application.name} ({placed.application.file})"
                shared.setdefault(name, set()).add(str(placed.identity))
        for name, objects in sorted(shared.items()):
            yield synth_warning(
                f"the Application {name} also delivers {join_truncated(sorted(objects), 3)}, so it and "
                "NovaCron's Application would revert each other",
                "remove its finalizer, let that sync, and then delete it",
            )

    def _deliveries(
        self, snapshot: Snapshot
    ) -> tuple[dict[LiveKey, PlacedManifest], list[DiscoveredApplication]]:
        """Return the objects of the sources that can be rendered, and all Applications."""
        options = settings.parse_settings(self._working_tree.tree.content(settings.FILE))
        with read_revisions([snapshot], options, cache=self._cache) as (revision,):
            targets = [each for each in revision.targets if each.application and revision.in_scope(each)]
            revision.reader.load(targets)
            objects = ClusterPlacement({revision: targets}, {}).objects[revision]
        return {each.key: each for each in objects if each.application}, revision.applications
