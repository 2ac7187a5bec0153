"""Run helm or kustomize on staged files, without the user's other files, variables or network.

The tools run no plugin, function or post-renderer, and get no environment variable except `PATH` and, without
Landlock, `HOME`.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.renderers import landlock, process
from charts_py.renderers.error_output import Input, error_message
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError

TIMEOUT_SECONDS: Final = 90
"""The default of the repo-server's `ARGOCD_EXEC_TIMEOUT`."""
_INVALID_PORT: Final = "99999"
_NO_NETWORK: Final = f"http://network-disabled.invalid:{_INVALID_PORT}"
"""With this proxy, a request fails before the tool resolves a name or opens a connection."""
_CONFIGURATION_VARIABLES: Final = (
    "HELM_CACHE_HOME",
    "HELM_CONFIG_HOME",
    "HELM_CONTENT_CACHE",
    "HELM_DATA_HOME",
    "HELM_PLUGINS",
    "HELM_REGISTRY_CONFIG",
    "HELM_REPOSITORY_CACHE",
    "HELM_REPOSITORY_CONFIG",
    "KUBECONFIG",
)
_LIBRARIES: Final = (
    Path("/lib"),
    Path("/lib64"),
    Path("/usr/lib"),
    Path("/usr/lib64"),
    Path("/nix/store"),
    Path("/home/linuxbrew/.linuxbrew/Cellar"),
)
"""The official releases are static, but distributions link the tools dynamically."""
_SYSTEM_DATA: Final = (Path("/etc/ld.so.cache"), Path("/usr/share/zoneinfo"))


@dataclass(frozen=True, kw_only=True)
class Sandbox:
    """Everything that one rendering may use."""

    directory: Path
    """Contains the staged files. It is the only place to which the tools write."""
    tools: Sequence[str]
    shared: Sequence[Path] = ()
    """Staged files that several renderings read. They have the same parent as `directory`."""

    def run(self, command: Sequence[str], inputs: Iterable[Input] = (), cwd: Path | None = None) -> bytes:
        """Return the output of a tool.

        `inputs` is read only if the tool fails, to find the secrets that the error must not quote.
        """
        access = self._access()
        environment = self._environment()
        if access is None and "HOME" in os.environ:
            environment["HOME"] = os.environ["HOME"]  # A launcher finds the real tool there.

        result = process.run(command, cwd or self.directory, environment, TIMEOUT_SECONDS, access)
        if result.returncode != 0:
            raise self._error(Path(command[0]).name, result.returncode, result.stderr, inputs)
        return result.stdout

    def _access(self) -> landlock.Access | None:
        """Return the files to which the kernel confines the tools, or None if it cannot confine them."""
        tools = [Path(tool) for tool in self.tools]
        if not landlock.version() or any(map(is_launcher, tools)):
            return None
        return landlock.Access(
            readable=[*self.shared, *_SYSTEM_DATA],
            writable=[self.directory, Path(os.devnull)],
            executable=[*tools, *_LIBRARIES],
        )

    def _environment(self) -> dict[str, str]:
        environment = {
            "PATH": os.environ.get("PATH", os.defpath),
            "HOME": f"{self.directory}/home",
            "TMPDIR": str(self.directory),
            "HTTP_PROXY": _NO_NETWORK,
            "HTTPS_PROXY": _NO_NETWORK,
            "GIT_ALLOW_PROTOCOL": "none",
            # The tools run only briefly, and spend a fifth of that time on garbage collection by default.
            # The soft limit keeps a large rendering below the hard memory limit of the process.
            "GOGC": "400",
            "GOMEMLIMIT": "1GiB",
        }
        for name in _CONFIGURATION_VARIABLES:
            environment[name] = f"{self.directory}/home/{name.lower()}"
        return environment

    def _error(self, name: str, status: int, stderr: bytes, inputs: Iterable[Input]) -> NotRenderedError:
        # Remove the directories of the copies, so that the message names the user's files.
        workspace = re.escape(os.fsencode(self.directory.parent))
        stderr = re.sub(workspace + rb"(/\w+(/files)?/?)?", b"", stderr)

        if b"external plugins disabled" in stderr:
            reason = "The kustomization needs a plugin, and NovaCron runs no plugins."
            return NotRenderedError(reason, "Review this source manually.")

        reason = f"{name} failed: {error_message(stderr, inputs)}"
        if _INVALID_PORT.encode() in stderr or b": permission denied" in stderr:
            remedy = f"Review this source manually, because {name} may read only the files of the source."
            return NotRenderedError(reason, remedy)
        if status != 1:
            return NotRenderedError(reason, f"Check that {name} works and needs less than 2 GiB of memory.")
        return BrokenSourceError(reason, "Fix the source.")


def is_launcher(tool: Path) -> bool:
    """Return whether a program only starts the real tool, and therefore needs files that are not known.

    The launchers of asdf are scripts. Those of mise, aqua and snap are links to a program of another name.
    """
    program = tool.resolve()
    if tool.name not in program.name:
        return True
    with program.open("rb") as file:
        return file.read(4) != b"\x7fELF"
