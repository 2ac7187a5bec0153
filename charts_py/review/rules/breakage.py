"""Risks of making an object invalid, or of breaking a reference between objects."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import VALID_REFERENCE
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.review.breakage.substitutions import has_substitution
from charts_py.review.breakage.triggers import needs_validation
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import Effect, ObjectReview
from charts_py.review.rule_registry import on_apply, on_prune
from charts_py.validation.checks.pods import pod_template
lazy from charts_py.review.breakage.findings import ValidatedChange
lazy from charts_py.review.breakage.rating import risks_by_culprit


@on_apply
@on_prune
def validation_finding_introduced(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if needs_validation(review) and cluster.effect(review.object) is not Effect.NOT_APPLIED:
        yield from cluster.index(_risks_by_culprit).get(review.object, ())


def _risks_by_culprit(cluster: ClusterChange) -> Mapping[ObjectId, Sequence[Finding]]:
    context = cluster.region_objects.validation_context()
    if context is None:
        return {}

    return risks_by_culprit(ValidatedChange(cluster, context))


@on_apply
def image_reference_malformed(review: ObjectReview) -> Iterator[Finding]:
    old_images = _images(review.object, review.old).values()
    for container, image in _images(review.object, review.new).items():
        if image in old_images:
            continue
        # Admission controllers fill in a blank image.
        if image.strip() and not VALID_REFERENCE.fullmatch(image) and not has_substitution(image):
            yield Finding(
                RiskRule.OBJECT_REFUSED,
                f"the image of container {container} is not a valid reference, so its pods cannot start",
                "use the form REGISTRY/NAME:TAG, optionally followed by @sha256:DIGEST",
            )


def _images(identity: ObjectId, manifest: Manifest | None) -> dict[str, str]:
    pod = pod_template(identity, manifest or {})
    return {container.name: text(container.spec, "image") for container in pod.containers} if pod else {}
