"""Run the real kubectl and other commands as subprocesses."""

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
    """Serialize objects as a single List document for kubectl."""
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": list(objects)})


def condition(manifest: Object, kind: str) -> Object:
    """Return the status condition of the given type, or an empty dict if the object has none."""
    conditions = manifest.get("status", {}).get("conditions") or ()
    return next((each for each in conditions if each["type"] == kind), {})


def is_ready(manifest: Object) -> bool:
    return bool(condition(manifest, "Ready").get("status") == "True")


class CommandError(Exception):
    """A command exited with a nonzero status. The message includes the command and its standard error."""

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
    """Run a command and return its standard output.

    Raises:
        CommandError: The command exited with a nonzero status.
    """
    argv = [str(arg) for arg in command]
    result = subprocess.run(
        argv,
        input=stdin if stdin is not None else "",
        capture_output=True,
        text=True,
        env={**os.environ, **(environment or {})},
        cwd=cwd,
        timeout=seconds,
        check=False,
    )
    if result.returncode != 0:
        raise CommandError(argv, result.returncode, result.stderr or result.stdout)
    return result.stdout


@dataclass(frozen=True, kw_only=True)
class Kubectl:
    """Runs kubectl against one cluster.

    `environment` sets KUBECONFIG and a discovery cache for this run, so that kubectl does not access the
    user's home directory.
    """

    environment: Mapping[str, str] = field(repr=False)

    def __call__(self, *args: str | Path, stdin: str | None = None, seconds: float = TIMEOUT_SECONDS) -> str:
        return run([BINARIES / "kubectl", *args], stdin=stdin, environment=self.environment, seconds=seconds)

    def shell(self, command: str, *, seconds: float = TIMEOUT_SECONDS) -> str:
        """Run a command line from the docs in bash, including its pipes and quotes.

        Also sets `$CLUSTER` and `$HUB`, with which the manual names contexts, to this cluster's context.
        """
        path = f"{BINARIES}{os.pathsep}{os.environ.get('PATH', '')}"
        contexts = "CLUSTER=$(kubectl config current-context)\nHUB=$CLUSTER"
        return run(
            ["bash", "-euo", "pipefail", "-c", f"{contexts}\n{command}"],
            environment={**self.environment, "PATH": path},
            seconds=seconds,
        )

    def get(self, *args: str) -> Object:
        manifest: Object = json.loads(self("get", *args, "-o", "json"))
        return manifest

    def items(self, *args: str) -> list[Object]:
        objects: list[Object] = self.get(*args)["items"]
        return objects

    def find(self, *args: str) -> Object | None:
        text = self("get", *args, "-o", "json", "--ignore-not-found")
        return json.loads(text) if text.strip() else None

    def apply(self, objects: Sequence[Object]) -> str:
        return self("apply", "--server-side", "-f", "-", stdin=as_list(objects)) if objects else ""

    def error_output(self, *args: str | Path, stdin: str | None = None) -> str:
        """Run a command that is expected to fail, and return its standard error. Return "" if it succeeds."""
        try:
            self(*args, stdin=stdin)
        except CommandError as error:
            return error.stderr.strip()
        return ""

    def apply_files(self, files: Sequence[Path]) -> str:
        return self("apply", "--server-side", *[arg for path in files for arg in ("-f", str(path))])
