"""The checks of Argo CD in `novacron doctor`."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.hub.checks import check_hub
from charts_py.hub.files import HubFiles, find_instances, read_hub_files
from charts_py.hub.identity import OtherSource, find_other_source
from charts_py.kubectl import Kubectl
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.projects import applications_path
from charts_py.resources.prerequisites.add_ons import YOU
from charts_py.resources.prerequisites.prerequisites import Prerequisite


def check_if_connected(root: Path, region: Region, kubectl: Kubectl) -> list[Prerequisite]:
    """Check the Argo CD in a region's cluster, if it has one of the fleet's root Applications."""
    instances = find_instances(root)
    if instances.isdisjoint({HUB, region.path}):
        return []
    files = read_hub_files(root, region.path if region.path in instances else "")
    roots = _live_roots(files, kubectl)
    other = find_other_source(root, files, roots)
    if not roots or (other and not other.is_former):
        return []
    return _results(files, kubectl, other)


def check(root: Path, files: HubFiles, kubectl: Kubectl) -> list[Prerequisite]:
    """Check the Argo CD that should sync the fleet."""
    return _results(files, kubectl, find_other_source(root, files, _live_roots(files, kubectl)))


def _live_roots(files: HubFiles, kubectl: Kubectl) -> list[Manifest]:
    roots: list[Manifest] = []
    for name in map(names.argocd_application, files.roots):
        application = kubectl.get(f"{applications_path(files.namespace)}/{name}")
        if isinstance(application, Mapping) and "spec" in application:
            roots.append(dict(application))
    return roots


def _results(files: HubFiles, kubectl: Kubectl, other: OtherSource | None) -> list[Prerequisite]:
    if other is None:
        return check_hub(files, kubectl.get)

    source = Prerequisite(
        name="Argo CD syncs this fleet",
        found=other.problem,
        ok=False,
        known=not other.is_former,
        owner=YOU,
        advice=other.advice,
    )
    if not other.is_former:
        return [source]
    return [source, *other.without_repairs(check_hub(files, kubectl.get))]
