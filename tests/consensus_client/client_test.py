import asyncio
from contextlib import AsyncExitStack, asynccontextmanager

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus_client import (
    ABSENT,
    ConflictError,
    ConsensusClient,
    Delete,
    DeletePrefix,
    HistoryLostError,
    NotDoneError,
    Put,
    RefusedError,
    UnknownOutcomeError,
)
from dwcp_runtime.consensus_client import client as clients
from tests.fakes.consensus_api import serving
from tests.fakes.consensus_statuses import ALONE


@asynccontextmanager
async def group(etcd, members: int = 1, **options):
    """A client of members that all stand before one etcd."""
    async with AsyncExitStack() as stack:
        served = [await stack.enter_async_context(serving(etcd.client_url)) for _ in range(members)]
        client = ConsensusClient([each.base for each in served], **options)
        yield await stack.enter_async_context(client), served


def scripted(*answers: bytes):
    """A member that answers each request so, and closes; with nothing it closes without an answer. It does
    nothing with what it is asked."""
    left = list(answers)
    asked: list[bytes] = []

    async def talk(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        length = next(
            (int(line[15:]) for line in head.lower().split(b"\r\n") if line[:15] == b"content-length:"), 0
        )
        asked.append(head + await reader.readexactly(length))
        body = left.pop(0) if len(left) > 1 else left[0]
        writer.write(body)
        writer.close()

    return talk, asked


def answered(status: str, body: str) -> bytes:
    return f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n{body}".encode()


@asynccontextmanager
async def listening(talk):
    server = await asyncio.start_server(talk, "127.0.0.1", 0)
    async with server:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"


async def test_a_key_is_written_read_and_deleted_under_conditions(etcd):
    async with group(etcd) as (client, _):
        assert await client.get("vm/42") is None
        first = await client.put("vm/42", b"\x00\xff", if_revision=ABSENT)
        with pytest.raises(ConflictError) as refused:
            await client.put("vm/42", b"other", if_revision=ABSENT)
        assert refused.value.revisions == {"vm/42": first}
        found = await client.get("vm/42")
        assert (found.value, found.revision) == (b"\x00\xff", first)
        second = await client.put("vm/42", b"2", if_revision=first)
        assert (await client.get("vm/42", revision=first)).value == b"\x00\xff"
        with pytest.raises(ConflictError):
            await client.delete("vm/42", if_revision=first)
        assert await client.delete("vm/42", if_revision=second)
        assert not await client.delete("vm/42")


async def test_writes_of_several_keys_take_effect_together_or_not_at_all(etcd):
    async with group(etcd) as (client, _):
        kept = await client.put("kept", b"1")
        for key in ("old/1", "old/2", "gone"):
            await client.put(key, b"")
        writes = [Put("a", b"1"), Put("b", b"2"), Delete("gone"), DeletePrefix("old/")]
        with pytest.raises(ConflictError) as refused:
            await client.commit(writes, {"kept": kept + 1, "a": ABSENT, "gone": ABSENT})
        assert refused.value.revisions.keys() == {"kept", "gone"}
        assert list((await client.list("")).entries) == ["gone", "kept", "old/1", "old/2"]
        done = await client.commit(writes, {"kept": kept, "a": ABSENT})
        assert done.deleted == 3
        found = await client.list("")
        assert [(each.key, each.value, each.revision) for each in found] == [
            ("a", b"1", done.revision),
            ("b", b"2", done.revision),
            ("kept", b"1", kept),
        ]


@pytest.mark.slow
def test_keys_of_any_text_are_the_same_everywhere(etcd, run):
    async def work(keys):
        async with group(etcd) as (client, _):
            begun = (await client.list("")).revision
            for key in keys:
                await client.put(key, key.encode("utf-8", "surrogateescape"))
                assert (await client.get(key)).key == key
            assert {each.key: each.value for each in await client.list("")} == {
                key: key.encode("utf-8", "surrogateescape") for key in keys
            }
            if keys:
                changes = await anext(client.watch("", after=begun))
                assert changes.put[0].key == keys[0]
                assert await client.delete_prefix(keys[0])
            await client.commit([Delete(key) for key in keys] or [Delete("a")])

    text = st.binary(min_size=1, max_size=12).map(lambda data: data.decode("utf-8", "surrogateescape"))

    @settings(max_examples=15, deadline=None, suppress_health_check=list(HealthCheck))
    @given(st.lists(text, unique=True, max_size=4))
    def check(keys):
        run(work(keys))

    check()
    run(work(["a/../b", "..", ".", "a b+c%20&d=e#f?g", "ä/ö", "\n"]))


async def test_a_member_that_is_cut_off_is_left_for_another(etcd):
    async with group(etcd, members=3) as (client, served):
        for each in served[:2]:
            await each.known(ALONE)
        for number in range(6):
            await client.put(f"k{number}", b"")
            assert await client.get(f"k{number}")
        await served[2].known(ALONE)


async def test_without_a_group_a_write_is_known_not_to_be_done(etcd):
    async with group(etcd, members=2, seconds=0.5) as (client, served):
        for each in served:
            await each.known(ALONE)
        with pytest.raises(NotDoneError, match="no member completed the request"):
            await client.put("a", b"")
        with pytest.raises(NotDoneError):
            await client.get("a")


async def test_what_no_member_takes_is_refused_at_once_with_what_is_allowed(etcd):
    async with group(etcd) as (client, _):
        with pytest.raises(RefusedError, match="at most 1048576 bytes"):
            await client.put("a", b"\0" * ((1 << 20) + 1))
        with pytest.raises(RefusedError, match="the key is empty"):
            await client.delete_prefix("")
        with pytest.raises(RefusedError, match="same key twice"):
            await client.commit([Put("a/b", b""), DeletePrefix("a/")])


async def test_what_is_no_member_and_sends_elsewhere_is_an_error_of_the_group():
    talk, _ = scripted(answered("308 Permanent Redirect", "<html>"))
    async with listening(talk) as url, ConsensusClient([url], seconds=2) as client:
        for request in (client.get("a"), client.list("a"), client.put("a", b""), client.lease()):
            with pytest.raises(RefusedError, match="HTTP status 308"):
                await request


async def test_a_write_that_could_take_effect_twice_is_not_tried_again():
    for broken in (b"", answered("504 Gateway Timeout", '{"outcome": "unknown"}')):
        talk, asked = scripted(broken)
        async with listening(talk) as url, ConsensusClient([url], seconds=2) as client:
            for write in (client.put("a", b""), client.put("a", b"", if_revision=0), client.delete("a")):
                asked.clear()
                with pytest.raises(UnknownOutcomeError):
                    await write
                assert len(asked) == 1


async def test_a_change_of_a_known_revision_is_tried_until_its_outcome_is_known():
    done = answered("200 OK", '{"revision": 9, "deleted": 0}')
    talk, _ = scripted(b"", answered("503 Service Unavailable", '{"outcome": "not done"}'), done)
    async with listening(talk) as url, ConsensusClient([url]) as client:
        assert await client.put("a", b"", if_revision=8) == 9
    conflict = answered("412 Precondition Failed", '{"conflicts": [{"key": "a", "revision": 9}]}')
    talk, _ = scripted(b"", conflict)
    async with listening(talk) as url, ConsensusClient([url]) as client:
        # It may be the first try that wrote revision 9.
        with pytest.raises(UnknownOutcomeError):
            await client.put("a", b"", if_revision=8)


async def test_a_watch_goes_on_at_the_next_member_and_misses_nothing(etcd):
    async with group(etcd, members=3) as (client, served):
        begun = await client.put("w/first", b"0")
        seen = []

        async def follow():
            async for changes in client.watch("w/", after=begun):
                seen.extend((each.key, each.value) for each in changes.put)

        following = asyncio.create_task(follow())
        expected = []
        async with EtcdClient(etcd.client_url) as writer:
            for number in range(90):
                if number in (30, 60):
                    await served[number // 30 - 1].server.close()
                expected.append((f"w/{number % 7}", b"%d" % number))
                await writer.put(key_encoding.PREFIX + expected[-1][0].encode(), expected[-1][1])
        while len(seen) < len(expected):
            await asyncio.sleep(0.01)
        following.cancel()
        assert seen == expected


async def test_a_watch_says_when_nobody_tells_of_changes_and_when_all_is_known_again(
    etcd, monkeypatch, caplog
):
    monkeypatch.setattr(clients, "SILENT_SECONDS", 0.3)
    async with group(etcd, members=2) as (client, served):
        begun = await client.put("a", b"1")
        watch = client.watch("", after=begun, tell_silence=True)
        for each in served:
            await each.server.close()
        silent = await anext(watch)
        assert (silent.put, silent.deleted, silent.revision) == ((), (), begun)
        assert "last error: Cannot connect" in silent.silence
        assert silent.silence in caplog.text
        async with serving(etcd.client_url) as back:
            client._members._urls = [back.base] * 2
            again = await anext(watch)
            assert (again.put, again.deleted, again.silence) == ((), (), None)
            await client.put("a", b"2")
            assert [each.value for each in (await anext(watch)).put] == [b"2"]


async def test_who_does_not_ask_for_silence_sees_changes_with_keys_alone(etcd, monkeypatch):
    monkeypatch.setattr(clients, "SILENT_SECONDS", 0.05)
    async with group(etcd) as (client, served):
        begun = await client.put("a", b"1")
        await served[0].known(ALONE)
        watching = asyncio.ensure_future(anext(client.watch("", after=begun)))
        done, _ = await asyncio.wait({watching}, timeout=0.5)
        assert not done
        async with serving(etcd.client_url) as back:
            client._members._urls = [back.base]
            await client.put("a", b"2")
            assert [each.value for each in (await watching).put] == [b"2"]


async def test_a_watch_says_when_its_place_is_lost(etcd):
    async with group(etcd) as (client, served):
        first = await client.put("a", b"")
        last = [await client.put("a", b"") for _ in range(3)][-1]
        await served[0].agent.etcd.compact(last)
        with pytest.raises(HistoryLostError, match="list the keys"):
            await anext(client.watch("a", after=first))
        with pytest.raises(HistoryLostError):
            await client.get("a", revision=first)
        # A group that was made anew behind its clients.
        with pytest.raises(HistoryLostError):
            await anext(client.watch("a", after=last + 1000))
