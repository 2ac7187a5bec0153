"""Decide which regions' ingress gateways need a load balancer, and check the Gateways that rely on one."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd.deployed import Deployed
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.mesh import ingress
from charts_py.synth.generated_version import read_commit
from charts_py.validation.checks.rules.public_hosts import added_conflicts


class IngressGateways:
    """The Gateways and VirtualServices of each cluster, including those that overrides restore."""

    def __init__(
        self, root: Path, layers: Sequence[RegionLayer], objects: Mapping[str, Sequence[Manifest]]
    ) -> None:
        """`objects` are by `Region.path`, and include the kept grants."""
        self._objects = objects
        self._overridden = group_by(
            (layer for layer in layers if layer.override), lambda layer: layer.region.path
        )
        self._pinned: dict[str, list[Manifest]] = {}
        for path, overridden in self._overridden.items():
            self._pinned[path] = [each for layer in overridden for each in _pinned_routing(root, layer)]

    def with_load_balancers(
        self, environments: Sequence[Environment], deployed: Deployed
    ) -> list[Environment]:
        """Return the environments with `Region.has_gateways` set."""
        result = []
        for environment in environments:
            regions = [
                replace(region, has_gateways=True) if self._has_gateways(region, deployed) else region
                for region in environment.regions
            ]
            result.append(replace(environment, regions=tuple(regions)))
        return result

    def _has_gateways(self, region: Region, deployed: Deployed) -> bool:
        if region.add_ons is None:
            return False
        paths = _cluster_paths(region)
        for objects in (self._objects, self._pinned):
            if any(
                ingress.configures_gateway(region, each) for path in paths for each in objects.get(path, ())
            ):
                return True

        # A shallow clone cannot read an override, so the run that added the override has decided.
        is_unread = any(
            not layer.pinned.objects for path in paths for layer in self._overridden.get(path, ())
        )
        return is_unread and _had_load_balancer(region, deployed)

    def override_findings(self, region: Region) -> Iterator[Finding]:
        """Yield a finding if an override restores a Gateway or a route for a host that has another owner."""
        pinned = self._pinned.get(region.path)
        if not pinned:
            return
        current = [each for path in _cluster_paths(region) for each in self._objects.get(path, ())]
        # The cluster does not get the newest objects of an overridden layer.
        replaced = {
            each for layer in self._overridden[region.path] if layer.pinned.objects for each in layer.objects
        }
        current = [each for each in current if ObjectId.of(each) not in replaced]
        for finding in added_conflicts(current, pinned):
            problem = f"at the commit of an override, {finding.problem}"
            fix = "choose a commit from after the host changed its owner"
            yield replace(finding, problem=problem, fix=fix, cluster=region.path)


def _cluster_paths(region: Region) -> list[str]:
    return [each.path for each in (region, *region.neighbors)]


def _pinned_routing(root: Path, layer: RegionLayer) -> list[Manifest]:
    paths = [
        path for each, path in layer.pinned.objects.items() if each.kind in ("Gateway", "VirtualService")
    ]
    if not paths or layer.override is None:
        return []
    return [manifest for _, manifest in read_commit(root.absolute(), layer.override).objects(paths)]


def _had_load_balancer(region: Region, deployed: Deployed) -> bool:
    application = deployed.add_ons.get(ingress.application_name(region.environment, region.name))
    if application is None or application.definition is None:
        return False
    return ingress.has_load_balancer(application.definition.manifest)
