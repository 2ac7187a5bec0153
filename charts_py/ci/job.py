"""The running job of GitHub Actions or GitLab CI/CD."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import MissingToolError, UserError

CODE_QUALITY: Final = "novacron-code-quality.json"
HTML_REPORT: Final = "novacron-report.html"
PARENT: Final = "HEAD^1"


@dataclass(frozen=True, kw_only=True)
class Job:
    is_gitlab: bool
    base: str | None
    """The commit to compare with, or None if the job does not belong to a pull request."""


def current_job() -> Job:
    if os.environ.get("GITLAB_CI"):
        # Only a merged results pipeline knows the tip of the target branch.
        tip = os.environ.get("CI_MERGE_REQUEST_TARGET_BRANCH_SHA")
        return Job(is_gitlab=True, base=tip or os.environ.get("CI_MERGE_REQUEST_DIFF_BASE_SHA") or None)
    # GitHub checks out a pull request as a merge into its base branch.
    return Job(is_gitlab=False, base=PARENT if variable("GITHUB_EVENT_NAME") == "pull_request" else None)


def variable(name: str) -> str:
    if not os.environ.get(name):
        raise UserError(f"{name} is not set. Run `novacron ci` from a pipeline that `novacron init` wrote.")
    return os.environ[name]


def program(name: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise MissingToolError(f"{name} was not found on PATH; install it in this job")
    return path


def novacron(
    *arguments: str,
    capture: bool = False,
    stdin: bytes = b"",
    variables: Mapping[str, str] | None = None,
    directory: Path | None = None,
) -> subprocess.CompletedProcess[bytes]:
    """Run a command in its own process, so that the step can report even a crash."""
    return subprocess.run(
        [program("novacron"), *arguments],
        cwd=directory,
        input=stdin,
        stdout=subprocess.PIPE if capture else None,
        env={**os.environ, **(variables or {})},
        check=False,
    )


def append_github_summary(markdown: bytes) -> None:
    with Path(variable("GITHUB_STEP_SUMMARY")).open("ab") as summary:
        summary.write(markdown)


def set_github_output(name: str, line: str) -> None:
    with Path(variable("GITHUB_OUTPUT")).open("a", encoding="utf-8") as outputs:
        outputs.write(f"{name}={line}\n")


def write_gitlab_artifact(name: str, content: bytes) -> None:
    Path(variable("CI_PROJECT_DIR"), name).write_bytes(content)


def write_code_quality(json_output: bytes) -> None:
    converted = novacron("code-quality", capture=True, stdin=json_output)
    if converted.returncode == 0:
        write_gitlab_artifact(CODE_QUALITY, converted.stdout)
