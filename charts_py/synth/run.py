"""One run: what it is asked to do, and what it answers."""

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
    root: Path
    """The repository: it holds `fleet/`, `schemas/`, `generated/` and `argocd/`."""
    today: datetime.date
    """Waivers end on a day."""
    check_only: bool = False
    """Publish nothing; say what differs."""
    environment: str | None = None
    """Publish this one alone, whatever is wrong with the others. None for all, if all are sound."""

    @property
    def state_dir(self) -> Path:
        """The run's own folder, which Git ignores."""
        return self.root / STATE


@dataclass(kw_only=True)
class SynthResult:
    """What a run did; paths are relative to the root."""

    units: int = 0
    built: int = 0
    objects: int = 0
    findings: list[Finding] = field(default_factory=list)
    blocked: bool = False
    """Whether they kept everything from being published. They don't where only one environment is wanted, and
    they are about others."""
    unusable: list[Problem] = field(default_factory=list)
    """What is wrong with the fleet files of other environments than the one that is wanted."""
    differences: list[Difference] = field(default_factory=list)
    """What publishing would change; only filled where nothing may be published."""
    created: list[str] = field(default_factory=list)
    updated: list[str] = field(default_factory=list)
    deleted: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    """Regions that can't trust each other, what clusters will refuse of the new tree, and data that would be
    lost or out of sight."""
    foreign: list[str] = field(default_factory=list)
    """Files in our folders that are not ours; they are left alone."""


def run(request: Request, progress: Progress) -> SynthResult:
    """Do what `request` asks.

    Raises UserError for fleet files that can't be used, for a tree that can't be published, and for tools
    that are missing or broken. In each of these cases, and with findings, the published tree is as it was.
    Where one environment is wanted, that goes for what is wrong with it; the rest is only told.
    """
    if not (request.root / "fleet").is_dir():
        raise UserError(
            f"{request.root.absolute()} has no fleet/ directory. Run this command in a fleet repository, "
            "pass its path with --root, or create one with: novacron init"
        )
    from charts_py.charts.startup import starting_cdk8s

    with run_lock(request.state_dir / "lock", report=progress.log), starting_cdk8s() as wait_for_cdk8s:
        # Imported here, because it takes as long as the start of Node.
        from charts_py.synth.synthesis import run_pipeline

        return run_pipeline(request, progress, wait_for_cdk8s)
