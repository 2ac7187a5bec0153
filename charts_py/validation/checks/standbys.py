"""Report a PostgreSQL of which no other region has a copy. Unlike most rules, this needs all regions."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region, archives_across_regions, local_archive
from charts_py.validation.checks.rule import Rule, RuleSeverity

RULE: Final = Rule(
    "postgresql-standby-missing",
    RuleSeverity.ADVICE,
    "Every PostgreSQL that accepts writes has its archive or a standby in another region.",
)

_CLUSTER: Final = ObjectId(
    group="postgresql.cnpg.io", kind="Cluster", namespace=names.NAMESPACE, name=names.POSTGRESQL
)


def findings(regions: Sequence[Region]) -> Iterator[Finding]:
    """Yield the findings for the regions of one environment, with their severity."""
    replicated = {region.postgresql.replica_of for region in regions if region.postgresql}
    for region in regions:
        if archives_across_regions(region):
            continue
        if region.postgresql and not region.postgresql.replica_of and region.name not in replicated:
            yield Finding(
                RULE.id,
                _message(region),
                cluster=region.path,
                object=_CLUSTER,
                severity=RULE.level(region.checks),
            )


def _message(region: Region) -> str:
    standby = f"postgresql.replicaOf to {region.name!r} in another region"
    if local_archive(region):
        problem = (
            "no other region has a standby or the archive, so losing the region and its bucket loses the "
            f"database. Set {standby}, or archive to backup.crossRegion"
        )
    else:
        problem = (
            "the database has no archive and no standby, so losing the region loses it. Enable backup, and "
            f"set backup.crossRegion, or {standby}"
        )
    return f"{problem}. To accept the risk, set checks.rules.{RULE.id} to ignore in the region."
