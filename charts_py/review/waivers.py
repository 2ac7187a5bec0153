"""Bind waivers to the risks of one change, and write the waiver that a change still needs. No I/O.

A waiver lists each risk with its clusters and a digest of the edit. The digest covers neither commits nor
the unchanged parts of an object, so it survives a rebase. Each risk is matched on its own, so that the
waivers of stacked changes also accept their sum.

Only the diff of the change that adds a waiver's file reads it. If a release changes the digests, open pull
requests need a new waiver.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import count
from typing import Final, NamedTuple

from charts_py.contract import labels
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.repository import WAIVERS
from charts_py.contract.risks import RiskRule
from charts_py.contract.schema.setting import setting
from charts_py.inputs.positions import KeyPath
from charts_py.review.change import VERSION_LABELS, changes
from charts_py.review.model import Report, SuggestedWaiver, Verdict
from charts_py.review.review import sort_verdicts

_DIGEST_LENGTH: Final = 12
_LIST_INDEX: Final = re.compile(r"\[\d+\]")


@dataclass(frozen=True, kw_only=True)
class AcceptedRisks:
    """The risks of one rule that a waiver accepts."""

    rule: str = setting("ID of the risk.")
    clusters: tuple[str, ...] = setting("The regions or clusters. The risk of a file has none.", default=())
    objects: Mapping[str, str] = setting("For each object or file, the digests of its edits.")


@dataclass(frozen=True, kw_only=True)
class ChangeWaiver:
    """Accepts risks of the change that adds this file."""

    reason: str = setting("Why the risks are accepted.", max_length=400)
    accepts: tuple[AcceptedRisks, ...] = setting("The risks, as `novacron diff` prints them.", min_items=1)


class _Binding(NamedTuple):
    """One risk of one edit in one cluster."""

    rule: str
    subject: str
    cluster: str
    digest: str


def with_change_waivers(
    report: Report, waivers: Mapping[str, ChangeWaiver], *, taken: Collection[str], threshold: Severity
) -> Report:
    """Turn each accepted risk into a notice, and suggest one waiver for the others from `threshold` up.

    Args:
        report: The review of a change.
        waivers: The waivers that the change adds, by path.
        taken: The paths of all waivers, before and after the change.
        threshold: The lowest severity for which a waiver is suggested.
    """
    paths = {binding: path for path, waiver in waivers.items() for binding in _bindings_of_waiver(waiver)}
    used: set[str] = set()
    missing: set[_Binding] = set()

    def judged(risk: Finding, verdict: Verdict | None) -> Finding:
        bindings = _bindings_of_risk(risk, verdict) if risk.severity > Severity.NOTICE else set()
        accepting = sorted({paths[binding] for binding in bindings if binding in paths})
        used.update(accepting)
        if bindings and bindings <= paths.keys():
            reasons = "; ".join(dict.fromkeys(waivers[path].reason for path in accepting))
            return replace(risk, severity=Severity.NOTICE, fix=f"accepted: {reasons}")
        if risk.severity >= threshold:
            missing.update(bindings - paths.keys())
        return risk

    verdicts = [
        replace(each, risks=()).with_risks(judged(risk, each) for risk in each.risks) if each.risks else each
        for each in report.verdicts
    ]
    risks = [judged(risk, None) for risk in report.risks]
    if not missing:
        return replace(report, verdicts=sort_verdicts(verdicts), risks=risks)

    # Only now is it a hint. Otherwise the waiver can be meant for another fleet or directory.
    notes = [
        f"{path} accepts none of these risks. If you have edited the change since, replace that waiver."
        for path in sorted(waivers.keys() - used)
    ]
    return replace(
        report,
        verdicts=sort_verdicts(verdicts),
        risks=risks,
        notes=[*report.notes, *notes],
        suggested_waivers=[SuggestedWaiver(_free_path(missing, taken), list(_yaml_lines(missing)))],
    )


def _bindings_of_waiver(waiver: ChangeWaiver) -> Iterator[_Binding]:
    for accepted in waiver.accepts:
        for subject, digests in accepted.objects.items():
            for cluster in accepted.clusters or ("",):
                yield from (_Binding(accepted.rule, subject, cluster, each) for each in digests.split())


def _bindings_of_risk(risk: Finding, verdict: Verdict | None) -> set[_Binding]:
    """Return what a waiver must list. A risk of neither an object nor a file cannot be waived."""
    rule = str(risk.rule)
    if verdict is None:
        return {_Binding(rule, risk.cause.file, "", _digest(risk.problem))} if risk.cause else set()

    digest = _digest([risk.severity, _edit(verdict, risk)])
    bindings = set()
    for cluster in verdict.clusters:
        # Emptying an Application is one decision, however many objects it had.
        owner = verdict.owners.get(cluster) if risk.rule is RiskRule.APPLICATION_EMPTIED else None
        bindings.add(
            _Binding(rule, f"Application {owner}" if owner else str(verdict.object), cluster, digest)
        )
    return bindings


def _edit(verdict: Verdict, risk: Finding) -> object:
    """Describe what happens to an object. Derived metadata counts only if nothing else changes."""
    if verdict.old and not verdict.new:
        return "removed"
    if verdict.new and not verdict.old:
        return risk.problem, _without_derived(verdict.new)

    written = changes(_without_derived(verdict.old), _without_derived(verdict.new)) or verdict.changes
    edits = sorted(_digest([_LIST_INDEX.sub("", each.path), each.old, each.new]) for each in written)
    return edits or risk.problem  # The risk of an unchanged object comes from the edit of another one.


def _without_derived(value: object, path: KeyPath = ()) -> object:
    """Remove the version labels and checksums, which unrelated commits change."""
    if not isinstance(value, Mapping):
        return value
    children = {key: _without_derived(child, (*path, key)) for key, child in value.items()}
    return {key: child for key, child in children.items() if not _is_derived((*path, key))}


def _is_derived(path: KeyPath) -> bool:
    field, key = path[-3:-1], str(path[-1])
    if field == ("metadata", "labels"):
        return key in VERSION_LABELS
    return field == ("metadata", "annotations") and key.startswith(("checksum", labels.CONFIG_CHECKSUM))


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(_canonical(value), default=str).encode()).hexdigest()[:_DIGEST_LENGTH]


def _canonical(value: object) -> object:
    """Sort mappings by key. Unlike `sort_keys`, this accepts keys of mixed types."""
    if isinstance(value, Mapping):
        return {str(key): _canonical(value[key]) for key in sorted(value, key=str)}
    return [_canonical(item) for item in value] if isinstance(value, list | tuple) else value


def _free_path(bindings: Collection[_Binding], taken: Collection[str]) -> str:
    """Return a path that neither a concurrent change nor an earlier, equal one uses."""
    stem = f"{WAIVERS}/{min(bindings).rule}-{_digest(sorted(bindings))}"
    candidates = (f"{stem}{f'-{number}' if number > 1 else ''}.yaml" for number in count(1))
    return next(path for path in candidates if path not in taken)


class _Line(NamedTuple):
    rule: str
    clusters: tuple[str, ...]
    subject: str
    digest: str


def _yaml_lines(bindings: Iterable[_Binding]) -> Iterator[str]:
    lines = [
        _Line(rule, tuple(each.cluster for each in group if each.cluster), subject, digest)
        for (rule, subject, digest), group in group_by(sorted(bindings), _without_cluster).items()
    ]
    yield from ("reason: this change is intended", "accepts:")
    for (rule, clusters), group in group_by(sorted(lines), lambda line: (line.rule, line.clusters)).items():
        yield f"  - rule: {rule}"
        if clusters:
            yield f"    clusters: {json.dumps(clusters)}"
        yield "    objects:"
        yield from _object_lines(group)


def _without_cluster(binding: _Binding) -> tuple[str, str, str]:
    return binding.rule, binding.subject, binding.digest


def _object_lines(lines: Sequence[_Line]) -> Iterator[str]:
    for subject, group in group_by(lines, lambda line: line.subject).items():
        yield f'      {json.dumps(subject)}: "{" ".join(each.digest for each in group)}"'
