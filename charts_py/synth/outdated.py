"""Check whether `generated/` still matches the fleet files, for the commands that read it."""

from __future__ import annotations

from pathlib import Path

from charts_py.contract.program.user_error import UserError


def outdated_warning(root: Path) -> str:
    """Return a warning if the generated manifests do not match the fleet files, otherwise an empty string."""
    # Imported here, because most runs never need the generator.
    from charts_py.fleet.kustomize import NotBuiltError
    from charts_py.synth.model import Request
    from charts_py.synth.progress import Progress
    from charts_py.synth.run import run

    try:
        outcome = run(Request(root=root, check_only=True), Progress())
    except NotBuiltError as error:
        return f"generated/ may be out of date, because {error}"
    except UserError:
        return "generated/ may be out of date, because `novacron synth` fails; run it to see why"
    if outcome.findings:
        return "generated/ is out of date, and `novacron synth` reports findings; run it to see them"
    if outcome.differences:
        return "generated/ is out of date with fleet/; run `novacron synth`, then repeat this command"
    return ""
