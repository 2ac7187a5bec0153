"""Describe a region's cluster to the Helm charts in its app. `_jsii/src/helm.ts` builds Helm's flags.

A chart sees the stable APIs of the region's Kubernetes version, those of the add-ons that the region needs,
those of the CRDs under `existing` whose schema NovaCron bundles, and those of the CRDs in `fleet/manifests/`
and in constructs that the app created earlier.
"""

from __future__ import annotations

from typing import Any

from charts_py.charts._jsii import cdk8s, jsii
from charts_py.charts.manifests import Manifests
from charts_py.contract.region import Region
lazy from charts_py.validation.schemas.served_apis import served_apis


@jsii.implements(cdk8s.IAnyProducer)
class _Cluster:
    def __init__(self, region: Region) -> None:
        self._region = region

    def produce(self) -> Any:
        return {"version": f"{self._region.kubernetes}.0", "apis": served_apis(self._region)}


def render_helm_for(app: cdk8s.App, region: Region) -> None:
    """Make every `cdk8s.Helm` in the app use the region's Kubernetes version and APIs."""
    jsii.sinvoke(Manifests, "setCluster", [app, _Cluster(region)])
