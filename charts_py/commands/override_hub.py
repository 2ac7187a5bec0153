"""Read one layer from Argo CD for `novacron override`, and describe what its history leaves open."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from charts_py import contexts
from charts_py.commands.override_choice import Choice, UndecidedError, choose_previous
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.environment import Environment
from charts_py.hub.application import LiveApplication
from charts_py.hub.client import open_hub
from charts_py.hub.files import read_hub_files
from charts_py.hub.identity import require_own_hub
from charts_py.hub.release_evidence import Evidence
from charts_py.hub.rollbacks import Exposure, Target, find_exposures, find_rejections, override_command
from charts_py.resources.argocd.deployed import HUB
from charts_py.review.fleet.overrides.history import read_overrides
from charts_py.synth.streams import print_diagnostic


@dataclass(frozen=True, kw_only=True)
class Layer:
    """A layer in all regions of an environment, with the Applications that were read."""

    root: Path
    environment: Environment
    name: str
    targets: Sequence[Target]
    context: str | None
    """The value of `--context`."""
    applications: Mapping[str, LiveApplication] = field(default_factory=dict)
    events: Mapping[str, Sequence[Manifest]] = field(default_factory=dict)

    def instance(self, region: str) -> str:
        return HUB if self.environment.argocd.mode == "hub" else f"{self.environment.name}/{region}"

    def command(self, regions: Sequence[str], commit: str | None = None) -> str:
        return override_command(self.environment.name, self.name, regions, self.context, commit)


@dataclass(frozen=True, kw_only=True)
class OtherRegions:
    """The regions that an override leaves at the release that it avoids."""

    exposed: Sequence[Exposure] = ()
    unchecked: Sequence[str] = ()
    """The regions that have the release in Git, and whose Applications were not read."""


class AmbiguousHistoryError(UserError):
    """Lists the candidates of each region for which `--previous` cannot choose."""

    def __init__(self, layer: Layer, undecided: Sequence[UndecidedError], decided: Sequence[Choice]) -> None:
        self._candidates = []
        lines = ["--previous cannot choose a release, so nothing was written"]
        for error in undecided:
            region, git = error.target.region, error.target.git
            lines.append(str(error))
            for each in error.candidates:
                release = git.last_change(each.commit)
                if each.outcome == "failed":
                    lines.append(f"  skipped {release}: {each.reason}")
                    continue
                command = layer.command([region], release.id)
                lines += [f"  candidate {release}: {each.reason}", f"    {command}"]
                self._candidates.append(
                    {"region": region, "release": asdict(release), "reason": each.reason, "command": command}
                )
            lines.append(f"  To find another commit for --commit, run: {git.log_command}")
        if decided:
            regions = [choice.target.region for choice in decided]
            lines.append(f"For the other regions, run: {layer.command(regions)}")
        super().__init__("\n".join(lines))

    def to_json(self) -> dict[str, Any]:
        return {**super().to_json(), "candidates": self._candidates}


def read_from_hub(layer: Layer, selected: Sequence[Target], *, with_events: bool = False) -> Layer:
    """Return the layer with its Applications, from the Argo CD of the selected regions."""
    instances = {layer.instance(target.region) for target in selected}
    if len(instances) > 1:
        raise UserError("each region has its own Argo CD; pass one --region at a time")
    (instance,) = instances
    files = read_hub_files(layer.root, instance)
    kubectl = contexts.for_hub(layer.root, instance, layer.context, files.fleet)

    events = {}
    with open_hub(kubectl, files.namespace) as hub:
        manifests = {text(each, "metadata", "name"): each for each in hub.applications()}
        if former := require_own_hub(layer.root, files, list(manifests.values()), kubectl.context):
            print_diagnostic(f"warning: in context {kubectl.context}, {former}")
        for target in selected:
            if target.application not in manifests:
                raise UserError(
                    f"the cluster of context {kubectl.context} has no Application {target.application}; "
                    "select the cluster of its Argo CD with --context"
                )
            if with_events:
                events[target.region] = hub.events(text(manifests[target.application], "metadata", "uid"))
    if None in events.values():
        print_diagnostic(
            f"warning: context {kubectl.context} may not list events in namespace {files.namespace}, which "
            "show the health of recent releases"
        )

    applications = {}
    for target in layer.targets:
        if target.application in manifests:
            applications[target.region] = LiveApplication(manifest=manifests[target.application])
    return replace(layer, applications=applications, events={key: each or () for key, each in events.items()})


def choose_previous_releases(layer: Layer, selected: Sequence[Target]) -> list[Choice]:
    """Return a choice for every selected region, or raise AmbiguousHistoryError."""
    records = read_overrides(layer.root, "HEAD")
    rejections = find_rejections(layer.targets, layer.applications, records)
    evidence = Evidence(applications=layer.applications, records=records, rejections=rejections)

    choices, undecided = [], []
    for target in selected:
        own_evidence = replace(evidence, events=layer.events[target.region])
        try:
            choices.append(choose_previous(target, layer.applications[target.region], own_evidence))
        except UndecidedError as error:
            undecided.append(error)
    if undecided:
        raise AmbiguousHistoryError(layer, undecided, choices)
    return choices


def other_regions(layer: Layer, choices: Sequence[Choice]) -> OtherRegions:
    commits = {choice.target.region: choice.commit for choice in choices if choice.commit}
    if not commits:
        return OtherRegions()
    targets = [replace(each, override=commits.get(each.region, each.override)) for each in layer.targets]
    rejections = find_rejections(targets, layer.applications, read_overrides(layer.root, "HEAD"))

    others = [target for target in targets if target.region not in commits]
    # An urgent fix can replace a rollback, and then the other regions still have the release that it avoided.
    overrides = {*commits.values(), *(choice.target.override for choice in choices)}
    new = [each for each in rejections if each.source.region in commits and each.instead in overrides]
    unchecked = []
    for target in others:
        has_release = any(each.applies_to(target.git, target.override or each.commit) for each in new)
        if has_release and target.region not in layer.applications:
            unchecked.append(target.region)
    return OtherRegions(exposed=find_exposures(others, layer.applications, rejections), unchecked=unchecked)
