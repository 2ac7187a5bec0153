"""Lock the Python dependencies of a fleet in a pip constraints file. The manual runs this module by name."""

from __future__ import annotations

import re
from collections.abc import Iterable
from importlib import metadata

from charts_py.contract.distributions import CLI, FULL
from charts_py.inputs.requirements import package_name


def constraints(requirements: Iterable[str]) -> str:
    """Return the installed versions of the requirements and of everything that they depend on.

    The installed versions are those that generate the first manifests, and reading them needs no network.
    """
    versions = {}
    visited = set()
    pending = set(requirements)
    while pending:
        requirement = pending.pop()
        visited.add(requirement)
        name = package_name(requirement)
        installed = next(iter(metadata.distributions(name=name)), None) if name else None
        if installed is None:
            continue

        # A URL in `requirements.txt` selects its own version.
        if name not in (FULL, CLI) and "@" not in requirement:
            versions[name] = installed.version + _python_marker(installed)
        for dependency in installed.requires or ():
            if dependency not in visited and _is_selected(dependency, requirement):
                pending.add(dependency)
    return "".join(f"{name}=={version}\n" for name, version in sorted(versions.items()))


def _python_marker(installed: metadata.Distribution) -> str:
    """Let pip choose another version on a supported Python (3.15 or later) that cannot install this one."""
    oldest = re.search(r"[>~]=\s*(3\.(\d+)[.\d]*)", str(installed.metadata.json.get("requires_python")))
    return f'; python_full_version >= "{oldest[1]}"' if oldest and int(oldest[2]) >= 15 else ""


def _is_selected(dependency: str, requirement: str) -> bool:
    """Evaluate only the marker `extra`. A constraint for another platform is harmless."""
    needed_by = re.findall(r"""extra\s*==\s*["'](.+?)["']""", dependency)
    extras = re.match(r"[\w.-]+\s*\[(.*?)\]", requirement)
    return not needed_by or bool(extras and set(needed_by) & set(re.split(r"[\s,]+", extras[1])))


if __name__ == "__main__":
    from_index = {each.name for each in metadata.distributions() if not each.read_text("direct_url.json")}
    print(constraints(from_index - {"pip", "setuptools"}), end="")
