"""A host that was broken into wants no history: real senders with `--keep 1`, and one `dwcp receive`."""

import json
from datetime import datetime, timedelta

import pytest

from dwcp_runtime.vms.recovery_points.store_layout import points
from tests.dwcp.processes import receiving, start
from tests.dwcp.two_hosts_test import NAMES, UUIDS, Host
from tests.fakes.point_store import PointStore


def let_a_day_pass(folder):
    """For all copies that are there, by the notes of their store."""
    for point in points(folder, "db"):
        note = point.path / "sealed.json"
        found = json.loads(note.read_text())
        found["at"] = (datetime.fromisoformat(found["at"]) - timedelta(days=1)).isoformat()
        note.unlink()
        note.write_text(json.dumps(found))


def there_now(folder):
    return [point.path.name for point in points(folder, "db")]


@pytest.mark.slow
async def test_a_host_can_t_wipe_what_the_receiver_s_history_holds(tmp_path, there, certificate):
    host = Host(NAMES[0], UUIDS[0], certificate(NAMES[0]), tmp_path)
    async with receiving(tmp_path / "store", "--keep-daily", "3", tls=there, allow=NAMES[0]) as receiver:
        firsts = []
        for _ in range(4):
            let_a_day_pass(receiver.folder)
            await host.copy(receiver.port)
            firsts += there_now(receiver.folder)[-1:]
            for _ in range(2):
                await host.copy(receiver.port)
        *history, last = there_now(receiver.folder)
        assert history == firsts[-3:]
        assert last > firsts[-1]


@pytest.mark.slow
async def test_who_may_remove_files_removes_no_copy(tmp_path):
    store, mine = PointStore(tmp_path / "store"), tmp_path / "mine"
    store.seal()
    mine.mkdir()
    (mine / "recovery-points").write_bytes(b"in the place of all copies")
    before = sorted(store.folder.glob("recovery-points/**/*"))
    async with receiving(store.folder, "--readable") as receiver:
        there = f"127.0.0.1:{receiver.port}"
        for words in (
            ["rm", "--recursive", f"{there}/recovery-points", "recovery-points/web-1"],
            ["send", "--archive", "--delete", f"{mine}/", f"{there}/"],
            ["send", str(mine / "recovery-points"), f"{there}/recovery-points"],
        ):
            process = await start(*words, "--insecure")
            _, said = await process.communicate()
            assert process.returncode, (words, said)
            # The scrub may add files of its own meanwhile.
            assert all(path.exists() for path in before), words
    (point,) = points(store.folder, "web-1")
    assert not point.damage()
