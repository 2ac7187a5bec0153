"""Runs the steps of a workflow's job here, word for word, as GitHub's runner runs them."""

import os
import re
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from tests.harness.report import CheckError

_EXPRESSION = re.compile(r"\$\{\{\s*(.+?)\s*\}\}")


@dataclass(frozen=True, kw_only=True)
class Step:
    """A step that runs a script; the others use somebody's action."""

    name: str
    script: str
    environment: Mapping[str, str]


@dataclass(kw_only=True)
class Job:
    """One job of a workflow file.

    Attributes:
        values: What stands for an expression such as `github.token`.
        environment: What the runner tells its steps. What a job sets itself may be set otherwise in here.
    """

    file: Path
    name: str
    directory: Path
    values: Mapping[str, str]
    environment: Mapping[str, str]
    _exported: dict[str, str] = field(default_factory=dict)

    def steps(self) -> Iterator[Step]:
        """Those that run a script, in their order."""
        for step in self._job()["steps"]:
            if script := step.get("run"):
                name = step.get("name", str(script).splitlines()[0])
                yield Step(name=name, script=self._expand(script), environment=self._env_of(step))

    def run(self, step: Step) -> str:
        """Run a step; returns what it prints. CheckError if it fails."""
        env_file = self.directory.parent / "github-env"
        env_file.touch()
        result = subprocess.run(
            ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", step.script],
            cwd=self.directory,
            env={
                **os.environ,
                **self._env_of(self._job()),
                **self.environment,
                **self._exported,
                **step.environment,
                "GITHUB_ENV": str(env_file),
            },
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        self._exported |= dict(line.split("=", 1) for line in env_file.read_text().splitlines())
        if result.returncode:
            raise CheckError(f"the step exited with {result.returncode}\n{result.stdout[-4000:]}")
        return result.stdout

    def _job(self) -> dict[str, Any]:
        job: dict[str, Any] = yaml.safe_load(self.file.read_text())["jobs"][self.name]
        return job

    def _env_of(self, section: Mapping[str, Any]) -> dict[str, str]:
        return {name: self._expand(str(value)) for name, value in section.get("env", {}).items()}

    def _expand(self, text: str) -> str:
        """The text with a value for each expression; KeyError for one that nobody has thought of."""
        return _EXPRESSION.sub(lambda match: self.values[match[1]], text)
