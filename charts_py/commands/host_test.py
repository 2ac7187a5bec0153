import pytest

from charts_py.commands.host import region_for_host
from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.dwcp import Host
from charts_py.contract.settings.workloads import Store
from tests.lab import lab

HOST = "kvm-1.example"


def region(name, *hosts):
    return lab(name=name, store=Store(hosts=tuple(Host(name=host) for host in hosts)))


def test_region_that_lists_the_host_is_selected():
    regions = [region("lab-1"), region("lab-2", "kvm-2.example", HOST)]
    assert region_for_host(regions, HOST, None, None).name == "lab-2"


@pytest.mark.parametrize(
    ("regions", "selectors", "message"),
    [
        ([region("lab-1", HOST), region("lab-2", HOST)], (None, None), "select one with --region"),
        ([region("lab-1"), region("lab-2", HOST)], ("lab-1", None), "Add it to fleet/lab.yaml"),
        ([region("lab-1"), region("lab-2")], (None, None), "- name: REGION"),
        ([region("lab-1", HOST)], (None, "production"), "available regions: lab/lab-1"),
    ],
    ids=["two", "elsewhere", "nowhere", "unknown"],
)
def test_ambiguous_or_unlisted_host_error_names_the_option_or_setting_to_add(regions, selectors, message):
    with pytest.raises(UserError, match=message):
        region_for_host(regions, HOST, *selectors)
