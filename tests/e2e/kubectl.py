"""kubectl, as people run it."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests.harness.toolchain import BINARIES

Object = dict[str, Any]

TIMEOUT_SECONDS = 240


def as_list(objects: Sequence[Object]) -> str:
    """Objects as one document that kubectl reads."""
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": list(objects)})


def condition(found: Object, kind: str) -> Object:
    """A condition of an object's status; empty if it has none of this type."""
    listed = found.get("status", {}).get("conditions") or ()
    return next((each for each in listed if each["type"] == kind), {})


def is_ready(found: Object) -> bool:
    return bool(condition(found, "Ready").get("status") == "True")


class CommandError(Exception):
    """A command did not exit with 0; the message holds it and what it printed on standard error."""

    def __init__(self, command: Sequence[str], code: int, stderr: str) -> None:
        super().__init__(f"`{' '.join(command)}` exited with {code}\n{stderr.strip()[-4000:]}")
        self.stderr = stderr


def run(
    command: Sequence[str | Path],
    *,
    stdin: str | None = None,
    environment: Mapping[str, str] | None = None,
    cwd: Path | None = None,
    seconds: float = TIMEOUT_SECONDS,
) -> str:
    """Run a command to its end and return what it printed; CommandError unless it exits with 0."""
    words = [str(word) for word in command]
    done = subprocess.run(
        words,
        input=stdin if stdin is not None else "",
        capture_output=True,
        text=True,
        env={**os.environ, **(environment or {})},
        cwd=cwd,
        timeout=seconds,
        check=False,
    )
    if done.returncode != 0:
        raise CommandError(words, done.returncode, done.stderr or done.stdout)
    return done.stdout


@dataclass(frozen=True, kw_only=True)
class Kubectl:
    """kubectl against one cluster. `environment` holds KUBECONFIG and a discovery cache of the run's own, so
    that nothing of the user's home is read or written."""

    environment: Mapping[str, str] = field(repr=False)

    def __call__(self, *words: str | Path, stdin: str | None = None, seconds: float = TIMEOUT_SECONDS) -> str:
        return run([BINARIES / "kubectl", *words], stdin=stdin, environment=self.environment, seconds=seconds)

    def shell(self, command: str) -> str:
        """A command line as the deployment guide prints it, `kubectl ...` with pipes and quotes.
        Runbooks name the cluster by a variable, which an alert's text sets."""
        path = f"{BINARIES}{os.pathsep}{os.environ.get('PATH', '')}"
        return run(
            ["bash", "-euo", "pipefail", "-c", f"CLUSTER=$(kubectl config current-context)\n{command}"],
            environment={**self.environment, "PATH": path},
        )

    def get(self, *words: str) -> Object:
        found: Object = json.loads(self("get", *words, "-o", "json"))
        return found

    def items(self, *words: str) -> list[Object]:
        found: list[Object] = self.get(*words)["items"]
        return found

    def find(self, *words: str) -> Object | None:
        text = self("get", *words, "-o", "json", "--ignore-not-found")
        return json.loads(text) if text.strip() else None

    def apply(self, objects: Sequence[Object]) -> str:
        return self("apply", "--server-side", "-f", "-", stdin=as_list(objects)) if objects else ""

    def refusal(self, *words: str | Path, stdin: str | None = None) -> str:
        try:
            self(*words, stdin=stdin)
        except CommandError as error:
            return error.stderr.strip()
        return ""

    def apply_files(self, files: Sequence[Path]) -> str:
        return self("apply", "--server-side", *[word for path in files for word in ("-f", str(path))])
