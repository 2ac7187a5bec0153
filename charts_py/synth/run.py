"""The entry point of a synth run, with its request and result types."""

from __future__ import annotations

import datetime
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import STATE
from charts_py.synth.progress import Progress
from charts_py.tree.run_lock import run_lock

if TYPE_CHECKING:
    from charts_py.fleet.problem import Problem
    from charts_py.tree.finding import Finding
    from charts_py.tree.write_plan import Difference


@dataclass(frozen=True, kw_only=True)
class Request:
    """The options of one synth run."""

    root: Path
    """The fleet repository, which contains `fleet/`, `schemas/`, `generated/` and `argocd/`."""
    today: datetime.date
    """The date that decides which waivers have expired."""
    check_only: bool = False
    """Write nothing, and report the files that are out of date."""
    environment: str | None = None
    """Write only this environment, even if others have errors. None writes all environments if all are
    valid.
    """

    @property
    def state_dir(self) -> Path:
        """The directory for NovaCron's local state, which Git ignores."""
        return self.root / STATE


@dataclass(kw_only=True)
class SynthResult:
    """The result of a run. Paths are relative to the root, and the field names are the keys of the `--json`
    output.
    """

    units: int = 0
    built: int = 0
    objects: int = 0
    findings: list[Finding] = field(default_factory=list)
    blocked: bool = False
    """Whether the findings prevented all writes. Findings about environments other than the requested one do
    not.
    """
    unusable: list[Problem] = field(default_factory=list)
    """The problems in the fleet files of environments other than the requested one."""
    differences: list[Difference] = field(default_factory=list)
    """What a normal run would change. Only set with `check_only`."""
    created: list[str] = field(default_factory=list)
    updated: list[str] = field(default_factory=list)
    deleted: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    """Non-fatal problems, such as regions that cannot trust each other, updates that a cluster will reject,
    and data that would be lost or become inaccessible.
    """
    foreign: list[str] = field(default_factory=list)
    """Files in the output directories that NovaCron did not generate. They are left unchanged."""


def run(request: Request, progress: Progress) -> SynthResult:
    """Generate, validate and write the manifests, while holding the repository's lock.

    After an error or a blocking finding, the generated manifests are unchanged. If `request` selects one
    environment, this applies to that environment's problems; those of the others are only reported.

    Raises:
        UserError: A fleet file is invalid, the manifests cannot be written, or a tool is missing or broken.
    """
    if not (request.root / "fleet").is_dir():
        raise UserError(
            f"{request.root.absolute()} has no fleet/ directory. Run this command in a fleet repository, "
            "pass its path with --root, or create one with: novacron init"
        )
    from charts_py.charts.startup import starting_cdk8s

    with run_lock(request.state_dir / "lock", report=progress.log), starting_cdk8s() as wait_for_cdk8s:
        # Imported here, so that the import overlaps with the startup of Node, which takes as long.
        from charts_py.synth.synthesis import run_pipeline

        return run_pipeline(request, progress, wait_for_cdk8s)
