"""The steps that run the pull request's app and fetch its charts. Each returns whether it passed."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

from charts_py.ci import synth_warnings
from charts_py.ci.annotations import annotation_commands
from charts_py.ci.job import (
    CODE_QUALITY,
    HTML_REPORT,
    PARENT,
    Job,
    append_github_summary,
    novacron,
    program,
    set_github_output,
    variable,
    write_code_quality,
    write_gitlab_artifact,
)
from charts_py.contract import path_checks
from charts_py.contract.accessors import mapping
from charts_py.contract.program.wording import pluralize
from charts_py.contract.repository import APP
from charts_py.generated_files.override_change import BASE_VARIABLE
from charts_py.inputs.git import path_in_git_repository, run_git
from charts_py.inputs.requirements import REQUIREMENTS
from charts_py.review.report.github_comment import MAX_JOB_SUMMARY
from charts_py.synth.streams import print_output
from charts_py.synth.warning_entries import WarningEntry, read_entries

_NO_TESTS_COLLECTED: Final = 5


def check(job: Job) -> bool:
    """Check that the manifests are up to date, and show synth's warnings to the reviewers."""
    variables = {BASE_VARIABLE: job.base or ""}
    result = novacron("synth", "--check", "--json", capture=True, variables=variables)
    passed = result.returncode == 0
    warnings = _read_warnings(result.stdout)
    if passed:
        for warning in warnings:
            print_output(f"warning: {warning.text}")
        print_output(f"The manifests are valid and up to date ({pluralize(len(warnings), 'warning')}).")
    else:
        # This explains the failure in the log.
        novacron("synth", "--check", "--all-warnings", variables=variables)

    if job.is_gitlab:
        # GitLab compares this report with the target branch's, and shows the new entries.
        write_code_quality(result.stdout)
    elif job.base and warnings:
        _show_on_github(*synth_warnings.compare(warnings, _base_warnings(job.base)))
    return passed


def _read_warnings(json_output: bytes) -> list[WarningEntry]:
    try:
        return read_entries(mapping(json.loads(json_output)))
    except ValueError, KeyError, TypeError:
        text = "novacron synth --json printed no valid JSON, so its warnings are unknown. Run it locally."
        return [WarningEntry(text, text)]


def _base_warnings(base: str) -> list[WarningEntry]:
    """Return the warnings of the base commit. If they are unknown, return none, so that all count as new."""
    if run_git(Path(), "diff", "--quiet", base, "--", REQUIREMENTS).returncode != 0:
        return []  # The installed NovaCron can have warnings that the base branch's lacks.

    print_output("Checking the base branch, to find out which warnings are new.")
    with tempfile.TemporaryDirectory() as checkout:
        run_git(Path(), "worktree", "add", "--detach", checkout, base)
        try:
            fleet = Path(checkout, path_in_git_repository(Path()))
            if not path_checks.is_dir(fleet):
                return []
            result = novacron("synth", "--check", "--json", capture=True, directory=fleet)
            return _read_warnings(result.stdout)
        finally:
            run_git(Path(), "worktree", "remove", "--force", checkout)


def _show_on_github(new: list[WarningEntry], warnings: synth_warnings.SynthWarnings) -> None:
    for command in annotation_commands(new, path_in_git_repository(Path())):
        print_output(command)
    append_github_summary(f"{synth_warnings.to_markdown(warnings, MAX_JOB_SUMMARY)}\n\n".encode())
    set_github_output("warnings", synth_warnings.to_output(warnings))


def review(job: Job, fail_on: str) -> bool:
    """Evaluate the change and run the app's tests, after `check` has passed."""
    is_safe = _evaluate_change(job, fail_on)
    return _run_app_tests(job) and is_safe


def _evaluate_change(job: Job, fail_on: str) -> bool:
    diff = ("diff", job.base or PARENT, "--synth-check", "success")
    if job.base is None:
        if not job.is_gitlab and variable("GITHUB_EVENT_NAME") == "push":
            # This only fills the base branch's cache for later pull requests. It fails for the first commit.
            novacron(*diff, "--fetch")
        return True

    if job.is_gitlab:
        _exclude_gitlab_files()
        result = novacron(*diff, "--fetch", "--fail-on", fail_on)
        write_gitlab_artifact(HTML_REPORT, novacron(*diff, "--html", capture=True).stdout)
    else:
        result = novacron(*diff, "--fetch", "--fail-on", fail_on, "--markdown", "--full", capture=True)
        append_github_summary(result.stdout)
        print_output(result.stdout.decode(errors="replace"))
    return result.returncode == 0


def _exclude_gitlab_files() -> None:
    """Hide the cache and the artifacts, which are in the checkout but not a part of the change."""
    exclude = Path(variable("CI_PROJECT_DIR"), ".git/info/exclude")
    exclude.parent.mkdir(exist_ok=True)
    with exclude.open("a") as file:
        file.write(f"/.novacron-cache\n/{HTML_REPORT}\n/{CODE_QUALITY}\n")


def _run_app_tests(job: Job) -> bool:
    if not path_checks.exists(Path(APP)):
        return True
    if subprocess.call([program("pip"), "install", "pytest"]) != 0:
        return False
    variables = {**os.environ, BASE_VARIABLE: job.base or ""}
    code = subprocess.call([sys.executable, "-m", "pytest", Path(APP).parent], env=variables)
    return code in (0, _NO_TESTS_COLLECTED)
