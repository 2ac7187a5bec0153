"""Name the regions that keep another version of an image that changes in their environment."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.wording import join_truncated
from charts_py.review.images import find_images
from charts_py.review.model import ManifestLookup, Verdict, configuration
from charts_py.review.pod_index import POD_KINDS


def unchanged_image_notes(verdicts: Sequence[Verdict], lookup: ManifestLookup) -> list[str]:
    """Return one sentence for each version of a team's image that stays, such as a regional pin."""
    new_images = _new_images(verdicts)
    environments = {environment for environment, _, _ in new_images}
    holders: dict[Image, dict[str, list[str]]] = {}
    for cluster in lookup.clusters() if new_images else ():
        environment = cluster.partition("/")[0]
        if environment not in environments:
            continue
        for identity, image in _running_images(lookup, cluster):
            new = new_images.get((environment, identity.namespace, image.name))
            if new is not None and image not in new:
                holders.setdefault(image, {}).setdefault(str(identity), []).append(cluster)
    notes = []
    for image, objects in sorted(holders.items()):
        for name, clusters in objects.items():
            notes.append(f"{name} keeps {image.reference} in {join_truncated(clusters, 10)}.")
    return notes


def _new_images(verdicts: Sequence[Verdict]) -> dict[tuple[str, str | None, str], set[Image]]:
    """Return the images that replace others in the user's objects, by environment, namespace and name."""
    images: dict[tuple[str, str | None, str], set[Image]] = {}
    for verdict in verdicts:
        if verdict.built_in or not verdict.changes:
            continue
        for old, new in verdict.image_changes:
            if old is None or new is None or new.is_chart:
                continue
            for cluster in verdict.clusters:
                key = cluster.partition("/")[0], verdict.object.namespace, new.name
                images.setdefault(key, set()).add(new)
    return images


def _running_images(lookup: ManifestLookup, cluster: str) -> Iterator[tuple[ObjectId, Image]]:
    for kind in sorted({name.partition(".")[0] for name in POD_KINDS}):
        for manifest in lookup.of_kind(cluster, kind):
            for image in set(find_images(configuration(manifest)).values()):
                yield ObjectId.of(manifest), image
