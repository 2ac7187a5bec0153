"""Choose the commit of each region for `novacron override --previous` and `--current`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.program.user_error import UserError
from charts_py.hub import releases
from charts_py.hub.application import LiveApplication
from charts_py.hub.client import open_hub
from charts_py.hub.files import HubFiles
from charts_py.hub.identity import require_own_hub
from charts_py.hub.layer_history import LayerHistory
from charts_py.kubectl import Kubectl
from charts_py.synth.streams import print_diagnostic


@dataclass(frozen=True, kw_only=True)
class Target:
    """The selected layer in one region."""

    region: str
    application: str
    override: str | None
    """The commit that the fleet file already has."""
    git: LayerHistory


@dataclass(frozen=True, kw_only=True)
class Choice:
    target: Target
    commit: str | None
    """None removes the override."""
    rolled_back_from: str | None = None
    warning: str = ""


def choose_from_hub(
    kubectl: Kubectl,
    root: Path,
    files: HubFiles,
    targets: Sequence[Target],
    all_regions: Sequence[Target],
    *,
    previous: bool,
) -> list[Choice]:
    with open_hub(kubectl, files.namespace) as hub:
        manifests = {text(each, "metadata", "name"): each for each in hub.applications()}
    if former := require_own_hub(root, files, list(manifests.values()), kubectl.context):
        print_diagnostic(f"warning: in context {kubectl.context}, {former}")

    applications = {}
    for region in all_regions:
        if region.application in manifests:
            applications[region] = LiveApplication(manifest=manifests[region.application])

    choices = []
    for target in targets:
        if target.application not in manifests:
            raise UserError(
                f"the cluster of context {kubectl.context} has no Application {target.application}; select "
                "the cluster of its Argo CD with --context"
            )
        application = LiveApplication(manifest=manifests[target.application])
        if previous:
            choices.append(with_rollback_warning(choose_previous(target, application), applications))
        else:
            choices.append(choose_current(target, application))
    return choices


def choose_current(target: Target, application: LiveApplication) -> Choice:
    if target.override:
        # The region may not have synced its rollback yet, and would then be held at the bad release.
        return Choice(target=target, commit=target.override)

    commit = releases.current_release(application)
    if not commit:
        raise UserError(f"{target.application} has not synced any commit yet")
    warning = ""
    if commit != application.applied:
        warning = f"the sync of {commit[:8]} has not finished, and continues. To undo it, use --previous"
    return Choice(target=target, commit=commit, warning=warning)


def choose_previous(target: Target, application: LiveApplication) -> Choice:
    commit = releases.previous_release(application, target.git)

    if rollback := _possible_rollback(target, application):
        warning = ""
        if commit and commit != rollback and target.git.is_ancestor(commit, rollback):
            warning = (
                f"the region keeps its override. To go back further, to {target.git.last_change(commit)}, "
                f"pass --commit {commit[:12]}"
            )
        return Choice(target=target, commit=rollback, warning=warning)

    if not commit:
        message = f"the history of {target.application} has no earlier release"
        if skipped := releases.rolled_back_releases(application, target.git):
            message += " to return to. --previous skips releases from which the region was rolled back:"
            message += "".join(f"\n  {target.git.last_change(each)}" for each in skipped)
        raise UserError(message)
    newest = releases.newest_release(application)
    warning = ""
    if commit == releases.current_release(application):
        warning = (
            f"no sync of {newest[:8]} has started, so the region keeps the release that it runs. If that "
            "release is the bad one, pass an older commit with --commit"
        )
    return Choice(target=target, commit=commit, rolled_back_from=newest, warning=warning)


def with_rollback_warning(choice: Choice, applications: Mapping[Target, LiveApplication]) -> Choice:
    """Warn if any region of the layer was rolled back from the chosen release."""
    if choice.commit is None:
        return choice

    regions = []
    for target, application in applications.items():
        # Regions can receive the same release through different commits.
        rolled_back = releases.rolled_back_releases(application, target.git)
        if any(target.git.has_same_manifests(choice.commit, each) for each in rolled_back):
            regions.append(target.region)
    if not regions:
        return choice

    git = choice.target.git
    warning = (
        f"release {git.last_change(choice.commit)} was rolled back in {', '.join(regions)}, so it may be bad "
        "too. To go back further, pass an older commit with --commit. To list the releases, run "
        f"`git log --first-parent --oneline -- {git.directory}`"
    )
    return replace(choice, warning=f"{choice.warning}; {warning}" if choice.warning else warning)


def _possible_rollback(target: Target, application: LiveApplication) -> str:
    """Return the region's override if `--previous` may have set it, so that a second run changes nothing."""
    if target.override is None:
        # The checkout can be older than the hub.
        return text(application.manifest, "metadata", "annotations", labels.OVERRIDE)
    return target.override if target.git.has_changed_since(target.override) else ""
