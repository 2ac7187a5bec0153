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
class Locked:
    name: str
    text: str
    """Its lines: version, condition and hashes."""
    needed_by: frozenset[str]
    """The packages that ask for it."""


def canonical(name: str) -> str:
    """A package's name in the one spelling that all of its spellings mean."""
    return re.sub(r"[-_.]+", "-", name).lower()


def parse(lock: str) -> list[Locked]:
    """The packages of a lock file that `uv pip compile` wrote, with its notes on who needs what."""
    found: list[tuple[list[str], set[str]]] = []
    for line in lock.splitlines():
        if line and not line[0].isspace() and not line.startswith("#"):
            found.append(([line], set()))
        elif found and line.lstrip().startswith("#"):
            note = line.lstrip(" #").removeprefix("via").strip()
            if note:
                found[-1][1].add(canonical(note.partition(" ")[0]))
        elif found and line.strip():
            found[-1][0].append(line)
    return [
        Locked(name=canonical(_name(lines[0])), text="\n".join(lines) + "\n", needed_by=frozenset(notes))
        for lines, notes in found
    ]


def chosen(lock: str, names: Iterable[str]) -> str:
    """The part of a lock file that `names` and all that they need stand in."""
    packages = parse(lock)
    known = {package.name for package in packages}
    wanted = {canonical(name) for name in names}
    if missing := sorted(wanted - known):
        raise UserError(f"requirements.lock does not list {', '.join(missing)}; run: make lock")
    while more := {each.name for each in packages if each.name not in wanted and each.needed_by & wanted}:
        wanted |= more
    return "".join(package.text for package in packages if package.name in wanted)


def _name(line: str) -> str:
    found = _NAME.match(line)
    if found is None:
        raise UserError(f"requirements.lock: the line {line!r} does not name a package; run: make lock")
    return found[0]


def requirements(checkout: Path, names: Sequence[str] = ()) -> str:
    """Return a requirements file with hashes for `names`, by default for the runtime's dependencies."""
    if not names:
        project = tomllib.loads((checkout / "dwcp_runtime" / "pyproject.toml").read_text())
        names = project["tool"]["hatch"]["metadata"]["hooks"]["custom"]["needs"]
    return chosen((checkout / "requirements.lock").read_text(), names)


if __name__ == "__main__":
    print(requirements(Path(__file__).parents[1], sys.argv[1:]), end="")
