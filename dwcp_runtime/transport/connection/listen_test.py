import asyncio
import contextlib
import os
import socket
import struct
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from dwcp_runtime.conftest import HERE, THERE
from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.connection import proxy
from dwcp_runtime.transport.connection.connection_reports import Repeats
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.listen import ConnectionLimits, listen
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

LOOP = "127.0.0.1"


async def echo(arrival):
    arrival.welcome()
    buffer = memoryview(bytearray(1))
    while await arrival.channel.read_some(buffer):
        await arrival.channel.send(buffer)


async def ask(channel):
    await channel.send(b"?")
    answer = bytearray(1)
    await channel.read_into(memoryview(answer))
    return bytes(answer)


async def until(holds):
    while not holds():
        await asyncio.sleep(0.01)


class Place:
    """An agent that listens and lets HERE in. `reports` has what it told, and `connect` is the way to it."""

    def __init__(self, tls_folder, stack, *, tls):
        self.stack = stack
        self.reports = []
        self.contexts = load(tls_folder(THERE)) if tls else None
        self.client = load(tls_folder(HERE)) if tls else None

    async def open(self, handler=echo, *, allowed=(HERE,), **options):
        self.listener = await listen(
            LOOP,
            0,
            handler,
            contexts=(lambda: self.contexts) if self.contexts else None,
            allowed=lambda: allowed,
            **{"report": lambda *told: self.reports.append(told), **options},
        )
        self.port = self.listener.port
        self.stack.push_async_callback(self.listener.close)
        return self

    @property
    def codes(self):
        return [error.code for _, error, _ in self.reports]

    async def connect(self):
        channel = await dial(LOOP, self.port, contexts=self.client)
        self.stack.callback(channel.close)
        return channel

    def idle(self, count, *, each=1):
        """Connections that say nothing, from `each` ports of so many loopback addresses."""
        for number in range(count * each):
            source = f"127.77.0.{number // each + 1}", 0
            self.stack.enter_context(
                socket.create_connection((LOOP, self.listener.port), source_address=source)
            )


@pytest.fixture
def place(tls_folder):
    """Opens places, which end with the test."""

    @asynccontextmanager
    async def places():
        async with AsyncExitStack() as stack:
            yield lambda handler=echo, *, tls=True, **options: Place(tls_folder, stack, tls=tls).open(
                handler, **options
            )

    return places()


async def test_an_allowed_agent_is_served_and_known_by_its_name(place):
    names = []

    async def handler(arrival):
        names.append(arrival.name)
        await echo(arrival)

    there = await place(handler)
    assert await ask(await there.connect()) == b"?"
    assert names == [HERE]


async def test_a_stranger_is_refused_in_the_protocols_words_and_never_reaches_the_handler(place):
    reached = []

    async def refuse(channel, error):
        await channel.send(b"E")

    there = await place(reached.append, allowed=["somebody.else"], refuse=refuse)
    channel = await there.connect()
    assert await ask(channel) == b"E"
    assert await channel.read_some(memoryview(bytearray(1))) == 0
    channel.close()
    await until(lambda: there.listener.connections == 0)
    assert (reached, there.codes) == ([], [ErrorCode.UNAUTHORISED])


async def test_the_allow_list_and_the_certificates_are_asked_for_every_connection(place, tls_folder):
    allowed = []
    there = await place(allowed=allowed)
    with pytest.raises(DwcpError):
        await ask(await there.connect())
    allowed.append(HERE)
    assert await ask(await there.connect()) == b"?"
    there.contexts = load(tls_folder("renamed.test"))
    assert (await there.connect()).peer_names == {"renamed.test"}


async def test_strangers_beyond_the_bound_are_closed_unheard_and_the_others_live(place):
    there = await place(limits=ConnectionLimits(strangers=3))
    listener, loop = there.listener, asyncio.get_running_loop()
    idle = [socket.create_connection((LOOP, listener.port)) for _ in range(3)]
    await until(lambda: listener.strangers == 3)
    for _ in range(5):
        with socket.create_connection((LOOP, listener.port)) as more:
            more.setblocking(False)
            assert await loop.sock_recv(more, 1) == b""
    assert (listener.turned_away, listener.strangers) == (5, 3)
    for sock in idle:
        sock.close()
    await until(lambda: listener.strangers == 0)
    assert await ask(await there.connect()) == b"?"


@pytest.mark.parametrize(("addresses", "each"), [(1, 300), (250, 1), (3, 100)])
async def test_idle_connections_of_others_keep_no_agent_out(place, addresses, each):
    there = await place(limits=ConnectionLimits(strangers=200))
    await asyncio.to_thread(there.idle, addresses, each=each)
    await until(lambda: there.listener.turned_away == addresses * each - 200)
    for _ in range(3):
        assert await ask(await there.connect()) == b"?"
    assert there.listener.strangers <= 200
    await there.listener.close()
    told = [peer for peer, error, _ in there.reports if error.code is ErrorCode.LIMIT]
    assert len(told) == 2, "the first, and the rest together"
    assert all(peer.startswith("127.77.0.") for peer in told)


async def test_where_all_have_one_address_idle_connections_make_room_after_a_while(place):
    there = await place(limits=ConnectionLimits(strangers=20, patience_seconds=0.2))
    there.idle(1, each=30)
    await until(lambda: there.listener.turned_away == 10)
    await asyncio.sleep(0.2)
    assert await ask(await there.connect()) == b"?"


async def test_an_agent_that_passes_connections_on_passes_none_on_that_says_nothing(place):
    store = await place()
    way = await place(tls=False, elsewhere=f"{LOOP}:{store.port}", limits=ConnectionLimits(strangers=20))
    await asyncio.to_thread(way.idle, 1, each=30)
    await until(lambda: way.listener.turned_away == 10)
    way.client = store.client
    channel = await way.connect()
    assert await ask(channel) == b"?"
    assert store.listener.connections == 1
    channel.close()
    await until(lambda: store.listener.connections == 0)


async def test_who_was_refused_where_its_connection_is_passed_on_to_takes_no_place_for_long(
    place, monkeypatch
):
    monkeypatch.setattr(proxy, "LEAVE_SECONDS", 0.1)
    store = await place()
    way = await place(tls=False, elsewhere=f"{LOOP}:{store.port}", limits=ConnectionLimits(total=20))
    for _ in range(20):
        refused = way.stack.enter_context(socket.create_connection((LOOP, way.port)))
        refused.sendall(b"GET / HTTP/1.1")
    async with asyncio.timeout(20):
        await until(lambda: len(store.reports) and not way.listener.connections)
    way.client = store.client
    assert await ask(await way.connect()) == b"?"


async def test_a_welcomed_peer_frees_the_place_of_a_stranger_but_counts_in_the_total(place):
    there = await place(tls=False, limits=ConnectionLimits(strangers=1, total=2))
    for _ in range(2):
        assert await ask(await there.connect()) == b"?"
    assert (there.listener.strangers, there.listener.connections) == (0, 2)
    with pytest.raises(DwcpError):
        await ask(await there.connect())


@pytest.mark.parametrize("tls", [True, False])
async def test_who_does_not_speak_in_time_is_dropped_and_who_was_welcomed_is_not(place, tls):
    async def handler(arrival):
        await arrival.channel.read_into(memoryview(bytearray(1)))
        await echo(arrival)

    there = await place(handler, tls=tls, limits=ConnectionLimits(greeting_seconds=0.3, error_seconds=0.0))
    welcomed = await there.connect()
    await welcomed.send(b"!")
    with socket.create_connection((LOOP, there.port)) as silent:
        silent.setblocking(False)
        with contextlib.suppress(ConnectionResetError):
            assert await asyncio.get_running_loop().sock_recv(silent, 1) == b""
    assert there.codes == [ErrorCode.TIMEOUT]
    await asyncio.sleep(0.3)
    assert await ask(welcomed) == b"?"


async def test_a_host_that_is_refused_by_each_of_its_connections_is_reported_once(place):
    async def refuse(arrival):
        raise DwcpError(ErrorCode.UNAUTHORISED, f"{arrival.channel.peer} is a stranger")

    there = await place(refuse, tls=False)
    there.listener._reports._repeats = Repeats(every=60.0)
    for _ in range(5):
        # It is closed after it was reported, or not.
        with contextlib.suppress(DwcpError):
            assert await (await there.connect()).read_some(memoryview(bytearray(1))) == 0
    assert there.codes == [ErrorCode.UNAUTHORISED]


async def test_a_report_that_cannot_be_written_ends_no_listening(place):
    codes = []

    def full(peer, error, times):
        codes.append(error.code)
        raise OSError("no space left on device")

    there = await place(tls=False, report=full)
    listening, deaf = there.listener._sock, socket.socket()
    deaf.setblocking(False)
    there.listener._sock = deaf
    await until(lambda: codes)
    # From now on it listens like the other one.
    os.dup2(listening.fileno(), deaf.fileno())
    listening.close()
    assert await ask(await there.connect()) == b"?"
    assert set(codes) == {ErrorCode.LIMIT}


@pytest.mark.parametrize("tls", [True, False])
async def test_who_leaves_before_he_was_welcomed_is_not_reported_and_who_leaves_later_is(place, tls):
    async def handler(arrival):
        await arrival.channel.read_into(memoryview(bytearray(1)))
        arrival.welcome()
        await arrival.channel.read_into(memoryview(bytearray(1)))

    there = await place(handler, tls=tls)
    listener = there.listener
    socket.create_connection((LOOP, listener.port)).close()
    (await there.connect()).close()
    reset = socket.create_connection((LOOP, listener.port))
    reset.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    reset.close()
    guest = await there.connect()
    await guest.send(b"!")
    await until(lambda: (listener.strangers, listener.connections) == (0, 1))
    assert there.codes == []
    guest.close()
    await until(lambda: listener.connections == 0)
    assert there.codes == [ErrorCode.CLOSED]


async def test_a_stranger_whose_tls_does_not_fit_is_reported(place):
    there = await place()
    with socket.create_connection((LOOP, there.port)) as sock:
        # A greeting of TLS without anything in it.
        sock.sendall(b"\x16\x03\x03\x00\x04\x01\x00\x00\x00")
        await until(lambda: bool(there.reports))
    assert "failed with a TLS error" in there.reports[0][1].message


async def test_a_mistake_of_the_handler_ends_its_connection_and_no_other(place):
    async def handler(arrival):
        await echo(arrival)
        raise KeyError("mistake")

    there = await place(handler, tls=False)
    first, second = await there.connect(), await there.connect()
    assert await ask(second) == b"?"
    await first.shut()
    await until(lambda: bool(there.reports))
    assert there.codes == [ErrorCode.INTERNAL]
    assert await ask(second) == b"?"


async def test_closing_ends_connections_after_their_grace_and_takes_no_more(place):
    there = await place(tls=False)
    channel = await there.connect()
    assert await ask(channel) == b"?"
    closing = asyncio.create_task(there.listener.close(grace=0.3))
    await asyncio.sleep(0.05)
    assert await ask(channel) == b"?"
    with pytest.raises(DwcpError, match="cannot be reached"):
        await there.connect()
    await closing
    with pytest.raises(DwcpError):
        await ask(channel)


async def test_a_port_that_is_taken_is_a_typed_error(place):
    there = await place(tls=False)
    with pytest.raises(DwcpError, match="already in use; use another port") as caught:
        await listen(LOOP, there.port, echo, contexts=None)
    assert caught.value.code is ErrorCode.IO


async def test_an_address_of_no_interface_is_told_as_one():
    with pytest.raises(DwcpError, match="use an address of this host") as caught:
        await listen("192.0.2.1", 0, echo, contexts=None)
    assert "unknown error" not in caught.value.message


async def test_one_socket_takes_every_address():
    listener = await listen("", 0, echo, contexts=None)
    channel = await dial(LOOP, listener.port, contexts=None)
    assert await ask(channel) == b"?"
    channel.close()
    await listener.close()
