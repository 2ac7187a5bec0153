"""Decide the state of a changed file from the evidence about it. No I/O.

- `evaluated`: a source or a generator reads the file, and NovaCron compared the results.
- `not deployed`: no source reads the file, and NovaCron understands every Application that could.
- `excluded`: no compared source reads the file, and it is outside the directory or the settings file excludes
  it.
- `not evaluated`: the change can reach a cluster, and NovaCron has no objects to compare.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from charts_py.argocd_repository import settings
from charts_py.argocd_repository.step1_git_tree.snapshot import is_below
from charts_py.argocd_repository.step5_objects.selection import Outcome
from charts_py.argocd_repository.step6_accounting.suggestions import Suggestion
from charts_py.review.model import ChangedFile, FileState


@dataclass(frozen=True, kw_only=True)
class EvaluationGap:
    """Why the effect of a change is unknown. `reason` and `remedy` are clauses."""

    reason: str
    remedy: str
    application: str = ""
    suggestion: Suggestion | None = None
    """The setting that would remove the obstacle."""
    outcome: Outcome = Outcome.UNKNOWN
    needs_fetch: bool = False


@dataclass(frozen=True, kw_only=True)
class Evidence:
    """What steps 1 to 5 found out about one changed file, in both revisions."""

    path: str
    is_in_directory: bool = True
    is_excluded: bool = False
    is_manifest: bool = False
    is_template: bool = False
    is_invalid: bool = False
    """Whether it is a plain manifest that Argo CD could not read after the change."""
    failures: Sequence[EvaluationGap] = ()
    """The known readers of the file whose result is unknown."""
    likely_readers: Sequence[EvaluationGap] = ()
    """The Applications that are not understood, and whose definitions have a path that matches the file."""
    possible_readers: Sequence[EvaluationGap] = ()
    """The other Applications that are not understood, and that could read the file."""
    is_compared: bool = False
    """Whether a source or a generator reads it, or it is a root, and the results were compared."""
    changes_objects: bool = False


@dataclass(frozen=True)
class Decision:
    """The state of a file. It has obstacles exactly if it is not evaluated."""

    file: ChangedFile
    obstacles: Sequence[EvaluationGap] = ()


def decide(evidence: Evidence) -> Decision:
    """Return the one state of a changed file. The first condition that applies decides."""
    is_wanted = evidence.is_in_directory and not evidence.is_excluded

    if evidence.failures:
        return _not_evaluated(evidence, evidence.failures)
    if evidence.likely_readers and is_wanted:
        return _not_evaluated(evidence, evidence.likely_readers)

    # An exclusion cannot hide a file that an Application is known to read.
    if evidence.changes_objects:
        return _decision(evidence, FileState.EVALUATED, "the report shows the objects that change")
    if evidence.is_compared and evidence.is_template:
        reason = "the output of the template does not change for the known values and capabilities"
        return _decision(evidence, FileState.EVALUATED, reason, has_same_output=True)
    if evidence.is_compared:
        return _decision(evidence, FileState.EVALUATED, "no object changes")

    if evidence.is_excluded:
        reason = f"{settings.FILE} excludes it"
        return _decision(evidence, FileState.EXCLUDED, reason, is_excluded_by_settings=True)
    if not evidence.is_in_directory:
        return _decision(evidence, FileState.EXCLUDED, "it is outside the directory that is compared")

    # That no reader was found is evidence only if every Application that could read the file is understood.
    if evidence.possible_readers:
        return _not_evaluated(evidence, evidence.possible_readers)
    if evidence.is_manifest:
        return _decision(evidence, FileState.NOT_DEPLOYED, "no Application in this repository syncs it")
    return _decision(evidence, FileState.NOT_DEPLOYED, "it is not a manifest, and no source reads it")


def may_hide_fault(suggestion: Suggestion, evidence: Evidence) -> bool:
    """Return whether a setting would exempt a changed file that is invalid or may be deployed."""
    if not suggestion.excluded_path:
        return False
    readers = [*evidence.likely_readers, *evidence.possible_readers]
    if is_below(evidence.path, suggestion.excluded_path):
        return evidence.is_invalid or any(reader.suggestion != suggestion for reader in readers)
    return evidence.is_invalid and any(reader.suggestion == suggestion for reader in readers)


def _not_evaluated(evidence: Evidence, obstacles: Sequence[EvaluationGap]) -> Decision:
    reason = min(obstacle.reason for obstacle in obstacles)
    return Decision(_decision(evidence, FileState.NOT_EVALUATED, reason).file, obstacles)


def _decision(evidence: Evidence, state: FileState, reason: str, **facts: bool) -> Decision:
    file = ChangedFile(
        path=evidence.path,
        state=state,
        reason=reason,
        is_manifest=evidence.is_manifest,
        is_template=evidence.is_template,
        **facts,
    )
    return Decision(file)
