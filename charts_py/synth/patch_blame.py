"""Find the fleet patch that causes a finding, by validating the region again without its patches.

A patch of one object can break another one, so the field of a finding does not identify the patch.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from charts_py.causes.patch_lines import with_patch_cause
from charts_py.contract import names
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import USER_COMPONENT
from charts_py.contract.settings.additions import PATCHES, patch_keys
from charts_py.fleet.check import FleetSource
from charts_py.resources import region_layers
from charts_py.resources.additions import is_omitted, with_additions
from charts_py.resources.patch import patched
from charts_py.synth.region_build import region_findings
from charts_py.validation.schemas.check import SchemaCheck

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult


class _Symptom(NamedTuple):
    """A finding without its message, whose numbers even an innocent patch can change."""

    rule: str
    object: ObjectId
    field: str

    @classmethod
    def of(cls, finding: Finding) -> _Symptom:
        return cls(finding.rule, finding.object, finding.field)


class _Target(NamedTuple):
    """An object that a patch matches, before any patch."""

    layer: str
    component: str
    manifest: Manifest


class PatchBlame:
    """The patches of a fleet. Nothing is computed until a region with patches has a finding."""

    def __init__(
        self, sources: Sequence[FleetSource], builds: Mapping[str, BuildResult], schemas: SchemaCheck
    ) -> None:
        self._files = {source.environment.name: source for source in sources}
        self._regions = {region.path: region for source in sources for region in source.environment.regions}
        self._builds = builds
        self._schemas = schemas
        self._replays: dict[str, _Replay] = {}
        self._keys: dict[tuple[_Symptom, str, str], str | None] = {}

    def with_cause(self, finding: Finding) -> Finding:
        """Return the finding with the line of the patch that causes it, if there is one."""
        region = self._regions.get(finding.cluster)
        if region is None or not region.patches or finding.field == PATCHES:
            return finding

        key = self._culprit(finding, region)
        if key is None:
            return finding

        manifests = self._builds[region.path].manifests
        manifest = next((each for each in manifests if ObjectId.of(each) == finding.object), None)
        return with_patch_cause(finding, manifest, key, self._files[region.environment], region)

    def _culprit(self, finding: Finding, region: Region) -> str | None:
        # Regions with the same patches and the same finding share the answer, so a large fleet pays once.
        symptom = _Symptom.of(finding)
        question = symptom, finding.message, repr(region.patches)
        if question not in self._keys:
            if region.path not in self._replays:
                self._replays[region.path] = _Replay(region, self._builds[region.path], self._schemas)
            self._keys[question] = self._replays[region.path].culprit(symptom)
        return self._keys[question]


class _Replay:
    """Validates a region with only its first few patches. It runs neither cdk8s nor the user's app."""

    def __init__(self, region: Region, built: BuildResult, schemas: SchemaCheck) -> None:
        self._region = region
        self._built = built
        self._schemas = schemas
        self._targets = _targets(region, built)
        self._symptoms: dict[int, set[_Symptom]] = {}

    def culprit(self, symptom: _Symptom) -> str | None:
        """Return the key of the patch that makes a symptom appear, by bisection."""
        keys = list(self._region.patches)
        good, bad = 0, len(keys)
        if self._appears(symptom, good) or not self._appears(symptom, bad):
            return None

        while bad - good > 1:
            middle = (good + bad) // 2
            if self._appears(symptom, middle):
                bad = middle
            else:
                good = middle
        return keys[good]

    def _appears(self, symptom: _Symptom, patch_count: int) -> bool:
        if patch_count not in self._symptoms:
            region = replace(self._region, patches=dict(list(self._region.patches.items())[:patch_count]))
            findings = region_findings(region, self._rebuilt(region), self._schemas)
            self._symptoms[patch_count] = set(map(_Symptom.of, findings))
        return symptom in self._symptoms[patch_count]

    def _rebuilt(self, region: Region) -> BuildResult:
        """Return the build with only the patches of `region` applied to the targets."""
        objects = dict(self._built.objects)
        paths = {ObjectId.of(manifest): path for path, (manifest,) in objects.items()}
        omitted = set(self._built.omitted)

        for identity, target in self._targets.items():
            if is_omitted(region, target.component, target.manifest):
                continue

            # A patch may have renamed the object, or deleted it so that it has no file.
            is_written = identity not in omitted
            final_id = ObjectId.of(_with_patches(self._region, target.manifest)) if is_written else identity
            path = paths.get(final_id, f"{target.layer}/{target.component}/{identity}")
            objects[path] = (_with_patches(region, target.manifest),)
            omitted.discard(identity)
        return replace(self._built, objects=objects, omitted=frozenset(omitted))


def _with_patches(region: Region, manifest: Manifest) -> Manifest:
    for key in patch_keys(region.patches, ObjectId.of(manifest)):
        manifest = patched(manifest, region.patches[key])
    return manifest


def _targets(region: Region, built: BuildResult) -> dict[ObjectId, _Target]:
    unpatched = replace(region, patches={})
    candidates = []
    for layer, components in region_layers.manifests(unpatched).items():
        for component, manifests in components.items():
            candidates += [_Target(layer, component, manifest) for manifest in manifests]
    for manifest in with_additions(unpatched, list(built.app_manifests), user=True):
        candidates.append(_Target(names.APP_PART, USER_COMPONENT, manifest))

    by_id = {ObjectId.of(each.manifest): each for each in candidates}
    return {identity: each for identity, each in by_id.items() if patch_keys(region.patches, identity)}
