"""Validate a directory: render its sources, collect the findings, and apply the waivers."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from charts_py.application_sets.errors import InvalidApplicationSetError
from charts_py.argocd_repository import settings
from charts_py.argocd_repository.discovery import read_revisions
from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.settings import EXCLUDE_ADVICE
from charts_py.argocd_repository.step1_git_tree.snapshot import Snapshot
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.argocd_repository.step6_accounting import notes
from charts_py.argocd_repository.step6_accounting.failures import LIST_INSTALLATIONS
from charts_py.argocd_repository.validation.diagnostics import Validation
from charts_py.argocd_repository.validation.object_checks import object_findings
from charts_py.argocd_repository.validation.unused_files import is_unused
from charts_py.contract.argocd.objects import is_delete_hook, sync_phases
from charts_py.contract.finding import NO_OBJECT, Cause, Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.waivers import UNUSED, find_waiver, utc_today
from charts_py.renderers.cache import Cache
from charts_py.validation.checks import registry
from charts_py.validation.checks.rules.credentials import secret_in_plain_text
from charts_py.validation.checks.waivers import Subject, waiver_findings
from charts_py.validation.schemas.check import SchemaCheck

STYLE_RULES: Final = frozenset(
    {
        *("liveness-probe-missing", "readiness-probe-missing", "probe-port-missing", "pre-stop-missing"),
        *("requests-missing", "memory-limit-missing", "pod-security-level-missing"),
    }
)
"""Most third-party charts violate these conventions, and the warnings would bury all other findings."""


_TEMPLATE: Final = f"The document is a template or a patch. Render it, or {EXCLUDE_ADVICE}."


def validate_directory(
    snapshot: Snapshot,
    named_clusters: Mapping[str, str],
    *,
    kubernetes: str,
    schemas: Path,
    cache: Cache,
    ignored_rules: Collection[str] = (),
    full: bool = False,
) -> Validation:
    """Validate the objects of a directory.

    Args:
        snapshot: The repository and the directory.
        named_clusters: The cluster that the user chose for a directory or file, by its path.
        kubernetes: The minor version of the clusters.
        schemas: A directory with the CRDs of kinds that the manifests use but do not define.
        cache: Provides the remote charts and bases.
        ignored_rules: The rules whose findings are dropped.
        full: Do not shorten the notes.

    Raises:
        UserError: The directory has no manifests.
    """
    repository_settings = settings.parse_settings(snapshot.tree.content(settings.FILE))
    with read_revisions(
        [snapshot], repository_settings, cache=cache, kubernetes=kubernetes, masks_random_values=False
    ) as (revision,):
        if not revision.has_manifests():
            raise UserError(
                f"{snapshot.directory} contains no Kubernetes manifests; name the directory of your "
                "manifests, kustomizations or charts"
            )
        targets = _deployed_targets(revision)
        revision.reader.load(targets)
        placement = ClusterPlacement({revision: targets}, named_clusters)

    scope = _select_scope(revision, targets, placement)
    of_objects = object_findings(placement, scope.objects, SchemaCheck(schemas), kubernetes)
    findings = [
        *_link_findings(revision),
        *_without_guessed_errors(_application_set_findings(revision), revision),
        *_source_findings(revision, targets),
        *_file_findings(revision, scope.loose_paths, scope.objects),
        *_without_guessed_errors(of_objects, revision),
    ]

    reported = []
    for finding in _apply_waivers(findings, revision):
        if finding.location.file in scope.skipped_paths:
            continue  # The discovery takes an unused patch of an Application for a definition.
        if finding.rule not in ignored_rules and finding.severity != "ignore":
            reported.append(finding)

    if not scope.objects and not any(finding.severity == "error" for finding in reported):
        reasons = "".join(f"\n{each.location.file}: {each.message}" for each in reported[: notes.MAX_NAMES])
        raise UserError(f"{snapshot.directory} has no objects that can be validated{reasons}")
    return Validation(
        findings=reported,
        objects=len(scope.objects),
        clusters=sorted({placed.cluster for placed in scope.objects}),
        notes=list(notes.validation_notes(placement, scope.objects, scope.skipped_paths, full=full)),
    )


@dataclass(frozen=True, kw_only=True)
class _Scope:
    """The parts of a directory that are validated."""

    objects: list[PlacedManifest]
    loose_paths: list[str]
    """The files that belong to no source, but may still be deployed."""
    skipped_paths: set[str]
    """The files whose objects are left out, because nothing deploys them."""


def _select_scope(
    revision: RepositoryRevision, targets: Sequence[Target], placement: ClusterPlacement
) -> _Scope:
    has_applications = _has_local_applications(targets)
    loose_paths = []
    undeployed = set()
    for path in placement.loose_paths(revision):
        if is_unused(revision, path, has_applications=has_applications):
            undeployed.add(path)
        else:
            loose_paths.append(path)

    candidates = [placed for placed in placement.objects[revision] if placed.in_scope]
    skipped = undeployed & {placed.path for placed in candidates if placed.target is None}
    objects = [placed for placed in candidates if placed.path not in skipped and _is_applied(placed.manifest)]
    return _Scope(objects=objects, loose_paths=loose_paths, skipped_paths=skipped)


def _deployed_targets(revision: RepositoryRevision) -> list[Target]:
    """Return the targets in the directory. Top-level kustomizations count only if no Application has any."""
    targets = []
    for target in filter(revision.touches_directory, revision.targets):
        # A placeholder in place of a number, for example, would cause a false error.
        if not any(application.has_placeholders for application in target.lineage):
            targets.append(target)
    if _has_local_applications(targets):
        return [target for target in targets if target.application or revision.may_configure_argocd(target)]
    return targets


def _has_local_applications(targets: Sequence[Target]) -> bool:
    return any(target.application and target.inputs for target in targets)


def _is_applied(manifest: Manifest) -> bool:
    """Return whether Argo CD ever applies the object. It skips Helm's tests, for example."""
    return bool(sync_phases(manifest)) or is_delete_hook(manifest)


def _apply_waivers(findings: Sequence[Finding], revision: RepositoryRevision) -> Iterator[Finding]:
    """Yield the findings that are not waived, and a warning for each expired or unused waiver."""
    waivers = revision.contents.settings.waivers
    today = utc_today()
    subjects = []
    for finding in findings:
        names = finding.subject, finding.location.file
        subjects += [Subject(finding.rule, name) for name in names]
        if not find_waiver(waivers, finding.rule, *names, today=today):
            yield finding

    cause = Cause(file=settings.FILE, line=1, column=1, path="waivers")
    for finding in waiver_findings(waivers, subjects, today=today, cluster=""):
        # A waiver that is unused here can be meant for another directory.
        if finding.rule != UNUSED or revision.contents.snapshot.directory == ".":
            yield replace(finding, cause=cause, severity=Severity.WARNING, object=NO_OBJECT)


def _link_findings(revision: RepositoryRevision) -> Iterator[Finding]:
    snapshot = revision.contents.snapshot
    if not snapshot.has_git or not _has_local_applications(revision.targets):
        return
    message = "The link leaves the repository, so Argo CD refuses to render any of its sources. Remove it."
    for link in snapshot.tree.outside_links():
        yield replace(_not_rendered(link, 1, message), severity=Severity.ERROR)


def _application_set_findings(revision: RepositoryRevision) -> Iterator[Finding]:
    reasons = {definition: str(error) for definition, error in revision.unreadable_sets.items()}
    for definition, expansion in revision.expanded.sets.items():
        if expansion.placeholder_generators:
            reasons[definition] = f"only Argo CD can run its {expansion.placeholder_generators[0]} generator"

    for definition, reason in reasons.items():
        if not definition.in_scope:
            continue
        message = f"its Applications are not validated, because {reason}."
        finding = _not_rendered(definition.path, definition.document.line, message, definition.identity)
        if isinstance(revision.unreadable_sets.get(definition), InvalidApplicationSetError):
            finding = replace(finding, severity=Severity.ERROR)
        yield finding


def _source_findings(revision: RepositoryRevision, targets: Sequence[Target]) -> Iterator[Finding]:
    for target in targets:
        output = revision.reader.output(target)
        for problem in output.problems:
            if revision.in_scope(target) or revision.contents.in_scope(problem.location.file):
                yield _file_finding(problem.location.file, problem, Severity.ERROR)
        application = target.application
        if output.error is not None and not (application and revision.missing_directories(application)):
            line = application.definition.document.line if application else 1
            name = ObjectId.of(application.manifest) if application else NO_OBJECT
            warning = _not_rendered(revision.file_of(target), line, str(output.error), name)
            if not output.error.is_broken:
                yield warning
            elif revision.guessed_installation(target):
                yield _as_guess(warning)
            else:
                yield replace(warning, severity=Severity.ERROR)


def _without_guessed_errors(findings: Iterable[Finding], revision: RepositoryRevision) -> Iterator[Finding]:
    """Reduce the errors in the objects of a root chart to warnings, if its values are a guess."""
    charts = {each.directory for each in notes.guessed_installations(revision, revision.targets)}
    for finding in findings:
        # A credential is in Git whatever the values are.
        is_refusal = finding.severity == "error" and finding.rule != secret_in_plain_text.id
        if is_refusal and revision.contents.chart_of(finding.location.file) in charts:
            yield _as_guess(finding)
        else:
            yield finding


def _as_guess(finding: Finding) -> Finding:
    advice = f"The root chart's values are a guess; to make this an error, {LIST_INSTALLATIONS}."
    return replace(finding, severity=Severity.WARNING).with_remark(advice)


def _not_rendered(path: str, line: int, message: str, name: ObjectId = NO_OBJECT) -> Finding:
    cause, rule = Cause(file=path, line=line, column=1, path=""), registry.SOURCE_NOT_RENDERED
    return Finding(rule, message, cause=cause, severity=Severity.WARNING, object=name)


def _file_findings(
    revision: RepositoryRevision, loose_paths: Sequence[str], objects: Sequence[PlacedManifest]
) -> Iterator[Finding]:
    for path in loose_paths:
        file = revision.contents.file(path)
        yield from (_file_finding(path, problem, Severity.ERROR) for problem in file.errors)
        for document in file.documents:
            if document.is_template:
                yield _not_rendered(path, document.line, _TEMPLATE)
    for path in {placed.path for placed in objects if placed.document.written is not None}:
        for problem in revision.contents.file(path).duplicate_keys:
            yield _file_finding(path, problem, Severity.WARNING)


def _file_finding(path: str, problem: Finding, severity: Severity) -> Finding:
    cause = Cause(file=path, line=problem.location.line or 1, column=problem.location.column or 1)
    return replace(problem, rule=registry.MANIFEST_INVALID, cause=cause, severity=severity)
