from charts_py.contract.access import flows, ports
from charts_py.contract.access.flows import Workload


def test_flows_to_workloads_use_only_ports_that_the_target_listens_on():
    for flow in flows.FLOWS:
        if isinstance(flow.target, Workload):
            listening = {*ports.CONTAINER_PORTS[flow.target.app], ports.SIDECAR_METRICS}
            assert set(flow.ports) <= listening, flow


def test_every_metrics_port_is_reachable_by_prometheus():
    scraped = {flow.target.app for flow in flows.FLOWS if flow.source == "prometheus"}

    assert scraped == set(ports.METRICS_PORTS)


def test_http_flows_between_workloads_list_their_allowed_requests():
    """The mesh rejects unlisted requests, but it allows every request if the list is empty."""
    for flow in flows.FLOWS:
        if isinstance(flow.source, Workload) and isinstance(flow.target, Workload):
            http_ports = {port for port in flow.ports if port.app_protocol == "http"}
            assert bool(http_ports) == bool(flow.requests), flow


def test_only_agents_connect_to_peer_regions_and_only_node_agents_accept_from_them():
    outward = {flow.source for flow in flows.FLOWS if flow.target == "peer-regions"}

    assert outward == {flows.DWCP, flows.STORE}
    assert {flow.target for flow in flows.FLOWS if flow.source == "peer-regions"} == {flows.DWCP}
