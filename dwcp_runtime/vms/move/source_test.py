"""Tests for parsing the source VM's state and disks from libvirt's output."""

import pytest

from dwcp_runtime.vms.move.decision import SourceState
from dwcp_runtime.vms.move.source import exclusive_disks, parse_state

WITH_WRITES, WITHOUT_WRITES = (
    "  block.0.rd.reqs=9\n  block.0.wr.reqs=1\n",
    "  block.0.rd.reqs=9\n  block.0.wr.reqs=0\n",
)


@pytest.mark.parametrize(
    ("state", "info", "blocks", "expected"),
    [
        ("running", "", WITHOUT_WRITES, SourceState.RUNNING),
        ("paused", "", WITHOUT_WRITES, SourceState.STARTED_PAUSED),
        ("paused", "", WITH_WRITES, SourceState.SUSPENDED),
        ("pmsuspended", "", WITH_WRITES, SourceState.SUSPENDED),
        ("shut off", "Managed save:   no\n", "", SourceState.OFF),
        ("shut off", "Managed save:   yes\n", "", SourceState.SAVED),
    ],
)
def test_paused_vm_counts_as_started_paused_only_if_it_has_not_written(state, info, blocks, expected):
    assert parse_state(state, info, blocks) is expected


def test_cleanup_advice_omits_disks_that_other_vms_may_use():
    definition = """<domain><devices>
    <disk device='disk'><source file='/own'/><backingStore><source file='/base'/></backingStore></disk>
    <disk device='disk'><source file='/cluster'/><shareable/></disk>
    <disk device='disk'><source file='/tools'/><readonly/></disk>
    <disk device='cdrom'><source file='/install.iso'/></disk>
    </devices></domain>"""
    assert exclusive_disks(definition) == ["/own"]
