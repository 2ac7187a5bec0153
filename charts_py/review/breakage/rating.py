"""Turn new faults into risks. A fault is a danger only if the repository proves it."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

from charts_py.contract.accessors import mapping, walk
from charts_py.contract.finding import Defect, Finding, Severity
from charts_py.contract.kinds import is_built_in, is_sops_encrypted
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.wording import pluralize
from charts_py.contract.risks import RiskRule
from charts_py.review.breakage.controllers import may_create, text_values
from charts_py.review.breakage.culprits import CulpritFinder
from charts_py.review.breakage.findings import Fault, ValidatedChange, crds_by_kind, named_references
from charts_py.review.breakage.substitutions import depends_on_substitution, has_substitution
from charts_py.review.model import ObjectReview
from charts_py.validation.checks.pods import embedded_pod_template
from charts_py.validation.checks.refusals import (
    REFUSAL_RULES,
    has_no_candidates,
    is_about_port_number,
    is_refusal,
)
from charts_py.validation.checks.rules.rbac import role_subject_missing
from charts_py.validation.checks.rules.workloads import REQUIRED_AFFINITY, affinity_selects_nothing
from charts_py.validation.schemas.check import RULE, RULE_MISSING, RULE_NOT_EVALUATED

_CONFLICTS: Final = ("quota-too-small", "secret-made-twice", "scale-target-shared", "pdb-overlap")
_KEY_RULES: Final = ("config-map-key-missing", "secret-key-missing")
_STOPS_NOTHING: Final = re.compile(
    r"(monitor|pdb|network-policy|mesh|topology-spread|destination-rule|scale)-.*|role-subject-missing"
    r"|admission-policy-missing|backup-.*selects-nothing|(storage|volume-attributes|volume-snapshot)-class-missing"
)
"""The rules whose dangling references leave pods running and requests served."""
_OFTEN_OUTSIDE_GIT: Final = (
    "network-policy-peer-selects-nothing",
    "mesh-principal-missing",
    "mesh-policy-selects-nothing",
    "custom-resource-undefined",
)
"""These references usually lead to the cluster's own components, so they count only once they break."""
_UNREAD_DOUBT: Final = "a source that was not rendered may provide it"
_MAX_RISKS_PER_OBJECT: Final = 5


def risks_by_culprit(change: ValidatedChange) -> dict[ObjectId, list[Finding]]:
    culprits = CulpritFinder(change)
    rater = _Rater(change, culprits)
    risks: dict[ObjectId, list[Finding]] = {}
    for fault in change.new_faults():
        culprit = change.changed[culprits.culprit(fault)]
        risk = rater.rate(fault, culprit)
        if risk is not None:
            risks.setdefault(culprit.object, []).append(risk)
    return {identity: most_severe(all_risks) for identity, all_risks in risks.items()}


def most_severe(risks: list[Finding]) -> list[Finding]:
    """Keep a comment short when one object breaks many others, and say how many risks are omitted."""
    ordered = sorted(dict.fromkeys(risks), key=lambda risk: risk.severity, reverse=True)
    shown = ordered[:_MAX_RISKS_PER_OBJECT]
    omitted = ordered[_MAX_RISKS_PER_OBJECT:]
    for rule in dict.fromkeys(risk.rule for risk in omitted):
        similar = [risk for risk in omitted if risk.rule is rule]
        consequence = f"it causes {pluralize(len(similar), 'more finding')}"
        shown.append(
            replace(similar[0], problem=consequence, fix="fix the findings above, and compare again")
        )
    return shown


def finding_risk(rule: RiskRule, finding: Finding, culprit: ObjectId, subject: str = "") -> Finding:
    """Word a finding as a risk of the object that causes it."""
    problem = finding.problem.rstrip(".")
    subject = subject or _subject(finding, culprit)

    if finding.object != culprit and rule is RiskRule.REFERENCE_BROKEN:
        fix = "keep what that object refers to, or update or remove that object in the same change"
    else:
        fix = finding.fix or "correct the manifest"

    if finding.rule != RULE:  # A schema's message already names the schema.
        problem += f" ({finding.rule})"
    return Finding(rule, f"{subject}: {problem}", fix)


def _subject(finding: Finding, culprit: ObjectId) -> str:
    if finding.object == culprit:
        return finding.field or "the object"
    if finding.rule == RULE and finding.field:
        return f"it affects {finding.field} of {finding.object}"
    return f"it affects {finding.object}"


def _is_expected(finding: Finding, culprit: ObjectReview) -> bool:
    """Return whether the origin of the object shows that the finding is not a mistake in this change."""
    is_about_culprit = finding.object == culprit.object
    if is_about_culprit:
        is_copy = culprit.old is None and culprit.exists_in_other_region()
        if culprit.built_in or is_copy:
            return True

    # Unless an Application is known to sync the object, the user can pass a namespace to kubectl.
    return finding.rule == "namespace-not-given" and not (is_about_culprit and culprit.application)


def _may_be_refusal(finding: Finding) -> bool:
    if finding.rule == "custom-resource-undefined" and finding.field != "apiVersion":
        return False  # A missing CRD can exist outside Git, so it is rated as a reference.
    return finding.rule in REFUSAL_RULES or finding.rule == RULE_MISSING


class _Rater:
    def __init__(self, change: ValidatedChange, culprits: CulpritFinder) -> None:
        self._change = change
        self._context = change.context
        self._culprits = culprits
        self._failed_before = {fault.place for fault in change.old_faults}
        self._missing_before = {fault.target for fault in change.old_faults}

    def rate(self, fault: Fault, culprit: ObjectReview) -> Finding | None:
        finding = fault.finding
        if _is_expected(finding, culprit) or self._has_unknown_value(fault):
            return None
        if finding.rule == affinity_selects_nothing.id and REQUIRED_AFFINITY not in fault.place.field:
            return None

        if finding.rule == RULE_NOT_EVALUATED:
            # Only a warning, like a kind without a schema: the API server applies the pattern in any case.
            risk = finding_risk(RiskRule.NOT_EVALUATED, finding, culprit.object)
            return replace(risk, severity=Severity.WARNING)

        if finding.rule in _CONFLICTS:
            risk = finding_risk(RiskRule.FINDING_INTRODUCED, finding, culprit.object)
        elif _may_be_refusal(finding):
            rule = RiskRule.OBJECT_REFUSED if self._is_refused(fault) else RiskRule.FINDING_INTRODUCED
            risk = finding_risk(rule, finding, culprit.object)
        elif self._resolved_before(fault, culprit) or self._contradicts_its_target(finding):
            risk = self._broken_reference(fault, culprit)
        else:
            return self._new_reference(fault, culprit)

        if finding.object in self._context.unsynced or culprit.object in self._context.unsynced:
            return replace(risk, severity=Severity.WARNING)
        return risk

    def _has_unknown_value(self, fault: Fault) -> bool:
        finding = fault.finding
        manifest = self._change.after.by_id[finding.object]
        if has_substitution(finding.object.name) or depends_on_substitution(finding, manifest):
            return True
        if finding.rule != RULE:
            return False
        is_secret = finding.object.kind == "Secret"
        return is_sops_encrypted(manifest) or (is_secret and has_substitution(str(manifest)))

    def _is_refused(self, fault: Fault) -> bool:
        finding = fault.finding
        owner = finding.object
        if finding.rule == RULE_MISSING:
            return finding.field == "apiVersion"
        if fault.place in self._failed_before and finding.rule != "volume-missing":
            return False  # If the old revision is deployed, the cluster tolerates this.

        has_crd = (owner.group, owner.kind) in self._change.after.derived(crds_by_kind)
        if finding.rule in (RULE, "namespace-not-given") and not is_built_in(owner.group) and not has_crd:
            # The cluster's version of the CRD may have other fields and values, but a field keeps its type.
            return finding.defect is Defect.WRONG_TYPE

        review = self._change.changed.get(owner)
        is_server_side = review is not None and bool(review.application) and not review.client_side_apply
        return is_refusal(finding, client_side_apply=not is_server_side)

    def _resolved_before(self, fault: Fault, culprit: ObjectReview) -> bool:
        finding = fault.finding
        if fault.target is not None:
            return self._culprits.old_provider(fault.target) is not None or self._is_retargeted(
                fault, culprit
            )
        if finding.object != culprit.object:
            # An added object takes nothing away. It can only reveal a reference that was not checked before.
            return culprit.old is not None
        if fault.place in self._failed_before:
            return False
        return _count_values(culprit.old, fault) >= _count_values(culprit.new, fault) > 0

    def _contradicts_its_target(self, finding: Finding) -> bool:
        """Return whether a pod reads a key that an object in Git lacks, although it lists all of its keys."""
        if finding.rule not in _KEY_RULES or not finding.candidates:
            return False
        if finding.field.endswith(".subPath"):
            return False  # The pod still starts, and may never read that file.

        # Programs often add keys to a plain Secret, as Argo CD does to argocd-secret.
        return finding.rule != "secret-key-missing" or finding.target not in self._change.after.by_id

    def _is_retargeted(self, fault: Fault, culprit: ObjectReview) -> bool:
        """Return whether a reference to an object in Git is replaced by one to an unknown name."""
        target = fault.target
        if (
            target is None
            or target.kind == "Secret"
            or not target.namespace
            or target in self._missing_before
        ):
            return False
        if not culprit.application:
            return False  # Without Applications, the other objects of the cluster are unknown.

        dropped = named_references(culprit.old) - named_references(culprit.new)
        return any(old.kind == target.kind and old in self._change.before.by_id for old in dropped)

    def _broken_reference(self, fault: Fault, culprit: ObjectReview) -> Finding:
        finding = fault.finding
        risk = finding_risk(RiskRule.REFERENCE_BROKEN, finding, culprit.object)
        doubt = self._doubt(fault, culprit)
        if doubt:
            return replace(risk, problem=f"{risk.problem}, but {doubt}", severity=Severity.WARNING)
        if _STOPS_NOTHING.fullmatch(finding.rule) or is_about_port_number(finding):
            return replace(risk, severity=Severity.WARNING)
        return risk

    def _doubt(self, fault: Fault, culprit: ObjectReview) -> str:
        """Return why the broken reference may do no harm, or "" if nothing suggests that."""
        if not self._context.is_whole_change_known:
            return "a part of this change was not evaluated"
        if fault.finding.object == culprit.object and self._may_be_unread(fault):
            return _UNREAD_DOUBT

        manifest = self._change.after.by_id[fault.finding.object]
        if mapping(manifest, "spec").get("suspend") is True:
            return "that workload is suspended"
        if embedded_pod_template(fault.finding.object, manifest):
            return f"the controller of the {fault.finding.object.kind} may provide it"

        producer = self._culprits.old_producers.get(fault.target) if fault.target else None
        if producer is not None and producer.outlives_creator:
            return "the existing Secret stays in the cluster"
        if creator := self._possible_creator(fault, culprit):
            return f"a controller may create it for {creator}"
        return ""

    def _may_be_unread(self, fault: Fault) -> bool:
        if fault.finding.rule in (*_KEY_RULES, "probe-port-missing"):
            return False
        target = fault.target or fault.finding.object
        if target.kind == "Secret" and target.namespace in self._context.encrypted_namespaces:
            return True
        return target.namespace in self._context.unread_namespaces

    def _possible_creator(self, fault: Fault, culprit: ObjectReview) -> ObjectId | None:
        """Return an object for which a controller may create the missing object or the selected pods."""
        owner = fault.finding.object
        objects = self._change.after.by_id
        if fault.target is not None:
            names = [fault.target.name]
        elif fault.finding.rule.endswith("selects-nothing"):
            names = text_values(mapping(objects[owner], "spec"))
        else:
            return None

        # An unchanged object does not start to create something because another one is removed.
        candidates = objects.keys() if owner == culprit.object else objects.keys() & self._change.changed
        namespace = (fault.target or owner).namespace
        creators = [
            other
            for other in candidates
            if other != owner and may_create(other, objects[other], namespace, names)
        ]
        return min(creators, default=None)

    def _new_reference(self, fault: Fault, culprit: ObjectReview) -> Finding | None:
        """Rate a reference that never resolved in Git."""
        finding = fault.finding
        target = fault.target
        if finding.rule in _OFTEN_OUTSIDE_GIT or has_no_candidates(finding):
            return None
        if namesake := self._account_elsewhere(fault):
            risk = finding_risk(RiskRule.FINDING_INTRODUCED, finding, culprit.object)
            return replace(risk, fix=f"correct the subject's namespace if you mean {namesake}")
        if target is not None and target in self._missing_before:
            return None  # Other objects already rely on it, so it is managed outside Git.
        if target is not None and not target.namespace and self._context.was_in_use(target):
            return None
        if self._possible_creator(fault, culprit):
            return None

        risk = finding_risk(RiskRule.FINDING_INTRODUCED, finding, culprit.object)
        if self._may_be_unread(fault):
            # A limit on our own work must not hide a finding.
            if (target or finding.object).namespace not in self._context.over_limit_namespaces:
                return None
            risk = replace(risk, problem=f"{risk.problem}, but {_UNREAD_DOUBT}")
        if target is None:
            return risk
        suggestion = self._change.after.suggestion(target)
        fix = f"make sure that it exists in the cluster, or correct the name{suggestion}"
        return replace(risk, fix=fix)

    def _account_elsewhere(self, fault: Fault) -> ObjectId | None:
        """Return a ServiceAccount with the name of a missing subject. Bindings are often copied unchanged."""
        if fault.finding.rule != role_subject_missing.id or fault.target is None:
            return None
        accounts = (identity for identity, _ in self._change.after.of_kinds("ServiceAccount"))
        return min((account for account in accounts if account.name == fault.target.name), default=None)


def _count_values(manifest: Manifest | None, fault: Fault) -> int:
    """Count the values at the fault's field in all list entries, to tell an edit from an addition."""
    if re.search(r"\[[^]]", fault.place.field):
        return 0
    return sum(bool(value) for _, value in walk(manifest, fault.place.field))
