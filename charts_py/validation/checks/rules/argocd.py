"""Rules that check Argo CD projects and Applications against the manifests that they sync."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from charts_py.contract import labels, names, selectors
from charts_py.contract.accessors import entries, mapping, mappings, text, texts, value_at, walk
from charts_py.contract.finding import Finding
from charts_py.contract.kinds import is_built_in
from charts_py.contract.manifest import ObjectId, object_id, qualified_kind
from charts_py.contract.repository import GENERATED
from charts_py.inputs.credential_patterns import credential_fields
from charts_py.validation.argocd_project import (
    Destinations,
    allows,
    allows_source,
    entry_matches,
    literal_destinations,
)
from charts_py.validation.checks.argocd_view import Application, ArgoView
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation
from charts_py.validation.checks.rules.credentials import source_credential_message


@rule("argo-application-set-unreadable", RuleSeverity.ERROR)
def application_set_unreadable(view: ArgoView) -> Iterator[Finding]:
    """Every ApplicationSet can be evaluated offline, so that its Applications can be validated."""
    for owner, reason in view.unreadable:
        yield violation(owner, "spec.generators", reason, "use list generators and plain fields")


@rule("argo-project-missing", RuleSeverity.ERROR)
def project_missing(view: ArgoView) -> Iterator[Finding]:
    """Every Application's project exists."""
    for application in view.applications:
        project = application.project
        if project not in view.projects and project not in view.foreign_projects:
            problem = (
                f"Application {application.name}: AppProject {project!r} does not "
                f"exist{suggest(project, sorted(view.projects))}"
            )
            fix = "add it or correct the name"
            yield violation(application.owner, f"{application.field}.project", problem, fix, missing=project)


@rule("argo-path-missing", RuleSeverity.ERROR)
def path_missing(view: ArgoView) -> Iterator[Finding]:
    """Every path that an Application syncs contains objects."""
    for application in view.applications:
        for field, source in application.sources():
            path = text(source, "path")
            if path and not any(True for _ in view.source_objects(source)):
                problem = (
                    f"Application {application.name}: {path} contains no "
                    f"objects{suggest(path, sorted(view.directories))}, so automated pruning would delete "
                    "everything"
                )
                fix = "correct the path, or set directory.recurse if the files are in subdirectories"
                yield violation(application.owner, f"{field}.path", problem, fix, missing=path)


@rule("argo-destination-ambiguous", RuleSeverity.ERROR, refused=True)
def destination_ambiguous(view: ArgoView) -> Iterator[Finding]:
    """Every Application identifies its cluster either by name or by server, not both."""
    for application in view.applications:
        target = mapping(application.spec, "destination")
        if bool(text(target, "name")) == bool(text(target, "server")):
            message = (
                f"Application {application.name} must set exactly one of destination.name and "
                "destination.server."
            )
            yield violation(application.owner, f"{application.field}.destination", message)


def _applications_with_project(view: ArgoView) -> Iterator[tuple[Application, Mapping[str, Any]]]:
    for application in view.applications:
        if application.project in view.projects:
            yield application, mapping(view.projects[application.project][1], "spec")


@rule("argo-source-not-allowed", RuleSeverity.ERROR, refused=True)
def source_not_allowed(view: ArgoView) -> Iterator[Finding]:
    """Every Application's repositories are among its project's sourceRepos."""
    for application, project in _applications_with_project(view):
        allowed = texts(project, "sourceRepos")
        for field, source in application.sources():
            repo = text(source, "repoURL")
            if not allows_source(project, repo):
                problem = (
                    f"Application {application.name}: project {application.project} allows "
                    f"{', '.join(allowed) or 'no repository'}, not {repo}"
                )
                fix = _allow_advice("add it to sourceRepos", allowed)
                yield violation(
                    application.owner, f"{field}.repoURL", problem, fix, missing=repo, candidates=allowed
                )


@rule("argo-destination-not-allowed", RuleSeverity.ERROR, refused=True)
def destination_not_allowed(view: ArgoView) -> Iterator[Finding]:
    """Every namespace that an Application writes to is among its project's destinations."""
    destinations = {
        name: Destinations(mapping(manifest, "spec")) for name, (_, manifest) in view.projects.items()
    }
    for application, project in _applications_with_project(view):
        kind, cluster = application.destination
        for namespace in sorted(view.namespaces(application)):
            if not destinations[application.project].allow(kind, cluster, namespace):
                problem = (
                    f"Application {application.name}: project {application.project} has no destination with "
                    f"{kind} {cluster} and namespace {namespace}"
                )
                field = f"{application.field}.destination"
                rejected = application.project, cluster, namespace
                patterns = [text(each, key) for each in mappings(project, "destinations") for key in each]
                fix = _allow_advice("add it", patterns)
                yield violation(application.owner, field, problem, fix, rejected=rejected)


def _allow_advice(advice: str, patterns: Iterable[str]) -> str:
    """A deny pattern overrides every other entry, so a new entry may not be enough."""
    has_deny_pattern = any(pattern.startswith("!") for pattern in patterns)
    return f"{advice}, or narrow the `!` pattern that denies it" if has_deny_pattern else advice


@rule("argo-kind-not-allowed", RuleSeverity.ERROR, refused=True)
def kind_not_allowed(view: ArgoView) -> Iterator[Finding]:
    """Every kind that an Application syncs is allowed by its project."""
    is_allowed: dict[tuple[str, ObjectId], bool] = {}
    for application, project in _applications_with_project(view):
        denied: set[ObjectId] = set()
        for item in view.written_objects(application):
            key = (application.project, _project_key(item))
            if key not in is_allowed:
                is_allowed[key] = allows(project, item)
            if not is_allowed[key]:
                denied.add(item)
        for item in sorted(denied):
            whitelist = "namespaceResourceWhitelist" if item.namespace else "clusterResourceWhitelist"
            problem = f"Application {application.name} syncs {item}, which the project does not allow"
            fix = f"add its kind to {whitelist}"
            yield violation(
                view.projects[application.project][0], f"spec.{whitelist}", problem, fix, target=item
            )


@rule("appproject-too-wide", RuleSeverity.ERROR)
def project_too_wide(view: ArgoView) -> Iterator[Finding]:
    """Every project allows only the kinds, destinations and repositories that its Applications need."""
    for name, (owner, manifest) in view.projects.items():
        project = mapping(manifest, "spec")
        for grant in _project_grants(view, project, view.by_project.get(name, [])):
            if message := _excess_message(grant):
                yield violation(owner, f"spec.{grant.field}", message)

        no_whitelist = value_at(project, "namespaceResourceWhitelist") is None
        denies_all = any(
            (text(entry, "group"), text(entry, "kind")) == ("*", "*")
            for entry in mappings(project, "namespaceResourceBlacklist")
        )
        if no_whitelist and not denies_all:
            problem = "without namespaceResourceWhitelist, the project allows every kind"
            fix = "list the kinds that the generated manifests contain"
            yield violation(owner, "spec.namespaceResourceWhitelist", problem, fix)


class _Grant(NamedTuple):
    """A kind, a destination or a repository that a project allows."""

    field: str
    entry: Mapping[str, Any]
    is_needed: bool


def _project_grants(
    view: ArgoView, project: Mapping[str, Any], applications: list[Application]
) -> Iterator[_Grant]:
    sources = [source for application in applications for _, source in application.sources()]
    has_charts = any("chart" in source for source in sources)

    yield from _kind_grants(view, project, applications, has_charts=has_charts)
    yield from _destination_grants(view, project, applications, has_charts=has_charts)
    yield from _repository_grants(project, {text(source, "repoURL") for source in sources})


def _kind_grants(
    view: ArgoView, project: Mapping[str, Any], applications: list[Application], *, has_charts: bool
) -> Iterator[_Grant]:
    synced: set[ObjectId] = set()
    for application in applications:
        synced.update(map(_project_key, view.written_objects(application)))
    namespaced = {item for item in synced if item.namespace}
    by_whitelist = {"clusterResourceWhitelist": synced - namespaced, "namespaceResourceWhitelist": namespaced}

    for whitelist, objects in by_whitelist.items():
        for field, entry in entries(project, f"{whitelist}[]"):
            # The kinds in a Helm chart are unknown, so a chart may need any of them.
            is_needed = has_charts or any(entry_matches(entry, item) for item in objects)
            yield _Grant(field, entry, is_needed)


def _destination_grants(
    view: ArgoView, project: Mapping[str, Any], applications: list[Application], *, has_charts: bool
) -> Iterator[_Grant]:
    used = set()
    for application in applications:
        for namespace in (*view.namespaces(application), *view.chart_namespaces.get(application.name, ())):
            used.add((*application.destination, namespace))

    for field, entry in entries(project, "destinations[]"):
        # Some charts create a RoleBinding in kube-system, with which they read the API server's settings.
        needed_by_chart = has_charts and text(entry, "namespace") == names.KUBE_NAMESPACE
        is_needed = needed_by_chart or not used.isdisjoint(literal_destinations(entry))
        yield _Grant(field, entry, is_needed)


def _repository_grants(project: Mapping[str, Any], used_urls: set[str]) -> Iterator[_Grant]:
    for field, pattern in walk(project, "sourceRepos[]"):
        if isinstance(pattern, str):
            is_needed = any(allows_source({"sourceRepos": [pattern]}, url) for url in used_urls)
            yield _Grant(field, {"repoURL": pattern}, is_needed)


def _excess_message(grant: _Grant) -> str:
    """Return why the grant allows too much, or "" if it does not."""
    if any("*" in value for value in grant.entry.values() if isinstance(value, str)):
        reason = "is a wildcard"
    elif not grant.is_needed:
        reason = "is not needed by any of the project's Applications"
    else:
        return ""

    description = ", ".join(f"{key} {value or '(core)'}" for key, value in grant.entry.items())
    return f"{description} {reason}. Allow only what the generated manifests need."


def _project_key(item: ObjectId) -> ObjectId:
    """Reduce an identity to what a project checks. The name matters only for cluster-scoped objects."""
    return object_id(qualified_kind(item), "*", "*") if item.namespace else item


@rule("argo-object-delivered-twice", RuleSeverity.ERROR)
def object_delivered_twice(view: ArgoView) -> Iterator[Finding]:
    """No object is synced by two Applications, because they would compete for its ownership."""
    first: dict[tuple[tuple[str, str], ObjectId], Application] = {}
    for application in view.applications:
        for _, item, _ in view.synced_objects(application):
            other = first.setdefault((application.destination, item), application)
            if other is not application and not _sync_different_environments(application, other):
                problem = f"{item} is synced by both Applications {other.name} and {application.name}"
                fix = "remove it from one of them"
                yield violation(application.owner, f"{application.field}.source", problem, fix)


def _sync_different_environments(application: Application, other: Application) -> bool:
    """Return whether `duplicate-object` reports their common objects, which it does with both sources."""
    if not all(labels.REGION in each.labels for each in (application, other)):
        return False
    return application.labels.get(labels.ENVIRONMENT) != other.labels.get(labels.ENVIRONMENT)


@rule("argo-ignore-unmatched", RuleSeverity.ERROR)
def ignore_unmatched(view: ArgoView) -> Iterator[Finding]:
    """Every ignoreDifferences entry matches an object that the Application syncs.

    An object of another region's Application with the same entry also counts.
    """
    unmatched: dict[tuple[object, str], list[Finding]] = {}
    matched: set[tuple[object, str]] = set()
    for application in view.applications:
        if any("chart" in source for _, source in application.sources()):
            continue  # A chart's objects are not among the manifests.
        synced = [item for _, item, _ in view.synced_objects(application)]
        layer = [application.labels.get(name) for name in (labels.ENVIRONMENT, labels.PART, labels.CHART)]
        siblings = tuple(layer) if any(layer) else application.owner
        for field, entry in entries(application.spec, "ignoreDifferences[]", application.field):
            if any(
                entry_matches(entry, item) and text(entry, "namespace") in ("", item.namespace)
                for item in synced
            ):
                matched.add((siblings, repr(entry)))
                continue
            message = (
                f"Application {application.name} does not sync {text(entry, 'kind')} "
                f"{text(entry, 'name')}. Remove or correct the entry."
            )
            unmatched.setdefault((siblings, repr(entry)), []).append(
                violation(application.owner, field, message)
            )
    for location, problems in unmatched.items():
        if location not in matched:
            yield from problems


@rule("argo-rolling-step-empty", RuleSeverity.ERROR)
def rolling_step_empty(view: ArgoView) -> Iterator[Finding]:
    """Every RollingSync step selects Applications, and every Application is in a step."""
    for owner, manifest, generated in view.application_sets:
        base = "spec.strategy.rollingSync.steps"
        steps = list(entries(manifest, f"{base}[]"))
        for field, step in steps:
            if not any(selectors.matches(step, application.labels) for application in generated):
                problem = f"the step selects no Application ({selectors.render(step)})"
                yield violation(owner, field, problem, "select labels that the template sets")
        for application in generated if steps else ():
            if not any(selectors.matches(step, application.labels) for _, step in steps):
                problem = f"no step selects Application {application.name}, so it is never synced"
                yield violation(owner, base, problem, "add it to a step")


@rule("argo-tree-undelivered", RuleSeverity.ERROR)
def tree_undelivered(view: ArgoView) -> Iterator[Finding]:
    """Every generated manifest is synced by an Application of the Argo CD that serves its region."""
    paths = [text(source, "path") for item in view.applications for _, source in item.sources()]
    roots = {"/".join(path.split("/")[:2]) for path in paths if path.startswith(f"{GENERATED}/")}
    if view.region:
        roots = {f"{GENERATED}/{view.region}"}
    covered = {path for application in view.applications for path, _, _ in view.synced_objects(application)}
    for root in sorted(roots):
        for path, item, _ in view.directories.get(root, ()):
            if path not in covered:
                problem = f"no Application syncs {path}"
                fix = "add its directory to an Application, or remove the object"
                yield violation(item, "", problem, fix)


ARGOCD_CREDENTIAL: Final = "argo-credential-in-plain-text"


@rule(ARGOCD_CREDENTIAL, RuleSeverity.ERROR)
def credential_in_plain_text(view: ArgoView) -> Iterator[Finding]:
    """No repository URL or add-on value under argocd/ looks like a credential."""
    for identity, manifest in view.objects:
        for field in credential_fields(manifest):
            yield violation(identity, field, source_credential_message(field))


@rule("argo-sops-not-decrypted", RuleSeverity.ERROR)
def sops_not_decrypted(view: ArgoView) -> Iterator[Finding]:
    """No Application syncs a SOPS-encrypted object, because Argo CD does not decrypt plain directories."""
    message = (
        "the object is encrypted with SOPS, but the generated Applications sync plain directories, which "
        "Argo CD does not decrypt, so the sync would fail. Use an ExternalSecret, a SealedSecret or a "
        "SopsSecret, or deploy with Flux and set argocd.mode to none."
    )
    synced = (entry for application in view.applications for entry in view.synced_objects(application))
    for item in {item for _, item, is_encrypted in synced if is_encrypted and is_built_in(item.group)}:
        yield violation(item, "sops", message)
