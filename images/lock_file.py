"""Selects packages from `requirements.lock`.

`python -m images.lock_file [NAME...]` prints the entries of the named packages, or of the runtime's
dependencies. The Dockerfile runs it before any package is installed, so it must not import one.
"""

from __future__ import annotations

import re
import sys
import tomllib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract.program.user_error import UserError

_NAME = re.compile(r"[A-Za-z0-9._-]+")


@dataclass(frozen=True, kw_only=True)
class LockedPackage:
    name: str
    text: str
    """The package's lines in the lock file: version, environment marker and hashes."""
    needed_by: frozenset[str]
    """The packages that depend on this one."""


def canonical_name(name: str) -> str:
    """Return the normalized form of a package name."""
    return re.sub(r"[-_.]+", "-", name).lower()


def parse(lock: str) -> list[LockedPackage]:
    """Parse a lock file from `uv pip compile`, including the `# via` comments that record dependencies."""
    entries: list[tuple[list[str], set[str]]] = []
    for line in lock.splitlines():
        if line and not line[0].isspace() and not line.startswith("#"):
            entries.append(([line], set()))
        elif entries and line.lstrip().startswith("#"):
            dependent = line.lstrip(" #").removeprefix("via").strip()
            if dependent:
                entries[-1][1].add(canonical_name(dependent.partition(" ")[0]))
        elif entries and line.strip():
            entries[-1][0].append(line)
    return [
        LockedPackage(
            name=canonical_name(_package_name(lines[0])),
            text="\n".join(lines) + "\n",
            needed_by=frozenset(dependents),
        )
        for lines, dependents in entries
    ]


def select(lock: str, names: Iterable[str]) -> str:
    """Return the lock file entries for `names` and their transitive dependencies."""
    packages = parse(lock)
    known = {package.name for package in packages}
    selected = {canonical_name(name) for name in names}
    if missing := sorted(selected - known):
        raise UserError(f"requirements.lock does not list {', '.join(missing)}; run: make lock")
    while dependencies := {
        each.name for each in packages if each.name not in selected and each.needed_by & selected
    }:
        selected |= dependencies
    return "".join(package.text for package in packages if package.name in selected)


def _package_name(line: str) -> str:
    match = _NAME.match(line)
    if match is None:
        raise UserError(f"requirements.lock: the line {line!r} does not name a package; run: make lock")
    return match[0]


def requirements(checkout: Path, names: Sequence[str] = ()) -> str:
    """Return a requirements file with hashes for `names`, by default for the runtime's dependencies."""
    if not names:
        project = tomllib.loads((checkout / "dwcp_runtime" / "pyproject.toml").read_text())
        names = project["tool"]["hatch"]["metadata"]["hooks"]["custom"]["needs"]
    return select((checkout / "requirements.lock").read_text(), names)


if __name__ == "__main__":
    print(requirements(Path(__file__).parents[1], sys.argv[1:]), end="")
