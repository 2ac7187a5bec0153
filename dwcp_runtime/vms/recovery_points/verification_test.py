import hashlib
import os

import pytest

from dwcp_runtime.vms.recovery_points.repair import base_is_suspect
from dwcp_runtime.vms.recovery_points.store_layout import newest, points
from dwcp_runtime.vms.recovery_points.verification import known_sha256, read_disk
from tests.fakes.point_store import BLOCK

SPARSE = b"a" * BLOCK + bytes(BLOCK * 3) + b"end"


def read(store, disk=0, point=-1, *, sha256=False, on_progress=lambda done: None):
    point = points(store.folder, "web-1")[point]
    disk = point.record.disks[disk]
    return read_disk(store.folder, point, disk, sha256=sha256, on_progress=on_progress)


def quietly(path, content, at=0):
    """As a disk changes its mind: no time tells of it."""
    before = path.stat()
    with path.open("r+b") as file:
        file.seek(at)
        file.write(content)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def test_the_sha256_of_a_disk_is_found_once_and_kept(store):
    place = store.seal(disks={"vda": SPARSE})
    # As it arrives: with a hole.
    with (place / "vda.raw").open("r+b") as file:
        state = os.fstat(file.fileno())
        file.truncate(BLOCK)
        file.truncate(BLOCK * 4)
        file.seek(BLOCK * 4)
        file.write(b"end")
    os.utime(place / "vda.raw", ns=(state.st_atime_ns, state.st_mtime_ns))
    point, done = newest(store.folder, "web-1"), []
    assert known_sha256(point, "vda") is None
    assert read(store, sha256=True, on_progress=done.append) is None
    assert known_sha256(point, "vda") == hashlib.sha256(SPARSE).hexdigest()
    assert done == [BLOCK * number for number in range(5)]


def test_what_has_changed_without_a_trace_is_found_by_reading_and_never_used_again(store):
    good = store.seal(0)
    place = store.seal(1)
    quietly(place / "vda.raw", b"x", at=BLOCK + 5)
    assert newest(store.folder, "web-1").path == place
    assert read(store, sha256=True) == f"{BLOCK} bytes at offset {BLOCK} do not match their checksum"
    assert newest(store.folder, "web-1").path == good
    assert base_is_suspect(store.folder, "web-1", "vda")
    assert known_sha256(points(store.folder, "web-1")[-1], "vda") is None


@pytest.mark.parametrize("file", ["vda.raw", "vda.blocks"])
def test_a_lost_file_is_damage(store, file):
    (store.seal() / file).unlink()
    assert read(store) in (
        "the disk image is missing or has the wrong size",
        "the block checksums are missing or damaged",
    )
    assert newest(store.folder, "web-1") is None


def test_reading_ends_where_somebody_wants_it_to(store):
    store.seal()

    def enough(done):
        if done:
            raise InterruptedError

    with pytest.raises(InterruptedError):
        read(store, on_progress=enough)
    assert newest(store.folder, "web-1") is not None


def test_damage_found_in_one_point_marks_exactly_the_points_that_have_it(store):
    places = [store.seal(minute, disks={"vda": SPARSE}) for minute in range(3)]
    for place in places[1:]:
        quietly(place / "vda.raw", b"x", at=5)
    assert read(store) is not None
    assert [point.is_damaged for point in points(store.folder, "web-1")] == [False, True, True]
