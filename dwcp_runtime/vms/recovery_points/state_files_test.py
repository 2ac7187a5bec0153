import json
import zlib
from base64 import b64encode
from dataclasses import replace

import pytest

from dwcp_runtime.vms.recovery_points import record
from dwcp_runtime.vms.recovery_points.record import MAX_STATE_BYTES, RecordError
from dwcp_runtime.vms.recovery_points.state_files import (
    describe_state_files,
    encode_record,
    extract_state_file,
)
from dwcp_runtime.vms.recovery_points.store_layout import RECORD_FILE, find_newest_point

STATE_FILES = {"nvram": b"\xff" * 540_672, "tpm": b"a secret key"}


def test_parsed_record_omits_state_file_contents_which_are_extracted_by_name(store):
    text = (store.seal(firmware_state=STATE_FILES) / RECORD_FILE).read_bytes()
    point_record = find_newest_point(store.directory, "web-1").record
    assert point_record == record.read(text)
    assert {each.name: extract_state_file(text, each) for each in point_record.state} == STATE_FILES
    assert len(text) < 4096, "it is small"
    for serialized in (repr(point_record).encode(), record.write(point_record)):
        assert b64encode(zlib.compress(STATE_FILES["tpm"])) not in serialized
        assert b"contents" not in serialized


def test_record_with_unknown_fields_is_readable(store):
    """Unknown fields are ignored at every level, including those of disks and state files."""
    point_record, _ = store.stage(firmware_state=STATE_FILES)
    later = json.loads(encode_record(point_record, STATE_FILES)) | {"later": 1}
    later["disks"][0]["later"] = later["state"][0]["later"] = "x"
    assert record.read(json.dumps(later).encode()) == point_record


def compressed_zeros(mebibytes):
    """A valid zlib stream, made in milliseconds by repeating one compressed mebibyte."""
    deflate = zlib.compressobj(wbits=-15)
    block = deflate.compress(bytes(1 << 20)) + deflate.flush(zlib.Z_FULL_FLUSH)
    adler32 = ((mebibytes << 20) % 65521) << 16 | 1
    return b"\x78\x9c" + block * mebibytes + deflate.flush() + adler32.to_bytes(4)


def test_compressed_zeros_helper_makes_a_valid_stream():
    assert zlib.decompress(compressed_zeros(3)) == bytes(3 << 20)


@pytest.mark.parametrize(
    "corrupt",
    [
        lambda text: text.pop("contents"),
        lambda text: text["contents"].pop("tpm"),
        lambda text: text["contents"].update(tpm="no base64"),
        lambda text: text["contents"].update(tpm=b64encode(b"not packed").decode()),
        lambda text: text["contents"].update(tpm=b64encode(compressed_zeros(1024)).decode()),
    ],
)
def test_missing_or_corrupt_state_file_fails_its_checksum(store, corrupt):
    point_record, _ = store.stage(firmware_state=STATE_FILES)
    text = json.loads(encode_record(point_record, STATE_FILES))
    corrupt(text)
    (tpm,) = (each for each in point_record.state if each.name == "tpm")
    with pytest.raises(RecordError, match="the VM's tpm file does not match its checksum"):
        extract_state_file(json.dumps(text).encode(), tpm)


def test_oversized_and_empty_state_files_are_omitted_from_the_record(store):
    large = {"nvram": bytes(MAX_STATE_BYTES + 1), "empty": b""}
    assert describe_state_files(large) == ()
    point_record, _ = store.stage()
    assert encode_record(replace(point_record, state=describe_state_files(large)), large) == record.write(
        point_record
    )
