"""The checks of Argo CD in `novacron doctor`."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.hub.checks import check_hub
from charts_py.hub.files import find_instances, read_hub_files
from charts_py.kubectl import Kubectl
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.projects import applications_path
from charts_py.resources.prerequisites.prerequisites import Prerequisite


def check_if_connected(root: Path, region: Region, kubectl: Kubectl) -> list[Prerequisite]:
    """Check the Argo CD in a region's cluster, if it has one of the fleet's root Applications."""
    instances = find_instances(root)
    if instances.isdisjoint({HUB, region.path}):
        return []
    files = read_hub_files(root, region.path if region.path in instances else "")
    for name in map(names.argocd_application, files.roots):
        if isinstance(kubectl.get(f"{applications_path(files.namespace)}/{name}"), Mapping):
            return check_hub(files, kubectl.get)
    return []
