from charts_py.contract.access import ports
from dwcp_runtime.operator.pod_client import pod_address


def test_pod_address_uses_the_ip_for_the_url_and_the_dns_name_for_the_host_header():
    pod = {"metadata": {"name": "a-0"}, "status": {"podIP": "fd00::7"}}
    assert pod_address(pod, "a", ports.DWCP_ADMIN) == ("[fd00::7]:9101", "a-0.a.novacron.svc:9101")
