"""Find the teams' objects from which synth derives a change to what a region backs up."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.backup_coverage.namespace_patterns import to_name
from charts_py.contract.grouping import group_by
from charts_py.review.model import Verdict

_WORD: Final = re.compile(r"[a-z0-9-]*\[[a-z0-9]\]|[a-z0-9-]+")


def changed_team_objects(verdicts: Sequence[Verdict]) -> Iterator[tuple[int, Verdict]]:
    """Yield the index of each changed backup object, with the changed objects of the namespaces it names."""
    derived = [(index, each) for index, each in enumerate(verdicts) if _lists_teams(each)]
    if not derived:
        return
    by_namespace = group_by((each for each in verdicts if not each.built_in), _namespace)
    for index, verdict in derived:
        edits = " ".join(line.text for line in verdict.diff if line.sign in "+-")
        for namespace in dict.fromkeys(map(to_name, _WORD.findall(edits))):
            for team_object in by_namespace.get(namespace, ()):
                if not set(team_object.clusters).isdisjoint(verdict.clusters):
                    yield index, team_object


def _lists_teams(verdict: Verdict) -> bool:
    name = verdict.object.name
    is_for_backups = name in names.BACKUP_SCHEDULES or name.startswith(f"{names.PRODUCT}-backup-")
    return verdict.built_in and bool(verdict.changes) and is_for_backups


def _namespace(verdict: Verdict) -> str:
    return verdict.object.name if verdict.object.kind == "Namespace" else verdict.object.namespace
