import stat
from contextlib import asynccontextmanager
from functools import partial
from unittest.mock import Mock

import pytest

from dwcp_runtime.transport.connection.frame_connection import greet
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.get.downloader import Getter, ManyGetter, as_one
from dwcp_runtime.transport.get.request import GetRequest
from dwcp_runtime.transport.get.server import CalledConnections, GetServer
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.receive.budgets import DiskSpace
from dwcp_runtime.transport.send.conftest import begun, whole
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import ONE_FILE, Offer
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Call, Told
from tests.fakes.transfer_ends import image, random_bytes, receiving, until

MIB = 1 << 20
SLOW = {"level": 0, "rate_limit": 80_000_000}
"""A mebibyte takes a tenth of a second."""


@asynccontextmanager
async def serving(folder, **options):
    """A receiver whose folder may be read."""
    async with receiving(folder, **options) as ends:
        server = GetServer(folder, on_ended=ends.ended.append)
        ends.receiver.on_get = server.serve
        yield ends


@pytest.fixture
def ends(tmp_path):
    return serving(tmp_path / "there")


def getter(ends, name, path, **request):
    """A getter that gives up soon, unless `request` says otherwise."""
    path.parent.mkdir(exist_ok=True)
    wanted = GetRequest(name=name, path=path, peer="test", **{"patience": 5.0, "streams": (1, 2), **request})
    return Getter(wanted, dial=ends.dial)


@pytest.mark.parametrize("size", [0, 1, 3 * MIB + 17])
async def test_a_file_of_any_size_is_got_whole_and_nothing_else_is_left_beside_it(tmp_path, ends, size):
    source = image(tmp_path / "there" / "disk.img", size)
    source.chmod(0o640)
    path = tmp_path / "here" / "mine.img"
    done = await getter(ends, "disk.img", path).run()
    assert whole(done)
    assert (done.name, done.direction, done.durable) == (str(path), "in", size)
    assert path.read_bytes() == source.read_bytes()
    assert stat.S_IMODE(path.stat().st_mode) == 0o640
    assert list(path.parent.iterdir()) == [path]
    await until(lambda: bool(ends.ended))
    assert [(ended.state, ended.direction) for ended in ends.ended] == [(State.DONE, "out")]
    assert not ends.reported


async def test_a_getter_decides_how_many_streams_there_are_and_how_fast_they_are(tmp_path, ends):
    image(tmp_path / "there" / "disk.img", 8 * MIB)
    done = await getter(ends, "disk.img", tmp_path / "here" / "x", **SLOW, streams=(3, 3)).run()
    assert whole(done)
    assert done.most_streams == 3
    assert 8 * done.size / done.elapsed < 1.5 * SLOW["rate_limit"]
    assert set(done.blocks) == {"raw"}


async def test_of_an_older_version_under_the_path_only_what_changed_is_sent(tmp_path, ends):
    source = image(tmp_path / "there" / "disk.img", 4 * MIB)
    path = tmp_path / "here" / "disk.img"
    path.parent.mkdir()
    path.write_bytes(random_bytes(4 * MIB))
    with source.open("r+b") as file:
        file.seek(MIB)
        file.write(b"changed")
    done = await getter(ends, "disk.img", path).run()
    assert whole(done)
    assert done.wire < 16 << 10
    assert path.read_bytes() == source.read_bytes()


@pytest.mark.parametrize("lost", ["the only stream", "all"])
async def test_a_getter_that_loses_connections_goes_on_where_it_was(tmp_path, ends, lost):
    source = image(tmp_path / "there" / "disk.img", 8 * MIB)
    channels = []

    async def dial(plan):
        channels.append(await ends.dial(plan))
        return channels[-1]

    request = GetRequest(name="disk.img", path=tmp_path / "got", peer="test", streams=(1, 1), **SLOW)
    running = await begun(Getter(request, dial=dial), 2 * MIB)
    channels.sort(key=lambda channel: channel.bytes_in)
    for channel in channels[-1:] if lost == "the only stream" else channels:
        channel.close()
    done = await running
    assert whole(done)
    assert (done.resumed, done.size) == (0, 8 * MIB)
    # What was on its way at the cut goes again, and not what was on the disk.
    assert done.wire < 8 * MIB + 4 * MIB
    assert (tmp_path / "got").read_bytes() == source.read_bytes()
    if lost == "the only stream":
        await until(lambda: bool(ends.ended))
        assert [ended.lost_streams for ended in ends.ended] == [1]


async def test_a_file_that_is_written_to_while_it_is_got_is_not_published(tmp_path, ends):
    # Large enough that some of it is not on its way yet when the first blocks have arrived.
    source = image(tmp_path / "there" / "disk.img", 16 * MIB)
    path = tmp_path / "here" / "disk.img"
    getting = getter(ends, "disk.img", path, **SLOW)
    running = await begun(getting)
    with source.open("r+b") as file:
        file.write(b"changed")
    assert (await running).code == "source-changed"
    assert getting.error.from_peer
    assert not path.exists()


@pytest.mark.parametrize(
    ("there", "code", "words"),
    [
        (receiving, "unauthorised", "--readable"),
        (partial(serving, offer=Offer(capabilities=ONE_FILE)), "version", "upgrade NovaCron there"),
    ],
)
async def test_who_gets_nothing_from_a_receiver_is_told_what_would_change_that(tmp_path, there, code, words):
    async with there(tmp_path / "there") as ends:
        image(tmp_path / "there" / "disk.img", 10)
        refused = await getter(ends, "disk.img", tmp_path / "here" / "disk.img").run()
        assert refused.code == code
        assert words in refused.error
        assert list((tmp_path / "here").iterdir()) == []


@pytest.mark.parametrize("name", ["../disk.img", "x" * 2000, "\udcff", "a\0b"])
async def test_a_name_that_no_file_can_have_there_is_refused_before_anybody_is_asked(tmp_path, name):
    wanted = GetRequest(name=name, path=tmp_path / "got", peer="test")
    assert (await Getter(wanted, dial=None).run()).code == "bad-name"


async def test_why_this_side_could_not_store_a_file_is_told_as_its_own_reason(tmp_path, ends, monkeypatch):
    full = DwcpError(ErrorCode.NO_SPACE, "no space here")
    monkeypatch.setattr(DiskSpace, "claim", Mock(side_effect=full))
    image(tmp_path / "there" / "disk.img", 8 * MIB)
    getting = getter(ends, "disk.img", tmp_path / "here" / "disk.img", **SLOW)
    failed = await getting.run()
    assert (failed.state, failed.code, failed.error) == (State.FAILED, "no-space", "no space here")
    assert not getting.error.from_peer


async def test_a_sender_that_names_another_file_writes_to_no_other_one(tmp_path, ends):
    called = CalledConnections()
    path = tmp_path / "here" / "disk.img"

    async def deceive(connection, wish, peer):
        if isinstance(wish, Call):
            await called.take(connection.channel, wish.token)
            return
        request = SendRequest(path=image(tmp_path / "bad", 10), name="other.img", peer=peer)
        await Sender(request, dial=lambda plan: called.dial(connection, plan)).run()

    ends.receiver.on_get = deceive
    await getter(ends, "disk.img", path).run()
    assert list(path.parent.iterdir()) == [path]


async def test_a_getter_agrees_to_nothing_but_what_serves_its_one_file(tmp_path, ends):
    called = CalledConnections()
    agreed = []

    async def ask_for_more(connection, wish, peer):
        if isinstance(wish, Call):
            await called.take(connection.channel, wish.token)
            return
        channel = await called.dial(connection, SocketPlan())
        agreed.append((await greet(channel, Offer(), initiator=True)).capabilities)
        channel.close()

    ends.receiver.on_get = ask_for_more
    await getter(ends, "disk.img", tmp_path / "here" / "disk.img", patience=0).run()
    assert agreed == [ONE_FILE]


async def test_a_connection_that_nobody_asked_for_is_refused(ends):
    channel = await ends.dial()
    await greet(channel, Offer(), initiator=True, first=Call(token=bytes(16)))
    channel.close()
    await until(lambda: bool(ends.reported))
    assert [error.code for error in ends.reported] == [ErrorCode.UNKNOWN_TRANSFER]


async def test_a_server_that_ends_tells_its_getters_to_come_back(tmp_path):
    async with receiving(tmp_path / "there") as ends:
        image(tmp_path / "there" / "disk.img", 8 * MIB)
        server = GetServer(tmp_path / "there", on_ended=ends.ended.append)
        ends.receiver.on_get = server.serve
        getting = getter(ends, "disk.img", tmp_path / "here" / "disk.img", **SLOW, patience=0)
        running = await begun(getting)
        await server.interrupt()
        assert (await running).code == "draining"


async def test_a_file_is_got_by_a_name_that_no_new_one_gets(tmp_path, ends):
    source = image(tmp_path / "there" / "new\nline.img", 4096)
    path = tmp_path / "here" / "disk.img"
    assert whole(await getter(ends, "new\nline.img", path).run())
    assert path.read_bytes() == source.read_bytes()


def test_several_runs_are_told_as_one_that_had_at_first_what_the_first_one_had():
    def ran(**fields):
        return Progress(
            transfer="", name="a", peer="b", direction="in", state=State.FAILED, size=100, **fields
        )

    runs = [
        ran(durable=10),
        ran(durable=30, resumed=10, wire=25, most_streams=4, blocks={"raw": 2}),
        ran(durable=100, resumed=30, wire=75, most_streams=2, blocks={"raw": 1, "zstd": 3}),
    ]
    whole = as_one(runs)
    assert (whole.durable, whole.resumed, whole.wire, whole.most_streams) == (100, 10, 100, 4)
    assert whole.blocks == {"raw": 3, "zstd": 3}
    # One that was there already.
    assert as_one([ran(durable=100, resumed=100)]).resumed == 100


async def test_a_file_that_has_no_place_here_keeps_no_others_from_coming_after_a_lost_connection(tmp_path):
    called = CalledConnections()
    asked = []

    async def take(connection, wish, peer):
        await called.take(connection.channel, wish.token)

    async def go_away_at_first(connection, ask, peer):
        asked.append(ask)
        if len(asked) == 1:
            request = SendRequest(path=image(tmp_path / "file", 10), name="folder", peer=peer)
            assert (await Sender(request, dial=lambda plan: called.dial(connection, plan)).run()).error
            return
        await connection.send(Told(words='{"end": true}'))

    (tmp_path / "here/folder").mkdir(parents=True)
    async with receiving(tmp_path / "there") as ends:
        ends.receiver.on_get, ends.receiver.on_ask = take, go_away_at_first
        request = GetRequest(name="", path=tmp_path / "here", peer="test", patience=5.0)
        assert (await ManyGetter(request, {}, dial=ends.dial).run()).ended
    assert len(asked) == 2
