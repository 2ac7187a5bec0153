import gc
import weakref

import pytest

from dwcp_runtime.transport.receive.block_map import BlockMap
from dwcp_runtime.transport.send.file_state import FileState


@pytest.mark.parametrize("state_type", [FileState, BlockMap])
def test_state_of_a_finished_large_transfer_is_freed_when_the_next_one_begins(state_type):
    gc.disable()
    try:
        finished = state_type(size=2 << 40, block_size=1 << 20)
        finished.cycle = finished
        reference = weakref.ref(finished)
        del finished
        state_type(size=2 << 40, block_size=1 << 20)
        assert reference() is None
    finally:
        gc.enable()
