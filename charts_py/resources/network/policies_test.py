from dataclasses import replace
from ipaddress import ip_address, ip_network
from typing import Any

import pytest

from charts_py.contract.access.flows import FLOWS, Workload
from charts_py.contract.region import Region
from charts_py.contract.settings.additions import PodAdditions, Pods
from charts_py.contract.settings.databases import Postgresql, Redis
from charts_py.contract.settings.dwcp import Dwcp, Host, Networking, Peer
from charts_py.contract.settings.platform import Backup, Bucket, Monitoring, ServiceMesh, Traces
from charts_py.resources.network import policies as network_policies
from tests.lab import lab

LAB = lab()
FULL = replace(
    LAB,
    service_mesh=ServiceMesh(enabled=True),
    monitoring=Monitoring(prometheus=True),
    backup=Backup(enabled=True, bucket=Bucket(name="backups", region="lab-1")),
    postgresql=Postgresql(),
    redis=Redis(),
    peers=(Peer(region="lab-2", endpoint="dwcp.lab-2.example:443", cidrs=("192.0.2.0/24",)),),
)


def policy(name: str, region: Region = FULL) -> dict[str, Any]:
    (manifest,) = [m for m in network_policies.manifests(region) if m["metadata"]["name"] == name]
    return manifest["spec"]


def pod_ports(rules: list[dict[str, Any]], direction: str) -> set[tuple[str, int]]:
    return {
        (next(iter(peer["podSelector"]["matchLabels"].values())), port["port"])
        for rule in rules
        for peer in rule[direction]
        if "matchLabels" in peer.get("podSelector", ())
        for port in rule["ports"]
    }


def api_egress_cidrs(region: Region, port: int) -> set[str]:
    """Return the CIDRs that the API's pods may connect to on `port`."""
    return {
        peer["ipBlock"]["cidr"]
        for rule in policy("novacron-api", region)["egress"]
        for peer in rule["to"]
        if "ipBlock" in peer and port in {each["port"] for each in rule["ports"]}
    }


def test_both_namespaces_deny_ingress_and_egress_by_default():
    denied = [m for m in network_policies.manifests(LAB) if m["metadata"]["name"] == "default-deny"]
    assert [m["metadata"]["namespace"] for m in denied] == ["novacron", "novacron-system"]
    for manifest in denied:
        assert manifest["spec"] == {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}


def test_only_declared_flows_between_workloads_are_allowed_at_both_ends():
    expected = {
        (flow.source.app, flow.target.app, port.number)
        for flow in FLOWS
        if isinstance(flow.source, Workload) and isinstance(flow.target, Workload)
        for port in flow.ports
    }
    apps = {app for source, target, _ in expected for app in (source, target)}
    ingress = {
        (o, a, p) for a in apps for o, p in pod_ports(policy(a).get("ingress", []), "from") if o in apps
    }
    egress = {(a, o, p) for a in apps for o, p in pod_ports(policy(a).get("egress", []), "to") if o in apps}
    assert ingress == egress == expected


def test_pod_selector_is_always_combined_with_a_namespace_selector():
    for manifest in network_policies.manifests(FULL):
        for rule in manifest["spec"].get("ingress", []) + manifest["spec"].get("egress", []):
            for peer in rule.get("from", []) + rule.get("to", []):
                if "podSelector" in peer:
                    assert "kubernetes.io/metadata.name" in peer["namespaceSelector"]["matchLabels"]


@pytest.mark.parametrize(
    "resolver",
    ["169.254.20.10", "169.254.169.254", "10.96.0.10", "172.20.0.10", "34.118.224.10", "fd00:10:96::a"],
)
def test_dns_egress_allows_node_local_cache_and_service_addresses(resolver):
    address = ip_address(resolver)
    assert any(address in ip_network(cidr) for cidr in api_egress_cidrs(FULL, 53))
    assert api_egress_cidrs(FULL, 443) == set()


def test_api_ingress_is_limited_to_the_gateway_only_with_a_mesh():
    assert ("ingressgateway", 8080) in pod_ports(policy("novacron-api")["ingress"], "from")
    assert {"namespaceSelector": {}} not in policy("novacron-api")["ingress"][0]["from"]
    assert policy("novacron-api", LAB)["ingress"] == [
        {"from": [{"namespaceSelector": {}}], "ports": [{"protocol": "TCP", "port": 8080}]}
    ]


def test_agents_without_peers_allow_no_external_networks_except_dns():
    spec = policy("novacron-dwcp-network", LAB)
    assert [peer for rule in spec["ingress"] for peer in rule["from"] if "ipBlock" in peer] == []
    non_dns = [rule for rule in spec["egress"] if {port["port"] for port in rule["ports"]} != {53}]
    assert [peer for rule in non_dns for peer in rule["to"] if "ipBlock" in peer] == []


def test_api_reaches_host_network_agents_by_ip_block():
    region = replace(LAB, dwcp=Dwcp(networking=Networking(host_network=True)))
    rules = policy("novacron-api", region)["egress"]
    assert any({"ipBlock": {"cidr": "0.0.0.0/0"}} in rule["to"] for rule in rules)


def test_store_allows_host_network_agents_by_ip_block():
    region = replace(LAB, dwcp=Dwcp(networking=Networking(host_network=True)))
    anywhere = [{"ipBlock": {"cidr": "0.0.0.0/0"}}, {"ipBlock": {"cidr": "::/0"}}]
    rules = policy("novacron-dwcp-store", region)["ingress"]
    assert {"from": anywhere, "ports": [{"protocol": "TCP", "port": 8888}]} in rules


PROXIED = replace(LAB, pods=Pods(env={"HTTPS_PROXY": "http://proxy.example:3128"}))
ARCHIVED = replace(
    PROXIED,
    backup=Backup(enabled=True, bucket=Bucket(name="backups", region="lab-1")),
    postgresql=Postgresql(),
)


def egress_peers(region: Region, port: int) -> dict[str, list[Any]]:
    """Return the peers that each workload may connect to on `port`, by policy name."""
    return {
        manifest["metadata"]["name"]: rule["to"]
        for manifest in network_policies.manifests(region)
        for rule in manifest["spec"].get("egress", [])
        if port in {entry["port"] for entry in rule["ports"]}
    }


def test_proxy_egress_is_allowed_only_for_workloads_that_call_external_servers():
    assert egress_peers(PROXIED, 3128) == {}
    assert set(egress_peers(ARCHIVED, 3128)) == {"novacron-postgresql"}
    traced = replace(PROXIED, traces=Traces(endpoint="https://traces.example"))
    assert set(egress_peers(traced, 3128)) == {
        "novacron-api",
        "novacron-consensus",
        "novacron-dwcp-network",
        "novacron-dwcp-store",
    }
    assert egress_peers(replace(traced, traces=Traces()), 3128) == {}


def test_workload_specific_proxy_is_allowed_only_for_that_workload():
    pods = Pods(api=PodAdditions(env={"https_proxy": "192.0.2.7:3129"}))
    region = replace(LAB, pods=pods, traces=Traces(endpoint="https://traces.example"))
    assert egress_peers(region, 3129) == {"novacron-api": [{"ipBlock": {"cidr": "192.0.2.7/32"}}]}


def test_in_cluster_proxy_is_allowed_by_namespace_selector():
    env = {"HTTPS_PROXY": "http://proxy.infra.svc:3128"}
    peers = egress_peers(replace(ARCHIVED, pods=Pods(env=env)), 3128)
    assert {"namespaceSelector": {}} in peers["novacron-postgresql"]


@pytest.mark.parametrize("value", ["", "http://", "http://proxy:port", "$(PROXY)"])
def test_invalid_proxy_url_adds_no_policy(value: str):
    region = replace(ARCHIVED, pods=Pods(env={"HTTPS_PROXY": value}))
    assert len(network_policies.manifests(region)) == len(network_policies.manifests(ARCHIVED))


@pytest.mark.parametrize(("cidrs", "allowed"), [(("192.0.2.0/24",), {"192.0.2.0/24"}), ((), {"0.0.0.0/0"})])
def test_hosts_reach_the_gateway_of_a_region_without_peers(cidrs, allowed):
    def external_sources(region):
        rules = policy("novacron-dwcp-network", region)["ingress"]
        return {peer["ipBlock"]["cidr"] for rule in rules for peer in rule["from"] if "ipBlock" in peer}

    with_host = replace(LAB, store=replace(LAB.store, hosts=(Host(name="kvm-1", cidrs=cidrs),)))
    assert (LAB.peers, external_sources(LAB)) == ((), set())
    assert external_sources(with_host) - {"::/0"} == allowed
