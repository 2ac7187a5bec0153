import pytest

from dwcp_runtime.transport.receive.fragmentation import is_too_fragmented


@pytest.mark.parametrize(("gibibytes", "limit"), [(2, 64), (16, 8), (500, 2)])
def test_blocks_of_larger_files_are_rewritten_at_fewer_extents(gibibytes, limit):
    sizes = {"block_bytes": 1 << 20, "file_bytes": gibibytes << 30}
    assert not is_too_fragmented(limit - 1, **sizes)
    assert is_too_fragmented(limit, **sizes)
