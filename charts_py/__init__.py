"""NovaCron's manifest generator and cdk8s construct library.

Import the public names from this package, as in `from charts_py import RegionApp, load_region`. The settings
classes are in `charts_py.settings`. Importing the package is cheap: cdk8s and Node.js start with the first
import of a construct.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from charts_py.app_check import check as check
    from charts_py.app_check import final_objects as final_objects
    from charts_py.charts.add_ons import Backup as Backup
    from charts_py.charts.add_ons import Dashboards as Dashboards
    from charts_py.charts.add_ons import Dns as Dns
    from charts_py.charts.add_ons import Mesh as Mesh
    from charts_py.charts.add_ons import Monitoring as Monitoring
    from charts_py.charts.add_ons import Postgresql as Postgresql
    from charts_py.charts.add_ons import Redis as Redis
    from charts_py.charts.add_ons import Secrets as Secrets
    from charts_py.charts.add_ons import Traces as Traces
    from charts_py.charts.cluster import Access as Access
    from charts_py.charts.cluster import FleetManifests as FleetManifests
    from charts_py.charts.cluster import ImagePolicy as ImagePolicy
    from charts_py.charts.cluster import Namespaces as Namespaces
    from charts_py.charts.cluster import NetworkPolicies as NetworkPolicies
    from charts_py.charts.cluster import Nodes as Nodes
    from charts_py.charts.cluster import PriorityClasses as PriorityClasses
    from charts_py.charts.cluster import StorageClasses as StorageClasses
    from charts_py.charts.component import Component as Component
    from charts_py.charts.connectable import Connectable as Connectable
    from charts_py.charts.credentials import Credentials as Credentials
    from charts_py.charts.exposures import Route as Route
    from charts_py.charts.manifests import ManifestError as ManifestError
    from charts_py.charts.manifests import Manifests as Manifests
    from charts_py.charts.manifests import MissingObjectError as MissingObjectError
    from charts_py.charts.manifests import RenderError as RenderError
    from charts_py.charts.manifests import render as render
    from charts_py.charts.region import ArgoCdChart as ArgoCdChart
    from charts_py.charts.region import CoreChart as CoreChart
    from charts_py.charts.region import DwcpChart as DwcpChart
    from charts_py.charts.region import FederationChart as FederationChart
    from charts_py.charts.region import MonitoringChart as MonitoringChart
    from charts_py.charts.region import RegionApp as RegionApp
    from charts_py.charts.region import RegionChart as RegionChart
    from charts_py.charts.workloads import Api as Api
    from charts_py.charts.workloads import Consensus as Consensus
    from charts_py.charts.workloads import Drill as Drill
    from charts_py.charts.workloads import Dwcp as Dwcp
    from charts_py.charts.workloads import FederatedApi as FederatedApi
    from charts_py.charts.workloads import Operator as Operator
    from charts_py.charts.workloads import Vms as Vms
    from charts_py.contract.finding import Finding as Finding
    from charts_py.contract.manifest import Manifest as Manifest
    from charts_py.contract.manifest import ObjectId as ObjectId
    from charts_py.contract.region import Region as Region
    from charts_py.fleet.app_values import read_values as read_values
    from charts_py.fleet.problem import FleetError as FleetError
    from charts_py.fleet.python_region import RegionError as RegionError
    from charts_py.synth.regions import load_region as load_region
    from charts_py.synth.regions import load_regions as load_regions
    from charts_py.validation.checks.custom_rules import Violation as Violation

_HOMES = {
    "Access": "charts_py.charts.cluster",
    "Api": "charts_py.charts.workloads",
    "ArgoCdChart": "charts_py.charts.region",
    "Backup": "charts_py.charts.add_ons",
    "Component": "charts_py.charts.component",
    "Connectable": "charts_py.charts.connectable",
    "Consensus": "charts_py.charts.workloads",
    "CoreChart": "charts_py.charts.region",
    "Credentials": "charts_py.charts.credentials",
    "Dashboards": "charts_py.charts.add_ons",
    "Dns": "charts_py.charts.add_ons",
    "Drill": "charts_py.charts.workloads",
    "Dwcp": "charts_py.charts.workloads",
    "DwcpChart": "charts_py.charts.region",
    "FederatedApi": "charts_py.charts.workloads",
    "FederationChart": "charts_py.charts.region",
    "Finding": "charts_py.contract.finding",
    "FleetError": "charts_py.fleet.problem",
    "FleetManifests": "charts_py.charts.cluster",
    "ImagePolicy": "charts_py.charts.cluster",
    "Manifest": "charts_py.contract.manifest",
    "ManifestError": "charts_py.charts.manifests",
    "Manifests": "charts_py.charts.manifests",
    "Mesh": "charts_py.charts.add_ons",
    "MissingObjectError": "charts_py.charts.manifests",
    "Monitoring": "charts_py.charts.add_ons",
    "MonitoringChart": "charts_py.charts.region",
    "Namespaces": "charts_py.charts.cluster",
    "NetworkPolicies": "charts_py.charts.cluster",
    "Nodes": "charts_py.charts.cluster",
    "ObjectId": "charts_py.contract.manifest",
    "Operator": "charts_py.charts.workloads",
    "Postgresql": "charts_py.charts.add_ons",
    "PriorityClasses": "charts_py.charts.cluster",
    "Redis": "charts_py.charts.add_ons",
    "Region": "charts_py.contract.region",
    "RegionApp": "charts_py.charts.region",
    "RegionChart": "charts_py.charts.region",
    "RegionError": "charts_py.fleet.python_region",
    "RenderError": "charts_py.charts.manifests",
    "Route": "charts_py.charts.exposures",
    "Secrets": "charts_py.charts.add_ons",
    "StorageClasses": "charts_py.charts.cluster",
    "Traces": "charts_py.charts.add_ons",
    "Violation": "charts_py.validation.checks.custom_rules",
    "Vms": "charts_py.charts.workloads",
    "check": "charts_py.app_check",
    "final_objects": "charts_py.app_check",
    "load_region": "charts_py.synth.regions",
    "load_regions": "charts_py.synth.regions",
    "read_values": "charts_py.fleet.app_values",
    "render": "charts_py.charts.manifests",
}
"""The module of each public name. It is imported on first use."""

# Type checkers take the public names from the imports above. With `__getattr__`, they would accept any name.
if not TYPE_CHECKING:
    __all__ = list(_HOMES)

    def __getattr__(name: str) -> Any:
        if name not in _HOMES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(importlib.import_module(_HOMES[name]), name)


def __dir__() -> list[str]:
    return sorted({*globals(), *_HOMES})
