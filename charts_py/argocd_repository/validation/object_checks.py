"""Run the checks of `charts_py.validation` on each cluster of a directory, and locate their findings."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from charts_py.argocd_repository.step5_objects.causes import locate
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.argocd_repository.validation import application_checks, levels
from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.resources.argocd.applications import CREATE_NAMESPACE
from charts_py.validation.checks import registry
from charts_py.validation.checks.refusals import unserved_kind
from charts_py.validation.schemas.check import CRD_KIND, RULE, RULE_MISSING, SchemaCheck

_INVALID_SECRET_VALUE: Final = "each value must be a string, and in data it must be encoded in base64."
"""Replaces the schema's message, which contains the value."""


def object_findings(
    placement: ClusterPlacement, objects: Sequence[PlacedManifest], schemas: SchemaCheck, kubernetes: str
) -> Iterator[Finding]:
    """Yield the findings of each cluster, and then those about the Applications."""
    checker = _Checker(placement, objects, schemas, kubernetes)
    for cluster, members in group_by(objects, lambda placed: placed.cluster).items():
        yield from checker.check_cluster(cluster, members)

    for result in application_checks.check_applications(placement, placement.revisions[-1], objects):
        finding = checker.located(result.finding, result.placed)
        if result.doubt:
            finding = replace(finding, severity=Severity.WARNING).with_remark(f"However, {result.doubt}.")
        yield finding


class _Checker:
    def __init__(
        self,
        placement: ClusterPlacement,
        objects: Sequence[PlacedManifest],
        schemas: SchemaCheck,
        kubernetes: str,
    ) -> None:
        self._revision = placement.revisions[-1]
        self._schemas = schemas
        self._kubernetes = kubernetes
        self._crds = {each.identity: each.manifest for each in objects if each.identity.kind == CRD_KIND}
        self._namespaces: dict[str, set[str]] = defaultdict(set)
        """The namespaces of each cluster in which Argo CD runs or that it creates."""
        for application in self._revision.applications:
            self._namespaces[placement.instance_of(application)].add(application.owner.namespace)
            if CREATE_NAMESPACE in application.sync_options:
                self._namespaces[placement.cluster_of(application)].add(application.namespace)

    def check_cluster(self, cluster: str, objects: Sequence[PlacedManifest]) -> Iterator[Finding]:
        definitions = group_by(objects, lambda placed: placed.identity)
        # A finding names only an identity, so the definitions of a repeated object are checked in turns.
        for turn in range(max(map(len, definitions.values()))):
            batch = {identity: copies[turn] for identity, copies in definitions.items() if turn < len(copies)}
            for finding in self._check_schemas(cluster, batch):
                yield self.located(finding, batch[finding.object])
        manifests = [copies[-1].manifest for copies in definitions.values()]
        names = self._namespaces[cluster] - {""}
        namespaces = [ExternalObject.create("Namespace", name, "Argo CD", needed=False) for name in names]
        external = [namespace for namespace in namespaces if namespace.identity not in definitions]
        for finding in registry.run(cluster, manifests, external, self._kubernetes, in_fleet=False):
            placed = definitions[finding.object][-1]
            if finding.rule != "namespace-not-given" or placed.application is not None:
                yield self.located(finding, placed)
        for first, *others in definitions.values():
            if "generateName" not in first.manifest["metadata"]:
                yield from (self._duplicate(first, other) for other in others)

    def _check_schemas(self, cluster: str, batch: Mapping[ObjectId, PlacedManifest]) -> Iterator[Finding]:
        """Check objects against the cluster's own CRDs, or else against those elsewhere in the directory."""
        manifests: list[Manifest] = [crd for identity, crd in self._crds.items() if identity not in batch]
        manifests += [placed.manifest for placed in batch.values()]
        without_nulls = self._schemas.drop_unset_nulls(self._kubernetes, manifests)
        findings = self._schemas.run(cluster, self._kubernetes, without_nulls)
        return (finding for finding in findings if finding.object in batch)

    def _duplicate(self, first: PlacedManifest, other: PlacedManifest) -> Finding:
        is_same_definition = first.document is other.document and first.path == other.path
        if first.application is other.application and first.target is not other.target and first.application:
            problem = f"several sources of the Application {first.application.name} contain it"
        elif is_same_definition and first.application and other.application:
            problem = f"the Applications {first.application.name} and {other.application.name} both sync it"
        else:
            problem = f"{first.path}:{first.document.line} defines the same object"
        message = (
            f"{problem}, so one definition overwrites the other. Remove one, or pass --cluster if they "
            "belong to different clusters."
        )
        finding = Finding(
            "duplicate-object", message, cluster=other.cluster, object=other.identity, field="metadata.name"
        )
        return self.located(finding, other)

    def located(self, finding: Finding, placed: PlacedManifest) -> Finding:
        level = levels.level_of(finding, placed, map(self._revision.contents.content, placed.source_paths))
        finding = replace(finding, severity=level, object=placed.identity, cluster=placed.cluster)
        if finding.rule == RULE_MISSING:
            finding = self._missing_schema(replace(finding, field="kind"), placed)
        is_secret_value = placed.identity.kind == "Secret" and finding.field.startswith(
            ("data", "stringData")
        )
        if finding.rule == RULE and is_secret_value:
            finding = replace(finding, problem=_INVALID_SECRET_VALUE)
        return replace(finding, cause=locate(self._revision, placed, finding.field))

    def _missing_schema(self, finding: Finding, placed: PlacedManifest) -> Finding:
        if unserved := unserved_kind(finding, placed.manifest, self._kubernetes):
            return replace(unserved, severity=Severity.ERROR)
        kind = f"{placed.manifest['apiVersion']} {placed.identity.kind}"
        problem = f"{kind} has no schema, so its fields are not validated"
        fix = "add its CRD to the manifests, or pass a directory that contains it with --schemas"
        return replace(finding, severity=Severity.WARNING, problem=problem, fix=fix)
