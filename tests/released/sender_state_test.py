"""A host's replication state file in format 2 is still readable."""

from pathlib import Path

from dwcp_runtime.encoding.block_digest import digest, zero_digest
from dwcp_runtime.vms.protect.disk_source import DigestCache


def test_state_file_in_format_2_is_readable_and_rewritten_without_its_holes(tmp_path):
    state = DigestCache.read(Path(__file__).with_name("sender-state-2.state"))
    digests = state.known["vda"].digests
    assert digests.get(300) == digest(b"data")
    assert digests.runs_with(zero_digest(1 << 20)) == [(0, 300), (301, (2 << 20) - 301)]
    state.write(tmp_path / "state")
    assert (tmp_path / "state").stat().st_size < 8192
