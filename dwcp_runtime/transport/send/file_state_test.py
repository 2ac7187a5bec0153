from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.wire.limits import MIN_BLOCK


def test_confirm_counts_bytes_once_and_the_last_block_by_its_length():
    file = FileState(size=3 * MIN_BLOCK + 5, block_size=MIN_BLOCK)
    assert file.confirm((1, 1)) == MIN_BLOCK
    assert file.confirm((0, 3)) == 2 * MIN_BLOCK
    assert file.confirm((2, 2)) == 5
    assert file.confirm((0, 4)) == 0
    assert file.durable == file.size


def test_blocks_lost_by_the_receiver_no_longer_count_as_resumed():
    file = FileState(size=3 * MIN_BLOCK, block_size=MIN_BLOCK)
    file.resumed += file.confirm((0, 2))
    file.requeue_missing(bytes([0, 1, 0]))
    assert (file.durable, file.resumed) == (MIN_BLOCK, MIN_BLOCK)


def test_new_block_is_usable_as_soon_as_the_schedule_grows(monkeypatch):
    file = FileState(size=0, block_size=MIN_BLOCK)
    extend, lengths = file.schedule.extend, []

    def extend_and_take(more):
        extend(more)
        lengths.append(file.length(file.schedule.take()))
        file.set_digest(0, b"0123456789abcdef")

    monkeypatch.setattr(file.schedule, "extend", extend_and_take)
    file.grow(2 * MIN_BLOCK)
    assert lengths == [MIN_BLOCK]
    assert bytes(file.digests) == b"0123456789abcdef" + bytes(16)
