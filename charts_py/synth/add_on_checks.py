"""Refuse add-ons that conflict, or that lack another add-on in their cluster. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.contract.settings.add_ons import DEPENDENCIES
from charts_py.fleet.check import FleetSource
from charts_py.fleet.merge import setting_path
from charts_py.fleet.problem import FleetError
from charts_py.fleet.shared_clusters import HubRegion, hub_clusters
from charts_py.resources.argocd.add_ons import installed_add_ons
from charts_py.resources.prerequisites.add_ons import ADD_ONS, BUILT_IN_RELEASES
from charts_py.resources.prerequisites.region_add_ons import cluster_add_ons


def check_add_ons(sources: Sequence[FleetSource]) -> None:
    """Raise FleetError if a cluster would get an add-on twice, or lacks one that another one needs."""
    problems: list[Finding] = []
    for members in hub_clusters(sources).values():
        problems += _repeated_add_ons(members)
    for file in sources:
        for region in file.environment.regions:
            problems += (*_reserved_names(file, region), *_missing_dependencies(file, region))
    if problems:
        raise FleetError(list(dict.fromkeys(problems)))  # A mistake under `defaults` occurs in every region.


def add_on_problem(file: FleetSource, region: Region, key: str, message: str) -> Finding:
    path = setting_path(file.root, region.position, ("addOns", key))
    if file.root.find(path) is None:  # The runtime's add-ons need not be listed.
        path = setting_path(file.root, region.position, ("addOns",))
    return file.problem(path, message)


def _repeated_add_ons(members: Sequence[HubRegion]) -> Iterator[Finding]:
    owners: dict[str, HubRegion] = {}
    for member in members:
        for key in installed_add_ons(member.region):
            owner = owners.setdefault(key, member)
            if owner is member:
                continue
            first = add_on_problem(owner.file, owner.region, key, "").location
            message = (
                f"{owner.region.path} ({first.file}:{first.line}) also installs {key} in cluster "
                f"{owner.region.cluster}; remove it from one of the environments, or set `managed: false`"
            )
            yield add_on_problem(member.file, member.region, key, message)


def _reserved_names(file: FleetSource, region: Region) -> Iterator[Finding]:
    for key in region.add_ons.charts if region.add_ons is not None else ():
        if built_in := BUILT_IN_RELEASES.get(key):
            message = (
                f"this is the name of a built-in add-on's release; configure addOns.{built_in.key} instead, "
                "or choose another name"
            )
            yield add_on_problem(file, region, key, message)


def _missing_dependencies(file: FleetSource, region: Region) -> Iterator[Finding]:
    available = {add_on.key for add_on in cluster_add_ons(region)}
    # The runtime's settings have their own rules.
    needed_by_runtime = {add_on.key for add_on in ADD_ONS if add_on.is_needed_by_runtime(region)}
    for key in sorted(installed_add_ons(region).keys() - needed_by_runtime):
        if missing := [needed for needed in DEPENDENCIES.get(key, ()) if needed not in available]:
            message = (
                f"this add-on needs {' and '.join(missing)}; add `{missing[0]}: {{}}` under addOns, or "
                f"`{missing[0]}: {{managed: false}}` if the cluster already has it"
            )
            yield add_on_problem(file, region, key, message)
