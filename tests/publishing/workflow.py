"""Run the script steps of a GitHub Actions job locally, as GitHub's runner would."""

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
    """A `run` step. Steps that use an action are not represented."""

    name: str
    script: str
    environment: Mapping[str, str]


@dataclass(kw_only=True)
class Job:
    """One job of a workflow file.

    Attributes:
        values: The value of each expression, such as `github.token`.
        environment: Variables that the runner passes to the steps. They override the job's own `env`.
    """

    file: Path
    name: str
    directory: Path
    values: Mapping[str, str]
    environment: Mapping[str, str]
    _exported: dict[str, str] = field(default_factory=dict)

    def steps(self) -> Iterator[Step]:
        """Yield the steps that run a script, in order."""
        for step in self._job()["steps"]:
            if script := step.get("run"):
                name = step.get("name", str(script).splitlines()[0])
                yield Step(name=name, script=self._expand(script), environment=self._env_of(step))

    def run(self, step: Step) -> str:
        """Run a step and return its output.

        Raises:
            CheckError: The step failed.
        """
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
        """Replace each `${{ ... }}` expression with its value. Raise KeyError for an unknown expression."""
        return _EXPRESSION.sub(lambda match: self.values[match[1]], text)
