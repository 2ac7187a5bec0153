"""Build the report of `novacron diff` for a fleet repository."""

from __future__ import annotations

import datetime
import os
from collections.abc import Sequence
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.commands import fetch_option
from charts_py.contract.accessors import text
from charts_py.contract.repository import APP
from charts_py.contract.risks import RiskRule
from charts_py.generated_files.git_tree import GitComparison, WorkingTree
from charts_py.inputs.git import file_at, read_file, resolve_base
from charts_py.review.model import NotEvaluated, Report, Risk

if TYPE_CHECKING:
    from charts_py.causes.verdicts import Sources

_CHECK_FAILED: Final = Risk(
    RiskRule.MANIFESTS_OUTDATED,
    "novacron synth --check failed, so this diff may not reflect your edits",
    "run novacron synth and commit the result; if the sources have errors, that command lists them",
)
# Reviewers run the diff on other people's branches, so it must never execute the app.
_APP_NOT_RUN: Final = NotEvaluated(
    file=APP,
    reason="generated/ may be out of date, because novacron diff never runs the app",
    remedy="if you trust this branch, run novacron synth --check, and then pass --synth-check success",
)


def build_report(
    root: Path, base_ref: str | None, *, synth_check: str | None, fetch: bool, full: bool
) -> Report:
    base = resolve_base(root, base_ref)
    comparison = GitComparison(root, base)
    # Import these while Git runs: loading them takes about as long as the comparison.
    from charts_py.causes.verdicts import Sources
    from charts_py.commands.diff_waivers import apply_waivers
    from charts_py.generated_files.destination_files import (
        hand_written_files,
        read_destinations,
        with_moved_files,
    )
    from charts_py.inputs.documents import is_manifest_file
    from charts_py.review.fleet.files import other_files, review_files
    from charts_py.review.fleet.takeovers import live_keys
    from charts_py.review.fleet.unchanged_images import unchanged_image_notes
    from charts_py.review.fleet.unread_files import unread_files
    from charts_py.review.fleet.validation_contexts import FleetContexts
    from charts_py.review.review import sort_verdicts

    files = comparison.files()
    hand_written = hand_written_files(root, files)
    files = [file for file in files if file.path not in hand_written or not is_manifest_file(file.path)]
    destinations = read_destinations(
        root,
        files,
        lambda name: file_at(root, base, f"fleet/{name}"),
        lambda name: read_file(root / "fleet" / name),
    )
    takeovers, others = {}, Report()
    if hand_written:
        from charts_py.argocd_repository.hand_written import HandWritten

        applications = HandWritten(root, hand_written, fetch_option.cache(fetch=fetch))
        added = live_keys((file.path for file in files if file.old is None), destinations.after.deployed)
        takeovers = applications.takeovers(base, added)
        others = applications.report(base, takeovers, full=full)
    tree = WorkingTree(root)
    verdicts = review_files(
        with_moved_files(root, files, destinations),
        tree,
        destinations,
        takeovers,
        FleetContexts(root).of_regions,
    )
    sources = Sources(root, base, comparison.paths)
    verdicts = sources.with_causes(verdicts)
    not_evaluated = [*unread_files(files, destinations), *others.not_evaluated]
    notes = [*unchanged_image_notes(verdicts, tree), *others.notes]
    if any(text(verdict.new or verdict.old, "kind") == "Application" for verdict in verdicts):
        from charts_py.review.fleet.add_on_charts import review_charts

        charts = review_charts(
            files, verdicts, root, fetch_option.cache(fetch=fetch), sources.fleet_file, fetch=fetch
        )
        verdicts = list(charts.verdicts)
        not_evaluated += charts.not_evaluated
        notes += charts.notes
    waivers = sources.waivers() if any(verdict.risks for verdict in verdicts) else {}
    unused_inputs = _review_kustomizations(root, base, sources, fetch=fetch)
    notes += unused_inputs.notes
    risks = [*others.risks, *unused_inputs.risks]
    if synth_check == "failure":
        risks.append(_CHECK_FAILED)
    elif synth_check is None and comparison.paths and os.path.lexists(root / APP):
        not_evaluated.append(_APP_NOT_RUN)
    elif synth_check is None:
        risks += _outdated_risks(root, comparison.paths, regenerated=bool(files))
    today = datetime.datetime.now(tz=datetime.UTC).date()
    verdicts = [apply_waivers(verdict, waivers, today) for verdict in verdicts]
    return Report(
        verdicts=sort_verdicts([*verdicts, *others.verdicts]),
        other_files=list(dict.fromkeys([*other_files(files, verdicts), *others.other_files])),
        not_evaluated=not_evaluated,
        risks=risks,
        base=base,
        notes=notes,
        suggested_settings=others.suggested_settings,
    )


def _review_kustomizations(root: Path, base: str, sources: Sources, *, fetch: bool) -> Report:
    """Return the edits without effect in kustomizations. A fleet that has none does not load a renderer."""
    if not (root / "fleet/manifests").is_dir():
        return Report()
    from charts_py.fleet.custom_manifests import find_kustomizations

    kustomizations = find_kustomizations(root / "fleet")
    if not kustomizations:
        return Report()
    from charts_py.fleet.raw_file import read_waiver
    from charts_py.review.fleet.kustomizations import review_kustomizations

    waivers = [read_waiver(fields) for fields in chain.from_iterable(sources.waivers().values())]
    return review_kustomizations(kustomizations, root, base, fetch_option.cache(fetch=fetch), waivers)


def _outdated_risks(root: Path, paths: Sequence[str], *, regenerated: bool) -> list[Risk]:
    """Return a risk if the generated manifests do not match the fleet files."""
    from charts_py.synth.cache import is_up_to_date
    from charts_py.synth.outdated import outdated_warning

    # If no generated file differs, someone may have restored them since the last run of synth.
    if not any(path.startswith("fleet/") for path in paths) or (regenerated and is_up_to_date(root)):
        return []
    consequence, _, fix = outdated_warning(root).partition("; ")
    return [Risk(RiskRule.MANIFESTS_OUTDATED, consequence, fix)] if consequence else []
