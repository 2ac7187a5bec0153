"""The entry point of a synth run."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import TYPE_CHECKING

from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import STATE
from charts_py.output.run_lock import run_lock
from charts_py.synth.model import HelmReviewer, PlanReviewer, Request, SynthResult
from charts_py.synth.parallelism import may_build_in_workers
from charts_py.synth.progress import Progress

if TYPE_CHECKING:
    from charts_py.synth.session import BuildSession


def run(
    request: Request,
    progress: Progress,
    session: BuildSession | None = None,
    *,
    reviewer: PlanReviewer | None = None,
    helm_reviewer: HelmReviewer | None = None,
) -> SynthResult:
    """Generate, validate and write the manifests, while holding the repository's lock.

    After an error or a blocking finding, the generated manifests are unchanged. If `request` selects one
    environment, this applies to that environment's problems; those of the others are only reported.

    Raises:
        UserError: A fleet file is invalid, the manifests cannot be written, or a tool is missing or broken.
    """
    require_fleet(request.root)
    from charts_py.charts.startup import starting_cdk8s

    # Workers cannot share a running Node.js, so a large fleet starts it only after they are forked.
    is_deferred = session is None and may_build_in_workers(request.root)
    startup = contextlib.nullcontext(lambda: None) if is_deferred else starting_cdk8s()
    lock = run_lock(request.root / STATE / "lock", report=progress.log, only_reads=request.check_only)
    with lock, startup as wait_for_cdk8s:
        # Imported here, so that the import overlaps with the startup of Node, which takes as long.
        from charts_py.synth.pins import PinMismatchError, commit_mismatch
        from charts_py.synth.synthesis import run_pipeline

        try:
            return run_pipeline(request, progress, wait_for_cdk8s, session, reviewer, helm_reviewer)
        except UserError as error:
            # The pinned commit might know the key or the construct that this one rejects.
            if not isinstance(error, PinMismatchError) and (mismatch := commit_mismatch(request.root)):
                progress.log(f"warning: {mismatch}")
            raise


def require_fleet(root: Path) -> None:
    if not path_checks.is_dir(root / "fleet"):
        raise UserError(_no_fleet_message(root.absolute()))


def _no_fleet_message(root: Path) -> str:
    problem = f"{root} has no fleet/ directory."
    for parent in root.parents:
        if path_checks.is_file(parent / "cdk8s.yaml") and path_checks.is_dir(parent / "fleet"):
            return f"{problem} Run this command in {parent}, or pass that path with --root."
    return (
        f"{problem} Run this command in a fleet repository, pass its path with --root, or create one with: "
        "novacron init"
    )
