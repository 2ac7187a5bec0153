"""Risks of changing a container image or a Helm chart."""

from __future__ import annotations

from collections.abc import Iterator

from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.image_reference import Image
from charts_py.contract.risks import RiskRule
from charts_py.contract.runtime_images import is_local_image
from charts_py.contract.version_order import is_older
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.databases import major_upgrades
from charts_py.review.images import image_changes
from charts_py.review.model import ObjectReview
from charts_py.review.pod_index import POD_KINDS
from charts_py.review.postgresql import major_change
from charts_py.review.rule_registry import on_apply


@on_apply
def image_origin_or_version_changed(review: ObjectReview) -> Iterator[Finding]:
    for old, new in image_changes(*review.changed_configurations):
        if old is not None and new is not None:
            yield from _origin_risks(old, new)
            yield from _version_risks(review, old, new)


@on_apply
def database_upgraded_on_old_volume(review: ObjectReview) -> Iterator[Finding]:
    for old, new in major_upgrades(review.old, review.new):
        if new.is_postgresql:
            problem = (
                f"PostgreSQL {new.major} cannot open the data that version {old.major} left on the volume"
            )
            fix = "back up the database, and migrate it with pg_upgrade or with a dump and restore"
        else:
            problem = "the database may reject the data on its volume, or convert it with no way back"
            fix = "back up the database, and follow its upgrade procedure"
        consequence = f"{old.image.tag} to {new.image.tag} is a major upgrade, and {problem}"
        yield Finding(RiskRule.MAJOR_VERSION, consequence, fix)


@on_apply
def image_tag_lost(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Yield a risk for an untagged image that had a tag in this object, or in one that the change removes."""
    if not review.is_a(*POD_KINDS):
        return  # In Helm values and custom resources, an omitted tag selects a default version.
    for old, new in image_changes(*review.changed_configurations):
        if new is None or new.tag or new.digest:
            continue
        previous = old or cluster.index(_removed_images).get(new.full_name)
        if previous is not None and (previous.digest or previous.tag not in ("", "latest")):
            yield Finding(
                RiskRule.IMAGE_TAG_LOST,
                f"{new.name} has no tag, so pods run latest instead of {previous.revision}",
                "set the tag",
                fleet_advice="; an entry in fleet/images/ applies only to its own namespace and workload",
            )


@on_apply
def image_no_longer_pulled(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(*POD_KINDS):
        return
    old_configuration, new_configuration = review.changed_configurations
    for path, new in new_configuration.items():
        old = old_configuration.get(path)
        if old is None or old.get("imagePullPolicy") == "Never" or new.get("imagePullPolicy") != "Never":
            continue
        image = text(new, "image")
        if is_local_image(image):
            fix = "set images.registry to your registry or mirror, or load the image into every node"
        else:
            fix = "keep the pull policy, or load the image into every node"
        yield Finding(
            RiskRule.IMAGE_NOT_PULLED,
            f"nodes no longer pull {image}, so its pods cannot start on a node that lacks it",
            fix,
            # The nodes that run the pods today already have an unchanged image.
            severity=Severity.WARNING if text(old, "image") == image else Severity.DANGER,
        )


def _removed_images(cluster: ClusterChange) -> dict[str, Image]:
    images = {}
    for review in cluster.changed(*POD_KINDS):
        for old, new in image_changes(*review.changed_configurations):
            if old is not None and new is None and (old.tag or old.digest):
                images[old.full_name] = old
    return images


def _origin_risks(old: Image, new: Image) -> Iterator[Finding]:
    if old.full_name != new.full_name:
        consequence = f"{new.name} replaces {old.name}"
        yield Finding(
            RiskRule.IMAGE_FROM_ELSEWHERE, consequence, "make sure that you trust it and can pull it"
        )
    if old.digest and not new.digest:
        consequence = f"anyone who can push to {new.name} decides what runs"
        yield Finding(
            RiskRule.IMAGE_UNPINNED,
            consequence,
            "pin the digest",
            fleet_advice="; novacron release does so for NovaCron's images",
        )
    if old.tag != new.tag and old.digest == new.digest != "":
        consequence = (
            f"the digest is unchanged, so the build of {old.tag} keeps running under the tag {new.tag}"
        )
        yield Finding(RiskRule.SAME_BUILD, consequence, f"pin the digest of {new.tag}")


def _version_risks(review: ObjectReview, old: Image, new: Image) -> Iterator[Finding]:
    if old.program != new.program:
        return  # the versions of different programs cannot be compared
    if major_change(review):
        return  # `rules/postgresql.py` reports it.
    if is_older(new.tag, old.tag):
        consequence = f"{new.tag} may be unable to read the data that {old.tag} has stored"
        yield Finding(RiskRule.OLDER_VERSION, consequence, "check that the downgrade is supported")
    elif old.major is not None and new.major is not None and new.major > old.major:
        if any(database.image == new for _, database in major_upgrades(review.old, review.new)):
            return  # `database_upgraded_on_old_volume` reports it.
        yield Finding(
            RiskRule.MAJOR_VERSION,
            f"{old.tag} to {new.tag} is a major upgrade",
            "read the upgrade notes",
            severity=Severity.NOTICE,
        )
