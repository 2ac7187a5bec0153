"""The constructs that run NovaCron's own programs."""

from __future__ import annotations

import cdk8s

from charts_py.charts.component import BuiltIn
from charts_py.charts.connectable import Connectable
from charts_py.contract import names
from charts_py.contract.access import flows, ports
from charts_py.resources.network.clients import Server, server_of


class Api(Connectable):
    """The regional REST API, with its Service, autoscalers and disruption budget."""

    LAYER, NAME = "core", "api"
    PRIMARY_KIND = "Deployment"

    @property
    def deployment(self) -> cdk8s.ApiObject:
        """The Deployment. A federated region has none: see `FederatedApi`."""
        return self.object("Deployment", names.API)

    @property
    def rollout(self) -> cdk8s.ApiObject:
        """The Argo Rollout, if `api.strategy` is `canary` or `blueGreen`."""
        return self.object("Rollout")

    @property
    def service(self) -> cdk8s.ApiObject:
        """The Service that clients connect to."""
        return self.object("Service", names.API)

    @property
    def autoscaler(self) -> cdk8s.ApiObject:
        """The HorizontalPodAutoscaler."""
        return self.object("HorizontalPodAutoscaler")

    @property
    def disruption_budget(self) -> cdk8s.ApiObject:
        """The PodDisruptionBudget."""
        return self.object("PodDisruptionBudget")

    @property
    def service_account(self) -> cdk8s.ApiObject:
        """The ServiceAccount of the pods."""
        return self.object("ServiceAccount")

    @property
    def service_name(self) -> str:
        """The DNS name of the Service, without the cluster domain."""
        return f"{names.API}.{names.NAMESPACE}.svc"

    @property
    def url(self) -> str:
        """The URL of the API inside the cluster."""
        return f"http://{self.service_name}:{ports.API_SERVICE_PORT}"

    def _server(self) -> Server:
        return server_of(self.region, [flows.API], ports.API_HTTP)

    def _missing_reason(self, kind: str) -> str:
        if self.region.federation is not None and kind in ("Deployment", "HorizontalPodAutoscaler"):
            return (
                f"{self.region.path} is federated, so Karmada provides the API. Use app.federation.api in "
                "the first region of the federation, and check `region.federation is None` here"
            )
        return super()._missing_reason(kind)


class FederatedApi(BuiltIn):
    """The API of a Karmada federation. It has objects only in the first region of the federation."""

    LAYER, NAME = names.FEDERATION, "api"
    PRIMARY_KIND = "Deployment"

    @property
    def deployment(self) -> cdk8s.ApiObject:
        """The Deployment that Karmada propagates to the regions."""
        return self.object("Deployment")

    @property
    def autoscaler(self) -> cdk8s.ApiObject:
        """The FederatedHPA."""
        return self.object("FederatedHPA")

    @property
    def propagation_policy(self) -> cdk8s.ApiObject:
        """The PropagationPolicy that divides the replicas among the regions."""
        return self.object("PropagationPolicy")


class Consensus(Connectable):
    """The etcd cluster of a region, with its Services, disruption budget and admission policies."""

    LAYER, NAME = "core", "consensus"
    PRIMARY_KIND = "StatefulSet"

    @property
    def stateful_set(self) -> cdk8s.ApiObject:
        """The StatefulSet. The operator manages its `spec.replicas`."""
        return self.object("StatefulSet")

    @property
    def service(self) -> cdk8s.ApiObject:
        """The Service that clients connect to."""
        return self.object("Service", names.CONSENSUS_CLIENT)

    @property
    def headless_service(self) -> cdk8s.ApiObject:
        """The headless Service that gives each member a DNS name."""
        return self.object("Service", names.CONSENSUS_HEADLESS)

    @property
    def disruption_budget(self) -> cdk8s.ApiObject:
        """The PodDisruptionBudget that protects the quorum."""
        return self.object("PodDisruptionBudget")

    @property
    def service_account(self) -> cdk8s.ApiObject:
        """The ServiceAccount of the pods."""
        return self.object("ServiceAccount")

    @property
    def service_name(self) -> str:
        """The DNS name of the client Service, without the cluster domain."""
        return f"{names.CONSENSUS_CLIENT}.{names.NAMESPACE}.svc"

    @property
    def endpoint(self) -> str:
        """The URL for etcd clients. It requires the client certificate of a member."""
        return f"https://{self.service_name}:{ports.ETCD_CLIENT.number}"

    @property
    def address(self) -> str:
        """The `host:port` of the key-value API, which `allow_from` opens."""
        return f"{self.service_name}:{ports.CONSENSUS_HTTP.number}"

    @property
    def health_url(self) -> str:
        """The URL that reports whether the cluster has a quorum. It needs no client certificate."""
        return f"http://{self.address}/health"

    def _server(self) -> Server:
        return server_of(self.region, [flows.CONSENSUS], ports.CONSENSUS_HTTP)


class Dwcp(Connectable):
    """The DWCP (Distributed WAN Communication Protocol) node agents, their gateway and the replica store."""

    LAYER, NAME = "dwcp", "dwcp"
    PRIMARY_KIND = "DaemonSet"

    @property
    def daemon_set(self) -> cdk8s.ApiObject:
        """The DaemonSet of the node agents."""
        return self.object("DaemonSet")

    @property
    def store(self) -> cdk8s.ApiObject:
        """The StatefulSet of the replica store."""
        return self.object("StatefulSet")

    @property
    def config_map(self) -> cdk8s.ApiObject:
        """The ConfigMap with the configuration of the agents."""
        return self.object("ConfigMap", names.DWCP_CONFIG)

    @property
    def gateway_service(self) -> cdk8s.ApiObject:
        """The Service that accepts DWCP connections."""
        return self.object("Service", names.DWCP_GATEWAY)

    @property
    def gateway(self) -> str:
        """The `host:port` of the gateway inside the cluster."""
        return f"{names.DWCP_GATEWAY}.{names.NAMESPACE}.svc:{ports.DWCP_TRANSPORT.number}"

    def _server(self) -> Server:
        return server_of(self.region, [flows.DWCP], ports.DWCP_TRANSPORT)


class Operator(BuiltIn):
    """The NovaCron operator, its CRDs, and the custom resources that describe the region."""

    LAYER, NAME = "core", "operator"
    PRIMARY_KIND = "Deployment"

    @property
    def deployment(self) -> cdk8s.ApiObject:
        """The Deployment."""
        return self.object("Deployment")

    @property
    def service_account(self) -> cdk8s.ApiObject:
        """The ServiceAccount of the pods."""
        return self.object("ServiceAccount")

    @property
    def crds(self) -> list[cdk8s.ApiObject]:
        """The CustomResourceDefinitions."""
        return self.objects("CustomResourceDefinition")


class Drill(BuiltIn):
    """The scheduled restore test of the newest backup. Enabled by `drill`."""

    LAYER, NAME = "core", "drill"
    PRIMARY_KIND = "CronJob"

    @property
    def cron_job(self) -> cdk8s.ApiObject:
        """The CronJob that starts the test."""
        return self.object("CronJob")


class Vms(BuiltIn):
    """Replication of KubeVirt VMs to another region. Enabled by `vms`."""

    LAYER, NAME = "core", "vms"

    @property
    def pod_templates(self) -> list[cdk8s.ApiObject]:
        """The templates of the pods that send recovery points."""
        return self.objects("PodTemplate")
