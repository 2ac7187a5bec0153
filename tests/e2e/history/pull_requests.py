"""Make pull requests with real Git branches, reverts and merges, and run NovaCron as CI would."""

from __future__ import annotations

import json
import re
import shutil
import sys
from collections.abc import Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from unittest import mock

import yaml

from charts_py.contract.manifest import ObjectId
from tests.e2e.history import sources
from tests.e2e.history.comparison import Key, Objects
from tests.e2e.history.model import Fleet, PullRequest, Target
from tests.harness.git_repository import BRANCH, GitRepository
from tests.harness.kubectl import Object
from tests.harness.report import StepSkippedError
from tests.in_process_cli import novacron
from tests.repository import GIT_ENVIRONMENT, ROOT, Repository, git, program_output, run_program

_TOPIC = "topic"
_INTERRUPTED = (130, 143)


@dataclass(frozen=True, kw_only=True)
class FleetRepository:
    """The repository of a made-up fleet."""

    git: GitRepository
    setup: sources.Setup
    charts_url: str = ""
    generator: Path | None = None
    """The code of the NovaCron version that runs all commands, if that is not this version."""
    commits: list[str] = field(default_factory=list)
    """The hashes of the commits on the main branch, from the oldest to the newest."""

    @property
    def root(self) -> Path:
        return self.git.work

    def push_directly(self, fleet: Fleet, release: Path | None = None) -> None:
        """Commit to the main branch without a review. `release` has the code of another NovaCron version."""
        self._write_sources(fleet)
        if release:
            self._run_release(release, "synth")
        else:
            self._novacron("synth")
        self.commits.append(self.git.push("Change the fleet without a review"))

    def review(self, request: PullRequest) -> list[Object]:
        """Create the branch of a pull request, and return the verdicts that `novacron diff` shows for it."""
        self._git("checkout", "--quiet", "-B", _TOPIC, f"{BRANCH}^" if request.is_outdated else BRANCH)
        for draft in request.drafts:
            self._commit(draft, "Prepare the change")
        if request.is_outdated:
            # This can end in conflicts. The next commit resolves them by writing and generating the files.
            merge = ("git", "merge", "--no-commit", "--no-ff", "--strategy-option=ours", BRANCH)
            run_program(*merge, cwd=self.root, **GIT_ENVIRONMENT)
            self._git("rev-parse", "--verify", "MERGE_HEAD")
            self._delete_unlisted_files(request.fleet)
        for age in range(request.reverts):
            self._git("revert", "--no-edit", "--mainline=1", f"{BRANCH}~{age}")
        self._commit(request.fleet, str(request), *(["--forget-removed"] if request.forgets_removed else []))
        report = json.loads(self._novacron("diff", "--json"))
        # A change that an override keeps from a region is neither a prediction nor a consent.
        return [verdict for verdict in report["verdicts"] if not verdict.get("kept_by_override")]

    def merge(self, request: PullRequest) -> None:
        """Merge and push the pull request that has just been reviewed."""
        self._git("checkout", "--quiet", BRANCH)
        self._git("merge", "--quiet", "--no-ff", "--message", f"Merge: {request}", _TOPIC)
        self._git("push", "--quiet", "origin", BRANCH)
        self.commits.append(self.git.head)
        if request.drafts or request.reverts or request.forgets_removed:
            self._novacron("synth", "--check")

    def read_target(self, target: Target, commit: int) -> Objects:
        """Return the manifests that a commit has for one layer in one region."""
        return _read_target(self.root, target, self.commits[commit])

    def with_pins(self, tree: Objects, pins: Mapping[Target, int]) -> dict[Key, Object]:
        """Return the manifests of the newest commit, with the pinned targets at their own commits."""
        pinned = dict(tree)
        for target in pins:
            for key in self.read_target(target, -1):
                pinned.pop(key, None)
        for target, commit in pins.items():
            pinned |= self.read_target(target, commit)
        return pinned

    def _delete_unlisted_files(self, fleet: Fleet) -> None:
        """Delete the obsolete generated files that a merge has left, if `novacron synth` asks for that."""
        self._write_sources(fleet)
        while True:  # each run reports one region
            with _without_determinism_check():
                result = novacron(Repository(root=self.root), "synth")
            paths = re.findall(r"(\S+): has NovaCron's header", result.stderr)
            if not paths:
                return
            for path in paths:
                (self.root / path).unlink()

    def _commit(self, fleet: Fleet, message: str, *synth_options: str) -> None:
        self._write_sources(fleet)
        self._novacron("synth", *synth_options)
        self._git("add", "--all")
        self._git("commit", "--quiet", "--allow-empty", "--message", message)

    def _write_sources(self, fleet: Fleet) -> None:
        shutil.rmtree(self.root / "fleet", ignore_errors=True)
        files = sources.source_files(fleet, self.setup, self.git.url, self.charts_url, self.commits)
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def _run_release(self, release: Path, *arguments: str) -> str:
        command = (sys.executable, "-m", "charts_py.cli", *arguments)
        return program_output(*command, cwd=self.root, PYTHONPATH=str(release))

    def _novacron(self, *arguments: str) -> str:
        if self.generator:
            return self._run_release(self.generator, *arguments)
        with _without_determinism_check():
            result = novacron(Repository(root=self.root), *arguments)
        if result.returncode in _INTERRUPTED:
            raise KeyboardInterrupt  # the command has handled a signal that was meant for the whole run
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def _git(self, *arguments: str) -> None:
        git(self.root, *arguments)


@cache
def _read_target(root: Path, target: Target, commit: str) -> Objects:
    objects = {}
    for path in git(
        root, "ls-tree", "-r", "--name-only", commit, sources.generated_directory(target)
    ).split():
        if path.endswith(".yaml"):
            manifest = yaml.load(git(root, "show", f"{commit}:{path}"), yaml.CSafeLoader)
            objects[target.region.cluster, ObjectId.of(manifest)] = manifest
    return objects


def _without_determinism_check() -> AbstractContextManager[object]:
    """Skip the second build of the app in a new process, which takes longer than the rest of a run."""
    return mock.patch.multiple(
        "charts_py.synth.second_build.SecondBuild", start=mock.DEFAULT, request=mock.DEFAULT
    )


def export_release(commit: str, parent: Path, *other_paths: str) -> Path:
    """Return a directory in `parent` that has the generator and `other_paths` of this commit."""
    directory = parent / f"release-{commit}"
    if run_program("git", "cat-file", "-e", commit).returncode:
        raise StepSkippedError(f"this clone lacks commit {commit}; run git fetch --unshallow")
    if not directory.exists():
        directory.mkdir()
        git(
            ROOT,
            "archive",
            f"--output={directory / 'release.tar'}",
            commit,
            "charts_py",
            "schemas",
            *other_paths,
        )
        program_output("tar", "-xf", "release.tar", cwd=directory)
    return directory
