"""Read from the generated Applications what each changed layer waits for. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.argocd import freezes, releases
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.generated_files.destinations import Destinations, Revision
from charts_py.review.model import Effect, Verdict
from charts_py.review.timing import Timing


class _ChangedLayer(NamedTuple):
    name: str
    application: Manifest
    """The Application of a region that changes."""
    rollout: Sequence[Manifest] = ()
    """The Applications of all regions. Only those of the first wave name what the layer waits for."""
    starts_waiting: bool = False
    """Whether the layer is new, or has not waited for the same environment before."""


def find_timings(
    verdicts: Sequence[Verdict],
    destinations: Destinations,
    fleet_file: Callable[[str], Mapping[str, Any]],
    now: datetime,
) -> list[Timing]:
    """Return what the changed layers wait for, by environment. `fleet_file` returns an environment's file."""
    deployed = [each for each in verdicts if not each.kept_by_override and each.effect is not Effect.LEFT]
    layers: dict[Timing, set[str]] = {}
    for layer in (*_changed_layers(deployed, destinations), *_changed_add_ons(deployed)):
        layers.setdefault(_timing(layer, fleet_file, now), set()).add(layer.name)
    timings = [replace(timing, layers=tuple(sorted(changed))) for timing, changed in layers.items()]
    return sorted(timings, key=lambda each: (each.environment, each.layers))


def awaited_directories(revision: Revision) -> dict[str, tuple[str, ...]]:
    """Return the directories of the earlier environment that must run a commit first, by later directory."""
    rollouts = _rollouts(revision)
    awaited = {}
    for (_, layer), applications in rollouts.items():
        earlier = tuple(rollouts.get((_earlier_environment(applications.values()) or "", layer), ()))
        for directory, application in applications.items():
            if earlier and not _annotation(application, labels.OVERRIDE):
                awaited[directory] = earlier
    return awaited


def _rollouts(revision: Revision) -> dict[tuple[str, str], dict[str, Manifest]]:
    """Return the regions' Applications by environment and layer, and then by directory."""
    rollouts: dict[tuple[str, str], dict[str, Manifest]] = {}
    for directory, application in revision.deployed.applications.items():
        if application.definition:
            _, environment, _, layer = directory.split("/", 3)
            rollouts.setdefault((environment, layer), {})[directory] = application.definition.manifest
    return rollouts


def _earlier_environment(rollout: Iterable[Manifest]) -> str | None:
    return next(filter(None, (_label(each, labels.AFTER) for each in rollout)), None)


def _changed_layers(verdicts: Iterable[Verdict], destinations: Destinations) -> Iterator[_ChangedLayer]:
    before, after = destinations.before.deployed, destinations.after.deployed
    parents = {file.rpartition("/")[0]: file for verdict in verdicts for file in verdict.files}
    changed = set(filter(None, map(after.directory_of, parents.values())))
    for (_, name), manifests in _rollouts(destinations.after).items():
        rollout = list(manifests.values())
        old = [before.applications[each].definition for each in manifests if each in before.applications]
        known = {_annotation(each.manifest, labels.AFTER_KNOWN) for each in old if each}
        starts_waiting = _annotation(rollout[0], labels.AFTER_KNOWN) not in known
        for directory in changed.intersection(manifests):
            yield _ChangedLayer(name, manifests[directory], rollout, starts_waiting)


def _changed_add_ons(verdicts: Iterable[Verdict]) -> Iterator[_ChangedLayer]:
    for verdict in verdicts:
        new = verdict.new
        is_add_on = _label(new, labels.PART) == names.ADD_ONS and _label(new, labels.REGION)
        if new and is_add_on and mapping(verdict.old, "spec", "source") != mapping(new, "spec", "source"):
            yield _ChangedLayer(names.ADD_ONS, new)


def _timing(layer: _ChangedLayer, fleet_file: Callable[[str], Mapping[str, Any]], now: datetime) -> Timing:
    environment = _label(layer.application, labels.ENVIRONMENT)
    settings = mapping(fleet_file(environment), "argocd")
    timing = Timing(
        environment=environment,
        revision=text(settings, "revision") or ArgoCd().revision,
        is_ordered="after" in settings,
    )
    if _annotation(layer.application, labels.OVERRIDE):
        return replace(timing, is_override=True)

    approvals = {_annotation(each, labels.APPROVAL) for each in layer.rollout}
    periods = freezes.of_application(layer.application)
    return replace(
        timing,
        after=_earlier_environment(layer.rollout),
        is_held=any(_annotation(each, labels.AFTER_RELEASE) == releases.OVERRIDDEN for each in layer.rollout),
        needs_approval=releases.EVERY_RELEASE in approvals
        or (layer.starts_waiting and releases.FIRST_RELEASE in approvals),
        frozen=freezes.frozen_at(periods, now),
        freezes=tuple(each for each in periods if not freezes.is_over(each, now)),
    )


def _label(application: Manifest | None, key: str) -> str:
    return text(application, "metadata", "labels", key)


def _annotation(application: Manifest, key: str) -> str:
    return text(application, "metadata", "annotations", key)
