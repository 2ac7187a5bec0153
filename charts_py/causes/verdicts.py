"""Trace each verdict of `novacron diff` back to the fleet, manifest and app lines that contributed to it.

A verdict is the effect and risks of the change to one object. If several fleet edits could have caused it,
`replay.py` replays them: it generates the objects again to find the edits that matter.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property
from itertools import chain
from pathlib import Path
from typing import Any, Final

from charts_py.causes.app_edits import AppEdits, changed_words
from charts_py.causes.app_sources import is_from_app, overlaps
from charts_py.causes.backup_scope import changed_team_objects
from charts_py.causes.changed_configurations import changed_configurations
from charts_py.causes.fleet_versions import FleetVersions
from charts_py.causes.manifest_causes import ManifestCauses
from charts_py.causes.setting_changes import ABSENT, SettingChange
from charts_py.contract import labels, path_checks
from charts_py.contract.accessors import text
from charts_py.contract.finding import Cause, unique_causes
from charts_py.contract.grouping import group_by
from charts_py.contract.repository import (
    APP,
    ARGOCD,
    EDITOR_SCHEMA,
    FORGOTTEN_FILE,
    GENERATED,
    OVERRIDES,
    containing_layer_directory,
)
from charts_py.contract.settings.waiver import Waiver
from charts_py.fleet.raw_file import RawFleetFile, parse_raw_fleet_file, read_raw_fleet_file
from charts_py.fleet.shared_file import SHARED_FILE, environment_files
from charts_py.inputs.git import file_at, read_at_commit, read_file
from charts_py.review.change import changes
from charts_py.review.fleet.locations import is_user_manifest
from charts_py.review.model import Verdict
from charts_py.review.redact import redacted
from charts_py.review.renames import find_renames
lazy from charts_py.causes.override_entries import EditedEntry, edited_entries
lazy from charts_py.causes.replay import Replay
lazy from charts_py.resources.mesh.ingress import has_load_balancer

UPGRADE: Final = "NovaCron upgrade"
UNKNOWN: Final = f"{UPGRADE} or a manual edit of the generated files"
_UPGRADE_OR_APP_INPUT: Final = f"{UPGRADE} or an edit that the app reads"
"""Only a run of the app could tell these two apart, and the diff never runs it."""
_UPGRADE_OR_FLEET_EDIT: Final = f"{UPGRADE} or an edit in fleet/"
"""The cause of a change to an object of Argo CD, if a replay cannot tell these two apart."""
_APP_LAYER: Final = frozenset({"app", "novacron-app"})
"""The path segments of Argo CD's files for the app's layer."""

_NOVACRON_PATHS: Final = ("requirements.txt", "charts_py/")
"""Paths whose change means a NovaCron upgrade: the pinned version in a fleet repository, and the generator
itself in NovaCron's own repository.
"""
_MAX_VERDICTS_WITHOUT_REPLAY: Final = 10
"""With up to this many verdicts, a single edit is assumed to be their cause, which saves a replay."""
_MAX_REPLAYED_EDITS: Final = 100
"""A file with more edits is not replayed. Every shared edit and every edit of the region is listed
instead.
"""


@dataclass(frozen=True, eq=False)
class _Occurrence:
    """A verdict in one of its regions."""

    verdict: Verdict
    cluster: str
    file: str

    @property
    def environment(self) -> str:
        return self.cluster.partition("/")[0]


def _occurrences(verdict: Verdict) -> list[_Occurrence]:
    places = zip(verdict.clusters, verdict.files, strict=True)
    return [_Occurrence(verdict, cluster, file) for cluster, file in places if cluster != ARGOCD]


def _with_gateway_causes(verdicts: Sequence[Verdict]) -> list[Verdict]:
    """Pass the causes of added and removed Gateways on to the load balancer that follows them."""
    gateways = [each for each in verdicts if each.object.kind == "Gateway" and not each.changes]
    if not gateways:
        return list(verdicts)

    result = []
    for verdict in verdicts:
        causes = list(verdict.causes)
        if verdict.changes and has_load_balancer(verdict.old) != has_load_balancer(verdict.new):
            environment = text(verdict.new, "metadata", "labels", labels.ENVIRONMENT)
            for gateway in gateways:
                if any(each.environment == environment for each in _occurrences(gateway)):
                    causes += gateway.causes
        result.append(replace(verdict, causes=unique_causes(causes)))
    return result


class _UserObjects:
    """The user's objects that are added or removed. They decide which Applications and permissions exist."""

    def __init__(self, verdicts: Iterable[Verdict]) -> None:
        self._verdicts = [verdict for verdict in verdicts if not verdict.built_in and not verdict.changes]
        self._by_word: dict[str, list[int]] = {}
        in_app_layer: list[Cause | str] = []
        for index, verdict in enumerate(self._verdicts):
            for word in (verdict.object.kind, verdict.object.namespace):
                self._by_word.setdefault(word, []).append(index)
            if (containing_layer_directory(verdict.files[0]) or "").endswith("/app"):
                in_app_layer += verdict.causes
        self.app_layer_causes = unique_causes(in_app_layer)

    def causes_of_listed(self, words: Iterable[str]) -> Iterator[Cause | str]:
        """Yield the causes of the objects whose kind or namespace is one of the words."""
        for index in sorted(set(chain.from_iterable(self._by_word.get(word, ()) for word in set(words)))):
            yield from self._verdicts[index].causes


class Sources:
    """The sources of the generated manifests, at the base commit and in the working tree."""

    def __init__(self, root: Path, base: str, paths: Sequence[str]) -> None:
        """`paths` are all files below `root` that differ from the commit `base`."""
        self._root = root
        self._base = base
        self._paths = frozenset(paths)
        sources = [
            path for path in paths if not path.startswith((f"{GENERATED}/", f"{ARGOCD}/", EDITOR_SCHEMA))
        ]
        self._changed_sources = {self._name(path): path for path in sources}
        self._read_at_base = cache(lambda path: file_at(root, base, path))
        self._upgraded = any(path.startswith(_NOVACRON_PATHS) for path in paths)
        self._fleet = cache(self._read_fleet)
        self._replays: dict[str, Replay] = {}
        self._has_app = APP in self._paths or path_checks.is_file(root / APP)
        self._app_edits = AppEdits(root, sources, self._read_at_base)
        self._unmatched_app_lines: list[Cause | str] = []
        self._manifests = ManifestCauses(root, sources, self._read_at_base, self.fleet_file)
        self._fallback = UPGRADE if self._upgraded else UNKNOWN
        forgotten = f"{ARGOCD}/{FORGOTTEN_FILE}"
        if not self._upgraded and forgotten in paths and self._read_at_base(forgotten):
            self._fallback = "novacron synth --forget-removed"

    def fleet_file(self, environment: str) -> RawFleetFile | None:
        return self._fleet(environment).new

    def old_settings(self, environment: str) -> Mapping[str, Any]:
        return self._fleet(environment).old_settings

    def new_settings(self, environment: str) -> Mapping[str, Any]:
        return self._fleet(environment).new_settings

    def changed_fleet_files(self) -> list[FleetVersions]:
        return [self._fleet(environment) for environment in self._changed_environments]

    def waivers(self) -> list[Waiver]:
        """Return the waivers of all environments in the working tree. An unreadable fleet file has none."""
        files = (self.fleet_file(path.stem) for path in environment_files(self._root / "fleet"))
        return [waiver for file in files if file for waiver in file.waivers]

    @cached_property
    def edits_overrides(self) -> bool:
        edits = chain.from_iterable(fleet.edits for fleet in self.changed_fleet_files())
        return bool(self.override_entries) or any(map(_has_overrides, edits))

    @cached_property
    def override_entries(self) -> list[EditedEntry]:
        """The edits in `fleet/overrides/`. Any other change does not load their reader."""
        if not any(path.startswith(f"{OVERRIDES}/") for path in self._paths):
            return []

        return list(edited_entries(self._root, self._base, self._paths))

    def with_causes(self, verdicts: Sequence[Verdict]) -> list[Verdict]:
        if self._has_app:
            self._unmatched_app_lines = self._app_edits.unmatched_lines(verdicts)

        is_simple = (
            len(verdicts) <= _MAX_VERDICTS_WITHOUT_REPLAY
            and not self._upgraded
            and all(each.built_in for each in verdicts)
        )
        traced = self._with_indirect_causes(self._with_region_causes(verdicts, is_simple=is_simple))
        traced = _with_gateway_causes(traced)
        user_objects = _UserObjects(traced)
        return [
            replace(
                verdict, causes=unique_causes(self._argocd_causes(verdict, user_objects, is_simple=is_simple))
            )
            if verdict.clusters[0] == ARGOCD
            else verdict
            for verdict in traced
        ]

    def _with_region_causes(self, verdicts: Sequence[Verdict], *, is_simple: bool) -> list[Verdict]:
        """Trace each verdict in the first region of each environment, and in the others if necessary."""
        by_verdict = [_occurrences(verdict) for verdict in verdicts]
        groups: list[list[_Occurrence]] = []
        for occurrences in by_verdict:
            groups += group_by(occurrences, lambda occurrence: occurrence.environment).values()
        causes = self._trace([group[0] for group in groups], is_simple=is_simple)
        others = []
        for first, *rest in groups:
            if rest and not self._is_explained(first, causes[first]):
                others += rest
        causes |= self._trace(others, is_simple=is_simple)
        traced = []
        for verdict, occurrences in zip(verdicts, by_verdict, strict=True):
            by_region = (causes.get(occurrence, ()) for occurrence in occurrences)
            traced.append(replace(verdict, causes=unique_causes(chain.from_iterable(by_region))))
        return traced

    def _is_explained(self, occurrence: _Occurrence, causes: Sequence[Cause | str]) -> bool:
        """Return whether the causes include every edit, so that other regions cannot add one."""
        fleet = self._fleet(occurrence.environment)
        only_fleet_files = len(self._changed_sources) == len(self._changed_fleet_paths)
        if not only_fleet_files or self._fallback in causes or not fleet.edits:
            return False
        return all(edit.region is None for edit in fleet.edits) and set(fleet.causes) <= set(map(str, causes))

    def _trace(
        self, occurrences: Iterable[_Occurrence], *, is_simple: bool
    ) -> dict[_Occurrence, tuple[Cause | str, ...]]:
        """Trace one region at a time, so that only its objects are in memory."""
        causes = {}
        for in_region in group_by(occurrences, lambda occurrence: occurrence.cluster).values():
            for occurrence in in_region:
                causes[occurrence] = unique_causes(self._region_causes(occurrence, is_simple=is_simple))
            for replay in self._replays.values():
                replay.release_objects()
        return causes

    def _region_causes(self, occurrence: _Occurrence, *, is_simple: bool) -> list[Cause | str]:
        verdict, cluster, file = occurrence.verdict, occurrence.cluster, occurrence.file
        environment, _, region = cluster.partition("/")
        fleet = self._fleet(environment)
        from_app = self._is_from_app(occurrence)

        edits = self._fleet_causes(verdict, fleet, region, file, is_simple=is_simple and not from_app)
        if verdict.no_longer_synced and edits:
            return edits  # the object stays because of its region, whatever else was edited

        images = self._manifests.image_entries(verdict, environment)
        causes = [*images, *self._manifests.lines(verdict, file, environment, region), *edits]
        has_only_new_images = images and all(change.path.endswith(".image") for change in verdict.changes)
        if from_app and not has_only_new_images:
            causes = [*self._app_causes(occurrence, has_other_causes=bool(causes)), *causes]
        if _UPGRADE_OR_APP_INPUT in causes:
            return causes

        # A replay lacks the app's patches, so it would mistake them for manual edits.
        needs_replay = verdict.built_in and not is_simple and (self._upgraded or not from_app)
        # NovaCron's constructs also decide which objects an unedited app has, and a replay lacks those.
        may_be_upgrade = (
            self._upgraded
            and from_app
            and not (verdict.changes or region in fleet.region_edits)
            and not self._app_edits.all_lines(in_app_directory=True)
        )
        if not causes or may_be_upgrade or (needs_replay and self._generator_changed(occurrence)):
            causes.append(self._fallback)
        return causes

    def _is_from_app(self, occurrence: _Occurrence) -> bool:
        """Return whether the app creates, patches or removes the object, before or after the change."""
        verdict = occurrence.verdict
        if not self._has_app:
            return False
        if not verdict.built_in and not is_user_manifest(occurrence.file):
            return True
        if is_from_app(read_file(self._root / occurrence.file)):
            return True

        fleet = self._fleet(occurrence.environment)
        if not self._app_edits.paths and not any(edit.is_app_value for edit in fleet.edits):
            return False
        if not verdict.changes:
            # No file shows that the app removes an object, so it is suspected only if nothing else changed.
            other_edits = [edit for edit in fleet.edits if not edit.is_app_value]
            return verdict.built_in and bool(fleet.old and fleet.new) and not (other_edits or self._upgraded)
        return occurrence.file in self._app_files_at_base

    @cached_property
    def _app_files_at_base(self) -> set[str]:
        paths = [path for path in self._paths if path.startswith(f"{GENERATED}/")]
        contents = read_at_commit(self._root, self._base, paths)
        return {path for path, content in zip(paths, contents, strict=True) if is_from_app(content)}

    def _app_causes(self, occurrence: _Occurrence, *, has_other_causes: bool) -> list[Cause | str]:
        """Return the edits of the app, of the files that it reads, and of its `values`."""
        environment, _, region = occurrence.cluster.partition("/")
        fleet = self._fleet(environment)
        edits = fleet.edits_in(region)

        causes: list[Cause | str] = []
        is_explained = True
        for change in changed_words(occurrence.verdict):
            lines = self._app_edits.lines_of(change, occurrence.verdict.object)
            settings = list(filter(change.matches, edits))
            causes += lines
            causes += [fleet.cause(edit) for edit in settings if edit.is_app_value or not has_other_causes]

            comes_with_its_region = has_other_causes and not change.field
            if not (lines or settings or comes_with_its_region):
                is_explained = False

        if is_explained:
            return causes
        if not (causes or has_other_causes):
            return self._possible_app_inputs(fleet, region)
        # The app may have computed the remaining changes.
        values = [fleet.cause(edit) for edit in edits if edit.is_app_value]
        return [*causes, *self._unmatched_app_lines, *values]

    def _possible_app_inputs(self, fleet: FleetVersions, region: str) -> list[Cause | str]:
        """Return the changes that the app may have read, for an object that no edit accounts for directly."""
        causes = self._app_edits.all_lines(in_app_directory=True)
        causes += map(fleet.cause, fleet.edits_in(region))
        if self._upgraded:
            return [_UPGRADE_OR_APP_INPUT if causes else UPGRADE]
        return causes or self._app_edits.all_lines(in_app_directory=False)

    def _with_indirect_causes(self, verdicts: list[Verdict]) -> list[Verdict]:
        """Pass causes on to the old object of a rename, to workloads with a new checksum, and to backups."""
        inherited: dict[int, list[Cause | str]] = {}
        for new, old in find_renames(verdicts).items():
            if verdicts[old].causes == (self._fallback,):
                inherited[old] = list(verdicts[new].causes)
        for index, config in changed_configurations(verdicts):
            inherited.setdefault(index, []).extend(config.causes)
        for index, team_object in changed_team_objects(verdicts):
            if verdicts[index].causes == (UNKNOWN,):
                inherited.setdefault(index, []).extend(team_object.causes)
        result = list(verdicts)
        for index, causes in inherited.items():
            own = [cause for cause in verdicts[index].causes if cause != self._fallback]
            result[index] = replace(verdicts[index], causes=unique_causes((*own, *causes)))
        return result

    def _name(self, path: str) -> str:
        return os.path.normpath(self._root / path)

    @cached_property
    def _changed_fleet_paths(self) -> list[Path]:
        in_fleet = (path for path in self._changed_sources.values() if path.rpartition("/")[0] == "fleet")
        return [Path(path) for path in in_fleet if path.endswith(".yaml")]

    @cached_property
    def _changed_environments(self) -> list[str]:
        files = [path for path in self._changed_fleet_paths if path.name != SHARED_FILE]
        if files != self._changed_fleet_paths:
            files += environment_files(self._root / "fleet")
        return list(dict.fromkeys(file.stem for file in files))

    @cached_property
    def _environments(self) -> set[str]:
        """The environments that have a fleet file before or after the change."""
        return {
            *(path.stem for path in environment_files(self._root / "fleet")),
            *self._changed_environments,
        }

    def _argocd_causes(
        self, verdict: Verdict, user_objects: _UserObjects, *, is_simple: bool
    ) -> list[Cause | str]:
        """Return the causes of a change to one of Argo CD's own objects.

        These objects are generated from all fleet files, and from the kinds of the user's objects.
        """
        names, environments = self._changed_environments, self._environments
        # A file that belongs to one environment has that name in its path.
        segments = {step for file in verdict.files for step in file.removesuffix(".yaml").split("/")}
        fleets = [self._fleet(name) for name in names if name in segments or not segments & environments]

        causes: list[Cause | str] = list(verdict.causes)
        for fleet in fleets:
            causes += self._fleet_causes(
                verdict, fleet, ARGOCD, verdict.files[0], is_simple=is_simple and len(names) == 1
            )
        if verdict.object.kind == "AppProject":
            edits = " ".join(line.text for line in verdict.diff if line.sign in "+-")
            causes += user_objects.causes_of_listed(edits.replace("/", " ").split())
        elif segments & _APP_LAYER:
            causes += user_objects.app_layer_causes

        overrides = [
            each for each in self.override_entries if segments.issuperset(each.file.layer.split("/"))
        ]
        suspects = [] if causes else _layer_suspects(fleets, segments)
        for entry in overrides:
            if entry.file.environment in segments or not segments & environments:
                causes.append(entry.cause)

        # A replay generates one environment, so it lacks the settings that all of them share.
        if not (causes or suspects):
            for fleet in self.changed_fleet_files():
                suspects += [fleet.cause(edit) for edit in fleet.edits if _sets_kubernetes_version(edit)]
            suspects += self._order_causes(segments, overrides)

        if not self._upgraded:
            return [*suspects, *causes] or [self._fallback]
        if suspects:
            return [*causes, _UPGRADE_OR_FLEET_EDIT]
        if not causes or self._upgrade_may_change(verdict, fleets):
            causes.append(UPGRADE)
        return causes

    def _upgrade_may_change(self, verdict: Verdict, fleets: Sequence[FleetVersions]) -> bool:
        """Return whether an upgrade can be another cause of a change to one of Argo CD's own objects."""
        replayed = [fleet.environment for fleet in fleets if self._replay(fleet)]
        if not replayed:
            return bool(verdict.changes)
        file = verdict.files[0]
        return any(
            self._generator_changed(_Occurrence(verdict, f"{name}/{ARGOCD}", file)) for name in replayed
        )

    def _order_causes(self, segments: set[str], overrides: Sequence[EditedEntry]) -> list[Cause | str]:
        """Return the edits of other environments that `argocd.after` carries into a rollout."""
        causes: list[Cause | str] = [entry.cause for entry in overrides]
        for fleet in self.changed_fleet_files():
            for edit in fleet.edits:
                is_override = _has_overrides(edit) and _configures_argocd(edit, segments)
                if is_override or edit.path[:2] in (("argocd", "after"), ("argocd", "lostRegions")):
                    causes.append(fleet.cause(edit))
        return causes

    def _fleet_causes(
        self, verdict: Verdict, fleet: FleetVersions, region: str, file: str, *, is_simple: bool
    ) -> list[Cause | str]:
        if fleet.new is None:
            return [] if fleet.old is None else [f"{fleet.name} (removed or unreadable)"]
        if fleet.old is None:
            return [f"{fleet.name} (added)"]

        if region in fleet.region_edits and not verdict.changes:
            edits = fleet.region_edits[region]  # The object is added or removed with its region.
        elif is_simple and len(fleet.edits) == 1:
            edits = fleet.edits
        else:
            edits = self._contributing_edits(verdict, fleet, region, file)
        return [fleet.cause(edit) for edit in edits]

    def _contributing_edits(
        self, verdict: Verdict, fleet: FleetVersions, region: str, file: str
    ) -> list[SettingChange]:
        """Return the edits that change the object in a replay or, without a replay, all that could."""
        if not fleet.edits:
            return []

        replay = self._replay(fleet)
        edits = replay.contributors(region, file, verdict.object) if replay else None
        if edits is None:
            edits = [edit for edit in fleet.edits if edit.region in (None, region)] or list(fleet.edits)

        if not verdict.built_in:  # The user's app can copy a fleet value into its objects.
            edits += [edit for edit in fleet.edits_in(region) if _is_copied(edit, verdict)]
        return edits

    def _generator_changed(self, occurrence: _Occurrence) -> bool:
        """Return whether a NovaCron upgrade contributed to the change.

        That is the case if this version, given the old fleet file, already generates the added object, or
        generates a changed field differently from the base commit.
        """
        verdict = occurrence.verdict
        environment, _, region = occurrence.cluster.partition("/")
        is_comparable = verdict.changes or (self._upgraded and verdict.old is None)
        replay = self._replay(self._fleet(environment)) if is_comparable else None
        generated = replay.old_object(region, occurrence.file, verdict.object) if replay else None
        if generated is None:
            return False
        if verdict.old is None:
            return True
        if not any(_differs_along(change.steps, verdict.old, generated) for change in verdict.changes):
            return False
        drift = changes(verdict.old, redacted(generated, None)[0])
        return any(overlaps(drifted.path, change.path) for drifted in drift for change in verdict.changes)

    def _read_fleet(self, environment: str) -> FleetVersions:
        file = self._root / f"fleet/{environment}.yaml"
        old = new = read_raw_fleet_file(file)
        if environment in self._changed_environments:
            old = parse_raw_fleet_file(file, self._old_fleet_content)
        return FleetVersions(environment=environment, name=file.as_posix(), old=old, new=new)

    def _old_fleet_content(self, file: Path) -> bytes | None:
        path = f"fleet/{file.name}"
        return self._read_at_base(path) if path in self._paths else read_file(file)

    def _replay(self, fleet: FleetVersions) -> Replay | None:
        if fleet.old is None or fleet.new is None or not 0 < len(fleet.edits) <= _MAX_REPLAYED_EDITS:
            return None
        if fleet.environment not in self._replays:
            replay = Replay(self._root / "fleet", fleet.old.root, fleet.new.root, fleet.edits)
            self._replays[fleet.environment] = replay
        return self._replays[fleet.environment]


def _differs_along(steps: Sequence[str | int], first: Any, second: Any) -> bool:
    """Return whether two objects differ at, above or below a path, or in the first list on it."""
    for step in steps:
        if not (isinstance(first, dict) and isinstance(second, dict)):
            break
        first, second = first.get(step, ABSENT), second.get(step, ABSENT)
    return bool(changes(first, second))


def _layer_suspects(fleets: Sequence[FleetVersions], segments: set[str]) -> list[Cause | str]:
    """Return the edits that can have changed Argo CD's objects for a layer that a replay lacks."""
    suspects: list[Cause | str] = []
    if segments & _APP_LAYER:
        for fleet in fleets:
            suspects += [fleet.cause(edit) for edit in fleet.edits if _configures_argocd(edit, segments)]

    # A replay renders no chart, so it lacks the kinds and the order that follow from the user's add-ons.
    if "add-ons" in segments and not suspects:
        for fleet in fleets:
            suspects += [fleet.cause(edit) for edit in fleet.edits if "addOns" in edit.path]
    return suspects


def _has_overrides(edit: SettingChange) -> bool:
    """The removal of the last override can remove any of its parent keys."""
    return edit.path[:2] == ("argocd", "layers") and edit.path[3:4] in ((), ("overrides",))


def _configures_argocd(edit: SettingChange, segments: set[str]) -> bool:
    """Return whether an edit is an `argocd` setting of all layers, or of the layer in these path segments."""
    match edit.path:
        case ("argocd", "layers", str(layer), *_):
            return segments.issuperset(layer.split("/"))
        case _:
            return edit.path[0] == "argocd"


def _sets_kubernetes_version(edit: SettingChange) -> bool:
    """Return whether an edit can change the Kubernetes version that is assumed for every Argo CD.

    That is the oldest version in all fleet files.
    """
    match edit.stable_path:
        case ("argocd" | "defaults", "kubernetes") | ("regions", _, "kubernetes") | ("regions", _):
            return True
        case _:
            return False


def _is_copied(edit: SettingChange, verdict: Verdict) -> bool:
    """Return whether a change of the object has the same old and new value as a fleet edit."""
    for change in verdict.changes:
        if (edit.old, edit.new) == (change.old, change.new) or (
            edit.old is ABSENT
            and change.op == "add"
            and (edit.path[-1], edit.new) == (change.steps[-1], change.new)
        ):
            return True
    return False
