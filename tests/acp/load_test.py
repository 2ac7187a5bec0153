"""Test that the load generator detects a store that loses writes."""

import asyncio

import pytest

from tests.acp.history import CHECKER, find_violation
from tests.acp.load import Load
from tests.acp.store import StoreResult


class MemoryStore:
    """A correct in-memory store."""

    def __init__(self):
        self.entries = {}
        self.revision = 0

    async def do(self, address, op, key, value, expect):
        current, revision = self.entries.get(key, (None, 0))
        if op == "get":
            return StoreResult(revision=revision, value=current)
        if (op == "cas" and revision != expect) or (op == "delete" and not revision):
            return StoreResult(revision=self.revision)
        self.revision += 1
        self.entries[key] = (value, self.revision)
        if op == "delete":
            del self.entries[key]
        return StoreResult(revision=self.revision, swapped=True)


class LossyStore(MemoryStore):
    """Acknowledges the writes to some keys and then discards them."""

    async def do(self, address, op, key, value, expect):
        result = await super().do(address, op, key, value, expect)
        if op == "put" and key.endswith("-0"):
            del self.entries[key]
        return result


def run_and_check(store, tmp_path):
    async def run():
        load = Load(store, lambda: ["here"])
        load.start()
        await asyncio.sleep(1.0)
        await load.stop()
        lost = await load.read_all()
        load.history.write(tmp_path / "history")
        return lost, find_violation(tmp_path / "history")

    return asyncio.run(run())


needs_checker = pytest.mark.skipif(not CHECKER.exists(), reason="run `python tools/build.py consensus`")


@pytest.mark.tools
@needs_checker
def test_correct_store_passes(tmp_path):
    assert run_and_check(MemoryStore(), tmp_path) == ([], "")


@pytest.mark.tools
@needs_checker
def test_lost_acknowledged_write_is_detected(tmp_path):
    lost, violation_text = run_and_check(LossyStore(), tmp_path)
    assert lost
    assert "None instead of" in lost[0]
    assert "not linearizable" in violation_text
