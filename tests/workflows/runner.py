"""Run all jobs of a workflow on this computer, each in a new checkout, as GitHub's runners would.

The scripts, Git and `novacron` are real. Programs that need the network are replaced, and record their calls.
"""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import yaml

from tests.repository import GIT_ENVIRONMENT, ROOT, git, write_program
from tests.workflows import github_api

RUN_URL: Final = "https://github.example/platform/fleet/actions/runs/1"

_NOVACRON: Final = shlex.quote(str(Path(sys.executable).with_name("novacron")))
PROGRAMS: Final = {
    "pip": f"""
        case "$2" in --require-hashes | pytest) exit 0;; esac
        grep ^novacron requirements.txt >> "$RUNNER_TEMP/installed" && ln -s {_NOVACRON} "${{0%/*}}/novacron"
    """,
    "gh": 'case "$*" in *review.md) cp "$RUNNER_TEMP/review.md" "$RUNNER_TEMP/comment";; esac',
    "curl": 'echo "$6" >> "$RUNNER_TEMP/downloaded"',
    "tar": "cat",
    "python": f'exec {shlex.quote(sys.executable)} "$@"',
}
_TOKEN: Final = re.compile(r"'[^']*'|!=|==|&&|\|\||!|cancelled\(\)|[\w.-]+")
_OPERATORS: Final = {"!=": "!=", "==": "==", "&&": "and", "||": "or", "!": "not", "cancelled()": "False"}


def fake_novacron(script: str) -> dict[str, str]:
    """Return programs that replace every command of `novacron` with a script, except `novacron ci`."""
    return {"pip": "true", "novacron": f'[ "$1" != ci ] || exec {_NOVACRON} "$@"\n{script}'}


@dataclass(kw_only=True)
class JobRun:
    """The outcome of one job."""

    temp: Path
    result: str = "success"
    log: str = ""

    def file(self, name: str) -> str:
        """Return `summary`, the posted `comment` or the `installed` requirement, or an empty string."""
        path = self.temp / name
        return path.read_text() if path.exists() else ""


@dataclass(kw_only=True)
class Runner:
    """Runs a workflow for the commit that is checked out in `repository`.

    Attributes:
        values: More values of expressions, such as `secrets.NAME`.
        programs: More programs on the PATH of every job, as shell scripts by name.
    """

    repository: Path
    workflow: Path
    values: Mapping[str, str] = field(default_factory=dict)
    programs: Mapping[str, str] = field(default_factory=dict)
    comments: list[dict[str, Any]] = field(default_factory=list)

    def run(self, event: str = "pull_request") -> dict[str, JobRun]:
        """Return the jobs that ran, by name."""
        self._workflow = yaml.safe_load(self.workflow.read_text())
        assert event in self._workflow[True], (
            f"{event} does not start the workflow"
        )  # YAML reads `on` as true
        self._context = {
            "github.event_name": event,
            "github.server_url": "https://github.example",
            "github.repository": "platform/fleet",
            "github.run_id": "1",
            "github.event.pull_request.head.repo.full_name": "platform/fleet",
            "github.token": github_api.TOKEN,
            "github.event.pull_request.number": "3",
            **self.values,
        }
        runs: dict[str, JobRun] = {}
        for name, job in self._workflow["jobs"].items():
            needs = job.get("needs", [])
            results = {self._context[f"needs.{other}.result"] for other in _as_list(needs)}
            self._context[f"needs.{name}.result"] = "skipped"
            if self._should_run(job, succeeded=results <= {"success"}):
                with github_api.serving_comments(self.comments) as self._api_url:
                    runs[name] = self._run_job(job)
                if self.comments:
                    (runs[name].temp / "comment").write_text(self.comments[-1]["body"])
                self._context[f"needs.{name}.result"] = runs[name].result
                for output, text in job.get("outputs", {}).items():
                    self._context[f"needs.{name}.outputs.{output}"] = self._expand(text)
        return runs

    def _run_job(self, job: Mapping[str, Any]) -> JobRun:
        run = JobRun(temp=Path(tempfile.mkdtemp(prefix="job ", dir=self.repository.parent)))
        for name, script in {**PROGRAMS, **self.programs}.items():
            write_program(run.temp / "programs" / name, script)
        for step in job["steps"]:
            outcome = "skipped"
            if self._should_run(step, succeeded=run.result == "success"):
                outcome = self._run_step(step, self._environment(job, step, run), run)
            if outcome == "failure" and not step.get("continue-on-error"):
                run.result = "failure"
            self._context[f"steps.{step.get('id')}.outcome"] = outcome
            for name, value in _assignments(run.file("output")).items():
                self._context[f"steps.{step.get('id')}.outputs.{name}"] = value
            (run.temp / "output").unlink(missing_ok=True)
        return run

    def _run_step(self, step: Mapping[str, Any], environment: Mapping[str, str], run: JobRun) -> str:
        directory = run.temp / "workspace"
        if "run" in step:
            options = ("-eo", "pipefail") if step.get("shell") == "bash" else ("-e",)
            command = ["bash", *options, "-c", self._expand(step["run"])]
            settings = {**self._workflow.get("defaults", {}).get("run", {}), **step}
            directory /= settings.get("working-directory", ".")
        elif step["uses"].startswith("actions/checkout@"):
            depth = step["with"].get("fetch-depth", 1)
            command = [
                "git",
                "clone",
                "--quiet",
                *([f"--depth={depth}"] if depth else []),
                self.repository.as_uri(),
                str(directory),
            ]
            directory = run.temp
        else:
            return "success"
        if not directory.is_dir():
            return "failure"
        result = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True)
        run.log += result.stdout + result.stderr
        return "failure" if result.returncode else "success"

    def _environment(self, job: Mapping[str, Any], step: Mapping[str, Any], run: JobRun) -> dict[str, str]:
        directories = [*run.file("path").splitlines(), str(run.temp / "programs"), "/usr/bin", "/bin"]
        environment = {
            **GIT_ENVIRONMENT,
            "HOME": str(self.repository.parent),
            "PATH": ":".join(directories),
            "PYTHONPATH": str(ROOT),
            "PYTHONPYCACHEPREFIX": sys.pycache_prefix or "",
            "RUNNER_TEMP": str(run.temp),
            "TMPDIR": str(run.temp),
            "GITHUB_API_URL": self._api_url,
            **{
                f"GITHUB_{name.upper()}": self._context[f"github.{name}"]
                for name in ("event_name", "server_url", "repository", "run_id")
            },
            "GITHUB_SHA": git(self.repository, "rev-parse", "HEAD").strip(),
            "GITHUB_ENV": str(run.temp / "env"),
            "GITHUB_PATH": str(run.temp / "path"),
            "GITHUB_OUTPUT": str(run.temp / "output"),
            "GITHUB_STEP_SUMMARY": str(run.temp / "summary"),
            **_assignments(run.file("env")),
        }
        for section in (self._workflow, job, step):
            environment |= {name: self._expand(str(value)) for name, value in section.get("env", {}).items()}
        return environment

    def _should_run(self, section: Mapping[str, Any], *, succeeded: bool) -> bool:
        """Evaluate `if`. Unless it calls a status function, everything before it must have succeeded."""
        condition = section.get("if", "'true'").removeprefix("${{").removesuffix("}}")
        return (succeeded or "cancelled()" in condition) and bool(self._evaluate(condition))

    def _expand(self, text: str) -> str:
        return re.sub(r"\$\{\{(.+?)\}\}", lambda match: str(self._evaluate(match[1])), text)

    def _evaluate(self, expression: str) -> object:
        """Evaluate an expression by translating it to Python. As on GitHub, an unknown value is empty."""
        python = []
        for token in _TOKEN.findall(expression):
            if token.startswith("'"):
                python.append(token)
            else:
                python.append(_OPERATORS.get(token) or repr(self._context.get(token, "")))
        return eval(" ".join(python))


def _as_list(names: str | list[str]) -> list[str]:
    return [names] if isinstance(names, str) else names


def _assignments(text: str) -> dict[str, str]:
    return dict(line.split("=", 1) for line in text.splitlines())
