"""Connections that break, in every way that a network has."""

import asyncio

import pytest

from tests.dwcp.processes import Sending, durable, send, until
from tests.dwcp.proxy import passed

MIB = 1 << 20
IN_THE_KERNEL = 4 * MIB
"""Bytes of a stream that the sender's kernel had taken and not sent: what tcp_wmem allows a socket."""

JOINED = 1 << 16
"""More bytes than a stream sends before its first block."""

SLOW = ("--level", "0", "--rate", "80M")


@pytest.mark.slow
async def test_a_transfer_says_nothing_but_that_it_is_done(receiver, image, here):
    source = image(16)
    done = await send(source, receiver.port, "a/disk.img", tls=here)
    assert (done.code, done.report["state"]) == (0, "done")
    assert "complete and verified" in done.said
    assert len(done.said.splitlines()) == 1
    await until(lambda: receiver.ended, "the receiver's report")
    assert receiver.ended[0]["state"] == "done"
    assert receiver.said == []
    assert (receiver.folder / "a" / "disk.img").read_bytes() == source.read_bytes()


async def test_a_cut_stream_costs_its_own_blocks_and_the_transfer_goes_on(proxy, image, here):
    source = image(24)
    sending = await Sending.start(source, proxy.port, "disk.img", *SLOW, "--streams", "3", tls=here)
    for cut in range(1, 6):
        await passed(proxy, cut * 3 * MIB)
        # One that is still joining was no stream yet.
        victims = [passage for passage in proxy.data() if passage.up > JOINED]
        victims[cut % len(victims)].cut()
    done = await sending.outcome()
    assert (done.code, done.report["durable"]) == (0, len(source.read_bytes()))
    await until(lambda: proxy.receiver.ended, "the report")
    # The connection that controls the transfer was never cut.
    assert [ended["state"] for ended in proxy.receiver.ended] == ["done"]
    assert done.report["resent"] < source.stat().st_size // 2
    assert done.report["lost_streams"] == 5
    assert (proxy.receiver.folder / "disk.img").read_bytes() == source.read_bytes()


@pytest.mark.slow
async def test_a_stream_of_which_only_the_sender_lost_sight_is_replaced(proxy, image, here):
    source = image(16)
    sending = await Sending.start(source, proxy.port, "disk.img", *SLOW, "--streams", "1", tls=here)
    for cut in range(1, 4):
        await passed(proxy, cut * 3 * MIB)
        (victim,) = proxy.data()
        victim.cut_client()
    done = await sending.outcome()
    assert (done.code, done.report["code"], done.report["lost_streams"]) == (0, None, 3)
    assert (proxy.receiver.folder / "disk.img").read_bytes() == source.read_bytes()


@pytest.mark.slow
async def test_when_all_connections_are_cut_only_what_was_lost_goes_again(proxy, image, here):
    source = image(24)
    sending = await Sending.start(source, proxy.port, "disk.img", *SLOW, tls=here)
    lost = 0
    for cut in range(1, 4):
        await passed(proxy, cut * 4 * MIB)
        sent, streams = proxy.up, proxy.cut() - 1
        assert streams > 0
        lost += sent - durable(proxy.receiver.folder, "disk.img") + streams * IN_THE_KERNEL
        proxy.down = True
        await asyncio.sleep(0.3)
        proxy.down = False
    done = await sending.outcome()
    assert (done.code, done.report["durable"]) == (0, source.stat().st_size)
    assert done.report["resumed"] == 0
    assert 0 < done.report["resent"] <= lost
    assert (proxy.receiver.folder / "disk.img").read_bytes() == source.read_bytes()


@pytest.mark.slow
async def test_what_a_slow_stream_holds_back_goes_by_another_and_is_counted_apart(proxy, image, here):
    # Much more than the kernels take of a stream that stands still, which has to be in mid-block.
    source = image(64)
    size = source.stat().st_size
    options = ("--level", "0", "--streams", "2")
    sending = await Sending.start(source, proxy.port, "disk.img", *options, tls=here)
    await passed(proxy, 4 * MIB)
    slow = proxy.data()[0]
    slow.held = True
    await until(proxy.receiver.visible, "the file, without the rest of the slow stream")
    assert slow.held
    slow.held = False
    done = await sending.outcome()
    assert done.code == 0, done
    late = done.report["duplicated"]
    assert 0 < late == done.report["resent"] < size // 2
    # All that went beside the file is what went twice, also what came when it was there.
    assert proxy.up - size <= late + late // 256 + size // 256 + (64 << 10)
    assert (proxy.receiver.folder / "disk.img").read_bytes() == source.read_bytes()


@pytest.mark.long(seconds=12)
async def test_without_faults_none_of_many_streams_is_lost_and_nothing_goes_twice(receiver, image, here):
    for number in range(3):
        source = image(64, seed=number + 1)
        options = ("--level", "0", "--streams", "64")
        done = await send(source, receiver.port, f"{number}.img", *options, tls=here)
        assert done.code == 0
        again = done.report["resent"] - done.report["duplicated"]
        assert (done.report["lost_streams"], again) == (0, 0), (done.report, receiver.said)
