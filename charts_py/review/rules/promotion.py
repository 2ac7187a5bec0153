"""The risk that production gets a container image that no earlier environment has run."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.review.images import find_images, image_changes, is_same_build
from charts_py.review.model import ManifestLookup, ObjectReview, configuration
from charts_py.review.pod_index import POD_KINDS

_PRODUCTION: Final = re.compile(r"(?<!pre[-_.])(?<!non[-_.])(?<![a-z])(production|prod|prd|live)(?![a-z])")


def is_production(cluster: str) -> bool:
    """Return whether a region, given as `<environment>/<region>`, belongs to a production environment."""
    return _PRODUCTION.search(cluster.partition("/")[0].lower()) is not None


class DeployedImages:
    """The container images that each region has before the change. Regions are read only when needed."""

    def __init__(self, lookup: ManifestLookup) -> None:
        self._lookup = lookup
        self._changed: dict[tuple[str, str], list[ObjectReview]] = {}
        self._builds: dict[tuple[str, str], dict[str, set[Image]]] = {}
        self._awaited: dict[str, set[Image]] = {}
        self._answers: dict[tuple[Image, str, bool], bool] = {}

    def add(self, review: ObjectReview) -> None:
        """Record a changed object, whose old version the working tree no longer has."""
        self._changed.setdefault((review.cluster, review.object.kind), []).append(review)

    @cached_property
    def _earlier(self) -> list[str]:
        return [cluster for cluster in self._lookup.clusters() if not is_production(cluster)]

    @cached_property
    def _all(self) -> list[str]:
        """Every region, including those that the change removes or renames."""
        return list(dict.fromkeys((*self._lookup.clusters(), *(cluster for cluster, _ in self._changed))))

    def risks(self, review: ObjectReview) -> Iterator[Finding]:
        if not is_production(review.cluster) or not self._earlier or (review.built_in and review.old is None):
            return
        for _, image in image_changes(*review.changed_configurations):
            if image is None or image.is_chart or self._is_awaited(image, review.awaited_directories):
                continue
            # A new object may only move or copy what production already runs.
            key = image, review.object.kind, review.old is None
            if key not in self._answers:
                clusters = self._all if review.old is None else self._earlier
                self._answers[key] = self._is_deployed(image, review.object.kind, clusters)
            if not self._answers[key]:
                environments = ", ".join(sorted({cluster.partition("/")[0] for cluster in self._earlier}))
                yield Finding(
                    RiskRule.IMAGE_NOT_PROMOTED,
                    f"production gets {image.reference}, which no earlier environment ({environments}) has",
                    "deploy it there first. If a Helm chart or your own code sets the image, give each "
                    "environment its own version. Otherwise, promote it with novacron release --from",
                )

    def _is_awaited(self, image: Image, directories: Sequence[str]) -> bool:
        """Return whether `argocd.after` makes the earlier environment run the image first."""
        for directory in directories:
            if directory not in self._awaited:
                images = (find_images(configuration(each)) for each in self._lookup.in_directory(directory))
                self._awaited[directory] = {other for each in images for other in each.values()}
            candidates = (other for other in self._awaited[directory] if other.program == image.program)
            if any(is_same_build(image, other) for other in candidates):
                return True
        return False

    def _is_deployed(self, image: Image, kind: str, clusters: Sequence[str]) -> bool:
        for other_kind in dict.fromkeys((kind, *(name.partition(".")[0] for name in POD_KINDS))):
            for cluster in clusters:
                candidates = self._images(cluster, other_kind).get(image.program, ())
                if any(is_same_build(image, other) for other in candidates):
                    return True
        return False

    def _images(self, cluster: str, kind: str) -> Mapping[str, set[Image]]:
        if (cluster, kind) not in self._builds:
            changed = self._changed.get((cluster, kind), [])
            changed_ids = {review.object for review in changed}
            manifests = [review.old for review in changed]
            for current in self._lookup.of_kind(cluster, kind):
                if ObjectId.of(current) not in changed_ids:
                    manifests.append(current)
            builds = self._builds[cluster, kind] = {}
            for manifest in manifests:
                for image in find_images(configuration(manifest)).values():
                    builds.setdefault(image.program, set()).add(image)
        return self._builds[cluster, kind]
