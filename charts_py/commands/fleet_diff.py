"""Build the report of `novacron diff` for a fleet repository."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, NamedTuple

from charts_py.commands import fetch_option
from charts_py.contract import path_checks
from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding
from charts_py.contract.repository import APP, GENERATED
from charts_py.contract.risks import RiskRule
from charts_py.contract.waivers import utc_today, waive_file_risk
from charts_py.generated_files.git_tree import ChangedFile, GitComparison, WorkingTree
from charts_py.inputs.git import resolve_base
from charts_py.review.model import NotEvaluated, Report, Verdict
lazy from charts_py.argocd_repository.hand_written import HandWritten
lazy from charts_py.causes.verdicts import Sources
lazy from charts_py.fleet.custom_manifests import find_kustomizations
lazy from charts_py.generated_files.destinations import Destinations
lazy from charts_py.review.fleet.add_on_charts import review_charts
lazy from charts_py.review.fleet.app_files import repeated_key_risks
lazy from charts_py.review.fleet.gateway_balancers import with_gateway_balancers
lazy from charts_py.review.fleet.kustomizations import review_kustomizations
lazy from charts_py.review.fleet.takeovers import LiveKey, Takeover, live_keys
lazy from charts_py.review.fleet.untagged_images import with_missing_entries
lazy from charts_py.starter.branches import recorded_branches
lazy from charts_py.synth.app_record import is_unchanged_since_app_run
lazy from charts_py.synth.cache import is_up_to_date
lazy from charts_py.synth.outdated import outdated_warning
lazy from charts_py.synth.pins import pin_warnings

_CHECK_FAILED: Final = Finding(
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
_APP_RUN_WITHOUT_PINS: Final = NotEvaluated(
    file=APP,
    reason="generated/ may be out of date, because requirements.txt or constraints.txt does not match the "
    "installed packages",
    remedy="if you trust this branch, run novacron synth and follow its warning",
)


def _recorded_branches(root: Path) -> list[str]:
    return recorded_branches(root)


def build_report(
    root: Path, base_ref: str | None, *, synth_check: str | None, fetch: bool, full: bool
) -> Report:
    base = resolve_base(root, base_ref, lambda: _recorded_branches(root))
    comparison = GitComparison(root, base)
    # Import these while Git runs: loading them takes about as long as the comparison.
    from charts_py.causes.verdicts import Sources
    from charts_py.commands.diff_generated import argocd_setting_risks, fleet_destinations, review_generated
    from charts_py.generated_files.hand_written_files import hand_written_files
    from charts_py.inputs.documents import is_manifest_file
    from charts_py.review.fleet.add_on_upgrades import with_upgrade_risks
    from charts_py.review.fleet.overrides.rejected_images import review_new_images
    from charts_py.review.fleet.timings import find_timings
    from charts_py.review.fleet.unread_files import unread_files
    from charts_py.review.review import sort_verdicts

    files = comparison.files()
    hand_written = hand_written_files(root, files)
    files = [file for file in files if file.path not in hand_written or not is_manifest_file(file.path)]
    destinations = fleet_destinations(root, base, files)
    user_applications, takeovers = _review_hand_written(
        root, base, hand_written, files, destinations, fetch=fetch, full=full
    )

    sources = Sources(root, base, comparison.paths)
    report = review_generated(root, base, files, destinations, sources, takeovers=takeovers)
    report = _with_chart_objects(root, files, report, sources, destinations, fetch=fetch)

    verdicts = with_upgrade_risks(
        report.verdicts, root, comparison.paths, old=sources.old_settings, new=sources.new_settings
    )
    verdicts = _with_missing_image_entries(root, verdicts)
    edited = {file.path for file in files if file.path.startswith(f"{GENERATED}/")}
    images = review_new_images(root, base, verdicts, edited, destinations.after.deployed)
    generated = replace(report, base=base, verdicts=images.verdicts).extended(
        Report(
            not_evaluated=list(unread_files(files, destinations)),
            risks=list(argocd_setting_risks(sources, destinations)),
            timings=find_timings(images.verdicts, destinations, sources.new_settings, datetime.now(UTC)),
            notes=images.notes,
        )
    )
    report = generated.extended(
        user_applications,
        _review_kustomizations(root, base, sources, fetch=fetch),
        _review_app_files(root, base, comparison.paths),
        _check_freshness(root, comparison.paths, synth_check, regenerated=bool(files)),
    )
    other_files = list(dict.fromkeys(report.other_files))
    # Only the hand-written files have a state, and a partial list would mislead.
    return replace(report, verdicts=sort_verdicts(report.verdicts), other_files=other_files, files=())


class _HandWrittenReview(NamedTuple):
    report: Report
    takeovers: Mapping[LiveKey, Takeover]
    """The objects that move from a hand-written Application into the fleet."""


def _review_hand_written(
    root: Path,
    base: str,
    paths: set[str],
    files: Sequence[ChangedFile],
    destinations: Destinations,
    *,
    fetch: bool,
    full: bool,
) -> _HandWrittenReview:
    """Review the user's own Applications, which are in `paths`. `files` are the changed generated files."""
    if not paths:
        return _HandWrittenReview(Report(), {})

    applications = HandWritten(root, paths, fetch_option.cache(fetch=fetch))
    added = live_keys((file.path for file in files if file.old is None), destinations.after.deployed)
    takeovers = applications.takeovers(base, added)
    return _HandWrittenReview(applications.report(base, takeovers, full=full), takeovers)


def _with_chart_objects(
    root: Path,
    files: Sequence[ChangedFile],
    report: Report,
    sources: Sources,
    destinations: Destinations,
    *,
    fetch: bool,
) -> Report:
    """Add the objects inside changed Helm charts. The renderers are loaded only if an Application changes."""
    if not any(text(verdict.new or verdict.old, "kind") == "Application" for verdict in report.verdicts):
        return report

    cache = fetch_option.cache(fetch=fetch)
    charts = review_charts(files, report.verdicts, root, cache, sources.fleet_file, fetch=fetch)
    verdicts = with_gateway_balancers(charts.verdicts, WorkingTree(root), destinations.after)
    return replace(report, verdicts=()).extended(replace(charts, verdicts=verdicts))


def _with_missing_image_entries(root: Path, verdicts: list[Verdict]) -> list[Verdict]:
    """A fleet without image files does not load their reader."""
    if not path_checks.is_dir(root / "fleet/images"):
        return verdicts

    return with_missing_entries(verdicts, root / "fleet")


def _check_freshness(
    root: Path, paths: Sequence[str], synth_check: str | None, *, regenerated: bool
) -> Report:
    """Report generated manifests that are, or may be, out of date."""
    if synth_check == "failure":
        return Report(risks=[_CHECK_FAILED])
    if synth_check is not None:
        return Report()
    if paths and (path_checks.is_symlink(root / APP) or path_checks.exists(root / APP)):
        if is_unchanged_since_app_run(root):
            return Report()
        return Report(not_evaluated=[_APP_RUN_WITHOUT_PINS if pin_warnings(root) else _APP_NOT_RUN])
    return Report(risks=_outdated_risks(root, paths, regenerated=regenerated))


def _review_kustomizations(root: Path, base: str, sources: Sources, *, fetch: bool) -> Report:
    """Return the edits without effect in kustomizations. A fleet that has none does not load a renderer."""
    if not path_checks.is_dir(root / "fleet/manifests"):
        return Report()
    kustomizations = find_kustomizations(root / "fleet")
    if not kustomizations:
        return Report()
    report = review_kustomizations(kustomizations, root, base, fetch_option.cache(fetch=fetch))
    return replace(
        report, risks=[waive_file_risk(risk, sources.waivers(), utc_today()) for risk in report.risks]
    )


def _review_app_files(root: Path, base: str, paths: Sequence[str]) -> Report:
    """Check the app's changed YAML files. Any other change does not load a renderer."""
    in_app = [path for path in paths if path.startswith("fleet/app/") and "/templates/" not in path]
    yaml_paths = [path for path in in_app if path.endswith((".yaml", ".yml"))]
    if not yaml_paths or not path_checks.is_file(root / APP):
        return Report()

    return Report(risks=list(repeated_key_risks(yaml_paths, root, base)))


def _outdated_risks(root: Path, paths: Sequence[str], *, regenerated: bool) -> list[Finding]:
    """Return a risk if the generated manifests do not match the fleet files."""
    # If no generated file differs, someone may have restored them since the last run of synth.
    if not any(path.startswith("fleet/") for path in paths) or (regenerated and is_up_to_date(root)):
        return []
    return list(filter(None, [outdated_warning(root)]))
