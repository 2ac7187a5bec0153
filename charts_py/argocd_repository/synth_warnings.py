"""The warnings of `novacron synth`, with or without `--watch`, about the files that it is about to write."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from charts_py.contract.finding import Finding
from charts_py.generated_files.hand_written_files import hand_written_files
from charts_py.output.write_plan import WritePlan
from charts_py.review.fleet.planned_writes import change_warnings, planned_objects
lazy from charts_py.argocd_repository.hand_written import HandWritten
lazy from charts_py.renderers.cache import Cache


def synth_warnings(root: Path, plans: Sequence[WritePlan]) -> list[Finding]:
    warnings = change_warnings(root, plans)
    if hand_written := hand_written_files(root):
        applications = HandWritten(root, hand_written, Cache())
        warnings += applications.overlap_warnings(planned_objects(root, plans))
    return warnings
