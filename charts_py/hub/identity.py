"""Decide whether an Argo CD syncs this fleet. Root Applications have the same names in every fleet."""

from __future__ import annotations

import posixpath
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from charts_py.argocd_repository.step3_applications.repository_urls import repository_name
from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.hub.files import HubFiles, parse_applications
from charts_py.inputs.git import run_git
from charts_py.resources.prerequisites.prerequisites import Prerequisite


@dataclass(frozen=True, kw_only=True)
class Location:
    url: str
    path: str

    @classmethod
    def of(cls, application: Manifest) -> Location:
        source = application["spec"].get("source")
        return cls(url=text(source, "repoURL"), path=text(source, "path"))

    def normalized(self) -> Location:
        return Location(url=repository_name(self.url), path=posixpath.normpath(self.path))

    def __str__(self) -> str:
        return f"{self.path} of {self.url}"


@dataclass(frozen=True, kw_only=True)
class Conflict:
    """A root Application whose location in the cluster is not exactly the generated one."""

    layer: str
    name: str
    live: Location
    generated: Location


@dataclass(frozen=True, kw_only=True)
class OtherSource:
    """An Argo CD that syncs another repository or directory."""

    problem: str
    advice: str
    is_former: bool
    """Whether the fleet once had that location. Git cannot distinguish a move from a copy."""

    def __str__(self) -> str:
        return f"{self.problem}; {self.advice}"

    def without_repairs(self, results: Sequence[Prerequisite]) -> list[Prerequisite]:
        """Replace the advice to change objects that may belong to another fleet."""
        return [each if each.ok else replace(each, advice=self.advice) for each in results]


def find_conflicts(files: HubFiles, applications: Sequence[Manifest]) -> list[Conflict]:
    """Compare the locations literally, as the hub's admission policy does."""
    live = {each["metadata"]["name"]: Location.of(each) for each in applications}
    generated = {each["metadata"]["name"]: Location.of(each) for each in files.applications}
    conflicts = []
    for layer in files.roots:
        name = names.argocd_application(layer)
        if name in live and live[name] != generated[name]:
            conflicts.append(Conflict(layer=layer, name=name, live=live[name], generated=generated[name]))
    return conflicts


def find_other_source(root: Path, files: HubFiles, applications: Sequence[Manifest]) -> OtherSource | None:
    """Return None if the root Applications are missing, or differ at most in the spelling of their URL."""
    former = None
    for conflict in find_conflicts(files, applications):
        live, generated = conflict.live.normalized(), conflict.generated.normalized()
        if live == generated:
            continue

        problem = f"the Application {conflict.name} syncs {live}, not {generated}"
        advice = (
            "unless this fleet has moved, this Argo CD and its Applications belong to another fleet, so "
            f"check --context and your kubeconfig. After a move, `{files.command('connect')}` prints the "
            "next step"
        )
        if not _had_location(root, files.paths[conflict.name], live):
            return OtherSource(problem=problem, advice=advice, is_former=False)
        former = OtherSource(problem=problem, advice=advice, is_former=True)
    return former


def require_own_hub(
    root: Path, files: HubFiles, applications: Sequence[Manifest], context: str
) -> OtherSource | None:
    """Refuse another fleet's Argo CD, and return this fleet's former source if Argo CD still syncs it."""
    other = find_other_source(root, files, applications)
    if other and not other.is_former:
        raise UserError(f"in context {context}, {other}")
    return other


def _had_location(root: Path, path: str, location: Location) -> bool:
    """Search the committed versions of a root Application's file, including those before a rename."""
    options = ("--follow", "--raw", "--no-abbrev", "--no-show-signature", "--format=")
    for line in run_git(root, "log", *options, "--", path).stdout.decode(errors="replace").splitlines():
        if not line.startswith(":"):
            continue
        blob, change = line.split()[3:5]
        for application in parse_applications(path, run_git(root, "cat-file", "blob", blob).stdout):
            if Location.of(application).normalized() == location:
                return True
        if change.startswith("C"):
            break  # The earlier versions belong to a similar fleet in the same repository.
    return False
