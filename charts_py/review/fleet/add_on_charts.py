"""Review the objects inside the Helm charts of the Applications that a change adds or edits."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.contract.waivers import find_waiver, utc_today
from charts_py.fleet.raw_file import RawFleetFile, kubernetes_version
from charts_py.generated_files.chart_objects import RenderedChart, chart_request, render_chart
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.git import find_git_root
from charts_py.renderers.cache import Cache
from charts_py.renderers.errors import NotFetchedError, NotRenderedError
from charts_py.renderers.objects import Rendering
from charts_py.renderers.parallel import Once
from charts_py.renderers.repository import NO_FILES, Repository
from charts_py.renderers.source import Request
from charts_py.review.breakage.context import ValidationContext
from charts_py.review.fleet.chart_changes import ChartChange, chart_changes, chart_of, region_of
from charts_py.review.model import NotEvaluated, Report, Verdict
from charts_py.review.pairing import ClusterObject, Pair, pair_objects
from charts_py.review.region_objects import RegionObjects, SyncedApplication
from charts_py.review.repeated_objects import distinct_versions, further_version_risks
from charts_py.review.review import is_reported, judge_objects
from charts_py.review.rules.applications import broken_source_risk, repaired_source_risk
from charts_py.review.sync import ChangedObject, Fate, review_pairs
from charts_py.review.unused_inputs.check import UnusedInputs, find_unused_inputs
from charts_py.review.unused_inputs.model import SourceChange, SourceVersion

_FETCH_ADVICE: Final = "To include them, run novacron diff --fetch."


def review_charts(
    files: Sequence[ChangedFile],
    verdicts: Sequence[Verdict],
    root: Path,
    cache: Cache,
    fleet_file: Callable[[str], RawFleetFile | None],
    *,
    fetch: bool,
) -> Report:
    """Render both versions of each chart, and return `verdicts` followed by those for its objects.

    Without `fetch`, an unavailable chart gets only a note.

    Args:
        files: The changed files of `argocd/`.
        verdicts: The verdicts for the generated files. An object gets the causes of its Application.
        root: The fleet repository.
        cache: Provides the charts.
        fleet_file: Returns an environment's fleet file.
        fetch: Whether the user asked for all charts to be downloaded.
    """
    changes = chart_changes(files, root)
    if not changes:
        return Report(verdicts=verdicts)

    git_root = find_git_root(root) or root
    # A remote chart reads no file of the repository.
    with Repository(git_root, NO_FILES, cache=cache, masks_random_values=True) as repository:
        reviewer = _ChartReviewer(repository, verdicts, fetch=fetch)
        for change in changes:
            reviewer.add(change, fleet_file(region_of(change.new).environment))
    return reviewer.report()


class _ChartReviewer:
    """Collects the changed objects of charts. Regions with the same chart and values share a rendering."""

    def __init__(self, repository: Repository, verdicts: Sequence[Verdict], *, fetch: bool) -> None:
        self._repository = repository
        self._verdicts = verdicts
        self._fetch = fetch

        self._renderings: Once[RenderedChart] = Once()
        self._value_checks: Once[UnusedInputs] = Once()

        self._old: list[ClusterObject] = []
        self._new: list[ClusterObject] = []
        self._applications: dict[str, dict[str, SyncedApplication]] = {}
        """By region and name."""
        self._kubernetes: dict[str, str] = {}
        self._risks: list[Finding] = []
        self._repeated: dict[Hashable, tuple[ClusterObject, list[Finding]]] = {}
        """Each object that gains a definition, with that risk, by its key."""
        self._unused_by_application: dict[ObjectId, UnusedInputs] = {}
        self._not_evaluated: list[NotEvaluated] = []
        self._unavailable_by_advice: dict[str, set[str]] = {}

    def add(self, change: ChartChange, fleet: RawFleetFile | None) -> None:
        kubernetes = kubernetes_version(fleet.root.value if fleet else {}, region_of(change.new).region)
        new = None
        try:
            new = self._objects_of(change.new, kubernetes)
            old = self._objects_of(change.old, kubernetes)
        except NotRenderedError as error:
            self._record_failure(change, fleet, error, is_at_base=new is not None)
            return

        self._unused_by_application[ObjectId.of(change.new)] = self._check_values(change, kubernetes)
        cluster, application = "/".join(region_of(change.new)), ArgoApplication(manifest=change.new)
        synced = SyncedApplication(application, new.objects.values)
        self._applications.setdefault(cluster, {})[application.name] = synced
        self._kubernetes[cluster] = kubernetes

        sides = []
        for objects, chart, definition in ((self._old, old, change.old), (self._new, new, change.new)):
            place = partial(
                ClusterObject,
                cluster=cluster,
                path=change.file,
                application=ArgoApplication(manifest=definition or {}),
                owner=application.name,
                random_fields=chart.rendering.random_fields,
                built_in=not old.objects,  # The fleet file asks for everything in a new add-on.
            )
            by_key = group_by((place(manifest=each) for each in chart.definitions), lambda each: each.key)
            objects += [definitions[-1] for definitions in by_key.values()]
            sides.append(by_key)

        before, after = sides
        for key, definitions in after.items():
            versions = distinct_versions(before.get(key, ())), distinct_versions(definitions)
            if risks := further_version_risks(*versions):
                self._repeated[key] = definitions[-1], risks

    def report(self) -> Report:
        verdicts = []
        for verdict in self._verdicts:
            unused = self._unused_by_application.get(verdict.object, UnusedInputs())
            verdicts.append(verdict.with_risks(each.risk for each in unused.confirmed))
        return Report(
            verdicts=[*verdicts, *judge_objects(self._changed_objects())],
            not_evaluated=self._not_evaluated,
            risks=list(dict.fromkeys(self._risks)),
            notes=list(self._notes()),
        )

    def _objects_of(self, application: Manifest | None, kubernetes: str) -> RenderedChart:
        key = repr((chart_of(application), kubernetes))
        return self._renderings.get(key, partial(_render, self._repository, application, kubernetes))

    def _check_values(self, change: ChartChange, kubernetes: str) -> UnusedInputs:
        key = repr((chart_of(change.old), chart_of(change.new), kubernetes))
        return self._value_checks.get(key, partial(self._unused_values, change, kubernetes))

    def _unused_values(self, change: ChartChange, kubernetes: str) -> UnusedInputs:
        old, new = _request(change.old, kubernetes), _request(change.new, kubernetes)
        if new is None:
            return UnusedInputs()
        source_change = SourceChange(
            old=SourceVersion(self._repository, old) if old else None,
            new=SourceVersion(self._repository, new),
            base=self._repository,
            file=change.file,
        )
        before, after = self._objects_of(change.old, kubernetes), self._objects_of(change.new, kubernetes)
        return find_unused_inputs([source_change.with_output(before.rendering, after.rendering)])

    def _record_failure(
        self, change: ChartChange, fleet: RawFleetFile | None, error: NotRenderedError, *, is_at_base: bool
    ) -> None:
        application = change.new if chart_of(change.new) else change.old
        chart = text(application, "spec", "source", "chart")
        reason, remedy = error.clauses()
        needs_fetch = isinstance(error, NotFetchedError)

        waiver = fleet and find_waiver(fleet.waivers, RiskRule.NOT_EVALUATED, chart, today=utc_today())
        if error.is_broken and not is_at_base:
            self._risks.append(broken_source_risk(f"the chart {chart}", reason, remedy))
        elif error.is_broken and application is change.new:
            self._risks.append(repaired_source_risk(f"the chart {chart}"))
        elif (self._fetch or error.is_broken) and not waiver:
            remedy += (
                f". To accept that, waive the rule not-evaluated for the object {chart} in the fleet file"
            )
            name = ObjectId.of(change.new).name
            self._not_evaluated.append(
                NotEvaluated(
                    file=change.file, application=name, reason=reason, remedy=remedy, needs_fetch=needs_fetch
                )
            )
        else:
            advice = _FETCH_ADVICE if needs_fetch else str(error)
            self._unavailable_by_advice.setdefault(advice, set()).add(chart)

    def _changed_objects(self) -> Iterator[ChangedObject[ClusterObject]]:
        causes = {verdict.object: verdict.causes for verdict in reversed(self._verdicts)}
        regions = {cluster: self._region_objects(cluster) for cluster in self._applications}
        for changed in filter(is_reported, self._reviews()):
            latest = changed.pair.latest
            application = self._applications[latest.cluster][latest.owner].definition
            yield replace(
                changed.with_facts(
                    argocd_cluster=application.destination, region_objects=regions[latest.cluster]
                ),
                causes=causes.get(ObjectId.of(application.manifest), ()),
                disproved=RiskRule.SECRET_IN_GIT,  # The chart creates its Secrets, so they are not in Git.
            )

    def _reviews(self) -> Iterator[ChangedObject[ClusterObject]]:
        pairs = list(pair_objects(self._old, self._new))
        # The last definition can stay the same, while the chart gains another one.
        paired = {pair.latest.key for pair in pairs}
        pairs += [Pair(last, last) for key, (last, _) in self._repeated.items() if key not in paired]
        for changed in review_pairs(pairs, self._fate_of):
            repeated = self._repeated.get(changed.pair.latest.key)
            yield changed.with_facts(*repeated[1]) if repeated else changed

    def _fate_of(self, old: ClusterObject, new: ClusterObject | None) -> Fate:
        return Fate(application=self._applications[old.cluster][old.owner].definition)

    def _region_objects(self, cluster: str) -> RegionObjects:
        """Return a region's changed charts, with its new generated objects, which can replace theirs."""
        in_region = [verdict for verdict in self._verdicts if cluster in verdict.clusters]
        manifests = [verdict.new for verdict in in_region if verdict.new and not verdict.old]
        for application in self._applications[cluster].values():
            manifests += application.read_objects()

        # The region's own manifests and its unchanged charts can provide what a chart newly refers to.
        namespaces = {"", *(text(manifest, "metadata", "namespace") for manifest in manifests)}
        context = ValidationContext(schema_version=self._kubernetes[cluster], unread_namespaces=namespaces)
        find = self._applications[cluster].get
        return RegionObjects.of(
            manifests, application=find, validation_context=lambda: context, is_complete=False
        )

    def _notes(self) -> Iterator[str]:
        for advice, charts in self._unavailable_by_advice.items():
            names = join_truncated(sorted(charts), 10)
            yield f"The report omits the objects inside these charts: {names}. {advice}"
        yield from sorted({note for unused in self._unused_by_application.values() for note in unused.notes})


def _request(application: Manifest | None, kubernetes: str) -> Request | None:
    chart = chart_of(application)
    if chart is None:
        return None
    return chart_request(chart.source, text(application, "metadata", "name"), chart.namespace, kubernetes)


def _render(repository: Repository, application: Manifest | None, kubernetes: str) -> RenderedChart:
    request = _request(application, kubernetes)
    return RenderedChart({}, Rendering(objects=())) if request is None else render_chart(repository, request)
