"""Find the existing faults that become refusals when an object starts to be applied server-side."""

from __future__ import annotations

from collections.abc import Iterable

from charts_py.contract.finding import Finding
from charts_py.contract.kinds import is_built_in
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.review.breakage.context import ValidationContext
from charts_py.review.breakage.findings import RevisionView, check_schemas, crds_by_kind
from charts_py.review.breakage.rating import finding_risk, most_severe
from charts_py.validation.checks.refusals import is_refusal
from charts_py.validation.checks.rules.uniqueness import list_entry_repeated


def server_side_risks(manifests: Iterable[Manifest], context: ValidationContext) -> list[Finding]:
    view = RevisionView({ObjectId.of(manifest): manifest for manifest in manifests})
    findings = [fault.finding for fault in view.faults([list_entry_repeated])]
    findings += check_schemas(view.by_id, [], context)

    risks = []
    for finding in findings:
        was_refused = is_refusal(finding, client_side_apply=True)
        if was_refused or not is_refusal(finding, client_side_apply=False) or context.is_accepted(finding):
            continue
        owner = finding.object
        is_proven = is_built_in(owner.group) or (owner.group, owner.kind) in view.derived(crds_by_kind)
        rule = RiskRule.OBJECT_REFUSED if is_proven else RiskRule.FINDING_INTRODUCED
        subject = f"server-side apply now checks {finding.field or 'the fields'} of {owner}"
        risks.append(finding_risk(rule, finding, owner, subject))
    return most_severe(risks)
