"""Validation rules that span a whole fleet file, such as rules between its regions."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from charts_py.contract.accessors import value_at
from charts_py.contract.argocd import freezes
from charts_py.contract.names import SNAPSHOT_CLASS
from charts_py.contract.region import FleetSettings
from charts_py.contract.schema.load import load, rule_violations
from charts_py.contract.schema.patterns import AWS_REGION
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.images import Images
from charts_py.contract.settings.platform import SharedName
from charts_py.contract.settings.waiver import parse_date
from charts_py.fleet.merge import deep_merge
from charts_py.fleet.settings_rules import BrokenRule
from charts_py.fleet.suggestions import closest_match
from charts_py.inputs.positions import KeyPath


def file_findings(
    data: Mapping[str, Any],
    regions: Mapping[int, Mapping[str, Any]],
    waivers: Mapping[int, Mapping[str, Any]],
    stem: str,
) -> Iterator[BrokenRule]:
    """Yield the findings of a file that do not concern the merged settings of its regions.

    Args:
        data: The valid values of the file.
        regions: The valid values of each entry of `regions`, by index.
        waivers: The valid values of each entry of `waivers`, by index.
        stem: The file's name without `.yaml`.
    """
    if data.get("environment", stem) != stem:
        yield BrokenRule(
            ("environment",), f"must match the file name, {stem}; rename the environment or the file"
        )
    settings: list[tuple[KeyPath, Any]] = [((key,), data.get(key)) for key in ("images", "argocd")]
    settings += [(("regions", position, "images"), each.get("images")) for position, each in regions.items()]
    for path, value in settings:
        without_nulls = deep_merge({}, value or {})  # Drops nulls, which only remove a default.
        if "freezes" in without_nulls:
            # An entry that has lost an invalid value cannot be loaded.
            without_nulls["freezes"] = to_plain_data(freezes.of_fleet_file(data))
        for violation in rule_violations(load(ArgoCd if path[-1] == "argocd" else Images, without_nulls)):
            yield BrokenRule((*path, *violation.path), violation.message, scope=(*path, *violation.path[:-1]))
    yield from _duplicate_findings(regions)
    names = [region["name"] for region in regions.values() if "name" in region]
    if len(names) == len(regions) > 0:
        yield from _unknown_region_findings(data, names)
    yield from waiver_date_findings(waivers)


def waiver_date_findings(waivers: Mapping[int, Mapping[str, Any]]) -> Iterator[BrokenRule]:
    for position, waiver in waivers.items():
        if "expires" in waiver and parse_date(waiver["expires"]) is None:
            yield BrokenRule(("waivers", position, "expires"), "not a valid calendar date")


def _unknown_region_findings(data: Mapping[str, Any], names: list[str]) -> Iterator[BrokenRule]:
    references: dict[KeyPath, str | None] = {("home",): data.get("home")}
    for position, lost in enumerate(value_at(data, "argocd", "lostRegions") or ()):
        references["argocd", "lostRegions", position] = lost

    for path, name in references.items():
        if name is not None and name not in names:
            message = f"unknown region; this file defines {', '.join(names)}"
            yield BrokenRule(path, message, closest_match(name, names))


def cross_region_findings(
    regions: Mapping[str, FleetSettings], argocd: Mapping[str, Any]
) -> Iterator[BrokenRule]:
    """Yield the findings about what regions require of each other.

    Args:
        regions: The merged settings of every region by name, in file order.
        argocd: The `argocd` mapping as it is written in the file.
    """
    yield from _postgresql_replica_findings(regions)
    yield from _vm_replication_findings(regions)
    yield from _shared_host_findings(regions)
    yield from _secret_store_findings(regions)
    yield from _argocd_findings(regions, argocd)


def _postgresql_replica_findings(regions: Mapping[str, FleetSettings]) -> Iterator[BrokenRule]:
    """Report databases whose `replicaOf` or `promotedFrom` names a region that cannot be their primary."""
    primaries = [name for name in regions if _can_be_primary(regions[name])]

    for position, (name, settings) in enumerate(regions.items()):
        database = settings.postgresql
        if database is None or database.origin is None:
            continue
        allowed = [primary for primary in primaries if primary != name]
        path = ("regions", position, "postgresql")
        if database.origin in allowed:
            source = regions[database.origin].postgresql
            if database.replica_of and source and source.upgraded_to != database.upgraded_to:
                message = (
                    f"a standby cannot replay the WAL of another major version; give {name} the same "
                    f"postgresql.image and postgresql.upgradedTo as {database.origin}"
                )
                yield BrokenRule((*path, "replicaOf"), message)
            continue

        reason = _why_not_primary(database.origin, regions.get(database.origin))
        if database.promoted_from is not None:
            message = f"{reason}; remove promotedFrom once the database in {name} accepts writes"
            yield BrokenRule((*path, "promotedFrom"), message)
        else:
            message = f"{reason}; regions that can be the primary: {', '.join(allowed) or 'none yet'}"
            yield BrokenRule((*path, "replicaOf"), message, closest_match(database.origin, primaries))


def _can_be_primary(settings: FleetSettings) -> bool:
    database = settings.postgresql
    return database is not None and database.replica_of is None and settings.backup.enabled


def _why_not_primary(name: str, settings: FleetSettings | None) -> str:
    if settings is None:
        return "unknown region"
    if settings.postgresql is None:
        return f"postgresql is not enabled in {name}"
    if settings.postgresql.replica_of is not None:
        return f"the database in {name} is itself a replica"
    return f"{name} has no WAL archive to replicate from, because backup is not enabled there"


def _vm_replication_findings(regions: Mapping[str, FleetSettings]) -> Iterator[BrokenRule]:
    """Report `vms` entries that cannot be replicated to their target region."""
    receiving = [
        name
        for name, settings in regions.items()
        if settings.dwcp.enabled and settings.network.dwcp_endpoint is not None
    ]
    for position, (name, settings) in enumerate(regions.items()):
        security, path = settings.security, ("regions", position)
        has_cluster_issuer = security.issuer is not None and security.issuer.kind == "ClusterIssuer"
        if settings.vms and not (
            security.certificates == "cert-manager" and has_cluster_issuer and settings.dwcp.enabled
        ):
            message = (
                "VM replication uses DWCP and needs a certificate in the namespace of the VMs; enable "
                "dwcp, set security.certificates to cert-manager, and use a ClusterIssuer"
            )
            yield BrokenRule((*path, "vms"), message)
        others = [entry for entry in receiving if entry != name]
        for index, entry in enumerate(settings.vms or ()):
            if entry.snapshot_class == SNAPSHOT_CLASS:
                message = (
                    f"{SNAPSHOT_CLASS} retains its snapshots for backups, so every sync would leave "
                    "one behind; use a VolumeSnapshotClass with deletionPolicy: Delete"
                )
                yield BrokenRule((*path, "vms", index, "snapshotClass"), message)
            if entry.to not in others:
                message = (
                    "must be another region that has dwcp enabled and network.dwcpEndpoint set; allowed: "
                )
                known = ", ".join(others) or "none yet"
                yield BrokenRule(
                    (*path, "vms", index, "to"), message + known, closest_match(entry.to, others)
                )


def _shared_host_findings(regions: Mapping[str, FleetSettings]) -> Iterator[BrokenRule]:
    """Report regions whose settings for a shared host name conflict.

    Route 53 rejects records of one name that have different routing policies, and two records for one
    continent.
    """
    first: dict[str, tuple[int, SharedName]] = {}
    continents: dict[tuple[str, str | None], int] = {}
    for position, settings in enumerate(regions.values()):
        shared = settings.dns.shared if settings.dns and settings.dns.provider == "route53" else None
        if shared is None:
            continue
        path: KeyPath = ("regions", position, "dns", "shared")
        first_position, other = first.setdefault(shared.host, (position, shared))
        if other.by != shared.by:
            message = (
                f"regions[{first_position}] routes {shared.host} by {other.by}; "
                "all regions that share a host must use the same routing policy"
            )
            yield BrokenRule((*path, "by"), message)
        elif shared.by == "place":
            owner = continents.setdefault((shared.host, shared.continent), position)
            if owner != position:
                area = shared.continent or "the rest of the world"
                yield BrokenRule((*path, "continent"), f"regions[{owner}] already serves {area}")


def _secret_store_findings(regions: Mapping[str, FleetSettings]) -> Iterator[BrokenRule]:
    """Report regions that use AWS Secrets Manager without a known AWS region.

    The AWS region is known if it is set, or implied by the region's name.
    """
    for position, (name, settings) in enumerate(regions.items()):
        store = settings.secrets.aws if settings.secrets is not None else None
        if store is not None and store.region is None and not re.fullmatch(AWS_REGION, name):
            message = (
                f"{name} is not an AWS region name; set secrets.aws.region to the AWS region that stores "
                "the secrets"
            )
            yield BrokenRule(("regions", position, "secrets", "aws", "region"), message)


def _argocd_findings(regions: Mapping[str, FleetSettings], argocd: Mapping[str, Any]) -> Iterator[BrokenRule]:
    """Report settings that the Argo CD mode does not support.

    Also report federated regions with different control planes.
    """
    for position, settings in enumerate(regions.values()):
        if settings.add_ons is not None and argocd.get("mode", "none") == "none":
            message = (
                "add-ons are installed by Argo CD, but argocd.mode is none; set argocd.mode, or remove "
                "addOns and install the add-ons yourself"
            )
            yield BrokenRule(("regions", position, "addOns"), message)
    control_planes = {
        index: settings.federation.karmada
        for index, settings in enumerate(regions.values())
        if settings.federation
    }
    if control_planes and argocd.get("mode") == "per-cluster":
        message = "a per-cluster Argo CD cannot reach Karmada; with federation, the mode must be hub or none"
        yield BrokenRule(("argocd", "mode"), message)
    first = next(iter(control_planes.values()), None)
    for position, karmada in control_planes.items():
        if karmada != first:
            message = (
                f"all federated regions of an environment must use the same Karmada control plane, {first}"
            )
            yield BrokenRule(("regions", position, "federation", "karmada"), message, first)


def _duplicate_findings(regions: Mapping[int, Mapping[str, Any]]) -> Iterator[BrokenRule]:
    names: dict[str, int] = {}
    clusters: dict[str, int] = {}
    endpoints: dict[str, int] = {}
    for position, region in regions.items():
        path: KeyPath = ("regions", position)
        name = region.get("name")
        cluster = region.get("cluster") or name
        endpoint = value_at(region, "network", "dwcpEndpoint")
        if name is not None and names.setdefault(name, position) != position:
            yield BrokenRule((*path, "name"), f"regions[{names[name]}] already has this name")
        elif cluster is not None and clusters.setdefault(cluster, position) != position:
            yield BrokenRule(
                (*path, "cluster"),
                f"regions[{clusters[cluster]}] already uses cluster {cluster}; each region needs its own "
                "cluster",
            )
        if endpoint is not None and endpoints.setdefault(endpoint, position) != position:
            yield BrokenRule(
                (*path, "network", "dwcpEndpoint"),
                f"regions[{endpoints[endpoint]}] already uses this endpoint",
            )
