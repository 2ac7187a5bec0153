"""Locate the binaries that `tools/build.py` built, and a Go toolchain for downloading CRDs."""

from __future__ import annotations

import importlib.util
import json
import subprocess
import sys
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

CHECKOUT = Path(__file__).resolve().parents[2]
BINARIES = CHECKOUT / ".novacron" / "bin"


class MissingToolError(Exception):
    """A required tool is missing. The message explains how to build or install it."""


@dataclass(frozen=True, kw_only=True)
class Toolchain:
    """The Go binary, if one is installed, and the pinned version of each built tool."""

    go: Path | None
    versions: dict[str, str]


def find_toolchain(*groups: str, unused: Collection[str] = ()) -> Toolchain:
    """Return the toolchain for the given tool groups of `tools/build.py`, except the `unused` tools.

    Raises:
        MissingToolError: A tool of one of the groups has not been built.
    """
    build = _load_build_script()
    tools = [tool for tool in build.wanted(groups) if tool.name not in unused]
    missing = [tool.name for tool in tools if not (BINARIES / tool.name).exists()]
    if missing:
        raise MissingToolError(
            f"not built: {', '.join(missing)}; run `python tools/build.py {' '.join(groups)}`"
        )
    pinned = pinned_versions()
    versions = {tool.name: pinned[tool.name] for tool in tools}
    return Toolchain(go=next(iter(build.go_candidates()), None), versions=versions)


def pinned_versions() -> dict[str, str]:
    """Return the version of the Go module that each tool is built from."""
    build = _load_build_script()
    return {
        name: build.pinned_version((build.MODULES / tool.module / "go.mod").read_text(), tool.pinned)
        for name, tool in build.TOOLS_BY_NAME.items()
    }


def tool_source(name: str) -> Path:
    """Return the directory of the Go module that a tool is built from. Download it if necessary."""
    build = _load_build_script()
    tool = build.TOOLS_BY_NAME[name]
    command = [next(build.go_candidates()), "mod", "download", "-json", tool.pinned]
    module = subprocess.check_output(command, cwd=build.MODULES / tool.module, env=build.go_environment())
    return Path(json.loads(module)["Dir"])


def _load_build_script() -> ModuleType:
    # tools/ is not a package, because build.py runs before anything is installed.
    spec = importlib.util.spec_from_file_location("novacron_build", CHECKOUT / "tools" / "build.py")
    assert spec and spec.loader
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return module
