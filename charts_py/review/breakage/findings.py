"""Validate both revisions of a cluster, and keep the findings that the change introduces."""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Final, NamedTuple

from charts_py.contract.accessors import text, value_at_field
from charts_py.contract.argocd import objects as argo
from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import Finding
from charts_py.contract.kinds import is_built_in
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.region import Region
from charts_py.review.breakage.context import ValidationContext
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import CRD, Effect, ObjectReview
from charts_py.validation.checks import registry
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.memo import Memo
from charts_py.validation.checks.refusals import unserved_kind
from charts_py.validation.checks.rule import Rule, RuleSeverity, violation
from charts_py.validation.schemas import bundled
from charts_py.validation.schemas.check import RULE_MISSING, SchemaCheck
from charts_py.validation.schemas.structural import SchemaError

_OTHER_FAULTS: Final = frozenset(
    {
        *("namespace-missing", "service-account-missing", "priority-class-missing", "runtime-class-missing"),
        *("probe-port-missing", "quota-too-small", "secret-made-twice", "scale-target-shared", "pdb-overlap"),
        *("route-listener-missing", "route-backend-missing"),
        "annotation-issuer-missing",
    }
)
_USUALLY_HARMLESS: Final = frozenset({"stateful-set-service-missing", "backup-namespace-missing"})


def _finds_faults(rule: Rule) -> bool:
    if rule.severity is RuleSeverity.REFERENCE:
        return rule.id not in _USUALLY_HARMLESS
    return rule.refused or rule.id in _OTHER_FAULTS


RULES: Final = {rule.id: rule for rule in registry.RULES if _finds_faults(rule)}
"""The rules that find faults. Conventions are left to `novacron validate`."""

_LIST_INDEX: Final = re.compile(r"\[\d+\]")
_KUSTOMIZE_HASH: Final = re.compile(r"-[245-9bcdfghkmt]{10}\b")

Objects = Mapping[ObjectId, Manifest]


class Place(NamedTuple):
    """Where a rule fails. The field has no list indexes, because entries can move."""

    rule: str
    object: ObjectId
    field: str


@dataclass(frozen=True)
class Fault:
    """A finding that can be recognized in another revision."""

    finding: Finding
    manifest: Manifest | None = field(compare=False)
    """The finding's object."""

    @property
    def target(self) -> ObjectId | None:
        """The missing object, if the finding is about a reference by name."""
        return None if self.finding.missing else self.finding.target

    @property
    def place(self) -> Place:
        return Place(self.finding.rule, self.finding.object, _LIST_INDEX.sub("[]", self.finding.field))

    @property
    def key(self) -> Hashable:
        """Equal for the same fault, even if it has other candidates or totals."""
        finding = self.finding
        if self.target is not None or finding.rule == "quota-too-small":
            return self.place, self.target
        if finding.missing:
            return self.place, _KUSTOMIZE_HASH.sub("", f"{finding.target} {finding.missing}")

        # An edit elsewhere in a rejected section or list does not make the fault a new one.
        value = value_at_field(self.manifest, finding.field)
        scalar = "" if isinstance(value, dict | list) else repr(value)
        return self.place, finding.defect, finding.rejected, scalar


class RevisionView(ClusterView):
    """The objects of one revision."""

    def __init__(
        self,
        objects: Objects,
        external: Sequence[ExternalObject] = (),
        memo: Memo | None = None,
        kubernetes: str = "",
    ) -> None:
        undefined = [item for item in external if item.identity not in objects]
        super().__init__(
            list(objects.items()), undefined, kubernetes or Region.kubernetes, memo, in_fleet=False
        )

    def missing_object(self, owner: ObjectId, field: str, target: ObjectId) -> Finding:
        """Omit the candidates, which take long to find. Most missing objects are never reported."""
        return violation(owner, field, f"no manifest creates {target}", target=target)

    def faults(self, rules: Iterable[Rule]) -> Iterator[Fault]:
        return (self.fault(finding) for rule in rules for finding in rule.findings(self))

    def fault(self, finding: Finding) -> Fault:
        return Fault(finding, self.by_id.get(finding.object))


def named_references(manifest: Manifest | None) -> set[ObjectId]:
    """Return the objects that a manifest names. They are the ones that it would miss in an empty cluster."""
    if manifest is None:
        return set()
    view = RevisionView({ObjectId.of(manifest): manifest})
    faults = view.faults(rule for rule in RULES.values() if not rule.per_object)
    return {fault.target for fault in faults if fault.target is not None}


class ValidatedChange:
    """The objects of a cluster before and after the sync, and their faults."""

    def __init__(self, cluster: ClusterChange, context: ValidationContext) -> None:
        self.context: Final = context
        self.changed: Final[dict[ObjectId, ObjectReview]] = {}
        """The objects that the sync creates, updates or deletes."""
        self._left_behind: set[ObjectId] = set()

        after = {ObjectId.of(each): each for each in cluster.region_objects.all() if argo.sync_phases(each)}
        before = dict(after)
        for review in cluster.all_changed():
            self._add(review, cluster.effect(review.object), before, after)

        self.before: Final = RevisionView(before, context.external, kubernetes=context.schema_version)
        self.after: Final = RevisionView(after, context.external, self.before.memo, context.schema_version)
        self.old_faults: Final = list(self._faults(self.before))

    def _add(
        self,
        review: ObjectReview,
        effect: Effect | None,
        before: dict[ObjectId, Manifest],
        after: dict[ObjectId, Manifest],
    ) -> None:
        if effect is Effect.NOT_APPLIED:
            return

        if review.old is None:
            before.pop(review.object, None)
        else:
            before[review.object] = review.old

        if effect is Effect.LEFT and review.old is not None:
            after.setdefault(review.object, review.old)
            self._left_behind.add(review.object)
            return

        self.changed[review.object] = review
        if review.new is not None:
            after[review.object] = review.new

    def new_faults(self) -> Iterator[Fault]:
        known = {fault.key for fault in self.old_faults}
        for fault in self._faults(self.after):
            if fault.key in known or fault.finding.object in self._left_behind:
                continue
            known.add(fault.key)
            if not self.context.is_accepted(fault.finding):
                yield fault

    def _faults(self, view: RevisionView) -> Iterator[Fault]:
        yield from view.faults(rule for rule in RULES.values() if not rule.per_object)

        changed = {identity: view.by_id[identity] for identity in self.changed if identity in view.by_id}
        yield from RevisionView(changed, memo=view.memo).faults(
            rule for rule in RULES.values() if rule.per_object
        )

        yield from map(view.fault, self._schema_findings(view))

    def _schema_findings(self, view: RevisionView) -> Iterator[Finding]:
        """Check the changed objects, and the objects whose CRD changes."""
        crds = crds_by_kind(view)
        by_crd: dict[ObjectId | None, dict[ObjectId, Manifest]] = {}
        for identity, manifest in view.objects:
            crd = crds.get((identity.group, identity.kind))
            if identity in self.changed or crd in self.changed:
                by_crd.setdefault(crd, {})[identity] = manifest

        for crd, objects in by_crd.items():
            definitions = [view.by_id[crd]] if crd else []
            yield from check_schemas(objects, definitions, self.context)


def check_schemas(
    objects: Objects, crds: Sequence[Manifest], context: ValidationContext
) -> Iterator[Finding]:
    version = context.schema_version
    if not version or context.synth_checks_schemas:
        return
    try:
        manifests = _schema_check().drop_unset_nulls(version, [*crds, *objects.values()])
        findings = _schema_check().run("", version, manifests)
    except SchemaError as error:
        problem = f"its fields were not validated, because {error}"
        for identity in objects:
            yield Finding(RULE_MISSING, problem, "correct the CRD", object=identity, field="kind")
        return

    for finding in findings:
        identity = finding.object
        if identity not in objects:
            continue
        if finding.rule != RULE_MISSING:
            yield finding
        elif unserved := unserved_kind(finding, objects[identity], version):
            yield replace(unserved, field="apiVersion")
        else:
            yield from _check_metadata(identity, objects[identity], version)


def _check_metadata(identity: ObjectId, manifest: Manifest, version: str) -> Iterator[Finding]:
    """Check an object without a schema. The `metadata` of every kind has the same fields as a ConfigMap's."""
    stand_in = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": manifest["metadata"]}
    manifests = _schema_check().drop_unset_nulls(version, [stand_in])
    for finding in _schema_check().run("", version, manifests, schema_name="ObjectMeta"):
        yield replace(finding, object=identity)


def kinds_without_schema(manifests: Iterable[Manifest], crds: Iterable[Manifest]) -> set[str]:
    """Return the custom kinds of which `check_schemas` can validate only the metadata."""
    defined = {(text(crd, "spec", "group"), text(crd, "spec", "names", "kind")) for crd in crds}
    samples = {}
    for manifest in manifests:
        identity = ObjectId.of(manifest)
        if not is_built_in(identity.group) and (identity.group, identity.kind) not in defined:
            samples[manifest["apiVersion"], identity.kind] = manifest
    findings = _schema_check().run("", Region.kubernetes, samples.values()) if samples else []
    return {qualified_kind(finding.object) for finding in findings if finding.rule == RULE_MISSING}


def crds_by_kind(view: ClusterView) -> dict[tuple[str, str], ObjectId]:
    """Return the CRD for each group and kind."""
    crds = {}
    for identity, crd in view.of_kinds(CRD):
        crds[text(crd, "spec", "group"), text(crd, "spec", "names", "kind")] = identity
    return crds


@cache
def _schema_check() -> SchemaCheck:
    return SchemaCheck(bundled.SCHEMAS)
