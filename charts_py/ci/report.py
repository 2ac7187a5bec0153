"""Write the text of the pull request's comment, without running anything from the pull request."""

from __future__ import annotations

import os
import re
import tempfile
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from charts_py.ci import synth_warnings
from charts_py.ci.comments import fleet_label, reports_nothing
from charts_py.ci.job import (
    HTML_REPORT,
    Job,
    append_github_summary,
    novacron,
    program,
    variable,
    write_code_quality,
    write_gitlab_artifact,
)
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, GENERATED
from charts_py.inputs.git import run_git
from charts_py.inputs.requirements import REQUIREMENTS
from charts_py.review.report.github_comment import (
    CHANGES_HEADING,
    HEADING,
    MAX_COMMENT,
    NOT_EVALUATED_HEADING,
)
from charts_py.synth.streams import print_output


@dataclass(frozen=True, kw_only=True)
class _Links:
    log: str
    full_report: str
    deciding_report: str
    """Markdown that names the report of the job that renders charts."""


def report(job: Job, *, synth_check: str, manifests_job: str) -> bool:
    """Print the comment, and return whether the diff and the earlier job succeeded."""
    if job.base is None:
        raise UserError("this job does not belong to a pull request; run `novacron ci report` only in one")
    links = _links(job)
    markdown = _write_reports(job, job.base, synth_check, links)
    paragraphs = [
        markdown
        or f"{HEADING}\n\n`novacron diff` failed; see [the log]({links.log}). Run `novacron synth` and "
        "commit the result."
    ]

    if _git_diff(job.base, REQUIREMENTS):
        paragraphs.append(
            f"**This branch changes `{REQUIREMENTS}`.** Read the report of its own NovaCron in "
            f"{links.deciding_report}."
        )
    has_chart = re.search(rb"(?m)^. *chart: ", _git_diff(job.base, GENERATED, ARGOCD))
    if synth_check == "success" and (has_chart or NOT_EVALUATED_HEADING in paragraphs[0].splitlines()):
        paragraphs.append(
            "**This report does not look inside Helm charts or kustomizations.** Read the one that does in "
            f"{links.deciding_report}."
        )
    if manifests_job != "success":
        paragraphs.append(f"**The job `manifests` failed.** Read [its summary and its log]({links.log}).")

    warnings = synth_warnings.from_output(os.environ.get(synth_warnings.VARIABLE, ""))
    print_output(_with_warnings("\n\n".join(paragraphs), warnings))
    return markdown is not None and manifests_job == "success"


def _with_warnings(comment: str, warnings: synth_warnings.SynthWarnings) -> str:
    """Insert the warnings after the risks and before the diffs."""
    if reports_nothing(comment) and not warnings.new:
        return comment  # Otherwise, one old warning would put a comment on every pull request.

    section = synth_warnings.to_markdown(warnings, MAX_COMMENT - len((fleet_label() + comment).encode()))
    before, heading, diffs = comment.partition(f"\n\n{CHANGES_HEADING}\n")
    return f"{before}\n\n{section}{heading}{diffs}" if section else comment


def _links(job: Job) -> _Links:
    if job.is_gitlab:
        url = variable("CI_JOB_URL")
        review = f"the artifacts of [the review job]({variable('CI_PIPELINE_URL')})"
        return _Links(log=url, full_report=f"{url}/artifacts/file/{HTML_REPORT}", deciding_report=review)
    repository = f"{variable('GITHUB_SERVER_URL')}/{variable('GITHUB_REPOSITORY')}"
    url = f"{repository}/actions/runs/{variable('GITHUB_RUN_ID')}"
    return _Links(log=url, full_report=url, deciding_report=f"[the summary of the job `manifests`]({url})")


def _write_reports(job: Job, base: str, synth_check: str, links: _Links) -> str | None:
    """Store the full report in the CI system. Return the short one, or None if the diff fails."""
    with tempfile.TemporaryDirectory() as only_git:
        # With only Git on its PATH, the diff cannot build the pull request's kustomizations.
        Path(only_git, "git").symlink_to(program("git"))
        diff = partial(
            novacron, "diff", base, "--synth-check", synth_check, capture=True, variables={"PATH": only_git}
        )
        short = diff("--markdown", "--report-url", links.full_report)
        if short.returncode != 0:
            return None

        if job.is_gitlab:
            full = diff("--html")
            write_gitlab_artifact(HTML_REPORT, full.stdout)
            write_code_quality(diff("--json").stdout)
        else:
            full = diff("--markdown", "--full")
            append_github_summary(full.stdout)
    return short.stdout.decode(errors="replace").rstrip() if full.returncode == 0 else None


def _git_diff(base: str, *paths: str) -> bytes:
    """Return the changed files in full, because a chart's name can be far from the changed line."""
    return run_git(Path(), "diff", "--unified=1000000", base, "HEAD", "--", *paths).stdout
