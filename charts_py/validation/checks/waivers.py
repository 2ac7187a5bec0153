"""Apply waivers to findings. Each suppresses a finding, for a stated reason, until an expiry date."""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.wording import pluralize
from charts_py.contract.repository import ALL_ENVIRONMENTS, ARGOCD
from charts_py.contract.risks import RISK_DOCS
from charts_py.contract.settings.environment import Environment
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.waivers import (
    CHANGE_RISK_MESSAGE,
    EXPIRED,
    UNUSED,
    UNWAIVABLE,
    find_waiver,
    is_for_one_change,
)
from charts_py.validation.checks.rule import Rule, RuleSeverity, suggest

RULES: Final = (
    Rule(
        EXPIRED,
        RuleSeverity.ERROR,
        "No waiver has expired. An expired waiver suppresses its findings only in a change of overrides.",
    ),
    Rule(UNUSED, RuleSeverity.ERROR, "Every waiver matches a finding."),
)

EXPIRY_NOTICE: Final = datetime.timedelta(days=14)


class Subject(NamedTuple):
    """The rule of a finding, and a name by which a waiver can refer to the finding."""

    rule: str
    name: str


def unwaived_findings(
    environments: Sequence[Environment], by_cluster: Mapping[str, Sequence[Finding]], today: datetime.date
) -> list[Finding]:
    """Return the errors and warnings that no waiver covers.

    `by_cluster` has the findings of each `<environment>/<region>`, and those about Argo CD objects under the
    key `argocd`. The waivers of every environment apply to the Argo CD findings.
    """
    result: list[Finding] = []
    shared = set(by_cluster[ARGOCD])
    waived: set[Finding] = set()
    all_subjects: list[Subject] = []
    for environment in environments:
        regional = [finding for region in environment.regions for finding in by_cluster[region.path]]
        findings = [*regional, *shared]
        remaining = without_waived(findings, environment.waivers, today)
        waived |= shared.difference(remaining)
        result += (finding for finding in remaining if finding not in shared)

        subjects = [Subject(finding.rule, str(finding.object)) for finding in findings]
        result += waiver_findings(environment.own_waivers, subjects, today=today, cluster=environment.name)
        all_subjects += subjects

    if environments:  # One environment that needs a waiver of `_all.yaml` is enough.
        waivers = environments[0].shared_waivers
        result += waiver_findings(waivers, all_subjects, today=today, cluster=ALL_ENVIRONMENTS)
    return sorted(finding for finding in (*result, *(shared - waived)) if finding.severity != "ignore")


def without_waived(
    findings: Sequence[Finding], waivers: Sequence[Waiver], today: datetime.date
) -> list[Finding]:
    """A waiver matches by rule and object in every cluster, and is valid through its expiry date."""
    return [each for each in findings if not find_waiver(waivers, each.rule, str(each.object), today=today)]


def waiver_findings(
    waivers: Sequence[Waiver], subjects: Sequence[Subject], *, today: datetime.date, cluster: str
) -> list[Finding]:
    """Return a finding for each expired or unused waiver. `subjects` includes the waived findings."""
    findings = []
    for waiver in waivers:
        matches = sum(waiver.matches(subject.rule, subject.name) for subject in subjects)
        if is_for_one_change(waiver):
            findings.append(_finding(cluster, UNUSED, waiver, f"{waiver.rule}: {CHANGE_RISK_MESSAGE}"))
        elif waiver.is_expired(today):
            findings.append(_finding(cluster, EXPIRED, waiver, _expired_message(waiver, matches)))
        elif waiver.rule in UNWAIVABLE:
            message = f"findings of {waiver.rule} cannot be waived. Fix the finding and remove the waiver."
            findings.append(_finding(cluster, UNUSED, waiver, message))
        elif not matches and waiver.rule not in RISK_DOCS:  # Only the diff knows whether a risk remains.
            findings.append(_finding(cluster, UNUSED, waiver, _unused_message(waiver, subjects)))
    return findings


def expiry_warnings(environments: Sequence[Environment], today: datetime.date) -> list[Finding]:
    """Return a warning for each waiver in its last two weeks. After it expires, synth writes nothing."""
    return [
        synth_warning(
            f"the waiver of {waiver.rule} for {waiver.object} expires on "
            f"{waiver.expires}. After that date, novacron synth fails until you renew the waiver, or fix the "
            "finding and remove the waiver",
            file=file,
        )
        for file, waiver in _with_files(environments)
        if not is_for_one_change(waiver)
        and not waiver.is_expired(today)
        and waiver.is_expired(today + EXPIRY_NOTICE)
    ]


def tolerated_expiries(environments: Sequence[Environment], today: datetime.date) -> list[Finding]:
    """Return a warning for each expired waiver that a change of overrides still applies."""
    return [
        synth_warning(
            f"the waiver of {waiver.rule} for {waiver.object} expired on "
            f"{waiver.expires}. It still applies, because only overrides have changed. Any other change "
            "fails until you renew the waiver, or fix the finding and remove the waiver",
            file=file,
        )
        for file, waiver in _with_files(environments)
        if not is_for_one_change(waiver) and waiver.is_expired(today)
    ]


def _with_files(environments: Sequence[Environment]) -> Iterator[tuple[str, Waiver]]:
    for environment in environments:
        yield from ((f"fleet/{environment.name}.yaml", waiver) for waiver in environment.own_waivers)
    if environments:
        yield from ((f"fleet/{ALL_ENVIRONMENTS}.yaml", waiver) for waiver in environments[0].shared_waivers)


def _expired_message(waiver: Waiver, matching: int) -> str:
    effect = f"suppresses {pluralize(matching, 'finding')}" if matching else "matches any finding"
    return (
        f"the waiver of {waiver.rule} expired on {waiver.expires}, and it no longer {effect}. Renew the "
        "waiver, or remove it and fix any findings."
    )


def _unused_message(waiver: Waiver, subjects: Sequence[Subject]) -> str:
    objects = sorted({subject.name for subject in subjects if subject.rule == waiver.rule})
    rules = sorted({subject.rule for subject in subjects if subject.name == waiver.object})
    hint = suggest(waiver.object, objects) if objects else suggest(waiver.rule, rules)
    return (
        f"{waiver.rule} has no finding for {waiver.object}{hint}. Remove the waiver or correct its spelling."
    )


def _finding(cluster: str, rule: str, waiver: Waiver, message: str) -> Finding:
    identity = parse_object_id(waiver.object)
    return Finding(rule, message, cluster=cluster, object=identity, field="waivers", rejected=(waiver.rule,))


def parse_object_id(text: str) -> ObjectId:
    """Parse an object ID. Invalid text becomes the name of an object of unknown kind."""
    return ObjectId.read(text) or ObjectId(group="", kind="?", namespace="", name=text)
