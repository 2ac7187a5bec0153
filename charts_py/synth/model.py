"""The request and the result of a synth run."""

from __future__ import annotations

import datetime
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from charts_py.contract.waivers import utc_today
from charts_py.synth.run_warnings import RunWarnings

if TYPE_CHECKING:
    from charts_py.charts.manifests import HelmCall
    from charts_py.contract.finding import Finding
    from charts_py.contract.settings.waiver import Waiver
    from charts_py.output.write_plan import Difference, WritePlan

PlanReviewer = Callable[[Path, Sequence["WritePlan"]], list["Finding"]]
"""Returns warnings about the files that a run is about to write in a repository."""
HelmReviewer = Callable[[Path, Sequence["HelmCall"], Sequence["Waiver"]], list["Finding"]]
"""Returns warnings about the values of the app's Helm releases."""


@dataclass(frozen=True, kw_only=True)
class Request:
    """The options of one synth run."""

    root: Path
    """The fleet repository, which contains `fleet/`, `schemas/`, `generated/` and `argocd/`."""
    today: datetime.date = field(default_factory=utc_today)
    """The date that decides which waivers have expired."""
    all_warnings: bool = False
    """List every warning instead of a summary."""
    check_only: bool = False
    """Write nothing, and report the files that are out of date."""
    environment: str | None = None
    """Write only this environment, even if others have errors. None writes all environments if all are
    valid.
    """
    forget_removed: bool = False
    """Drop what only served to prune the objects that earlier commits removed or moved."""
    ignore_pin: bool = False
    """Delete manifests even if the repository pins another commit of NovaCron."""


@dataclass(kw_only=True)
class SynthResult:
    """The result of a run.

    Paths are relative to the root, and the field names are the keys of the `--json` output.
    """

    units: int = 0
    built: int = 0
    objects: int = 0
    findings: list[Finding] = field(default_factory=list)
    blocked: bool = False
    """Whether the findings prevented all writes. Findings about environments other than the requested one do
    not.
    """
    unusable: list[Finding] = field(default_factory=list)
    """The problems in the fleet files of environments other than the requested one."""
    differences: list[Difference] = field(default_factory=list)
    """What a normal run would change. Only set with `check_only`."""
    created: list[str] = field(default_factory=list)
    updated: list[str] = field(default_factory=list)
    deleted: list[str] = field(default_factory=list)
    warnings: RunWarnings = field(default_factory=RunWarnings)
    """Non-fatal problems, such as regions that cannot trust each other, updates that a cluster will reject,
    and data that would be lost or become inaccessible.
    """
    foreign: list[str] = field(default_factory=list)
    """Files in the output directories that NovaCron did not generate. They are left unchanged."""
    ignored: list[str] = field(default_factory=list)
    """Generated files that Git ignores. Only set with `check_only`."""
