import stat
from contextlib import asynccontextmanager
from unittest.mock import Mock

import pytest

from dwcp_runtime.transport.connection.frame_connection import negotiate
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.get.downloader import DirectoryDownloader, Downloader, merge_attempts
from dwcp_runtime.transport.get.request import GetRequest
from dwcp_runtime.transport.get.server import GetServer, ReverseDialer
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.receive.budgets import DiskSpace
from dwcp_runtime.transport.send.conftest import start_transfer, succeeded
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import SINGLE_FILE, Offer
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Call, Reply
from tests.fakes.transfer_ends import image, random_bytes, receiving
from tests.harness.wait import until

MIB = 1 << 20
SLOW = {"level": 0, "rate_limit": 80_000_000}
"""At this rate, one MiB takes a tenth of a second."""


@asynccontextmanager
async def serving(directory, **options):
    """Run a receiver that also serves downloads from its directory."""
    async with receiving(directory, **options) as ends:
        server = GetServer(directory, on_ended=ends.ended.append)
        ends.receiver.on_get = server.serve
        yield ends


@pytest.fixture
def ends(tmp_path):
    return serving(tmp_path / "there")


def make_downloader(ends, name, path, **request):
    """Return a downloader with a short retry timeout, unless `request` overrides it."""
    path.parent.mkdir(exist_ok=True)
    get_request = GetRequest(
        name=name, path=path, peer="test", **{"retry_timeout": 5.0, "streams": (1, 2), **request}
    )
    return Downloader(get_request, dial=ends.dial)


@pytest.mark.parametrize("size", [0, 1, 3 * MIB + 17])
async def test_download_of_any_size_is_complete_and_leaves_no_other_files(tmp_path, ends, size):
    source = image(tmp_path / "there" / "disk.img", size)
    source.chmod(0o640)
    path = tmp_path / "here" / "mine.img"
    done = await make_downloader(ends, "disk.img", path).run()
    assert succeeded(done)
    assert (done.name, done.direction, done.durable) == (str(path), "in", size)
    assert path.read_bytes() == source.read_bytes()
    assert stat.S_IMODE(path.stat().st_mode) == 0o640
    assert list(path.parent.iterdir()) == [path]
    await until(lambda: bool(ends.ended))
    assert [(ended.state, ended.direction) for ended in ends.ended] == [(State.DONE, "out")]
    assert not ends.reported


async def test_download_request_sets_stream_count_and_rate_limit(tmp_path, ends):
    image(tmp_path / "there" / "disk.img", 8 * MIB)
    done = await make_downloader(ends, "disk.img", tmp_path / "here" / "x", **SLOW, streams=(3, 3)).run()
    assert succeeded(done)
    assert done.most_streams == 3
    assert 8 * done.size / done.elapsed < 1.5 * SLOW["rate_limit"]
    assert set(done.blocks) == {"raw"}


async def test_download_over_an_older_version_transfers_only_the_changes(tmp_path, ends):
    source = image(tmp_path / "there" / "disk.img", 4 * MIB)
    path = tmp_path / "here" / "disk.img"
    path.parent.mkdir()
    path.write_bytes(random_bytes(4 * MIB))
    with source.open("r+b") as file:
        file.seek(MIB)
        file.write(b"changed")
    done = await make_downloader(ends, "disk.img", path).run()
    assert succeeded(done)
    assert done.wire < 16 << 10
    assert path.read_bytes() == source.read_bytes()


@pytest.mark.parametrize("lost", ["the only stream", "all"])
async def test_download_resumes_after_losing_connections(tmp_path, ends, lost):
    source = image(tmp_path / "there" / "disk.img", 8 * MIB)
    channels = []

    async def dial(plan):
        channels.append(await ends.dial(plan))
        return channels[-1]

    request = GetRequest(name="disk.img", path=tmp_path / "got", peer="test", streams=(1, 1), **SLOW)
    running = await start_transfer(Downloader(request, dial=dial), 2 * MIB)
    channels.sort(key=lambda channel: channel.bytes_in)
    for channel in channels[-1:] if lost == "the only stream" else channels:
        channel.close()
    done = await running
    assert succeeded(done)
    assert (done.resumed, done.size) == (0, 8 * MIB)
    # Data that was in flight is sent again, but data that was already on disk is not.
    assert done.wire < 8 * MIB + 4 * MIB
    assert (tmp_path / "got").read_bytes() == source.read_bytes()
    if lost == "the only stream":
        await until(lambda: bool(ends.ended))
        assert [ended.lost_streams for ended in ends.ended] == [1]


async def test_file_modified_during_download_is_not_published(tmp_path, ends):
    # Large enough that part of it has not been sent when the first blocks arrive.
    source = image(tmp_path / "there" / "disk.img", 16 * MIB)
    path = tmp_path / "here" / "disk.img"
    downloader = make_downloader(ends, "disk.img", path, **SLOW)
    running = await start_transfer(downloader)
    with source.open("r+b") as file:
        file.write(b"changed")
    assert (await running).code == "source-changed"
    assert downloader.error.from_peer
    assert not path.exists()


async def test_download_from_unreadable_receiver_fails_with_advice(tmp_path):
    async with receiving(tmp_path / "there") as ends:
        image(tmp_path / "there" / "disk.img", 10)
        refused = await make_downloader(ends, "disk.img", tmp_path / "here" / "disk.img").run()
        assert refused.code == "unauthorised"
        assert "--readable" in refused.error
        assert list((tmp_path / "here").iterdir()) == []


@pytest.mark.parametrize("name", ["../disk.img", "x" * 2000, "\udcff", "a\0b"])
async def test_invalid_remote_name_is_rejected_before_connecting(tmp_path, name):
    get_request = GetRequest(name=name, path=tmp_path / "got", peer="test")
    assert (await Downloader(get_request, dial=None).run()).code == "bad-name"


async def test_local_storage_failure_is_reported_as_a_local_error(tmp_path, ends, monkeypatch):
    full = DwcpError(ErrorCode.NO_SPACE, "no space here")
    monkeypatch.setattr(DiskSpace, "reserve", Mock(side_effect=full))
    image(tmp_path / "there" / "disk.img", 8 * MIB)
    downloader = make_downloader(ends, "disk.img", tmp_path / "here" / "disk.img", **SLOW)
    failed = await downloader.run()
    assert (failed.state, failed.code, failed.error) == (State.FAILED, "no-space", "no space here")
    assert not downloader.error.from_peer


async def test_sender_cannot_redirect_a_download_to_another_name(tmp_path, ends):
    called = ReverseDialer()
    path = tmp_path / "here" / "disk.img"

    async def send_other_name(connection, frame, peer):
        if isinstance(frame, Call):
            await called.accept(connection.channel, frame.token)
            return
        request = SendRequest(path=image(tmp_path / "bad", 10), name="other.img", peer=peer)
        await Sender(request, dial=lambda plan: called.dial(connection, plan)).run()

    ends.receiver.on_get = send_other_name
    await make_downloader(ends, "disk.img", path).run()
    assert list(path.parent.iterdir()) == [path]


async def test_single_file_download_offers_only_single_file_capabilities(tmp_path, ends):
    called = ReverseDialer()
    agreed = []

    async def ask_for_more(connection, frame, peer):
        if isinstance(frame, Call):
            await called.accept(connection.channel, frame.token)
            return
        channel = await called.dial(connection, SocketOptions())
        agreed.append((await negotiate(channel, Offer(), initiator=True)).capabilities)
        channel.close()

    ends.receiver.on_get = ask_for_more
    await make_downloader(ends, "disk.img", tmp_path / "here" / "disk.img", retry_timeout=0).run()
    assert agreed == [SINGLE_FILE]


async def test_unrequested_call_connection_is_rejected(ends):
    channel = await ends.dial()
    await negotiate(channel, Offer(), initiator=True, first=Call(token=bytes(16)))
    channel.close()
    await until(lambda: bool(ends.reported))
    assert [error.code for error in ends.reported] == [ErrorCode.UNKNOWN_TRANSFER]


async def test_interrupted_server_fails_downloads_with_draining(tmp_path):
    async with receiving(tmp_path / "there") as ends:
        image(tmp_path / "there" / "disk.img", 8 * MIB)
        server = GetServer(tmp_path / "there", on_ended=ends.ended.append)
        ends.receiver.on_get = server.serve
        downloader = make_downloader(
            ends, "disk.img", tmp_path / "here" / "disk.img", **SLOW, retry_timeout=0
        )
        running = await start_transfer(downloader)
        await server.interrupt()
        assert (await running).code == "draining"


async def test_existing_file_with_control_characters_in_its_name_can_be_downloaded(tmp_path, ends):
    source = image(tmp_path / "there" / "new\nline.img", 4096)
    path = tmp_path / "here" / "disk.img"
    assert succeeded(await make_downloader(ends, "new\nline.img", path).run())
    assert path.read_bytes() == source.read_bytes()


def test_merge_attempts_sums_counters_and_keeps_the_first_resumed_size():
    def attempt(**fields):
        return Progress(
            transfer="", name="a", peer="b", direction="in", state=State.FAILED, size=100, **fields
        )

    runs = [
        attempt(durable=10),
        attempt(durable=30, resumed=10, wire=25, most_streams=4, blocks={"raw": 2}),
        attempt(durable=100, resumed=30, wire=75, most_streams=2, blocks={"raw": 1, "zstd": 3}),
    ]
    merged = merge_attempts(runs)
    assert (merged.durable, merged.resumed, merged.wire, merged.most_streams) == (100, 10, 100, 4)
    assert merged.blocks == {"raw": 3, "zstd": 3}
    # The file was already complete.
    assert merge_attempts([attempt(durable=100, resumed=100)]).resumed == 100


async def test_directory_download_reconnects_even_if_one_file_could_not_be_stored(tmp_path):
    called = ReverseDialer()
    queries = []

    async def accept_call(connection, frame, peer):
        await called.accept(connection.channel, frame.token)

    async def disconnect_on_first_query(connection, ask, peer):
        queries.append(ask)
        if len(queries) == 1:
            request = SendRequest(path=image(tmp_path / "file", 10), name="folder", peer=peer)
            assert (await Sender(request, dial=lambda plan: called.dial(connection, plan)).run()).error
            return
        await connection.send(Reply(body='{"end": true}'))

    (tmp_path / "here/folder").mkdir(parents=True)
    async with receiving(tmp_path / "there") as ends:
        ends.receiver.on_get, ends.receiver.on_ask = accept_call, disconnect_on_first_query
        request = GetRequest(name="", path=tmp_path / "here", peer="test", retry_timeout=5.0)
        assert (await DirectoryDownloader(request, {}, dial=ends.dial).run()).ended
    assert len(queries) == 2
