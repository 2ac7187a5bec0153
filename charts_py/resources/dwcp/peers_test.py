from dataclasses import replace

from charts_py.contract.settings.dwcp import Peer
from charts_py.resources.dwcp import peers
from tests.lab import lab

LAB = lab()
NAMED = Peer(region="lab-2", endpoint="dwcp.lab-2.example:443", cidrs=("192.0.2.0/24",))
BARE = Peer(region="lab-3", endpoint="198.51.100.7:8888")


def test_sender_cidrs_distinguish_nobody_from_any_address():
    assert peers.sender_cidrs(LAB) == []
    assert peers.sender_cidrs(replace(LAB, peers=(NAMED,))) == ["192.0.2.0/24"]
    assert peers.sender_cidrs(replace(LAB, peers=(NAMED, BARE))) is None


def test_gateway_cidrs_are_narrow_for_an_ip_address_and_open_for_a_dns_name():
    assert peers.gateway_cidrs(BARE) == ("198.51.100.7/32",)
    assert peers.gateway_cidrs(NAMED) == peers.ANYWHERE
    assert (peers.gateway_port(NAMED), peers.gateway_port(BARE)) == (443, 8888)
