"""Review the objects inside the Helm charts of the Applications that a change adds or edits."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from charts_py.contract.accessors import identify, text
from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd import pruning
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.contract.waivers import find_waiver, utc_today
from charts_py.fleet.normalize import apply_default_namespace, cluster_scoped_kinds
from charts_py.fleet.raw_file import RawFleetFile, kubernetes_version, read_waiver
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.git import find_git_root
from charts_py.inputs.positions import KeyPath
from charts_py.renderers.cache import Cache
from charts_py.renderers.errors import FETCH_REMEDY, BrokenSourceError, NotRenderedError
from charts_py.renderers.objects import Rendering
from charts_py.renderers.parallel import Once
from charts_py.renderers.repository import NO_FILES, Repository
from charts_py.renderers.source import Request
from charts_py.review.fleet.chart_changes import ChartChange, chart_changes, chart_of, region_of
from charts_py.review.fleet.region_charts import RegionCharts
from charts_py.review.model import Effect, NotEvaluated, ObjectReview, Removal, Report, Verdict
from charts_py.review.region_objects import RegionObjects
from charts_py.review.review import VersionPairs, judge_objects
from charts_py.review.rotations import rotated_fields, with_previous_values
from charts_py.review.unused_inputs.check import UnusedInputs, find_unused_inputs
from charts_py.review.unused_inputs.model import SourceChange, SourceVersion
from charts_py.validation.schemas.served_apis import ADD_ON_PROJECTS, kind_apis

_FETCH_ADVICE: Final = "To include them, run novacron diff --fetch."


class _RenderedChart(NamedTuple):
    objects: dict[ObjectId, Manifest]
    rendering: Rendering


class _ChangedObject(NamedTuple):
    review: ObjectReview
    file: str
    fingerprint: str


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

    A chart that fails to render is not evaluated. An unavailable chart gets only a note without `fetch`.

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

        self._pairs = VersionPairs()
        self._renderings: Once[_RenderedChart] = Once()
        self._value_checks: Once[UnusedInputs] = Once()

        self._regions: dict[str, RegionCharts] = {}
        self._reviews: list[_ChangedObject] = []
        self._causes: dict[tuple[str, ObjectId], tuple[str, ...]] = {}
        self._unused_by_application: dict[ObjectId, UnusedInputs] = {}
        self._not_evaluated: list[NotEvaluated] = []
        self._unavailable_by_advice: dict[str, set[str]] = {}

    def add(self, change: ChartChange, fleet: RawFleetFile | None) -> None:
        kubernetes = kubernetes_version(fleet.root.value if fleet else {}, region_of(change.new).region)
        try:
            old = self._objects_of(change.old, kubernetes)
            new = self._objects_of(change.new, kubernetes)
        except NotRenderedError as error:
            self._record_failure(change, fleet, error)
            return

        application = ObjectId.of(change.new)
        self._unused_by_application[application] = self._check_values(change, kubernetes)

        region = self._region_charts("/".join(region_of(change.new)), kubernetes)
        region.add(ArgoApplication(manifest=change.new), new.objects.values())

        causes = next((verdict.causes for verdict in self._verdicts if verdict.object == application), ())
        for changed in _object_reviews(change, old, new, self._pairs, region.objects):
            self._reviews.append(changed)
            self._causes[changed.review.cluster, changed.review.object] = causes

    def report(self) -> Report:
        verdicts = []
        for verdict in self._verdicts:
            verdicts.append(_with_unused_values(verdict, self._unused_by_application.get(verdict.object)))
        verdicts += self._object_verdicts()
        return Report(verdicts=verdicts, not_evaluated=self._not_evaluated, notes=list(self._notes()))

    def _region_charts(self, cluster: str, kubernetes: str) -> RegionCharts:
        if cluster not in self._regions:
            in_region = [verdict for verdict in self._verdicts if cluster in verdict.clusters]
            added = [verdict.new for verdict in in_region if verdict.new and not verdict.old]
            self._regions[cluster] = RegionCharts(kubernetes, added)
        return self._regions[cluster]

    def _objects_of(self, application: Manifest | None, kubernetes: str) -> _RenderedChart:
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
        self, change: ChartChange, fleet: RawFleetFile | None, error: NotRenderedError
    ) -> None:
        application = change.new if chart_of(change.new) else change.old
        chart = text(application, "spec", "source", "chart")

        is_required = self._fetch and not _is_waived(chart, fleet)
        if is_required or isinstance(error, BrokenSourceError):
            self._not_evaluated.append(_not_evaluated(change, chart, error))
        else:
            advice = _FETCH_ADVICE if error.remedy == FETCH_REMEDY else str(error)
            self._unavailable_by_advice.setdefault(advice, set()).add(chart)

    def _object_verdicts(self) -> Iterator[Verdict]:
        for verdict in judge_objects(self._reviews):
            causes: list[str] = []
            for cluster in verdict.clusters:
                causes += self._causes[cluster, verdict.object]

            # The chart creates these Secrets, so they are not in the repository.
            risks = tuple(risk for risk in verdict.risks if risk.rule is not RiskRule.SECRET_IN_GIT)
            yield replace(verdict, risks=risks, causes=tuple(dict.fromkeys(causes)))

    def _notes(self) -> Iterator[str]:
        for advice, charts in self._unavailable_by_advice.items():
            names = join_truncated(sorted(charts), 10)
            yield f"The report omits the objects inside these charts: {names}. {advice}"
        yield from sorted({note for unused in self._unused_by_application.values() for note in unused.notes})


def _is_waived(chart: str, fleet: RawFleetFile | None) -> bool:
    if fleet is None:
        return False
    waivers = map(read_waiver, fleet.waivers)
    return find_waiver(waivers, RiskRule.NOT_EVALUATED, chart, today=utc_today()) is not None


def _not_evaluated(change: ChartChange, chart: str, error: NotRenderedError) -> NotEvaluated:
    reason, remedy = error.clauses()
    if not isinstance(error, BrokenSourceError):
        remedy += f". To accept that, waive the rule not-evaluated for the object {chart} in the fleet file"
    application = ObjectId.of(change.new).name
    return NotEvaluated(file=change.file, application=application, reason=reason, remedy=remedy)


def _with_unused_values(verdict: Verdict, unused: UnusedInputs | None) -> Verdict:
    if unused is None:
        return verdict
    return replace(verdict, risks=(*verdict.risks, *(each.risk for each in unused.confirmed)))


def _request(application: Manifest | None, kubernetes: str) -> Request | None:
    chart = chart_of(application)
    if chart is None:
        return None
    return Request(
        settings=chart.source,
        application=text(application, "metadata", "name"),
        namespace=chart.namespace,
        kube_version=f"{kubernetes}.0",
        api_versions=kind_apis(kubernetes, ADD_ON_PROJECTS),
    )


def _render(repository: Repository, application: Manifest | None, kubernetes: str) -> _RenderedChart:
    request = _request(application, kubernetes)
    if request is None:
        return _RenderedChart({}, Rendering(objects=()))
    rendering = repository.render(request)
    manifests = [each.manifest for each in rendering.objects]
    cluster_scoped = cluster_scoped_kinds(manifests)
    placed = [
        apply_default_namespace(each, request.namespace, cluster_scoped)
        for each in manifests
        if identify(each)
    ]
    objects = {ObjectId.of(manifest): manifest for manifest in placed if not argo.is_skipped(manifest)}
    return _RenderedChart(objects, rendering)


def _object_reviews(
    change: ChartChange,
    before: _RenderedChart,
    after: _RenderedChart,
    pairs: VersionPairs,
    region_objects: RegionObjects,
) -> Iterator[_ChangedObject]:
    application = ArgoApplication(manifest=change.new)
    old, new = before.objects, after.objects
    random_fields = frozenset(before.rendering.random_fields).intersection(after.rendering.random_fields)
    for identity in new | old:
        previous = old.get(identity)
        rotated: frozenset[KeyPath] = frozenset()
        if previous is not None and identity in new:
            rotated = rotated_fields(previous, random_fields, application)
            previous = with_previous_values(previous, rotated)
        if previous == new.get(identity):
            continue

        pair = pairs.compare(previous, new.get(identity))
        removal = None
        if identity not in new:
            outcome = pruning.after_removal(old[identity], application)
            removal = Removal(Effect.PRUNED if outcome.deleted else Effect.LEFT, outcome.reason)
        review = ObjectReview(
            cluster="/".join(region_of(change.new)),
            argocd_cluster=application.destination,
            object=identity,
            old=pair.old,
            new=pair.new,
            changes=pair.changes,
            application=application.name,
            region_objects=region_objects,
            removal=removal,
            rotated_fields=rotated,
            # The fleet file asks for everything in a new add-on.
            built_in=not old,
        )
        yield _ChangedObject(review, change.file, pair.fingerprint)
