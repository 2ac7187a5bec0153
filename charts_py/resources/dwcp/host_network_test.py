from dataclasses import replace

from charts_py.contract.settings.dwcp import Dwcp, Networking
from charts_py.resources.dwcp import host_network
from tests.lab import lab

HOST_NETWORK = lab(dwcp=Dwcp(networking=Networking(host_network=True)))


def test_host_network_has_no_effect_when_dwcp_is_disabled():
    without = replace(HOST_NETWORK, dwcp=replace(HOST_NETWORK.dwcp, enabled=False))
    assert host_network.enforced_level(without) == "restricted"


def test_admission_policy_replaces_pod_security_in_host_network_mode():
    policy, binding = host_network.manifests(HOST_NETWORK)
    assert binding["spec"]["validationActions"] == ["Deny"]
    messages = {validation["message"] for validation in policy["spec"]["validations"]}
    assert "only the DWCP agents may use the host network" in messages
    assert "containers must drop ALL capabilities and add none but NET_BIND_SERVICE" in messages
