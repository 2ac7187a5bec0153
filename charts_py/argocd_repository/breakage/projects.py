"""Find the Applications that Argo CD refuses to sync after a change, for example because of an AppProject."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace

from charts_py.application_sets.generators import MAIN_BRANCHES
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.argocd_repository.validation.application_checks import ApplicationFinding, check_applications
from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.contract.waivers import find_waiver, utc_today
from charts_py.review.breakage.rating import finding_risk, most_severe
from charts_py.review.breakage.substitutions import has_substitution
from charts_py.review.model import APPLICATION, APPLICATIONS, PROJECT, Effect, ObjectReview
from charts_py.validation.checks.refusals import REFUSAL_RULES
from charts_py.validation.checks.rules.argocd import destination_not_allowed, project_missing

_Key = tuple[str, ObjectId]
"""A cluster and an object in it."""


def project_risks(
    placement: ClusterPlacement, reviews: Sequence[ObjectReview], untouched: Sequence[PlacedManifest]
) -> dict[_Key, list[Finding]]:
    """Return the risks by the changed object that causes them."""
    if all(
        review.updated and not review.is_a(PROJECT, *APPLICATIONS) and not review.layers for review in reviews
    ):
        return {}

    changed = {(review.cluster, review.object): review for review in reviews}
    risks: dict[_Key, list[Finding]] = {}
    for result in _new_findings(placement, untouched):
        culprit = _culprit(result, changed)
        if culprit is None:
            continue  # The cause is outside the compared directory.
        rule = RiskRule.OBJECT_REFUSED if _is_proven(result, culprit) else RiskRule.FINDING_INTRODUCED
        risk = finding_risk(rule, result.finding, culprit.object, subject="Argo CD refuses to sync")
        if result.doubt:
            risk = replace(risk, problem=f"{risk.problem}, but {result.doubt}")
        risks.setdefault((culprit.cluster, culprit.object), []).append(risk)

    for key, review in changed.items():
        if review.is_a(PROJECT) and review.new is None:
            risks.setdefault(key, []).extend(_deleted_project_risks(placement, review))
        if review.is_a(*APPLICATIONS) and review.new is not None:
            risks.setdefault(key, []).extend(_namespace_risks(placement, review))
        if review.is_a(APPLICATION):
            risks.setdefault(key, []).extend(_server_risks(placement, review))
    return {key: most_severe(all_risks) for key, all_risks in risks.items()}


def _new_findings(
    placement: ClusterPlacement, untouched: Sequence[PlacedManifest]
) -> Iterator[ApplicationFinding]:
    before, after = placement.revisions
    results = list(check_applications(placement, after, [*placement.objects[after], *untouched]))
    if not results:
        return

    old_results = check_applications(placement, before, [*placement.objects[before], *untouched])
    known = set(map(_identity, old_results))
    # A project that was in use exists outside Git, or `_deleted_project_risks` reports its removal.
    old_projects = {text(application.manifest, "spec", "project") for application in before.applications}
    for result in results:
        project = text(result.application.manifest, "spec", "project")
        if result.finding.rule == project_missing.id and project in old_projects:
            continue
        names = str(result.finding.object), result.placed.path
        waiver = find_waiver(after.contents.settings.waivers, result.finding.rule, *names, today=utc_today())
        if _identity(result) not in known and waiver is None:
            yield result


def _is_proven(result: ApplicationFinding, culprit: ObjectReview) -> bool:
    if result.doubt or result.finding.rule == project_missing.id:
        return False
    if result.finding.rule in REFUSAL_RULES:
        return True

    # The remaining rule reports a missing directory. An Application that nothing syncs or edits may be a
    # leftover file, and another branch or an older commit can still have the directory.
    if result.application.definition.parent is None and not culprit.is_a(*APPLICATIONS):
        return False
    sources = [source for source in result.application.sources if source.get("path")]
    return all(text(source, "targetRevision") in MAIN_BRANCHES for source in sources)


def _identity(result: ApplicationFinding) -> Hashable:
    finding = result.finding
    facts = finding.target, finding.missing, finding.rejected
    return finding.rule, finding.cluster, result.application.name, *facts


def _culprit(result: ApplicationFinding, changed: Mapping[_Key, ObjectReview]) -> ObjectReview | None:
    """Prefer an added object that the finding names, then the AppProject, then the Application."""
    finding = result.finding
    application = result.application
    own_objects = [review for review in changed.values() if review.application == application.name]
    for review in own_objects:
        if review.old is None and review.object == finding.target:
            return review

    candidates = [ObjectId.of(application.manifest), application.owner]
    if result.project is not None and finding.rule.endswith("-not-allowed"):
        candidates.insert(0, result.project)
    for identity in candidates:
        if (finding.cluster, identity) in changed:
            return changed[finding.cluster, identity]

    # A parent Application can place its child in a cluster with another assumed name.
    for review in changed.values():
        if review.object == application.owner and review.new == application.definition.manifest:
            return review

    for review in own_objects:
        if finding.rule == destination_not_allowed.id and review.object.namespace == finding.rejected[-1]:
            return review
    return own_objects[0] if own_objects else None


def _namespace_risks(placement: ClusterPlacement, review: ObjectReview) -> Iterator[Finding]:
    """Warn about the first Application in a namespace. By default, Argo CD watches only its own."""
    before, after = placement.revisions
    namespace = review.object.namespace
    if review.old is not None or not namespace:
        return

    projects = [each for each in after.definitions if each.identity.kind == "AppProject"]
    known = set()
    project = text(review.new, "spec", "project") or text(review.new, "spec", "template", "spec", "project")
    for definition in (*before.definitions, *projects):
        identity = definition.identity
        if identity.namespace and placement.instance_of_definition(definition) == review.cluster:
            if identity.kind == "AppProject" and identity.name == project:
                return  # `check_applications` compares the namespace with its sourceNamespaces.
            known.add(identity.namespace)

    if known and namespace not in known:
        yield Finding(
            RiskRule.FINDING_INTRODUCED,
            f"Argo CD ignores it unless it is configured to watch the namespace {namespace}, which had no "
            "Applications",
            f"set metadata.namespace to the namespace of Argo CD ({' or '.join(sorted(known))})",
        )


def _server_risks(placement: ClusterPlacement, review: ObjectReview) -> Iterator[Finding]:
    """Warn about a new server that is not a URL. A cluster Secret outside Git could still register it."""
    path = "spec", "destination", "server"
    server = text(review.new, *path)
    if not server or "://" in server or has_substitution(server):
        return
    if all(
        text(application.manifest, *path) != server for application in placement.revisions[0].applications
    ):
        yield Finding(
            RiskRule.FINDING_INTRODUCED,
            f"spec.destination.server: {server!r} is not a URL, so Argo CD is unlikely to find the cluster",
            "use the URL of the API server, or put the cluster's name in spec.destination.name",
        )


def _deleted_project_risks(placement: ClusterPlacement, review: ObjectReview) -> Iterator[Finding]:
    name = review.object.name
    after = placement.revisions[-1]
    is_pruned = review.application and review.removal and review.removal.effect is Effect.PRUNED
    if not is_pruned or name == "default":  # Argo CD creates the default project again.
        return

    for application in after.applications:
        is_member = text(application.manifest, "spec", "project") == name
        if is_member and placement.instance_of(application) == review.cluster:
            yield Finding(
                RiskRule.REFERENCE_BROKEN,
                f"Argo CD stops syncing the Application {application.name}, which still uses it",
                "move the Application to another project first",
            )
