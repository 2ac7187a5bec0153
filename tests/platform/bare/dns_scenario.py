"""Follow the DNS guide with external-dns in two clusters that share one in-memory zone."""

from __future__ import annotations

import json
import urllib.request
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId
from tests import worker
from tests.harness import apply
from tests.harness.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.harness.kubectl import Object, as_list, run
from tests.harness.processes import Supervisor
from tests.harness.report import Report, check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import responds_ok
from tests.platform import guides
from tests.platform.bare import upstream
from tests.platform.bare.fleet import ENVIRONMENT, Fleet, merged

_GUIDE: Final = "dns"
_ZONE: Final = "novacron.example"
_US, _EU = "us-east-1", "eu-west-1"
_HEALTH_CHECKS: Final = {
    _US: "0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01",
    _EU: "0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c02",
}
_KINDS: Final = ("Namespace", "Service", "Gateway", "DNSEndpoint")

_Records = dict[tuple[str, str], list[str]]
"""The targets of each record, by its name and set identifier."""


@dataclass(kw_only=True)
class _Regions:
    """Two clusters and their zone.

    `us-east-1` runs external-dns with the options that the guide gives for a manual installation, and
    `eu-west-1` with those of the add-on's chart.
    """

    fleet: Fleet
    clusters: Mapping[str, ControlPlane]
    zone_url: str
    _applied: dict[str, dict[ObjectId, Object]] = field(default_factory=dict)

    def deploy(self, *regions: Object, lost: Sequence[str] = ()) -> None:
        """Apply and prune the objects that external-dns reads, and let it update the zone."""
        shared = {"defaults": {"addOns": {}}, "argocd": {"lostRegions": list(lost)}}
        self.fleet.synth(guides.settings(_GUIDE, "provider: route53"), shared, {"regions": list(regions)})
        for region in regions:
            cluster = self.clusters[region.get("cluster", region["name"])]
            application = self.fleet.add_on(region["name"], "external-dns")
            arguments = upstream.install_chart(cluster, "external-dns", application)
            if cluster.name == f"dns-{_US}":
                arguments = [*guides.snippet(_GUIDE, "text", "--policy=sync").split(), "--provider=aws"]
                arguments.append(f"--kubeconfig={cluster.kubeconfig}")
            self._apply(cluster, self.fleet.objects(region["name"], _KINDS))
            run([BINARIES / "external-dns", *arguments, f"--webhook-provider-url={self.zone_url}"])

    def _apply(self, cluster: ControlPlane, objects: list[Object]) -> None:
        current = {ObjectId.of(manifest): manifest for manifest in objects}
        previous = self._applied.get(cluster.name, {})
        self._applied[cluster.name] = current
        cluster.kubectl.apply(objects)
        removed = [previous[identity] for identity in previous.keys() - current.keys()]
        if removed:
            cluster.kubectl("delete", "--wait=false", "-f", "-", stdin=as_list(removed))
        _assign_load_balancers(cluster)

    def endpoints(self) -> list[Object]:
        with urllib.request.urlopen(f"{self.zone_url}/records", timeout=30) as response:
            endpoints: list[Object] = json.load(response)
        return endpoints

    def check_zone(self, expected: _Records) -> None:
        """Check that the zone has exactly these records, and one ownership record for each."""
        endpoints = self.endpoints()
        records = {}
        for endpoint in endpoints:
            if endpoint["recordType"] != "TXT":
                records[endpoint["dnsName"], endpoint.get("setIdentifier", "")] = endpoint["targets"]
        check_equal("the records", dict(sorted(expected.items())), dict(sorted(records.items())))
        check_equal("the number of ownership records", len(records), len(endpoints) - len(records))


def run_dns(supervisor: Supervisor, report: Report) -> None:
    report.simulated["DNS zone"] = "external-dns's in-memory provider; load balancers get made-up names"
    regions = report.step_with_result("dns: two clusters and a zone are up", partial(_start, supervisor))
    if regions is None:
        return
    previous = None
    for description, check in {
        "each region publishes its own names and its share of the shared name": _check_creation,
        "a change of the routing policy updates the shared records": _check_routing,
        "a restore withdraws the region's names, and in a new cluster also those of teams": _check_restore,
        "a renamed region keeps its records, and leaves none under its old name": _check_rename,
        "names that are removed from the fleet file leave the zone": _check_removal,
    }.items():
        report.step(f"dns: {description}", partial(check, regions), needs=previous)
        previous = f"dns: {description}"


def _start(supervisor: Supervisor) -> _Regions:
    etcd = start_etcd(supervisor)
    clusters = {}
    for region in (_US, _EU):
        cluster = clusters[region] = start_control_plane(supervisor, etcd, f"dns-{region}", controllers=False)
        apply.apply_crds(cluster.kubectl, upstream.crds("networking.istio.io", ["Gateway"]))
        cluster.kubectl.apply(_ingress_gateway())
    url = f"http://127.0.0.1:{worker.port()}"
    options = ["--source=empty", "--provider=inmemory", f"--inmemory-zone={_ZONE}", "--webhook-server"]
    zone = supervisor.start(
        "dns-zone", [BINARIES / "external-dns", *options, f"--webhook-provider-url={url}"]
    )
    supervisor.wait_ready(zone, lambda: responds_ok(f"{url}/records"))
    return _Regions(fleet=Fleet(root=supervisor.directory / "dns-fleet"), clusters=clusters, zone_url=url)


def _ingress_gateway() -> list[Object]:
    """Return the Service of Istio's gateway chart."""
    selector = {"app": "istio-ingressgateway", "istio": "ingressgateway"}
    metadata = {"name": "istio-ingressgateway", "namespace": "istio-system"}
    spec = {"type": "LoadBalancer", "selector": selector, "ports": [{"port": 443}]}
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "istio-system"}},
        {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec},
    ]


def _assign_load_balancers(cluster: ControlPlane) -> None:
    for service in cluster.request("/api/v1/services?fieldSelector=spec.type=LoadBalancer")["items"]:
        namespace, name = service["metadata"]["namespace"], service["metadata"]["name"]
        status = {"loadBalancer": {"ingress": [{"hostname": f"{name}.{cluster.name}.cloud.example"}]}}
        cluster.request(f"/api/v1/namespaces/{namespace}/services/{name}/status", {"status": status})


def _region(name: str, **shared: object) -> Object:
    """Return the guide's region with its shared name, under this name."""
    (own_names,) = guides.settings(_GUIDE, "provider: route53")["regions"]
    (shared_name,) = guides.settings(_GUIDE, "healthCheck:")["regions"]
    region = merged(
        own_names, shared_name, {"dns": {"shared": {"healthCheck": _HEALTH_CHECKS[name], **shared}}}
    )
    renamed: Object = json.loads(json.dumps(region).replace(_US, name))
    return renamed


def _records(cluster: str, region: str = "") -> _Records:
    return {
        (f"api.{cluster}.{_ZONE}", ""): [f"istio-ingressgateway.dns-{cluster}.cloud.example"],
        (f"dwcp.{cluster}.{_ZONE}", ""): [f"{names.DWCP_GATEWAY}.dns-{cluster}.cloud.example"],
        (f"api.{_ZONE}", f"{ENVIRONMENT}/{region or cluster}"): [f"api.{cluster}.{_ZONE}"],
    }


def _routing(regions: _Regions) -> dict[str, dict[str, str]]:
    """Return the routing properties of the shared name's records, by region."""
    routing = {}
    for endpoint in regions.endpoints():
        if endpoint["dnsName"] == f"api.{_ZONE}":
            region = endpoint["setIdentifier"].removeprefix(f"{ENVIRONMENT}/")
            routing[region] = {entry["name"]: entry["value"] for entry in endpoint["providerSpecific"]}
            check_equal(
                f"the health check of {region}",
                _HEALTH_CHECKS[region],
                routing[region].pop("aws/health-check-id"),
            )
    return routing


def _check_creation(regions: _Regions) -> None:
    regions.deploy(_region(_US), _region(_EU))
    regions.check_zone(_records(_US) | _records(_EU))
    check_equal("the routing", {_US: {"aws/region": _US}, _EU: {"aws/region": _EU}}, _routing(regions))


def _check_routing(regions: _Regions) -> None:
    regions.deploy(_region(_US, by="weight", weight=100), _region(_EU, by="weight", weight=20))
    regions.check_zone(_records(_US) | _records(_EU))
    check_equal("the routing", {_US: {"aws/weight": "100"}, _EU: {"aws/weight": "20"}}, _routing(regions))


def _check_restore(regions: _Regions) -> None:
    kubectl, host = regions.clusters[_EU].kubectl, f"shop.{_ZONE}"
    kubectl("create", "service", "loadbalancer", "shop", "--tcp=443")
    kubectl("annotate", "service/shop", f"external-dns.alpha.kubernetes.io/hostname={host}")
    team_record = {(host, ""): [f"shop.dns-{_EU}.cloud.example"]}
    # The shared name's health check fails as soon as the region's own name is gone.
    shared_record = {(f"api.{_ZONE}", f"{ENVIRONMENT}/{_EU}"): [f"api.{_EU}.{_ZONE}"]}
    recovering = merged(_region(_EU), {"backup": {"recovering": True}})

    regions.deploy(_region(_US), recovering)
    regions.check_zone(_records(_US) | shared_record | team_record)
    regions.deploy(_region(_US), recovering, lost=[_EU])
    regions.check_zone(_records(_US))
    regions.deploy(_region(_US), _region(_EU))
    regions.check_zone(_records(_US) | _records(_EU) | team_record)
    kubectl("delete", "service/shop")


def _renamed_region() -> Object:
    (renamed,) = guides.settings(_GUIDE, "txtOwnerId:")["regions"]
    return merged(_region(_EU), renamed)


def _check_rename(regions: _Regions) -> None:
    renamed = _renamed_region()
    regions.deploy(_region(_US), renamed)
    regions.check_zone(_records(_US) | _records(_EU, renamed["name"]))


def _check_removal(regions: _Regions) -> None:
    without_names = {key: _renamed_region()[key] for key in ("name", "cluster", "addOns")}
    regions.deploy(_region(_US), without_names)
    regions.check_zone(_records(_US))
