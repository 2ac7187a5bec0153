"""Tests of the comparison that `dwcp check` makes with a receiver's listing."""

from contextlib import nullcontext

import pytest

from dwcp_runtime.cli.files import check
from dwcp_runtime.transport.query.client import QueryClient
from dwcp_runtime.transport.query.differences import Difference
from dwcp_runtime.transport.query.server import QueryServer
from dwcp_runtime.transport.send.filters import Filters, parse_rules
from dwcp_runtime.transport.send.listing import Listing, SourcePath
from tests.fakes import file_systems
from tests.fakes.transfer_ends import receiving


def write(top, files):
    for name, text in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)


async def differences(source, served):
    sources = [SourcePath.from_argument(f"{source}/", "mirror")]
    listing = Listing(archive=False, filters=Filters(parse_rules([("*.log", False)])))
    async with receiving(served) as ends:
        ends.receiver.on_ask = QueryServer(served).serve
        client = QueryClient(dial=ends.dial, peer="test")
        return {
            name.removeprefix("mirror/"): difference
            for batch in listing.batches(sources)
            for name, difference in await check._compare(client, listing, batch, sources)
        }


@pytest.mark.parametrize(
    "ignores_case", [False, pytest.param(True, marks=[pytest.mark.slow, pytest.mark.needs("fusermount")])]
)
async def test_respelled_entries_are_compared_only_where_case_is_ignored(tmp_path, ignores_case):
    source, served = tmp_path / "here", tmp_path / "there"
    write(source, {"docs/a": "a", "changed": "new", "keep.log": "log"})
    with file_systems.folding(served, "case") if ignores_case else nullcontext():
        write(served / "mirror", {"Docs/A": "a", "Changed": "old", "Keep.LOG": "log", "gone": "gone"})
        found = await differences(source, served)
    if ignores_case:
        assert found == {"changed": Difference.CONTENT, "gone": Difference.REMOTE_ONLY}
    else:
        assert found == {
            **dict.fromkeys(["changed", "docs", "docs/a"], Difference.LOCAL_ONLY),
            **dict.fromkeys(["Changed", "Docs", "Docs/A", "Keep.LOG", "gone"], Difference.REMOTE_ONLY),
        }


async def test_directory_is_found_if_its_parent_was_in_an_earlier_batch(tmp_path, monkeypatch):
    monkeypatch.setattr("dwcp_runtime.transport.send.listing.BATCH_ENTRIES", 1)
    write(tmp_path / "here", {"a/b/c": "c", "new/d": "d"})
    write(tmp_path / "there/mirror", {"a/b/c": "c"})
    found = await differences(tmp_path / "here", tmp_path / "there")
    assert found == dict.fromkeys(["new", "new/d"], Difference.LOCAL_ONLY)
