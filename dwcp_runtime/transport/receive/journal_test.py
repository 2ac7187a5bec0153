import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.transport.receive import journal
from dwcp_runtime.transport.receive.journal import Record, StageIdentity

STAGE = StageIdentity(transfer=b"t" * 16, size=10 << 20, block_size=1 << 20, name_hash=b"n" * 32)
RECORDS = [Record(start=3, count=1, digest=b"d" * 16), Record(start=0, count=3, digest=b"z" * 16)]
ENCODED_JOURNAL = journal.encode_header(STAGE) + b"".join(map(journal.encode_record, RECORDS))


def read(data):
    return list(journal.read_records(data, blocks=10))


@given(st.integers(0, len(ENCODED_JOURNAL) - 1))
def test_truncated_journal_keeps_its_complete_records(cut):
    data = ENCODED_JOURNAL[:cut]
    if cut < journal.HEADER_SIZE:
        assert journal.read_header(data) is None
    complete_records = max(0, (cut - journal.HEADER_SIZE) // journal.RECORD_SIZE)
    assert read(data) == RECORDS[:complete_records]


@given(st.integers(0, len(ENCODED_JOURNAL) * 8 - 1))
def test_flipped_bit_never_produces_a_different_header_or_record(bit):
    data = bytearray(ENCODED_JOURNAL)
    data[bit // 8] ^= 1 << bit % 8

    assert journal.read_header(bytes(data)) in (STAGE, None)
    if bit // 8 < journal.HEADER_SIZE:
        assert journal.read_header(bytes(data)) is None
    else:
        assert read(bytes(data)) == RECORDS[: (bit // 8 - journal.HEADER_SIZE) // journal.RECORD_SIZE]


@pytest.mark.parametrize(
    "record", [Record(start=9, count=2, digest=b"d" * 16), Record(start=1, count=0, digest=b"d" * 16)]
)
def test_empty_or_out_of_range_record_is_ignored(record):
    assert read(journal.encode_header(STAGE) + journal.encode_record(record)) == []
