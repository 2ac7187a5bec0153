import struct

import pytest
from google_crc32c import extend
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import CorruptFileError
from dwcp_runtime.consensus.etcd.formats.write_ahead_log import (
    ENTRY,
    LogEnd,
    find_end,
    is_unused,
    mark_all_committed,
    records,
)


def varint(value):
    out = b""
    while value > 0x7F:
        out += bytes([value & 0x7F | 0x80])
        value >>= 7
    return out + bytes([value])


def varint_fields(**fields):
    return b"".join(varint(int(field[1:]) << 3) + varint(value) for field, value in fields.items())


def frames(*specs):
    """Encode (type, data) pairs as consecutive frames with chained checksums."""
    out, crc = [], 7
    for kind, data in specs:
        crc = extend(crc, data)
        record = varint_fields(f1=kind, f2=crc) + varint(3 << 3 | 2) + varint(len(data)) + data
        padding = -len(record) % 8
        header = len(record) | ((0x80 | padding) << 56 if padding else 0)
        out.append(struct.pack("<Q", header) + record + b"\0" * padding)
    return out


def entry(term, index, payload=b""):
    return 2, varint_fields(f1=0, f2=term, f3=index) + varint(4 << 3 | 2) + varint(len(payload)) + payload


@given(st.lists(st.tuples(st.integers(1, 2**40), st.integers(1, 2**60)), min_size=1, max_size=20))
def test_log_end_is_the_last_entry_wherever_segments_are_split(entries):
    encoded = frames(*(entry(*each) for each in entries))
    for split in range(len(encoded) + 1):
        end = find_end([b"".join(encoded[:split]), b"".join(encoded[split:])])
        assert (end.term, end.index) == entries[-1]


@given(st.data(), st.binary(max_size=900))
def test_log_ends_before_a_partly_written_entry(data, payload):
    one, two, three = frames(entry(1, 1), entry(1, 2), entry(1, 3, payload + b"end"))
    assert find_end([one + two + three]).index == 3
    written = data.draw(st.integers(0, len(three) - 8))
    assert find_end([one + two + three[:written] + bytes(len(three) - written + 64)]).index == 2


NEW_LOG = (4, b""), (1, varint_fields(f1=100, f2=7)), (5, varint_fields(f1=0, f2=0))


def test_log_with_only_its_initial_records_is_unused():
    assert is_unused(b"".join(frames(*NEW_LOG)) + bytes(8192))


@pytest.mark.parametrize(
    "segment",
    [
        pytest.param(b"".join(frames(*NEW_LOG, entry(1, 1))), id="entry"),
        pytest.param(b"".join(frames(*NEW_LOG, (3, varint_fields(f1=2, f2=100)))), id="vote"),
        pytest.param(b"".join(frames(*NEW_LOG[:2], (5, varint_fields(f1=9, f2=1)))), id="snapshot"),
        pytest.param(b"".join(frames(*NEW_LOG)) + bytes(8192) + b"x", id="data after a lost sector"),
        pytest.param(b"", id="only zeros"),
    ],
)
def test_log_that_was_written_to_or_damaged_is_not_unused(segment):
    assert not is_unused(segment + bytes(8192))


def test_torn_entry_in_the_middle_of_a_segment_ends_the_log():
    encoded = frames(*(entry(1, index, bytes([index]) * 200_000) for index in range(1, 30)))
    torn = encoded[9][:4096] + bytes(512) + encoded[9][4608:]
    assert find_end([b"".join([*encoded[:9], torn, *encoded[10:]])]).index == 9
    assert find_end([b"".join([*encoded[:9], torn]), b"".join(encoded[10:])]).index == 9


def test_log_corrupt_before_its_commit_index_is_incomplete():
    state = 3, varint_fields(f1=2, f2=1, f3=6)
    five, six, hard_state = frames(entry(2, 5), entry(2, 6, b"v"), state)
    assert find_end([five + six + hard_state]).complete
    end = find_end([five + six.replace(b"v", b"w") + hard_state])
    assert (end.index, end.committed, end.complete) == (5, 6, False)


def test_log_end_reflects_commit_index_and_snapshot_records():
    state = 3, varint_fields(f1=2, f2=1, f3=5)
    assert find_end([b"".join(frames(entry(2, 6), state))]) == LogEnd(term=2, index=6, committed=5)
    assert find_end([b"".join(frames(entry(2, 6), (5, varint_fields(f1=9, f2=3))))]) == LogEnd(
        term=3, index=9
    )
    assert find_end([b"".join(frames(entry(2, 6))) + b"\0" * 64]).index == 6


@given(st.lists(st.binary(max_size=200), max_size=3))
def test_arbitrary_bytes_never_raise(segments):
    assert find_end(segments).index >= 0


@pytest.fixture
def segment(etcd, run):
    async def populate():
        async with EtcdClient(etcd.client_url) as client:
            for number in range(20):
                await client.put(b"k%d" % number, b"v")

    run(populate())
    etcd.process.kill()
    etcd.process.wait()
    return sorted((etcd.data / "member" / "wal").glob("*.wal"))[-1].read_bytes()


def last_entry(segment):
    """Return the last entry's preceding record, and the last entry."""
    all_records = list(records(segment))
    position = max(position for position, each in enumerate(all_records) if each.kind == ENTRY)
    return all_records[position - 1], all_records[position]


def corrupt_last_entry(segment):
    """Flip one byte of the last entry's data, to simulate a torn write."""
    _, entry = last_entry(segment)
    start = segment.index(entry.data)
    assert segment.count(entry.data) == 1
    position = start + len(entry.data) - 1
    return segment[:position] + bytes([segment[position] ^ 0xFF]) + segment[position + 1 :]


def test_mark_all_committed_appends_a_valid_commit_record(segment):
    end = find_end([segment])
    assert end.committed < end.index
    after = mark_all_committed([segment])
    assert find_end([after]).committed == end.index
    *_, before, last = records(after)
    assert extend(before.crc, last.data) == last.crc


@pytest.mark.slow
def test_mark_all_committed_drops_a_torn_entry(segment):
    before, _ = last_entry(segment)
    index = find_end([segment]).index
    assert find_end([corrupt_last_entry(segment)]).index == index - 1
    after = mark_all_committed([corrupt_last_entry(segment)])
    end = find_end([after])
    assert (end.index, end.committed) == (index - 1, index - 1)
    assert list(records(after))[-2].end == before.end


def test_segment_without_records_is_rejected():
    for segments in ([b"\0" * 64], []):
        with pytest.raises(CorruptFileError):
            mark_all_committed(segments)
