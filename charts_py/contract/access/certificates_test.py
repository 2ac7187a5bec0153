from dataclasses import replace

from charts_py.contract import names
from charts_py.contract.access import certificates
from charts_py.contract.settings.platform import Network
from tests.lab import lab

LAB = lab()


def test_ip_address_of_dwcp_endpoint_is_not_added_as_dns_name():
    region = replace(LAB, network=Network(dwcp_endpoint="192.0.2.7:8888"))
    assert "192.0.2.7" not in certificates.workload_certificate(region, names.DWCP).dns_names
