"""The constructs that prepare a cluster: namespaces, classes, policies, nodes and access."""

from __future__ import annotations

import cdk8s

from charts_py.charts.component import BuiltIn
from charts_py.contract import names
from charts_py.contract.repository import USER_COMPONENT


class Namespaces(BuiltIn):
    """NovaCron's namespaces, with Pod Security levels, quotas and limit ranges."""

    LAYER, NAME = "core", "namespaces"
    PRIMARY_KIND = "Namespace"

    @property
    def namespaces(self) -> list[cdk8s.ApiObject]:
        """The Namespaces."""
        return self.objects("Namespace")

    @property
    def resource_quotas(self) -> list[cdk8s.ApiObject]:
        """The ResourceQuotas."""
        return self.objects("ResourceQuota")

    @property
    def limit_ranges(self) -> list[cdk8s.ApiObject]:
        """The LimitRanges."""
        return self.objects("LimitRange")


class PriorityClasses(BuiltIn):
    """The scheduling priorities of NovaCron's pods."""

    LAYER, NAME = "core", "priority-classes"

    @property
    def priority_classes(self) -> list[cdk8s.ApiObject]:
        """The PriorityClasses."""
        return self.objects("PriorityClass")


class StorageClasses(BuiltIn):
    """Volume and snapshot classes for the region's `provider`."""

    LAYER, NAME = "core", "storage-classes"

    @property
    def storage_classes(self) -> list[cdk8s.ApiObject]:
        """The StorageClasses."""
        return self.objects("StorageClass")

    @property
    def snapshot_classes(self) -> list[cdk8s.ApiObject]:
        """The VolumeSnapshotClasses."""
        return self.objects("VolumeSnapshotClass")

    def _disabled_reason(self) -> str:
        if not self.region.cloud.csi_driver:
            return super()._disabled_reason()
        return f"every volume of {self.region.path} sets its own `storageClass`"


class NetworkPolicies(BuiltIn):
    """A default deny policy for each NovaCron namespace, and the traffic that each workload needs."""

    LAYER, NAME = "core", "network-policies"

    @property
    def policies(self) -> list[cdk8s.ApiObject]:
        """The NetworkPolicies."""
        return self.objects("NetworkPolicy")


class Nodes(BuiltIn):
    """Node autoscaling with the Cluster Autoscaler or Karpenter. Enabled by `nodes`."""

    LAYER, NAME = "core", "nodes"

    @property
    def autoscaler(self) -> cdk8s.ApiObject:
        """The Deployment of the Cluster Autoscaler."""
        return self.object("Deployment", names.NODE_AUTOSCALER)

    @property
    def node_pools(self) -> list[cdk8s.ApiObject]:
        """The Karpenter NodePools."""
        return self.objects("NodePool")


class Access(BuiltIn):
    """RBAC for viewers, operators and break-glass access. Enabled by `access`."""

    LAYER, NAME = "core", "access"

    @property
    def cluster_roles(self) -> list[cdk8s.ApiObject]:
        """The ClusterRoles."""
        return self.objects("ClusterRole")

    @property
    def role_bindings(self) -> list[cdk8s.ApiObject]:
        """The RoleBindings."""
        return self.objects("RoleBinding")


class ImagePolicy(BuiltIn):
    """The admission policy that restricts container images. Enabled by `imagePolicy`."""

    LAYER, NAME = "core", "image-policy"

    @property
    def policies(self) -> list[cdk8s.ApiObject]:
        """The ValidatingAdmissionPolicies."""
        return self.objects("ValidatingAdmissionPolicy")


class FleetManifests(BuiltIn):
    """The objects in `fleet/manifests/`. Use `object(kind, name)` to patch one."""

    LAYER, NAME = "core", USER_COMPONENT
