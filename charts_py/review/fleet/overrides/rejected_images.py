"""Find the container images from which a region was rolled back, and the changes that deploy them again."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import Image
from charts_py.contract.risks import RiskRule
from charts_py.inputs.documents import is_manifest_file, parse_objects
from charts_py.inputs.git import git_paths, read_at_commit, shallow_advice
from charts_py.resources.argocd.deployed import Deployed
from charts_py.review.fleet.overrides.history import OverrideRecord, avoided_commits, read_overrides
from charts_py.review.fleet.overrides.pins import RegionLayer
from charts_py.review.images import find_images, is_same_build
from charts_py.review.model import Report, Verdict, configuration

UNCHECKED: Final = "could not check whether a region was rolled back from the new images"


@dataclass(frozen=True, kw_only=True)
class RejectedImage:
    """Git does not distinguish a rollback from a hold. In both cases, someone has rejected the image."""

    image: Image
    place: RegionLayer

    def matches(self, image: Image) -> bool:
        if image.digest and image.digest == self.image.digest:
            return True
        return image.program == self.image.program and is_same_build(image, self.image)

    def __str__(self) -> str:
        return f"{self.place} was rolled back or held back from {self.image.reference} with an override"


def rejected_images(root: Path, tip: str, records: Sequence[OverrideRecord]) -> list[RejectedImage]:
    """Return the images that the overrides avoided, except those that their regions have accepted since."""
    current = {each.directory: each.commit for each in records if each.resumed_at is None}
    rejected = []
    for record in records:
        paths: set[str] = set()
        images: set[Image] = set()
        for commit in avoided_commits(root, record):
            options = ("--name-only", "--no-renames", "--relative")
            changed = git_paths(root, "diff", *options, record.commit, commit, "--", record.directory)
            paths.update(changed)
            images |= _images_at(root, commit, changed)

        for accepted in (record.commit, record.resumed_at, current.get(record.directory, tip)):
            if accepted and images:
                images -= _images_at(root, accepted, paths)
        rejected += [
            RejectedImage(image=each, place=RegionLayer.of(record.directory)) for each in sorted(images)
        ]
    return rejected


def _images_at(root: Path, commit: str, paths: Collection[str]) -> set[Image]:
    images: set[Image] = set()
    for content in read_at_commit(root, commit, [path for path in paths if is_manifest_file(path)]):
        for manifest in (parse_objects(content) or {}).values():
            images.update(find_images(configuration(manifest)).values())
    return images


def review_new_images(
    root: Path, base: str, verdicts: Sequence[Verdict], edited: Collection[str], deployed: Deployed
) -> Report:
    """Add the risks to the verdicts of the `edited` files. Setting or removing an override edits none."""
    if not edited:
        return Report(verdicts=verdicts)
    rejected = rejected_images(root, base, read_overrides(root, base))
    advice = shallow_advice(root)

    reviewed, notes = [], []
    for verdict in verdicts:
        is_edited = any(path in edited for path in verdict.files)
        risks = tuple(_risks(verdict, rejected, deployed)) if is_edited and rejected else ()
        reviewed.append(replace(verdict, risks=(*risks, *verdict.risks)) if risks else verdict)
        if is_edited and advice and _new_images(verdict):
            notes = [f"This report {UNCHECKED}: {advice}."]
    return Report(verdicts=reviewed, notes=notes)


def _new_images(verdict: Verdict) -> list[Image]:
    return list(dict.fromkeys(new for _, new in verdict.image_changes if new))


def _risks(verdict: Verdict, rejected: Sequence[RejectedImage], deployed: Deployed) -> Iterator[Finding]:
    layers = {RegionLayer.of(each).layer for each in map(deployed.directory_of, verdict.files) if each}
    for image in _new_images(verdict):
        for each in rejected:
            if each.matches(image) and not _is_another_team(layers, each.place, deployed):
                yield Finding(
                    RiskRule.IMAGE_ROLLED_BACK,
                    f"{each}, and this change deploys that image",
                    "revert or fix the release in the environment that you promote from, and promote again",
                )
                break


def _is_another_team(layers: Collection[str], place: RegionLayer, deployed: Deployed) -> bool:
    """Teams can use the same image names, and one team can have another layer name in each environment."""
    neighbours = {
        each.layer for each in map(RegionLayer.of, deployed.applications) if each.cluster == place.cluster
    }
    return bool(layers) and place.layer not in layers and neighbours.issuperset(layers)
