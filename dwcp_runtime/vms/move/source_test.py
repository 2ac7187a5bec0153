"""How the machine is here, by libvirt's words."""

import pytest

from dwcp_runtime.vms.move.decision import Here
from dwcp_runtime.vms.move.source import exclusive_disks, state_of

WROTE, WROTE_NOT = "  block.0.rd.reqs=9\n  block.0.wr.reqs=1\n", "  block.0.rd.reqs=9\n  block.0.wr.reqs=0\n"


@pytest.mark.parametrize(
    ("state", "info", "blocks", "expected"),
    [
        ("running", "", WROTE_NOT, Here.RUNS),
        ("paused", "", WROTE_NOT, Here.SHOWN),
        ("paused", "", WROTE, Here.HELD),
        ("pmsuspended", "", WROTE, Here.HELD),
        ("shut off", "Managed save:   no\n", "", Here.OFF),
        ("shut off", "Managed save:   yes\n", "", Here.SAVED),
    ],
)
def test_a_paused_machine_is_off_only_if_it_has_written_nothing(state, info, blocks, expected):
    assert state_of(state, info, blocks) is expected


def test_cleanup_advice_omits_disks_that_other_vms_may_use():
    definition = """<domain><devices>
    <disk device='disk'><source file='/own'/><backingStore><source file='/base'/></backingStore></disk>
    <disk device='disk'><source file='/cluster'/><shareable/></disk>
    <disk device='disk'><source file='/tools'/><readonly/></disk>
    <disk device='cdrom'><source file='/install.iso'/></disk>
    </devices></domain>"""
    assert exclusive_disks(definition) == ["/own"]
