"""Decide whether a commit that Argo CD reports contains the commit that is checked out."""

from __future__ import annotations

import os
import re
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, GENERATED
from charts_py.inputs.git import run_git
from charts_py.synth.streams import print_diagnostic

COMMIT: Final = re.compile(r"[0-9a-f]{40,64}")

_FETCH_TIMEOUT_SECONDS: Final = 20
_RETRY_SECONDS: Final = 60


class Clone:
    """Downloads the commits that were merged after the checkout. No ref changes."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._fetched_at: dict[str, float] = {}

    def provides(self, commit: str) -> bool:
        return self._exists(commit) or self._fetch(commit)

    def _exists(self, commit: str) -> bool:
        return run_git(self._root, "cat-file", "-e", commit).returncode == 0

    def _fetch(self, commit: str) -> bool:
        if commit in self._fetched_at and time.monotonic() < self._fetched_at[commit] + _RETRY_SECONDS:
            return False
        self._fetched_at[commit] = time.monotonic()
        with suppress(subprocess.TimeoutExpired):
            subprocess.run(
                ["git", "fetch", "--no-tags", "--no-write-fetch-head", "origin", commit],
                cwd=self._root,
                env={**os.environ, "GIT_TERMINAL_PROMPT": "0"},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                timeout=_FETCH_TIMEOUT_SECONDS,
                check=False,
            )
        return self._exists(commit)


class Checkout:
    """The Git checkout of a fleet, whose generated files must be committed."""

    def __init__(self, root: Path) -> None:
        result = run_git(root, "rev-parse", "--verify", "--quiet", "HEAD")
        if result.returncode != 0:
            raise UserError(f"{root.resolve()} has no Git commit; commit and push the generated manifests")
        self._root = root
        self.head = result.stdout.decode().strip()
        self._contains_head = {self.head: True}
        self._clone = Clone(root)
        self._reported: set[str] = set()

        status = run_git(self._root, "--no-optional-locks", "status", "--porcelain", "--", ARGOCD, GENERATED)
        if status.stdout:
            raise UserError(
                f"{GENERATED}/ or {ARGOCD}/ has uncommitted changes, which Argo CD cannot see; commit and "
                "push them"
            )

    def is_contained_in(self, revision: str) -> bool:
        """Return whether `revision` is the checked-out commit or a descendant of it."""
        if not COMMIT.fullmatch(revision):
            return False
        if revision not in self._contains_head:
            if not self._clone.provides(revision):
                self._report_missing(revision)
                return False
            result = run_git(self._root, "merge-base", "--is-ancestor", self.head, revision)
            self._contains_head[revision] = result.returncode == 0
        return self._contains_head[revision]

    def _report_missing(self, commit: str) -> None:
        if commit not in self._reported:
            self._reported.add(commit)
            print_diagnostic(
                f"warning: `git fetch origin {commit}` failed, so that commit counts as an older one"
            )
