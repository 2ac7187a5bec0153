import asyncio
import os

import pytest

from dwcp_runtime.transport.file_version import ANYTHING, NOTHING, OLDER, Version, tag
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import replace_guard
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, random_bytes
from tests.harness.wait import until

SIZE = 3 * MIN_BLOCK + 5
LONG_AGO, LATER = 1_700_000_000, 1_800_000_000


def set_mtime(path, seconds):
    os.utime(path, (seconds, seconds))
    return path


async def send_and_wait(ends, source, replaces=OLDER, **request):
    """Send a file, check that both sides report the same final state, and return the sender's progress."""
    before = len(ends.ended)
    progress = await ends.send(source, source_name="disk.img", replaces=replaces, **request)
    await until(lambda: len(ends.ended) > before)
    assert ends.ended[-1].state == progress.state
    return progress


@pytest.fixture
def source(tmp_path):
    return set_mtime(image(tmp_path / "disk.img", SIZE), LONG_AGO)


async def test_older_file_does_not_replace_a_newer_original(ends, source):
    original = set_mtime(image(ends.directory / "disk.img", SIZE - 1, seed=2), LATER)
    refused = await send_and_wait(ends, source)
    assert (refused.state, refused.code) == (State.FAILED, "precondition")
    assert "newer than the one being sent" in refused.error
    assert original.read_bytes() == random_bytes(SIZE - 1, seed=2)


async def test_newer_original_of_the_same_size_is_replaced_only_if_identical(ends, source):
    original = set_mtime(image(ends.directory / "disk.img", SIZE, seed=2), LATER)
    assert (await send_and_wait(ends, source)).code == "precondition"
    original.write_bytes(source.read_bytes())
    set_mtime(original, LATER)
    assert (await send_and_wait(ends, source)).state is State.DONE


async def test_older_original_and_any_unmodified_replica_are_replaced(ends, source, tmp_path):
    set_mtime(image(ends.directory / "disk.img", SIZE, seed=2), LONG_AGO - 1)
    assert (await send_and_wait(ends, source)).state is State.DONE
    # An even older snapshot may replace the file, which is now only a replica.
    older = set_mtime(image(tmp_path / "before.img", SIZE, seed=3), LONG_AGO - 5)
    assert (await send_and_wait(ends, older, name="disk.img")).state is State.DONE
    assert (ends.directory / "disk.img").read_bytes() == older.read_bytes()


async def test_file_from_a_sender_without_origin_counts_as_a_replica(ends, source, tmp_path):
    assert (await ends.send(source)).state is State.DONE
    assert replace_guard.read_provenance(ends.directory / "disk.img") is None
    other = set_mtime(image(tmp_path / "other.img", SIZE, seed=3), LONG_AGO - 5)
    assert (await send_and_wait(ends, other, name="disk.img")).state is State.DONE


async def test_locally_modified_replica_counts_as_an_original(ends, source, tmp_path):
    assert (await send_and_wait(ends, source)).state is State.DONE
    with (ends.directory / "disk.img").open("ab") as file:
        file.write(b"and more")
    assert replace_guard.read_provenance(ends.directory / "disk.img") is None
    assert (await send_and_wait(ends, source)).code == "precondition"


@pytest.mark.parametrize(
    ("replaces", "expected_text"),
    [(NOTHING, "a file with that name already exists"), ("1-2-3", "no longer has the expected version")],
)
async def test_failed_precondition_leaves_the_existing_file_unchanged(ends, source, replaces, expected_text):
    original = set_mtime(image(ends.directory / "disk.img", 70, seed=2), LONG_AGO - 9)
    refused = await send_and_wait(ends, source, replaces)
    assert refused.code == "precondition" and expected_text in refused.error
    assert original.read_bytes() == random_bytes(70, seed=2)


async def test_file_is_published_when_its_precondition_is_met(ends, source):
    assert (await send_and_wait(ends, source, ANYTHING)).code == "precondition"
    for _ in range(2):
        # The second attempt finds the file that it published itself.
        assert (await send_and_wait(ends, source, NOTHING)).state is State.DONE
    other = set_mtime(image(ends.directory / "disk.img", 70, seed=2), LATER)
    assert (await send_and_wait(ends, source, tag(other.stat()))).state is State.DONE
    set_mtime(image(ends.directory / "disk.img", 70, seed=2), LATER)
    assert (await send_and_wait(ends, source, ANYTHING)).state is State.DONE
    assert (ends.directory / "disk.img").read_bytes() == source.read_bytes()


async def test_precondition_is_checked_again_when_the_file_is_published(ends, tmp_path):
    slow = {"level": 0, "rate_limit": 8_000_000, "streams": (1, 1)}
    large = image(tmp_path / "disk.img", 40 * MIN_BLOCK)
    sender = ends.sender(large, source_name="disk.img", replaces=NOTHING, **slow)
    sending = asyncio.ensure_future(sender.run())
    await until(lambda: sender.progress().durable > 0)
    image(ends.directory / "disk.img", 70, seed=2)
    assert (await sending).code == "precondition"
    assert (ends.directory / "disk.img").read_bytes() == random_bytes(70, seed=2)


async def test_received_file_records_its_provenance(ends, source):
    done = await send_and_wait(ends, source, name="vm/copy.img")
    version = Version.from_stat("disk.img", source.stat())
    assert done.version == version and done.begun < done.ended
    provenance = replace_guard.read_provenance(ends.directory / "vm" / "copy.img")
    assert provenance.peer.startswith("127.0.0.1") and provenance.version == version
