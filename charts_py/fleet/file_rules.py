"""Rules over a fleet file as a whole, and over all files of a fleet."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from datetime import date
from typing import Any

from charts_py.contract.names import SNAPSHOT_CLASS
from charts_py.contract.region import FleetSettings
from charts_py.contract.schema.load import broken_rules, load
from charts_py.contract.schema.patterns import AWS_REGION
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.images import Images
from charts_py.contract.settings.platform import SharedName
from charts_py.fleet.merge import merged
from charts_py.fleet.positions import Path
from charts_py.fleet.settings_rules import Finding
from charts_py.fleet.suggestions import nearest


def file_findings(
    data: Mapping[str, Any],
    regions: Mapping[int, Mapping[str, Any]],
    waivers: Mapping[int, Mapping[str, Any]],
    stem: str,
) -> Iterator[Finding]:
    """What is wrong with a file beside its regions' settings.

    data: what is sound of the file. regions, waivers: what is sound of each entry of
    those lists, by position. stem: the file's name without `.yaml`.
    """
    if data.get("environment", stem) != stem:
        yield Finding(
            ("environment",), f"must match the file name, {stem}; rename the environment or the file"
        )
    settings: list[tuple[Path, Any]] = [((key,), data.get(key)) for key in ("images", "argocd")]
    settings += [(("regions", position, "images"), each.get("images")) for position, each in regions.items()]
    for path, value in settings:
        given = merged({}, value or {})  # without nulls, which take a default away
        for broken in broken_rules(load(ArgoCd if path[-1] == "argocd" else Images, given)):
            yield Finding((*path, *broken.path), broken.message, spans=(*path, *broken.path[:-1]))
    yield from _repeated(regions)
    names = [region["name"] for region in regions.values() if "name" in region]
    home = data.get("home")
    if home is not None and len(names) == len(regions) > 0 and home not in names:
        yield Finding(
            ("home",), f"unknown region; this file defines {', '.join(names)}", nearest(home, names)
        )
    for position, waiver in waivers.items():
        if "expires" in waiver and not _is_date(waiver["expires"]):
            yield Finding(("waivers", position, "expires"), "not a valid calendar date")


def findings_between(of: Mapping[str, FleetSettings], argocd: Mapping[str, Any]) -> Iterator[Finding]:
    """What regions lack of each other. of: the settings of all by name, in the file's order. argocd: as the
    file has it."""
    yield from _databases(of)
    yield from _machines(of)
    yield from _shared_names(of)
    yield from _stores(of)
    yield from _delivery(of, argocd)


def _databases(of: Mapping[str, FleetSettings]) -> Iterator[Finding]:
    """Those that are to follow one that can't be followed."""
    followed = [
        name
        for name, own in of.items()
        if own.postgresql is not None and own.postgresql.replica_of is None and own.backup.enabled
    ]
    for position, (name, own) in enumerate(of.items()):
        origin = own.postgresql.origin if own.postgresql is not None else None
        if origin is None or (origin in followed and origin != name):
            continue
        found = of.get(origin)
        if found is None:
            why = "unknown region"
        elif found.postgresql is None:
            why = f"postgresql is not enabled in {origin}"
        elif found.postgresql.replica_of is not None:
            why = f"the database in {origin} is itself a replica"
        else:
            why = f"{origin} has no WAL archive to replicate from, because backup is not enabled there"
        if own.postgresql is not None and own.postgresql.promoted_from is not None:
            advice = f"{why}; remove promotedFrom once the database in {name} accepts writes"
            yield Finding(("regions", position, "postgresql", "promotedFrom"), advice)
            continue
        allowed = ", ".join(each for each in followed if each != name) or "none yet"
        yield Finding(
            ("regions", position, "postgresql", "replicaOf"),
            f"{why}; regions that can be the primary: {allowed}",
            nearest(origin, followed),
        )


def _machines(of: Mapping[str, FleetSettings]) -> Iterator[Finding]:
    """Those whose copies can't get to another region."""
    receiving = [
        name for name, own in of.items() if own.dwcp.enabled and own.network.dwcp_endpoint is not None
    ]
    for position, (name, own) in enumerate(of.items()):
        security, here = own.security, ("regions", position)
        by_all = security.issuer is not None and security.issuer.kind == "ClusterIssuer"
        if own.vms and not (security.certificates == "cert-manager" and by_all and own.dwcp.enabled):
            message = (
                "VM replication uses DWCP and needs a certificate in the namespace of the VMs; enable "
                "dwcp, set security.certificates to cert-manager, and use a ClusterIssuer"
            )
            yield Finding((*here, "vms"), message)
        others = [each for each in receiving if each != name]
        for number, each in enumerate(own.vms or ()):
            if each.snapshot_class == SNAPSHOT_CLASS:
                message = (
                    f"{SNAPSHOT_CLASS} retains its snapshots for backups, so every sync would leave "
                    "one behind; use a VolumeSnapshotClass with deletionPolicy: Delete"
                )
                yield Finding((*here, "vms", number, "snapshotClass"), message)
            if each.to not in others:
                message = (
                    "must be another region that has dwcp enabled and network.dwcpEndpoint set; allowed: "
                )
                known = ", ".join(others) or "none yet"
                yield Finding((*here, "vms", number, "to"), message + known, nearest(each.to, others))


def _shared_names(of: Mapping[str, FleetSettings]) -> Iterator[Finding]:
    """Regions that can't share a name as they say. Route 53 refuses records of one name that are chosen in
    different ways, and two for one continent."""
    first: dict[str, tuple[int, SharedName]] = {}
    places: dict[tuple[str, str | None], int] = {}
    for position, own in enumerate(of.values()):
        shared = own.dns.shared if own.dns is not None else None
        if shared is None:
            continue
        here: Path = ("regions", position, "dns", "shared")
        before, other = first.setdefault(shared.host, (position, shared))
        if other.by != shared.by:
            message = (
                f"regions[{before}] routes {shared.host} by {other.by}; all regions that share a host must "
                "use the same routing policy"
            )
            yield Finding((*here, "by"), message)
        elif shared.by == "place":
            taken = places.setdefault((shared.host, shared.continent), position)
            if taken != position:
                what = shared.continent or "the rest of the world"
                yield Finding((*here, "continent"), f"regions[{taken}] already serves {what}")


def _stores(of: Mapping[str, FleetSettings]) -> Iterator[Finding]:
    """Secrets that are to be read in a region of AWS that nobody names."""
    for position, (name, own) in enumerate(of.items()):
        store = own.secrets.aws if own.secrets is not None else None
        if store is not None and store.region is None and not re.fullmatch(AWS_REGION, name):
            message = (
                f"{name} is not an AWS region name; set secrets.aws.region to the AWS region that stores "
                "the secrets"
            )
            yield Finding(("regions", position, "secrets", "aws", "region"), message)


def _delivery(of: Mapping[str, FleetSettings], argocd: Mapping[str, Any]) -> Iterator[Finding]:
    """What Argo CD can't deliver as its mode is, and regions that can't be one federation."""
    for position, own in enumerate(of.values()):
        if own.add_ons is not None and argocd.get("mode", "none") == "none":
            message = (
                "add-ons are installed by Argo CD, but argocd.mode is none; set argocd.mode, or remove "
                "addOns and install the add-ons yourself"
            )
            yield Finding(("regions", position, "addOns"), message)
    named = {place: own.federation.karmada for place, own in enumerate(of.values()) if own.federation}
    if named and argocd.get("mode") == "per-cluster":
        message = "a per-cluster Argo CD cannot reach Karmada; with federation, the mode must be hub or none"
        yield Finding(("argocd", "mode"), message)
    first = next(iter(named.values()), None)
    for position, karmada in named.items():
        if karmada != first:
            message = (
                f"all federated regions of an environment must use the same Karmada control plane, {first}"
            )
            yield Finding(("regions", position, "federation", "karmada"), message, first)


def cluster_of(region: Mapping[str, Any]) -> str | None:
    """The cluster of an entry of `regions`; None where neither it nor the name is sound."""
    cluster: str | None = region.get("cluster") or region.get("name")
    return cluster


def _repeated(regions: Mapping[int, Mapping[str, Any]]) -> Iterator[Finding]:
    names: dict[str, int] = {}
    clusters: dict[str, int] = {}
    endpoints: dict[str, int] = {}
    for position, region in regions.items():
        here: Path = ("regions", position)
        name, cluster = region.get("name"), cluster_of(region)
        endpoint = (region.get("network") or {}).get("dwcpEndpoint")
        if name is not None and names.setdefault(name, position) != position:
            yield Finding((*here, "name"), f"regions[{names[name]}] already has this name")
        elif cluster is not None and clusters.setdefault(cluster, position) != position:
            yield Finding(
                (*here, "cluster"),
                f"regions[{clusters[cluster]}] already uses cluster {cluster}; each region needs its own "
                "cluster",
            )
        if endpoint is not None and endpoints.setdefault(endpoint, position) != position:
            yield Finding(
                (*here, "network", "dwcpEndpoint"),
                f"regions[{endpoints[endpoint]}] already uses this endpoint",
            )


def _is_date(text: str) -> bool:
    try:
        date.fromisoformat(text)
    except ValueError:
        return False
    return True
