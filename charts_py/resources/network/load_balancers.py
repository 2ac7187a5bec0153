"""Choose the controller of a region's load balancers.

On AWS, a webhook assigns `spec.loadBalancerClass` only to a Service that is created as a LoadBalancer. A
Service that changes its type later must name the class itself. The class cannot be the default: Kubernetes
refuses to add it to an existing LoadBalancer, and a fleet file does not show how its Services were created.
"""

from __future__ import annotations

from charts_py.contract import clouds
from charts_py.contract.region import Region
from charts_py.resources.volumes import csi_driver


def load_balancer_class(region: Region, configured: str | None) -> str | None:
    """Return the class for the value of a fleet setting, or None to leave the choice to the cluster."""
    if configured != "auto":
        return None
    if csi_driver(region) == clouds.EKS_AUTO_CSI_DRIVER:
        return clouds.EKS_AUTO_LOAD_BALANCER_CLASS
    return region.cloud.load_balancer_class
