import os

import pytest

from dwcp_runtime.transport.receive.resume import STAGE_RETENTION_SECONDS, remove_stale
from dwcp_runtime.transport.receive.staging import INCOMING, Staging
from dwcp_runtime.transport.wire.frames import Open
from dwcp_runtime.transport.wire.limits import MIN_BLOCK

NOW = 2_000_000_000.0


@pytest.fixture
def incoming(tmp_path):
    directory = tmp_path / INCOMING
    directory.mkdir(parents=True)
    return directory


def create_leftover(incoming, name, age):
    path = incoming / name
    path.write_bytes(b"x")
    os.utime(path, (NOW - age, NOW - age))


def names(incoming):
    return {path.name for path in incoming.iterdir()}


def test_remove_stale_deletes_expired_files_and_keeps_recent_ones(incoming):
    for name in ("a.part", "a.journal", "b.done", "c.new", "d.part"):
        create_leftover(incoming, name, STAGE_RETENTION_SECONDS + 1)
    young = ("e.part", "e.journal", "f.done")
    for name in young:
        create_leftover(incoming, name, STAGE_RETENTION_SECONDS - 1)
    assert remove_stale(incoming, NOW) == 4
    assert names(incoming) == set(young)


@pytest.mark.parametrize("younger", ["part", "journal"])
def test_stage_is_kept_if_either_of_its_files_is_recent(incoming, younger):
    for suffix in ("part", "journal"):
        create_leftover(incoming, f"a.{suffix}", 1 if suffix == younger else 2 * STAGE_RETENTION_SECONDS)
    assert remove_stale(incoming, NOW) == 0
    assert names(incoming) == {"a.part", "a.journal"}


def test_stage_locked_by_a_receiver_is_not_removed(incoming, tmp_path):
    request = Open(transfer=bytes(16), name="disk.img", size=MIN_BLOCK, block_size=MIN_BLOCK, mode=0o600)
    staging = Staging.open(tmp_path, request)
    for path in incoming.iterdir():
        os.utime(path, (0, 0))
    before = names(incoming)
    assert remove_stale(incoming, NOW) == 0
    assert names(incoming) == before
    staging.close()
    assert remove_stale(incoming, NOW) == 1
    assert not names(incoming)
