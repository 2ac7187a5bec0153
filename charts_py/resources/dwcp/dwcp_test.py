from dataclasses import replace
from typing import Any

from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Acp, Amst, Dwcp, Networking, Peer
from charts_py.contract.settings.platform import Network
from charts_py.resources.dwcp import dwcp
from tests.lab import lab

LAB = lab()
PEER = Peer(region="lab-2", endpoint="dwcp.lab-2.example:8888", cidrs=("192.0.2.0/24",))
HOST_NETWORK = replace(LAB, dwcp=Dwcp(networking=Networking(host_network=True)))


def objects_by_name(region: Region = LAB) -> dict[tuple[str, str], Manifest]:
    return {(each["kind"], each["metadata"]["name"]): each for each in dwcp.manifests(region)}


def template(region: Region = LAB) -> dict[str, Any]:
    return objects_by_name(region)["DaemonSet", "novacron-dwcp-network"]["spec"]["template"]


def gateway(region: Region) -> Manifest:
    return objects_by_name(region)["Service", "novacron-dwcp-gateway"]


def test_configuration_change_does_not_restart_agents():
    changed = replace(LAB, peers=(PEER,), dwcp=Dwcp(amst=Amst(min_streams=2)))
    assert (
        objects_by_name()["ConfigMap", "novacron-dwcp-config"]
        != objects_by_name(changed)["ConfigMap", "novacron-dwcp-config"]
    )
    assert template() == template(changed)


def test_agents_avoid_windows_and_fargate():
    pod = template(replace(LAB, provider="aws"))["spec"]
    assert pod["nodeSelector"] == {"kubernetes.io/os": "linux"}
    assert "'operator': 'NotIn', 'values': ['fargate']" in str(pod["affinity"])


def test_voter_count_does_not_change_agent_manifests():
    assert dwcp.manifests(LAB) == dwcp.manifests(replace(LAB, dwcp=Dwcp(acp=Acp(nodes=7))))


def test_gateway_routes_all_connections_of_a_sender_to_one_agent():
    network = Network(dwcp_endpoint="dwcp.lab.example:8888")
    assert gateway(LAB)["spec"]["sessionAffinity"] == "ClientIP"
    assert gateway(replace(LAB, network=network))["spec"]["sessionAffinity"] == "ClientIP"
    on_aws = gateway(replace(LAB, provider="aws", network=network))
    assert "sessionAffinity" not in on_aws["spec"]
    assert any("type=source_ip" in value for value in on_aws["metadata"]["annotations"].values())


def test_tcp_buffer_sysctls_are_set_except_in_host_network_mode():
    assert template()["spec"]["securityContext"]["sysctls"]
    assert "sysctls" not in template(HOST_NETWORK)["spec"]["securityContext"]


def test_load_balancer_admits_only_its_senders_and_nobody_without_any():
    def source_ranges(**settings):
        region = lab(network=Network(dwcp_endpoint="dwcp.lab.example:8888"), **settings)
        return gateway(region)["spec"].get("loadBalancerSourceRanges")

    assert source_ranges() == ["192.0.2.0/32"]
    assert source_ranges(peers=(PEER,)) == ["192.0.2.0/24"]
    assert source_ranges(peers=(replace(PEER, cidrs=()),)) is None
    assert source_ranges(patches={"Service/novacron-dwcp-gateway": {"spec": {"type": "NodePort"}}}) is None
