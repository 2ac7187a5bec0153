"""Risks of changing the size, the durability, the role or the major version of a CloudNativePG Cluster."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import integer, mapping, text, value_at
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.wording import pluralize
from charts_py.contract.risks import RiskRule
from charts_py.contract.zone_loss import replicas_after_zone_loss
from charts_py.review.model import POSTGRESQL, ObjectReview
from charts_py.review.postgresql import MajorChange, archive_of, is_rebuilt, major_change
from charts_py.review.rule_registry import on_apply

_DEBIAN_RELEASE: Final = re.compile(r"bullseye|bookworm|trixie|forky")
_OFF: Final = ("off", "false", "no", "0")
_CRASH_PROTECTION: Final = ("fsync", "full_page_writes", "synchronous_commit")
"""The parameters without which a crash loses confirmed commits. All are on by default."""

_FOLLOW_GUIDE: Final = "follow docs/guides/upgrade-and-rollback.md#upgrade-postgresql"


@on_apply
def postgresql_resized(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a(POSTGRESQL) and review.updated):
        return

    old, new = _instances(review.old), _instances(review.new)
    if new > old:
        yield Finding(
            RiskRule.VOLUME_ADDED,
            f"PostgreSQL grows from {old} to {new} instances, and each new instance gets its own volume",
            "make sure that the cluster has the CPU, memory and storage, or the new pods stay Pending",
        )
    if _zone_loss_blocks_writes(review.new) and not _zone_loss_blocks_writes(review.old):
        consequence = (
            f"if the fullest of three zones fails, too few of the {new} instances remain to confirm a commit"
        )
        fix = "remove postgresql.replicas to get the default size" if review.built_in else "add instances"
        yield Finding(RiskRule.ZONE_LOSS_BLOCKS_WRITES, consequence, fix)


@on_apply
def postgresql_durability_changed(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a(POSTGRESQL) and review.updated):
        return

    old, new = _required_replicas(review.old), _required_replicas(review.new)
    if turned_off := sorted(_enabled_protections(review.old) - _enabled_protections(review.new)):
        yield Finding(
            RiskRule.COMMIT_DURABILITY_CHANGED,
            f"without {' and '.join(turned_off)}, a crash of PostgreSQL's node can lose confirmed commits",
            "leave these PostgreSQL parameters on",
        )
    elif old and not new:
        yield Finding(
            RiskRule.COMMIT_DURABILITY_CHANGED,
            "PostgreSQL can confirm a commit that no replica has, so the loss of one disk can lose it",
            "keep synchronous replication with dataDurability: required and synchronous_commit: on",
        )
    elif new and not old:
        yield Finding(
            RiskRule.COMMIT_DURABILITY_CHANGED,
            f"writes wait unless {pluralize(new, 'replica')} can confirm them",
            "make sure that all instances are ready before you merge",
            severity=Severity.WARNING,
        )


@on_apply
def postgresql_standby_promoted(review: ObjectReview) -> Iterator[Finding]:
    """Git does not show whether the source is down, and a failover must not need a waiver."""
    if review.is_a(POSTGRESQL) and review.updated and review.turns_off("spec.replica.enabled"):
        source = text(review.old, "spec", "replica", "source")
        yield Finding(
            RiskRule.STANDBY_PROMOTED,
            f"the standby permanently stops replicating from {source}, and accepts writes",
            f"make sure that {source} accepts no more writes, or the two databases diverge (split brain)",
        )


def _parameter(cluster: Manifest | None, name: str) -> str:
    """PostgreSQL ignores the case of names and of these values."""
    parameters = mapping(cluster, "spec", "postgresql", "parameters")
    return next((str(value).lower() for key, value in parameters.items() if key.lower() == name), "on")


def _enabled_protections(cluster: Manifest | None) -> set[str]:
    return {name for name in _CRASH_PROTECTION if _parameter(cluster, name) not in _OFF}


def _instances(cluster: Manifest | None) -> int:
    return integer(cluster, "spec", "instances", default=1)


def _required_replicas(cluster: Manifest | None) -> int:
    """Return the number of replicas without which no commit is confirmed."""
    settings = mapping(cluster, "spec", "postgresql", "synchronous")
    if settings.get("dataDurability") == "preferred":
        return 0
    if _parameter(cluster, "synchronous_commit") in ("local", *_OFF):
        return 0
    return integer(settings, "number", default=0)


def _zone_loss_blocks_writes(cluster: Manifest | None) -> bool:
    needed = _required_replicas(cluster)
    return needed > 0 and replicas_after_zone_loss(_instances(cluster)) < needed


@on_apply
def postgresql_major_version_changed(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a(POSTGRESQL) and review.updated):
        return

    change = major_change(review)
    if change is None:
        yield from _directory_risks(review)
    elif not change.is_downgrade:
        yield from _archive_risks(review, change)
        yield _upgrade_risk(review, change)
    elif is_rebuilt(review):
        yield Finding(
            RiskRule.DATA_DELETED,
            f"the archive of PostgreSQL {change.new} lacks every transaction since the upgrade",
            "export the newer data before you delete the Cluster",
        )
    else:
        # Git does not show whether pg_upgrade failed, in which case the cluster accepts the revert.
        yield Finding(
            RiskRule.UPGRADE_UNSUPPORTED,
            f"CloudNativePG refuses a downgrade from PostgreSQL {change.old} to {change.new}",
            f"waive this if the upgrade failed; otherwise restore a backup of version {change.new}",
        )


def _directory_risks(review: ObjectReview) -> Iterator[Finding]:
    old, new = archive_of(review.old), archive_of(review.new)
    if review.built_in and old and new and old.directory != new.directory and not is_rebuilt(review):
        yield Finding(
            RiskRule.UPGRADE_UNSUPPORTED,
            "postgresql.upgradedTo changes without a major upgrade, which an admission policy denies",
            "keep its old value",
        )


def _archive_risks(review: ObjectReview, change: MajorChange) -> Iterator[Finding]:
    archive = archive_of(review.new)
    if archive is None or archive != archive_of(review.old):
        return

    fix = "change serverName in the same commit, and take a base backup after the upgrade"
    if review.built_in:
        fix = f"set postgresql.upgradedTo to {change.new}, and {_FOLLOW_GUIDE}"
    consequence = (
        f"PostgreSQL {change.new} would archive to {archive.directory}, where it can overwrite the WAL files "
        f"of version {change.old} and has no base backup"
    )
    yield Finding(RiskRule.ARCHIVE_REUSED, consequence, fix)


def _upgrade_risk(review: ObjectReview, change: MajorChange) -> Finding:
    upgrade = f"PostgreSQL {change.old} to {change.new} is a major upgrade"
    if value_at(review.old, "spec", "replica", "enabled"):
        # The admission policy of an archived database keeps the standby running until it is replaced.
        is_protected = review.built_in and archive_of(review.old) is not None
        return Finding(
            RiskRule.MAJOR_VERSION if is_protected else RiskRule.UPGRADE_UNSUPPORTED,
            f"{upgrade}, which a standby cannot perform in place",
            "delete the Cluster when its source has a base backup of the new version",
        )

    if is_rebuilt(review):
        consequence = f"PostgreSQL {change.new} cannot restore the archive of version {change.old}"
        return Finding(
            RiskRule.UPGRADE_UNSUPPORTED, consequence, "restore first, and upgrade in a later commit"
        )

    old_system, new_system = _debian_release(review.old), _debian_release(review.new)
    if old_system and new_system and old_system != new_system:
        consequence = f"{upgrade}, which CloudNativePG cannot combine with a move to Debian {new_system}"
        return Finding(RiskRule.UPGRADE_UNSUPPORTED, consequence, f"upgrade to a {old_system} image")

    fix = _FOLLOW_GUIDE if review.built_in else "take a base backup before and after it"
    return Finding(RiskRule.MAJOR_VERSION, f"{upgrade}, during which the database is offline", fix)


def _debian_release(cluster: Manifest | None) -> str:
    match = _DEBIAN_RELEASE.search(Image.parse(text(cluster, "spec", "imageName")).tag)
    return match[0] if match else ""
