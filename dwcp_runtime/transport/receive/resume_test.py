import os

import pytest

from dwcp_runtime.transport.receive.resume import KEEP_SECONDS, remove_stale
from dwcp_runtime.transport.receive.staging import INCOMING, Staging
from dwcp_runtime.transport.wire.frames import Open
from dwcp_runtime.transport.wire.limits import MIN_BLOCK

NOW = 2_000_000_000.0


@pytest.fixture
def incoming(tmp_path):
    folder = tmp_path / INCOMING
    folder.mkdir(parents=True)
    return folder


def left(incoming, name, age):
    path = incoming / name
    path.write_bytes(b"x")
    os.utime(path, (NOW - age, NOW - age))


def names(incoming):
    return {path.name for path in incoming.iterdir()}


def test_what_nobody_goes_on_with_is_removed_and_what_is_younger_stays(incoming):
    for name in ("a.part", "a.journal", "b.done", "c.new", "d.part"):
        left(incoming, name, KEEP_SECONDS + 1)
    young = ("e.part", "e.journal", "f.done")
    for name in young:
        left(incoming, name, KEEP_SECONDS - 1)
    assert remove_stale(incoming, NOW) == 4
    assert names(incoming) == set(young)


@pytest.mark.parametrize("younger", ["part", "journal"])
def test_a_stage_is_as_young_as_the_last_of_its_files(incoming, younger):
    for kind in ("part", "journal"):
        left(incoming, f"a.{kind}", 1 if kind == younger else 2 * KEEP_SECONDS)
    assert remove_stale(incoming, NOW) == 0
    assert names(incoming) == {"a.part", "a.journal"}


def test_a_stage_that_a_receiver_holds_stays(incoming, tmp_path):
    wanted = Open(transfer=bytes(16), name="disk.img", size=MIN_BLOCK, block_size=MIN_BLOCK, mode=0o600)
    staging = Staging.open(tmp_path, wanted)
    for path in incoming.iterdir():
        os.utime(path, (0, 0))
    before = names(incoming)
    assert remove_stale(incoming, NOW) == 0
    assert names(incoming) == before
    staging.close()
    assert remove_stale(incoming, NOW) == 1
    assert not names(incoming)
