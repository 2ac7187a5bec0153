import json
import zlib
from base64 import b64encode
from dataclasses import replace

import pytest

from dwcp_runtime.vms.recovery_points import record
from dwcp_runtime.vms.recovery_points.record import MOST_STATE_BYTES, RecordError
from dwcp_runtime.vms.recovery_points.state_files import content, described, written
from dwcp_runtime.vms.recovery_points.store_layout import RECORD, newest

KEPT = {"nvram": b"\xff" * 540_672, "tpm": b"a secret key"}


def test_a_record_is_read_without_what_the_machine_keeps_which_is_asked_for_by_name(store):
    text = (store.seal(kept=KEPT) / RECORD).read_bytes()
    found = newest(store.folder, "web-1").record
    assert found == record.read(text)
    assert {each.name: content(text, each) for each in found.state} == KEPT
    assert len(text) < 4096, "it is small"
    for told in (repr(found).encode(), record.write(found)):
        assert b64encode(zlib.compress(KEPT["tpm"])) not in told
        assert b"contents" not in told


def test_a_released_version_reads_a_record_that_has_more_than_it_knows(store):
    """Unknown fields are left out, also those of disks and those that come after this version."""
    found, _ = store.bring(kept=KEPT)
    later = json.loads(written(found, KEPT)) | {"later": 1}
    later["disks"][0]["later"] = later["state"][0]["later"] = "x"
    assert record.read(json.dumps(later).encode()) == found


def compressed_zeros(mebibytes):
    """A valid zlib stream, made in milliseconds by repeating one compressed mebibyte."""
    deflate = zlib.compressobj(wbits=-15)
    block = deflate.compress(bytes(1 << 20)) + deflate.flush(zlib.Z_FULL_FLUSH)
    adler32 = ((mebibytes << 20) % 65521) << 16 | 1
    return b"\x78\x9c" + block * mebibytes + deflate.flush() + adler32.to_bytes(4)


def test_compressed_zeros_helper_makes_a_valid_stream():
    assert zlib.decompress(compressed_zeros(3)) == bytes(3 << 20)


@pytest.mark.parametrize(
    "harm",
    [
        lambda text: text.pop("contents"),
        lambda text: text["contents"].pop("tpm"),
        lambda text: text["contents"].update(tpm="no base64"),
        lambda text: text["contents"].update(tpm=b64encode(b"not packed").decode()),
        lambda text: text["contents"].update(tpm=b64encode(compressed_zeros(1024)).decode()),
    ],
)
def test_what_is_not_as_the_host_had_sent_it_is_an_error_in_words(store, harm):
    found, _ = store.bring(kept=KEPT)
    text = json.loads(written(found, KEPT))
    harm(text)
    (tpm,) = (each for each in found.state if each.name == "tpm")
    with pytest.raises(RecordError, match="the VM's tpm file does not match its checksum"):
        content(json.dumps(text).encode(), tpm)


def test_what_is_too_large_for_a_record_is_no_part_of_it(store):
    large = {"nvram": bytes(MOST_STATE_BYTES + 1), "empty": b""}
    assert described(large) == ()
    found, _ = store.bring()
    assert written(replace(found, state=described(large)), large) == record.write(found)
