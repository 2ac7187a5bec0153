import asyncio
import os

import pytest

from dwcp_runtime.transport.file_version import ANYTHING, NOTHING, OLDER, Version, tag
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import replace_guard
from dwcp_runtime.transport.wire.capabilities import ALL, Capability, Offer
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, random_bytes, receiving, until

SIZE = 3 * MIN_BLOCK + 5
LONG_AGO, LATER = 1_700_000_000, 1_800_000_000


def at(path, seconds):
    os.utime(path, (seconds, seconds))
    return path


async def sent(ends, source, replaces=OLDER, **request):
    """How the transfer of a file ended, as both ends tell it."""
    before = len(ends.ended)
    progress = await ends.send(source, own_name="disk.img", replaces=replaces, **request)
    await until(lambda: len(ends.ended) > before)
    assert ends.ended[-1].state == progress.state
    return progress


@pytest.fixture
def source(tmp_path):
    return at(image(tmp_path / "disk.img", SIZE), LONG_AGO)


async def test_an_old_copy_does_not_take_the_place_of_a_newer_original(ends, source):
    original = at(image(ends.folder / "disk.img", SIZE - 1, seed=2), LATER)
    refused = await sent(ends, source)
    assert (refused.state, refused.code) == (State.FAILED, "precondition")
    assert "newer than the one being sent" in refused.error
    assert original.read_bytes() == random_bytes(SIZE - 1, seed=2)


async def test_an_original_of_the_same_size_is_compared_before_it_is_replaced(ends, source):
    original = at(image(ends.folder / "disk.img", SIZE, seed=2), LATER)
    assert (await sent(ends, source)).code == "precondition"
    original.write_bytes(source.read_bytes())
    at(original, LATER)
    assert (await sent(ends, source)).state is State.DONE


async def test_an_older_original_and_any_copy_are_replaced(ends, source, tmp_path):
    at(image(ends.folder / "disk.img", SIZE, seed=2), LONG_AGO - 1)
    assert (await sent(ends, source)).state is State.DONE
    # A snapshot from before: what lies there now is only a copy.
    older = at(image(tmp_path / "before.img", SIZE, seed=3), LONG_AGO - 5)
    assert (await sent(ends, older, name="disk.img")).state is State.DONE
    assert (ends.folder / "disk.img").read_bytes() == older.read_bytes()


async def test_a_copy_from_a_sender_that_does_not_say_where_it_comes_from_is_no_original(
    ends, source, tmp_path
):
    assert (await ends.send(source)).state is State.DONE
    assert replace_guard.source(ends.folder / "disk.img") is None
    other = at(image(tmp_path / "other.img", SIZE, seed=3), LONG_AGO - 5)
    assert (await sent(ends, other, name="disk.img")).state is State.DONE


async def test_a_copy_that_was_changed_where_it_lies_is_an_original(ends, source, tmp_path):
    assert (await sent(ends, source)).state is State.DONE
    with (ends.folder / "disk.img").open("ab") as file:
        file.write(b"and more")
    assert replace_guard.source(ends.folder / "disk.img") is None
    assert (await sent(ends, source)).code == "precondition"


@pytest.mark.parametrize(
    ("replaces", "words"),
    [(NOTHING, "a file with that name already exists"), ("1-2-3", "no longer has the expected version")],
)
async def test_a_guard_that_does_not_hold_leaves_what_is_there(ends, source, replaces, words):
    original = at(image(ends.folder / "disk.img", 70, seed=2), LONG_AGO - 9)
    refused = await sent(ends, source, replaces)
    assert refused.code == "precondition" and words in refused.error
    assert original.read_bytes() == random_bytes(70, seed=2)


async def test_a_guard_that_holds_lets_the_file_have_its_name(ends, source):
    assert (await sent(ends, source, ANYTHING)).code == "precondition"
    for _ in range(2):
        # The second time it finds its own file.
        assert (await sent(ends, source, NOTHING)).state is State.DONE
    other = at(image(ends.folder / "disk.img", 70, seed=2), LATER)
    assert (await sent(ends, source, tag(other.stat()))).state is State.DONE
    at(image(ends.folder / "disk.img", 70, seed=2), LATER)
    assert (await sent(ends, source, ANYTHING)).state is State.DONE
    assert (ends.folder / "disk.img").read_bytes() == source.read_bytes()


async def test_the_guard_holds_when_the_file_gets_its_name_and_not_only_when_it_begins(ends, tmp_path):
    slow = {"level": 0, "rate_limit": 8_000_000, "streams": (1, 1)}
    large = image(tmp_path / "disk.img", 40 * MIN_BLOCK)
    sender = ends.sender(large, own_name="disk.img", replaces=NOTHING, **slow)
    sending = asyncio.ensure_future(sender.run())
    await until(lambda: sender.progress().durable > 0)
    image(ends.folder / "disk.img", 70, seed=2)
    assert (await sending).code == "precondition"
    assert (ends.folder / "disk.img").read_bytes() == random_bytes(70, seed=2)


async def test_a_file_keeps_where_it_was_copied_from(ends, source):
    done = await sent(ends, source, name="vm/copy.img")
    version = Version.of("disk.img", source.stat())
    assert done.version == version and done.begun < done.ended
    kept = replace_guard.source(ends.folder / "vm" / "copy.img")
    assert kept.peer.startswith("127.0.0.1") and kept.version == version


async def test_a_receiver_of_an_older_version_replaces_as_it_did_unless_that_is_not_wanted(tmp_path, source):
    older = Offer(capabilities=ALL & ~Capability.ORIGIN)
    async with receiving(tmp_path / "there", offer=older) as ends:
        image(ends.folder / "disk.img", 70, seed=2)
        # It ends before the receiver hears of a transfer.
        refused = await ends.send(source, own_name="disk.img", replaces=NOTHING, needs=Capability.ORIGIN)
        assert refused.code == "version" and "upgrade it" in refused.error
        assert (await sent(ends, source)).state is State.DONE
