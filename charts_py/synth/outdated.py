"""Check whether `generated/` still matches the fleet files, for the commands that read it."""

from __future__ import annotations

from pathlib import Path

from charts_py.contract.finding import Finding
from charts_py.contract.program.user_error import UserError
from charts_py.contract.risks import RiskRule
lazy from charts_py.fleet.rendering import NotBuiltError
lazy from charts_py.synth.model import Request
lazy from charts_py.synth.progress import Progress
lazy from charts_py.synth.run import run


def outdated_warning(root: Path) -> Finding | None:
    """Return a warning if the generated manifests do not match the fleet files."""
    try:
        outcome = run(Request(root=root, check_only=True), Progress())
    except NotBuiltError as error:
        return _outdated(
            f"may be out of date, because {error.reason}", f"{error.remedy}, or run `novacron synth --check`"
        )
    except UserError:
        return _outdated("may be out of date, because `novacron synth` fails", "run it to see why")
    if outcome.findings:
        return _outdated("is out of date, and `novacron synth` reports findings", "run it to see them")
    if outcome.differences:
        return _outdated("is out of date with fleet/", "run `novacron synth`, then repeat this command")
    return None


def _outdated(problem: str, fix: str) -> Finding:
    return Finding(RiskRule.MANIFESTS_OUTDATED, f"generated/ {problem}", fix)
