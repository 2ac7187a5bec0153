"""Check a repository's Applications against their AppProjects and their directories."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Final, NamedTuple

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step1_git_tree.snapshot import is_below
from charts_py.argocd_repository.step3_applications.applications import (
    Definition,
    DiscoveredApplication,
)
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.contract.accessors import mapping, text
from charts_py.contract.argocd.objects import sync_phases
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import common_prefix, group_by
from charts_py.contract.kinds import is_sops_encrypted
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.text_encoding import decode
from charts_py.review.breakage.substitutions import depends_on_substitution
from charts_py.validation.argocd_project import allows_application_namespace
from charts_py.validation.checks import argocd_view, registry
from charts_py.validation.checks.rules import argocd

_RULES: Final = (
    *(argocd.destination_ambiguous, argocd.project_missing, argocd.source_not_allowed),
    *(argocd.destination_not_allowed, argocd.kind_not_allowed),
)
"""The rules for Argo CD objects that do not enforce conventions of NovaCron's own Applications."""
_EXTENDING_SECRETS: Final = {
    argocd.source_not_allowed.id: "repo",
    argocd.destination_not_allowed.id: "cluster",
    argocd.kind_not_allowed.id: "",
}
"""The rules that a global project affects, with the type of Secret that can also extend a project."""

_DEFAULT_PERMISSIONS: Final = {
    "sourceRepos": ["*"],
    "destinations": [{"server": "*", "namespace": "*"}],
    "clusterResourceWhitelist": [{"group": "*", "kind": "*"}],
}
"""Argo CD creates the project `default` with these fields. Applying a manifest that omits one keeps it."""


class ApplicationFinding(NamedTuple):
    finding: Finding
    placed: PlacedManifest
    """The Application, ApplicationSet or AppProject that the finding is about."""
    application: DiscoveredApplication
    project: ObjectId | None = None
    """The Application's AppProject, if the repository defines it."""
    doubt: str = ""
    """What Argo CD may know that makes the finding void. With a doubt, the finding is only a warning."""


class _View(argocd_view.ArgoView):
    """One Application with its objects, and the AppProjects that it may mean."""

    def __init__(
        self,
        application: DiscoveredApplication,
        projects: Sequence[Manifest],
        objects: Sequence[PlacedManifest],
    ) -> None:
        # Argo CD creates the default project. If Git has no project at all, they are managed elsewhere.
        foreign = ["default" if projects else text(application.manifest, "spec", "project")]
        super().__init__({"": list(map(_with_defaults, projects))}, {}, foreign_projects=foreign)
        self._placed = objects
        entry = argocd_view.Application(
            owner=application.owner,
            field=_spec_field(application),
            name=application.name,
            labels={},
            spec=mapping(application.manifest, "spec"),
        )
        self.applications.append(entry)

    def synced_objects(self, application: argocd_view.Application) -> argocd_view.SyncedObjects:
        applied = [placed for placed in self._placed if sync_phases(placed.manifest)]
        return [(placed.path, placed.identity, is_sops_encrypted(placed.manifest)) for placed in applied]

    def written_objects(self, application: argocd_view.Application) -> Iterator[ObjectId]:
        """Omit the namespace of `CreateNamespace`, which needs no permission if it already exists."""
        return (identity for _, identity, _ in self.synced_objects(application))


def check_applications(
    placement: ClusterPlacement, revision: RepositoryRevision, objects: Sequence[PlacedManifest]
) -> Iterator[ApplicationFinding]:
    """Yield the findings about the Applications that are in the directory or sync from it."""
    synced = group_by(objects, lambda placed: placed.application and placement.key(placed.application))
    relevant = []
    for application in revision.applications:
        paths = [application.file, *revision.local_paths(application)]
        if placement.key(application) in synced or any(is_below(path, placement.directory) for path in paths):
            relevant.append(application)

    projects = [each for each in revision.definitions if each.identity.kind == "AppProject"]
    projects_by_instance = group_by(projects, placement.instance_of_definition)
    for instance, applications in group_by(relevant, placement.instance_of).items():
        checker = _InstanceChecker(instance, revision, projects_by_instance.get(instance, ()))
        for application in applications:
            yield from checker.check(application, synced.get(placement.key(application), ()))
        yield from checker.repeated_names(applications)


class _InstanceChecker:
    """Checks the Applications of one Argo CD instance."""

    def __init__(self, instance: str, revision: RepositoryRevision, projects: Sequence[Definition]) -> None:
        self._instance = instance
        self._revision = revision
        self._projects = group_by(projects, lambda project: project.identity.name)

    def check(
        self, application: DiscoveredApplication, objects: Sequence[PlacedManifest]
    ) -> Iterator[ApplicationFinding]:
        project = self._project_of(application)
        candidates = [project] if project else [namesakes[0] for namesakes in self._projects.values()]
        view = _View(application, [candidate.manifest for candidate in candidates], objects)

        findings: list[Finding] = []
        for rule in _RULES:
            findings += rule.findings(view, self._instance)
        for finding in _problems(application, self._revision, project):
            findings.append(replace(finding, cluster=self._instance, object=application.owner))

        for finding in findings:
            if not depends_on_substitution(finding, None):
                placed = self._placed(application.definition)
                if project is not None and finding.object == project.identity:
                    placed = project
                project_id = project.identity if project else None
                doubt = self._doubt(application, finding.rule)
                yield ApplicationFinding(finding, placed, application, project_id, doubt)

    def repeated_names(self, applications: Sequence[DiscoveredApplication]) -> Iterator[ApplicationFinding]:
        for first, *others in group_by(applications, lambda each: (each.definition, each.name)).values():
            if others:
                finding = Finding(
                    registry.APPLICATION_REPEATED,
                    f"it generates the Application {first.name} {len(others) + 1} times, which Argo CD "
                    "refuses",
                    "make the name in its template unique",
                    cluster=self._instance,
                    object=first.owner,
                    field="spec.template.metadata.name",
                )
                yield ApplicationFinding(finding, self._placed(first.definition), first)

    def _project_of(self, application: DiscoveredApplication) -> PlacedManifest | None:
        """Of several projects with one name, choose the nearest. Each can bootstrap another Argo CD."""

        def proximity(project: Definition) -> int:
            return len(common_prefix([project.path.split("/"), application.file.split("/")]))

        namesakes = self._projects.get(text(application.manifest, "spec", "project"))
        if not namesakes:
            return None
        # In a tie, the last definition wins, because it is applied last.
        return self._placed(max(reversed(namesakes), key=proximity))

    def _placed(self, definition: Definition) -> PlacedManifest:
        return PlacedManifest(
            cluster=self._instance,
            manifest=definition.manifest,
            path=definition.path,
            document=definition.document,
        )

    def _doubt(self, application: DiscoveredApplication, rule_id: str) -> str:
        """Return the global project, or the repository or cluster Secret, that may grant the permission."""
        if rule_id not in _EXTENDING_SECRETS:
            return ""
        name = re.escape(text(application.manifest, "spec", "project"))
        secret_type = _EXTENDING_SECRETS[rule_id]
        for document in self._project_extensions:
            if re.search(r"^ *globalProjects:", document, re.MULTILINE):
                return "a global project was not evaluated, and may allow it"
            has_type = secret_type and re.search(rf"secret-type\W+{secret_type}", document)
            if has_type and re.search(rf"\bproject\W+{name}(?![\w-])", document):
                return "a Secret of this project was not evaluated, and may allow it"
        return ""

    @cached_property
    def _project_extensions(self) -> list[str]:
        contents = self._revision.contents
        documents = []
        for path in contents.matches.project_extensions:
            documents += decode(contents.content(path), "replace").split("\n---")
        return documents


def _problems(
    application: DiscoveredApplication, revision: RepositoryRevision, project: PlacedManifest | None
) -> Iterator[Finding]:
    """Yield the findings about a missing directory and a forbidden namespace, without their object."""
    for path in revision.missing_directories(application):
        problem = f"Application {application.name}: the directory {path} does not exist"
        field = f"{_spec_field(application)}.source.path"
        yield Finding(argocd.path_missing.id, problem, "correct the path", field=field, missing=path)
    namespace = application.owner.namespace
    name = text(application.manifest, "spec", "project")
    # An AppProject is always in the namespace of Argo CD, where every Application is allowed.
    if not namespace or project is None or project.identity.namespace in ("", namespace):
        return
    if not allows_application_namespace(mapping(project.manifest, "spec"), namespace):
        yield Finding(
            registry.APPLICATION_NAMESPACE,
            f"project {name} does not allow Applications in the namespace {namespace}, so Argo CD does not "
            "sync it",
            "add the namespace to the project's sourceNamespaces",
            field="metadata.namespace",
            rejected=(name, namespace),
        )


def _with_defaults(project: Manifest) -> Manifest:
    if text(project, "metadata", "name") != "default":
        return project
    return {**project, "spec": {**_DEFAULT_PERMISSIONS, **mapping(project, "spec")}}


def _spec_field(application: DiscoveredApplication) -> str:
    return "spec" if application.owner.kind == "Application" else "spec.template.spec"
