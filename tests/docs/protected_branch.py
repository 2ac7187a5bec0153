"""A Git server's branch protection: `main` changes only through pull requests that pass the workflow."""

from __future__ import annotations

import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from charts_py.starter.pipelines import WORKFLOW
from tests.harness.report import CheckError, check_equal
from tests.repository import git, write_program
from tests.workflows.runner import Runner

_HOOK = 'if grep -q " refs/heads/main$"; then echo "main is protected" >&2; exit 1; fi'


@dataclass(frozen=True, kw_only=True)
class ProtectedBranch:
    repository: Path
    """The server's bare repository."""
    directory: Path
    """Receives the checkouts of the jobs."""
    programs: Mapping[str, str]
    """See `Runner.programs`."""

    def protect(self) -> None:
        """Refuse further pushes to `main`, and check that the earlier ones pass the workflow."""
        write_program(self.repository / "hooks/pre-receive", _HOOK)
        checkout = self._clone()
        for commit in git(checkout, "rev-list", "main").split():
            git(checkout, "reset", "--quiet", "--hard", commit)
            self._require_checks(checkout, "push", ["manifests"])

    def merge(self, branch: str) -> None:
        checkout = self._clone()
        git(checkout, "merge", "--quiet", "--no-ff", "--no-edit", f"origin/{branch}")
        self._require_checks(checkout, "pull_request", ["manifests", "report"])
        git(self.repository, "fetch", "--quiet", checkout, "main:main")

    def _clone(self) -> Path:
        checkout = Path(tempfile.mkdtemp(dir=self.directory), "checkout")
        git(self.directory, "clone", "--quiet", "--branch=main", self.repository, checkout)
        return checkout

    def _require_checks(self, checkout: Path, event: str, required: list[str]) -> None:
        jobs = Runner(repository=checkout, workflow=checkout / WORKFLOW, programs=self.programs).run(event)
        check_equal("the jobs of the workflow", required, list(jobs))
        for name, job in jobs.items():
            if job.result != "success":
                raise CheckError(f"the job {name} failed:\n{job.log}")
